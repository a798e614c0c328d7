/**
 * The facts about a hang. hang.ts chooses among them, and hang_text.ts renders them. A lane is the number of
 * a machine or a client. Anything after `hang.cutoffNs` is recent, and a wait from before it is stuck.
 * Housekeeping is a client library's handshakes and pings. A call `isUnpaired` if its protocol is unknown, so
 * that its response cannot be recognized. Actions have the same shape if they differ only in numbers and ids.
 * A request or a response has no `arrival` if its receiver never read it.
 * The snapshot is the state of all processes when the hang was detected.
 */
import { nsPerMs } from '../../core/limits.ts';
import { groupBy } from '../base/group_by.ts';
import type { ArmedTimer, LastLock } from '../run/world/snapshot.ts';
import type { SourceLine } from '../trace/violation.ts';
import { timeoutMsMax } from '../world/timeouts.ts';
import {
  type Action,
  byOrder,
  isHousekeeping,
  isProcessChange,
  type Leg,
  type LocalAction,
  type MessageAction,
  shapeOf,
  withoutNumbers,
} from './action.ts';
import type { HangState, StuckTask } from './blockers.ts';
import { type Connection, type Death, isOutgoing, unansweredOn } from './connections.ts';
import { isWarning } from './first_error.ts';
import type { WaitFact } from './wait_graph.ts';

/** An armed timer. It `isPostponed` if the program keeps restarting it before it fires. */
export type Timer = ArmedTimer & { readonly isPostponed: boolean };

/** A fact about the process on a lane. */
export type ProcessFact = { readonly lane: number } & Readonly<
  | WaitFact
  | { kind: 'idleHolder' }
  | { kind: 'error'; first: Action; count: number }
  | { kind: 'ended'; end: LocalAction; before: Action | undefined }
  | { kind: 'idleExit'; end: LocalAction; before: Action | undefined; awaited: SourceLine | undefined }
  | { kind: 'ignoredRequests'; first: MessageAction; count: number; lastAnswered: Action | undefined }
  | { kind: 'stuckTask'; task: StuckTask }
  | { kind: 'timers'; timers: readonly Timer[] }
  | { kind: 'loop'; first: Action; repetitions: readonly Action[] }
  | ({ kind: 'lastLock' } & LastLock)
>;

/** A fact about one end of a connection. */
export type ConnectionFact = { readonly connection: Connection } & Readonly<
  | { kind: 'refused' | 'bufferFull' }
  | { kind: 'unanswered'; first: Action; later: readonly Action[]; lastDelivered: Action | undefined }
  | { kind: 'silent'; sinceNs: number; lastDelivered: Action | undefined }
  | { kind: 'dead'; death: Death }
  | { kind: 'undetected'; timers: readonly Timer[] | undefined }
  | { kind: 'notReopened'; endedNs: number; nextLog: Action | undefined }
  | { kind: 'unfinishedResponse'; call: Action; response: Leg }
  | { kind: 'omittedRequest'; call: Action }
>;

/** The content of one sentence of the diagnosis. */
export type HangFact = ProcessFact | ConnectionFact | Readonly<{ kind: 'deadlock'; lanes: number[] }>;

/** The facts of one kind. */
export type FactOf<Kind extends HangFact['kind']> = HangFact & { readonly kind: Kind };

/** The fewest occurrences that count as a loop. */
const repeatsMin = 3;
/** The most servers whose connections are reported for one process. */
const serversMax = 2;

/** Returns how a lane's process has ended and its last action before that, or undefined if it is running. */
export function findEnd(hang: HangState, lane: number): HangFact | undefined {
  const actions = hang.actionsOf(lane);
  const end = actions.findLast((action) => action.kind === 'process');
  if (end === undefined || !isProcessChange(end, 'exit', 'failure')) return undefined;
  const before = actions.findLast(({ order }) => order < end.order);
  // Node exits when its event loop is empty, even if an `await` is still pending.
  const idle = hang.run.capture.recorder.idleExits.find(
    (each) => each.lane === lane && each.atNs === end.atNs,
  );
  if (idle === undefined) return { kind: 'ended', lane, end, before };
  return { kind: 'idleExit', lane, end, before, awaited: idle.awaited };
}

