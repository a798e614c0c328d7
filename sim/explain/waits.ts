/**
 * Finds the waits that never ended, from the snapshot of the processes at a violation. An idle program waits
 * too, so a wait counts only if it began when the progress stopped, or if nothing idle has one like it. A
 * task is a pending `await` or a blocked goroutine.
 */
import type { LaneId } from '../base/lane.ts';
import { msg } from '../base/message.ts';
import type { BlockedTask, Moment, Snapshot } from '../run/world/snapshot.ts';
import {
  abridge,
  type Action,
  byOrder,
  isRoutineSetup,
  type MessageAction,
  momentAfter,
  noteAt,
} from './action.ts';
import { placeOf } from './action_text.ts';
import { type Connection, connectionsOf } from './connections.ts';
import { lastOfEach, sortByPreference } from './lists.ts';
import type { RunActions } from './run_actions.ts';

const callLengthMax = 34;

/** The waits of interest. */
export interface WaitFilter {
  /** The time of the last progress. */
  readonly sinceNs: number;
  /** A wait that began later may be an ordinary one. */
  readonly untilNs: number;
  /** Whether an action is on a machine that the violation is about. */
  readonly isInvolved: (action: Action) => boolean;
}

/** Returns an action for each wait that never ended, the most telling first. */
export function endlessWaits(run: RunActions, snapshot: Snapshot, filter: WaitFilter): Action[] {
  const { sinceNs, untilNs, isInvolved } = filter;
  const connections = connectionsOf(run, snapshot).filter(({ lane }) => !run.internalLanes.has(lane));
  const open = connections.filter(({ isOpen }) => isOpen);
  const tasks = snapshot.processes
    .filter(({ lane }) => !run.internalLanes.has(lane))
    .flatMap(({ lane, tasks: own }) =>
      own.flatMap((task) => (task.since ? { ...task, ...task.since, lane } : [])),
    )
    .filter((task) => task.atNs <= untilNs && (task.atNs >= sinceNs || isContended(task)))
    // A library's promises cannot be told from its background work, nor can the goroutine that made the
    // last progress from an idle one.
    .filter(({ isInLibrary, reason, atNs }) => !isInLibrary || (reason !== 'promise' && atNs !== sinceNs))
    .sort(byOrder);
  // The first that waits at a line stands for the others.
  const distinct = lastOfEach(tasks.toReversed(), ({ lane, source }) => `${lane} ${placeOf(source)}`).sort(
    byOrder,
  );
  // Later requests on a connection usually queue behind its oldest.
  const calls = open
    .filter(({ state }) => !state.isAccepted)
    .flatMap(({ sent }) => sent.find((call) => isPending(call, snapshot) && call.atNs >= sinceNs) ?? [])
    .filter(({ atNs }) => atNs <= untilNs)
    .sort(byOrder);
  const distinctCalls = lastOfEach(calls.toReversed(), ({ lane, source, request }) =>
    [lane, source ? placeOf(source) : request.payload?.title].join(),
  ).sort(byOrder);
  const deaths = deadConnections(run, snapshot).filter(({ atNs }) => atNs >= sinceNs);
  const uncontended = distinct.filter((task) => !isContended(task));
  const groups = [
    ...distinct.filter(isContended).map(rowsOfTask),
    ...distinctCalls.map((call) => [call, ...whyPending(run, call, connections, snapshot)]),
    ...deaths.map((death) => [death]),
    ...sortByPreference(uncontended, ({ isInLibrary }) => !isInLibrary).map(rowsOfTask),
  ];
  return sortByPreference(groups, ([first]) => isInvolved(first as Action)).flat();
}

/** Whether a goroutine waits for a mutex or for a receiver, which an idle one does not. */
const isContended = ({ reason }: BlockedTask): boolean => reason === 'lock' || reason === 'send';

/** Whether a request still needs a response at a moment, or the end of one. */
function isPending(call: MessageAction, { order }: Moment): boolean {
  if (call.isUnpaired === true || isRoutineSetup(call) || (call.failure?.order ?? Infinity) < order)
    return false;
  return call.response?.isUnfinished === true || (call.response?.arrival?.order ?? Infinity) > order;
}

/**
 * Returns the row which states that a call gets no response. If a database has reported that it waits for a
 * lock, returns that report instead, with the last statement of each session that held the lock then.
 */
function whyPending(
  run: RunActions,
  call: MessageAction,
  connections: readonly Connection[],
  snapshot: Snapshot,
): Action[] {
  const { lane, sql, request, response } = call;
  const report = run.all.findLast(
    ({ lockWait, order }) =>
      sql !== undefined &&
      lockWait?.transaction === sql.transaction &&
      order > call.order &&
      order < snapshot.order,
  );
  if (report?.lockWait === undefined) {
    const label = response?.isUnfinished
      ? msg('wait/response-end', 'never gets the end of that response')
      : msg('wait/response', 'never gets a response to {call}', {
          call: abridge(request.summary, callLengthMax),
        });
    const { atNs, order, cause } = response?.isUnfinished ? response : request;
    return [noteAt({ atNs, order, cause, lane }, 'operation', label)];
  }
  const holders = report.lockWait.sessions.flatMap(({ machine, port }) => {
    const session = connections.findLast(
      ({ state }) => state.local.machine === machine && state.local.port === port,
    );
    return session?.sent.findLast((each) => !isPending(each, snapshot)) ?? [];
  });
  return [report, ...holders];
}

/** Returns a row for each program and peer with a connection that is open but dead, the clients' first. */
export function deadConnections(run: RunActions, snapshot: Snapshot): Action[] {
  const open = connectionsOf(run, snapshot).filter(
    ({ lane, isOpen }) => isOpen && !run.internalLanes.has(lane),
  );
  const deaths = sortByPreference(open, ({ state }) => !state.isAccepted).flatMap(
    (each) => deathOf(run, each) ?? [],
  );
  return lastOfEach(deaths, ({ lane, label }) => `${lane} ${label.message}`);
}

/** Returns the row of a connection that looks established although nothing can arrive on it, if it is one. */
function deathOf({ capture: { trace } }: RunActions, { lane, address, opened, state }: Connection) {
  if (state.state !== 'established' || state.finNs !== null) return undefined;
  const isPathBroken = state.fault === 'blackhole' || state.fault === 'forgotten';
  const faultNs = isPathBroken ? trace.timesNs[state.faultEvent ?? -1] : undefined;
  const atNs = Math.min(faultNs ?? Infinity, state.peerEndedNs ?? Infinity);
  if (atNs === Infinity) return undefined;
  const label = msg('wait/dead-connection', 'its connection with {address} dies, but stays open', {
    address,
  });
  return {
    ...noteAt({ ...momentAfter(trace, atNs), lane, source: opened.source }, 'operation', label),
    label,
  };
}

/** Returns the row of a task, and that of the last `Lock` of its mutex if that is known. */
function rowsOfTask(task: BlockedTask & Moment & { readonly lane: LaneId }): Action[] {
  const { atNs, order, cause, lane, source, awaited, inside, lastLock } = task;
  const what = inside
    ? msg('wait/inside', '{what} in {place}', {
        what: awaited,
        place: placeOf(inside).split('/').slice(-2).join('/'),
      })
    : awaited;
  const wait = noteAt(
    { atNs, order, cause, lane, source },
    'operation',
    msg('wait/forever', 'waits until the end for {what}', { what }),
  );
  if (lastLock === undefined) return [wait];
  return [wait, noteAt({ atNs, order, cause, lane, source: lastLock.source }, 'operation', lastLock.label)];
}
