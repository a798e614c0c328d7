/**
 * Explains a crash: how the error got out, which connection had just failed, and which warnings preceded it.
 * The runtime's own report of the crash, such as Go's stack trace, is in the violation and is no step.
 */
import { nsPerMs } from '../../core/limits.ts';
import { msg } from '../base/message.ts';
import { formatShortTime } from '../faults/schedule.ts';
import { noFailure } from '../run/machines/process.ts';
import { Kind, logLevelNames } from '../trace/kinds.ts';
import type { Violation } from '../trace/violation.ts';
import { abridge, type Action, shapeOf, textOf } from './action.ts';
import type { RunActions } from './run_actions.ts';
import { type Connection, connectionsOf, openingOf } from './connections.ts';
import { at, type DraftDiagnosis, type DraftFinding, placeOf } from './diagnosis.ts';

/** The details with which a runtime states the kind of a crash. */
const kindIds = new Set([
  'node/in-child',
  'node/unhandled-rejection',
  'node/unhandled-event',
  'node/unhandled-event-at',
]);
const startIds = new Set(['explain/starts', 'explain/restarts']);
const changesMax = 3;
const warningsMax = 3;
const examinedMax = 20;
const rightAfterNs = 20 * nsPerMs;
/** A process handles a packet within this time, unless it is unusually late. */
const wakeNs = 5 * nsPerMs;
const warningLengthMax = 200;

/** Returns the diagnosis of a crash, or undefined if the violation is none or nothing was found. */
export function diagnoseCrash(run: RunActions, violation: Violation): DraftDiagnosis | undefined {
  const lane = run.capture.info.lanes.find(({ name }) => name === violation.fields['machine'])?.id;
  if (violation.id !== noFailure.id || lane === undefined) return undefined;
  const order = violation.evidence.at(-1) ?? Infinity;
  const failed = failedConnection(run, violation, lane, order);
  const findings = [
    ...violation.details.filter(({ messageId }) => kindIds.has(messageId)).map((label) => ({ label })),
    ...droppedPromise(run, violation, lane),
    ...(failed ? [describeFailure(run, failed, violation.atNs)] : []),
    ...warnings(run, lane, order),
  ];
  return findings.length === 0
    ? undefined
    : { kind: 'crash', findings, ...(failed && { lanes: new Set([lane, failed.peer]) }) };
}

function droppedPromise({ capture }: RunActions, { atNs }: Violation, lane: number): DraftFinding[] {
  const [created, caller] =
    capture.recorder.rejections.findLast((each) => each.lane === lane && each.atNs === atNs)?.lines ?? [];
  if (created === undefined) return [];
  const place = placeOf(created);
  return caller === undefined
    ? [{ source: created, label: msg('crash/promise', 'The promise was created at {place}.', { place }) }]
    : [
        {
          source: caller,
          label: msg('crash/promise-caller', 'The promise was created at {place}, in a call from {caller}.', {
            place,
            caller: placeOf(caller),
          }),
        },
      ];
}

/** Finds the connection whose failure or end the process was handling. */
function failedConnection(
  run: RunActions,
  { atNs }: Violation,
  lane: number,
  order: number,
): Connection | undefined {
  const own = connectionsOf(run, { order, processes: [] }).filter((each) => each.lane === lane);
  const isRecent = (otherNs = Infinity): boolean => otherNs <= atNs && atNs - otherNs < wakeNs;
  // It is routine that a client closes its connection, or a server right after its response.
  const isJustClosed = ({ state, lastRead }: Connection): boolean =>
    !state.isAccepted &&
    isRecent(state.finNs ?? undefined) &&
    !isRecent(run.capture.trace.timesNs[Math.floor(lastRead)]);
  return (
    own.findLast(({ state }) => state.failure !== null && state.endedNs === atNs) ??
    own.findLast(isJustClosed)
  );
}

function describeFailure(
  { capture: { world, trace } }: RunActions,
  failed: Connection,
  atNs: number,
): DraftFinding {
  const { lane, address, opened, state, sent, received } = failed;
  const fields = {
    machine: world.nameOf(lane),
    address,
    time: formatShortTime(opened.atNs),
    place: at(opened.source),
  };
  const last = [...sent, ...received].sort((a, b) => a.order - b.order).at(-1);
  const fault = trace.kinds[state.faultEvent ?? -1] === Kind.fault ? state.faultEvent : undefined;
  const label =
    state.failure === null || state.endedNs !== atNs
      ? msg(
          'crash/connection-closed',
          "{machine}'s connection with {address}, opened at {time}{place}, had just been closed by the peer.",
          fields,
        )
      : msg(
          'crash/connection',
          "{machine}'s connection with {address}, opened at {time}{place}, had just failed with {code}.",
          { ...fields, code: state.failure },
        );
  return { label, fault, source: opened.source, actions: [openingOf(failed), last] };
}

/** Finds the last distinct warnings and errors that the process logged, also before its last restart. */
function warnings(
  { all, capture: { trace, world } }: RunActions,
  lane: number,
  order: number,
): DraftFinding[] {
  const own = all.filter((action) => action.lane === lane && action.order < order);
  const starts = own.filter((action) => action.kind === 'process' && startIds.has(action.label.messageId));
  const fromOrder = starts.at(-2)?.order ?? 0;
  const isWarning = (action: Action): boolean =>
    action.kind === 'log' &&
    trace.kinds[action.order] === Kind.log &&
    // An indented line continues an earlier one. Programs also write their debug output to stderr.
    !/^(?:[\s}\]]|\W*(?:debug|info|trace)\b)/i.test(textOf(action)) &&
    (['warning', 'error'].includes(logLevelNames[trace.arg(action.order, 0)] ?? '') ||
      /^\W*warn|"level":(?:"(?:warn|error)|[456]0\b)/i.test(textOf(action)));
  const logged = own.filter((action) => action.order > fromOrder && isWarning(action));
  const distinct = [...new Map(logged.map((action) => [shapeOf(action), action])).values()];
  const newest = distinct.sort((a, b) => b.order - a.order).slice(0, examinedMax);
  // A warning that announces a change on the disk may matter long afterwards.
  const announcing = newest.filter((action) => changesAfter(own, action).length > 0);
  const chosen = [...new Set([...newest.slice(0, 1), ...announcing, ...newest])].slice(0, warningsMax);
  return chosen
    .sort((a, b) => a.order - b.order)
    .map((action) => {
      // A logger's time stamp would only take up room.
      const text = abridge(
        textOf(action).replace(/^\d{4}[-/]\d\d[-/]\d\d[T ][\d:.]+\S*\s+/, ''),
        warningLengthMax,
      );
      const fields = { time: formatShortTime(action.atNs), machine: world.nameOf(lane), text };
      return {
        label: msg('crash/warning', 'Before that, at {time}, {machine} logged: {text}', fields),
        actions: [action, ...changesAfter(own, action)],
      };
    });
}

/** Returns the last change to each file that a process changed right after a warning. */
function changesAfter(own: readonly Action[], warning: Action): Action[] {
  const changes = own.filter(
    ({ kind, order, atNs }) => kind === 'file' && order > warning.order && atNs < warning.atNs + rightAfterNs,
  );
  const writes = changes.filter((each) => each.kind === 'file' && each.label.messageId !== 'explain/sync');
  return [...new Map(writes.map((each) => [each.kind === 'file' ? each.path : '', each])).values()].slice(
    -changesMax,
  );
}