/** Returns a lane's last refused connection, if it is recent and still nothing listens on that port. */
export function findRefusedConnection(hang: HangState, lane: number): Connection | undefined {
  const recent = hang.connectionsOf(lane).filter(({ opened }) => opened.atNs > hang.cutoffNs);
  const refused = recent.findLast(({ state }) => state.failure === 'ECONNREFUSED');
  if (refused === undefined) return undefined;
  const listeningPorts = hang.processesOf(refused.peer).flatMap(({ ports }) => ports);
  return listeningPorts.includes(refused.state.remote.port) ? undefined : refused;
}

/** Finds a long series of requests that the server which a lane called last has read, but not answered. */
export function findIgnoredRequests(hang: HangState, lane: number): FactOf<'ignoredRequests'> | undefined {
  const sent = hang.connectionsOf(lane).flatMap((each) => (isOutgoing(each) ? each.sent : []));
  const calls = sent.filter((call) => !call.isUnpaired && !isHousekeeping(call)).sort(byOrder);
  const lastServer = calls.at(-1)?.to;
  const toServer = calls.filter(({ to }) => to === lastServer);
  // If the server never answered, this is -1: all calls count, and `lastAnswered` is undefined.
  const lastAnsweredIndex = toServer.findLastIndex(({ response }) => response !== undefined);
  const ignored = toServer
    .slice(lastAnsweredIndex + 1)
    .filter(({ request }) => request.arrival !== undefined);
  const [first] = ignored;
  // A series that is recent or short may only mean that the server is slow.
  if (first === undefined || first.atNs > hang.cutoffNs || ignored.length < repeatsMin) return undefined;
  return {
    kind: 'ignoredRequests',
    lane,
    first,
    count: ignored.length,
    lastAnswered: toServer[lastAnsweredIndex],
  };
}

/** Finds the action that a lane keeps repeating instead of making progress, other than an error. */
export function findLoop(hang: HangState, lane: number): FactOf<'loop'> | undefined {
  const actions = hang
    .actionsOf(lane)
    .filter((action) => !isHousekeeping(action) && !isWarning(hang.run.capture.trace, action));
  const loops = [...groupBy(actions, shapeOf).values()].filter(
    (similar) => similar.filter(({ atNs }) => atNs > hang.cutoffNs).length >= repeatsMin,
  );
  // Pick the loop that began last, which shows what has changed. If a program logs "retrying" and then sends
  // a request, the line says more, but would lose by being just earlier. So it counts as 1 ms later.
  const recencyOf = ({ atNs, kind }: Action): number => (kind === 'log' ? atNs + nsPerMs : atNs);
  const [newest] = loops.sort(([firstOfA], [firstOfB]) => recencyOf(firstOfB) - recencyOf(firstOfA));
  if (newest === undefined) return undefined;
  return { kind: 'loop', lane, first: newest[0], repetitions: newest };
}

/** Returns a lane's armed timers, the likeliest timeouts first, or undefined if they are not known. */
export function findTimers(hang: HangState, lane: number): Timer[] | undefined {
  const processes = hang.processesOf(lane);
  // Some runtimes cannot list their timers, and a partial list would wrongly suggest that no timeout is set.
  if (processes.length === 0 || processes.some(({ timers }) => timers === undefined)) return undefined;
  // Longer timers come first, except that a very long one is background maintenance and comes last.
  const rankOf = ({ durationMs }: ArmedTimer): number => (durationMs > timeoutMsMax ? 0 : durationMs);
  const timers = processes.flatMap((each) => each.timers ?? []).sort((a, b) => rankOf(b) - rankOf(a));
  return timers.map((timer) => ({ ...timer, isPostponed: isPostponed(timer, timers) }));
}

/**
 * Whether a timer keeps being restarted before it fires. `starts` counts how often its line has set a timer
 * of this duration since one last fired. Six starts mean restarts if one such timer is armed, but not if six
 * are, so the starts are divided among the armed ones.
 */
function isPostponed({ starts, durationMs }: ArmedTimer, armed: readonly ArmedTimer[]): boolean {
  // Timers from other lines count too. That can hide a postponed timer, but never invents one.
  const armedCount = armed.filter((each) => each.durationMs === durationMs).length;
  return starts / armedCount >= repeatsMin;
}

