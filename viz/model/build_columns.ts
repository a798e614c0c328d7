/**
 * Derives everything that the viewer draws from a trace. Runs once per file, and again whenever a live run
 * advances.
 */
import type { LaneId } from '../../sim/base/lane.ts';
import type { TraceColumns } from '../../sim/trace/codec.ts';
import { TraceFacts } from '../../sim/trace/facts/facts.ts';
import { argument } from '../../sim/trace/kinds.ts';
import { type RunInfo, TraceFormatError } from '../../sim/trace/run_info.ts';
import { diskWork } from './disk.ts';
import { appliedFaults, cutSpans, flagEvents } from './faults.ts';
import { memberLags } from './lag.ts';
import { memberLives } from './members.ts';
import { messageTable } from './messages.ts';
import { metricsOf } from './metrics.ts';
import { logsByLane } from './logs.ts';
import { operationColumns } from './operations.ts';
import { rareEvents } from './rare.ts';
import type { RunColumns } from './run_model.ts';
import { byKindOf, ColumnTrace, eventsOf, highestOf } from './trace.ts';
import { msg } from '../../sim/base/message.ts';

/**
 * Checks that every event refers to an existing lane, and returns the trace. The check matters because later
 * steps allocate memory for each lane id up to the highest.
 */
function placed({ lanes }: RunInfo, columns: TraceColumns): ColumnTrace {
  const trace = new ColumnTrace(columns);
  const refuse = (event: number, lane: LaneId): never => {
    throw new TraceFormatError(
      msg('trace/unknown-lane', 'expected event {event} to be on one of {lanes} lanes, found {lane}', {
        event,
        lanes: lanes.length,
        lane,
      }),
    );
  };
  const highest = highestOf(columns.lanes);
  if (highest >= lanes.length) refuse(columns.lanes.indexOf(highest), highest);
  for (const kind of ['send', 'requestSend', 'responseSend'] as const) {
    const sends = eventsOf(trace, kind);
    for (let i = 0; i < sends.length; i++) {
      const to = trace.arg(sends[i] as number, sendTo);
      if (to < 0 || to >= lanes.length) refuse(sends[i] as number, to);
    }
  }
  return trace;
}

/**
 * The position of the destination lane among a send event's arguments. It is the same for `send`,
 * `requestSend` and `responseSend`.
 */
const sendTo = argument('send', 'to');

/**
 * Builds the arrays that the viewer draws from. It yields between steps, so that a caller on the main thread
 * can let the browser paint.
 */
export function* buildColumns(info: RunInfo, columns: TraceColumns): Generator<void, RunColumns> {
  const trace = placed(info, columns);
  const durationNs = Math.max(1, columns.timesNs.at(-1) ?? 0, info.summary.virtualNs);
  const messages = messageTable(trace, durationNs, info.lanes);
  yield;
  const facts = new TraceFacts(trace, info.lanes, durationNs);
  const lives = memberLives(facts, info.lanes);
  const lags = memberLags(trace, facts, info.lanes);
  yield;
  const rare = rareEvents(trace, messages);
  const flagged = flagEvents(trace);
  yield;
  const operations = operationColumns(trace, info, durationNs);
  yield;
  return {
    info,
    trace: columns,
    durationNs,
    lives,
    lags,
    losses: facts.losses,
    messages,
    operations,
    metrics: metricsOf(trace, info, messages),
    syncs: diskWork(trace, durationNs),
    flagged,
    logs: logsByLane(trace, info.lanes),
    cuts: cutSpans(appliedFaults(trace), info.lanes, durationNs),
    rare,
    byKind: byKindOf(trace),
  };
}

/** Runs `buildColumns` to completion, for workers and tests. */
export function columnsOf(info: RunInfo, trace: TraceColumns): RunColumns {
  const steps = buildColumns(info, trace);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
