/** Formats a trace's events and faults for the terminal. */
import { warningLines } from './warnings.ts';
import { type ScheduledFault } from '../faults/schedule.ts';
import type { RunFile } from '../trace/codec.ts';
import { firstDifferentEvent } from '../trace/first_different_event.ts';
import { describeEvent, describeTimeAndLane } from '../trace/json_lines.ts';
import { argument, Kind } from '../trace/kinds.ts';
import type { RunInfo } from '../trace/run_info.ts';
import { builtInFaults } from '../services/etcd/faults/index.ts';
import { divergenceBesidesLogs } from '../trace/replay_match.ts';

/**
 * Describes the first event at which two runs diverge, and lists the warnings, which may name the cause. With
 * `skipsLogs`, that is a log line only if nothing else differs.
 */
export function differenceLines(recorded: RunFile, replayed: RunFile, { skipsLogs = false } = {}): string[] {
  const eventAt = (file: RunFile, row: number): string =>
    row < file.trace.length ? describeEvent(file, row) : 'ends here';
  const at = firstDifferentEvent(recorded, replayed);
  const besidesLogs = skipsLogs ? divergenceBesidesLogs(recorded.trace, replayed.trace) : undefined;
  const first = besidesLogs ?? { recorded: at, replayed: at };
  return [
    `first difference at event ${first.recorded}:`,
    `  recorded  ${eventAt(recorded, first.recorded)}`,
    `  replayed  ${eventAt(replayed, first.replayed)}`,
    ...warningLines(replayed.info),
  ];
}

/** Formats one event for the terminal. A fault is shown as its description instead of its JSON. */
export function formatEvent(file: RunFile, index: number): string {
  const { trace, info } = file;
  const line = describeEvent(file, index);
  if (trace.kinds[index] !== Kind.fault) return line;
  const action = builtInFaults.actionIn(trace.text(index, argument('fault', 'text')));
  if (action === null) return line;
  return `${describeTimeAndLane(file, index)}: ${builtInFaults.describe(action, info).message}`;
}

export function formatScheduledFault(fault: ScheduledFault, info: RunInfo): string {
  return builtInFaults.describeTimed(fault, info).message;
}