/** Returns the requests that are pending on a dead connection, or else since when it has been silent. */
export function findLastUse({ snapshot }: HangState, connection: Connection): HangFact {
  // Only the client's end waits for responses.
  const pending = isOutgoing(connection) ? unansweredOn(connection, snapshot) : [];
  const messages = [...connection.sent, ...connection.received].sort(byOrder);
  const delivered = messages.filter((each) => each.request.arrival !== undefined && !pending.includes(each));
  const lastDelivered = delivered.at(-1);
  const [first, ...later] = pending;
  if (first !== undefined) return { kind: 'unanswered', connection, first, later, lastDelivered };
  // The silence began with the last arrival in either direction, or with the opening if nothing arrived.
  let sinceNs = connection.opened.atNs;
  for (const { request, response } of delivered) {
    const lastArrival = response?.arrival ?? request.arrival;
    if (lastArrival !== undefined) sinceNs = Math.max(sinceNs, lastArrival.atNs);
  }
  return { kind: 'silent', connection, sinceNs, lastDelivered };
}

/** Finds a connection that a lane cannot write to, because the peer does not read. */
export function findFullBuffer(hang: HangState, lane: number): HangFact | undefined {
  const open = hang
    .connectionsOf(lane)
    .filter(({ isOpen, state }) => isOpen && state.state === 'established');
  const connection = open.find(({ state }) => state.isBlocked);
  return connection && { kind: 'bufferFull', connection };
}

/** Finds, for each of a lane's newest servers, why it is quiet or how it was disconnected. */
export function findConnectionProblems(hang: HangState, lane: number): HangFact[] {
  const byServer = groupBy(hang.connectionsOf(lane).filter(isOutgoing), ({ address }) => address);
  const facts: (HangFact | undefined)[] = [];
  // The servers are in the order in which the lane first connected to them.
  const toNewestServers = [...byServer.values()].slice(-serversMax);
  for (const toServer of toNewestServers) {
    const newest = toServer.at(-1) as Connection;
    if (newest.opened.atNs > hang.cutoffNs) continue;
    // A process can still hold a socket open after its connection is over, as after a reset.
    const live = toServer.findLast(({ isOpen, state: socket }) => isOpen && socket.state !== 'over');
    if (live !== undefined) facts.push(findWhyQuiet(live, toServer));
    else if (!hasEndedNormally(hang, newest)) facts.push(findDisconnection(hang, newest));
  }
  return facts.filter((fact) => fact !== undefined);
}

/**
 * Finds why nothing happens on a healthy connection: the server has not finished a response, or the client
 * forgot a request after reconnecting. Returns undefined if it is merely idle.
 * `toServer` is all of the client's connections to that server, including closed ones.
 */
function findWhyQuiet(connection: Connection, toServer: Connection[]): HangFact | undefined {
  const last = connection.sent.at(-1);
  if (last?.response?.isUnfinished === true)
    return { kind: 'unfinishedResponse', connection, call: last, response: last.response };
  const omitted = findOmittedRequest(connection, toServer);
  return omitted && { kind: 'omittedRequest', connection, call: omitted };
}

/**
 * Finds a request that the program forgot to repeat after it reconnected, such as SUBSCRIBE: the first
 * request of an earlier connection, if the current one has none like it.
 */
function findOmittedRequest(current: Connection, toServer: readonly Connection[]): Action | undefined {
  const sentAgain = new Set(current.sent.map(({ request }) => withoutNumbers(request.summary)));
  return toServer
    .filter(({ isOpen, opened }) => !isOpen && opened.order < current.opened.order)
    .map(({ sent }) => sent.find((call) => !isHousekeeping(call)))
    .filter((call) => call !== undefined)
    .find(({ request }) => !sentAgain.has(withoutNumbers(request.summary)));
}

/**
 * Whether a program was simply done with a connection: its last request was answered, it closed without an
 * error, and the program went on to send other messages.
 */
function hasEndedNormally(hang: HangState, { lane, sent, state }: Connection): boolean {
  const answered = sent.at(-1)?.response?.arrival;
  if (state.failure !== null || answered === undefined) return false;
  return hang.actionsOf(lane).some(({ kind, order }) => kind === 'message' && order > answered.order);
}

/** Returns the end of a connection that was never replaced. */
function findDisconnection(hang: HangState, connection: Connection): HangFact {
  const { lane, state } = connection;
  // TCP may end a closed socket's connection only after the snapshot, or never (null).
  const endedNs = Math.min(state.endedNs ?? Infinity, hang.snapshot.atNs);
  // The next log line may show how the program reacted.
  const nextLog = hang.actionsOf(lane).find(({ atNs, kind }) => kind === 'log' && atNs >= endedNs);
  return { kind: 'notReopened', connection, endedNs, nextLog };
}
