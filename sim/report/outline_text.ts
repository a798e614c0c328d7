/**
 * Formats what happened in a run (sim/trace/summary/outline.ts) for the terminal:
 *
 *     2.512 s  FAULT  isolate n2 (leader), for 3 s
 *     3.640 s         n1 is elected in term 3
 *     served     260 of 266 (97.7%)
 *                nothing for 1.5 s from 2.512 s
 */
import { formatShortTime } from '../faults/schedule.ts';
import { incidentRows } from '../trace/summary/incident_text.ts';
import type { MeasuredRun } from '../trace/summary/incidents.ts';
import { outlineOf } from '../trace/summary/outline.ts';
import { describeServed, describeUncounted } from '../trace/summary/served_text.ts';
import { formatRow, hanging, wrappedRow } from './format.ts';
import { builtInFaults } from '../services/etcd/faults/index.ts';

/** Formats a run's incidents and its served requests, indented. With `verbose`, nothing is grouped. */
export function outlineLines(run: MeasuredRun, verbose: boolean): string[] {
  const { incidents, served } = outlineOf(run);
  const rows = incidentRows(incidents, run.info, builtInFaults, verbose);
  const width = formatShortTime(rows.at(-1)?.atNs ?? 0).length;
  // Only `verbose` shows the counts of the checks.
  const uncounted = served && verbose ? describeUncounted(served) : undefined;
  const lines = [served ? describeServed(served, run.info, verbose) : [], uncounted ?? []].flat();
  return [
    ...rows.flatMap(({ kind, atNs, text }) =>
      hanging(
        `  ${formatShortTime(atNs).padStart(width)}  ${kind === 'fault' ? 'FAULT' : '     '}  `,
        text.message,
      ),
    ),
    ...(rows.some(({ kind }) => kind === 'fault') ? [] : [formatRow('faults', 'none')]),
    ...lines.flatMap(({ message }, at) => wrappedRow(at === 0 ? 'served' : '', message)),
  ];
}
