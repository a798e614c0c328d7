/**
 * `detcd replay --diff`: finds the first event at which two runs differ, by binary search over their
 * per-event digests.
 */
import type { RunFile } from '../../sim/trace/codec.ts';
import { describeEvent } from '../../sim/trace/json_lines.ts';
import { arityOfKind } from '../../sim/trace/kinds.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { firstDifference, type Trace } from '../../sim/trace/trace.ts';
import { type JsonFlags, print, printJson } from '../shared/command.ts';
import { durationText, grouped } from '../../sim/base/format_values.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { formatEvent, formatScheduledFault } from '../../sim/report/events_text.ts';
import { styleFor } from '../../sim/report/format.ts';
import { replayCommand } from '../../sim/report/command_lines.ts';
import { withoutRecovery } from '../../sim/faults/schedule.ts';
import type { SavedRun } from '../shared/saved_run.ts';

/** The flags of `detcd replay --diff`. */
export interface DiffFlags extends JsonFlags {
  readonly rows: number;
}

/** Prints the first difference between two runs, and returns the exit code. */
export function diffRuns(a: SavedRun, b: SavedRun, flags: DiffFlags): number {
  const found = compare(a.file, b.file, flags.rows);
  if (flags.json === true) printJson(found);
  else printComparison(found, a, b);
  return found.event === null ? exitCodes.passed : exitCodes.failed;
}

interface Comparison {
  /** Index of the first event that differs; null if none does. */
  readonly event: number | null;
  readonly before: readonly string[];
  /** Trace A's events from the first difference on. Empty if the trace ends there. */
  readonly a: readonly string[];
  readonly b: readonly string[];
  readonly events: readonly [number, number];
  /** The differences between the two trace headers, one line each. */
  readonly heads: readonly string[];
}

function compare(a: RunFile, b: RunFile, rows: number): Comparison {
  const event = firstDifferentEvent(a, b);
  const at = event ?? 0;
  const describeRange = (file: RunFile, from: number, to: number): string[] => {
    const out: string[] = [];
    for (let i = Math.max(0, from); i < Math.min(to, file.trace.length); i++) out.push(formatEvent(file, i));
    return out;
  };
  return {
    event,
    before: event === null ? [] : describeRange(a, at - rows, at),
    a: event === null ? [] : describeRange(a, at, at + rows),
    b: event === null ? [] : describeRange(b, at, at + rows),
    events: [a.trace.length, b.trace.length],
    heads: headerDifferences(a.info, b.info),
  };
}

function headerDifferences(a: RunInfo, b: RunInfo): string[] {
  const out: string[] = [];
  const addDifference = (what: string, left: string, right: string): void => {
    if (left !== right) out.push(`${what}: ${left} and ${right}`);
  };
  addDifference('build', a.build, b.build);
  addDifference('scenario', a.scenario, b.scenario);
  addDifference('seed', a.seed, b.seed);
  addDifference('duration', durationText(a.options.durationMs), durationText(b.options.durationMs));
  addDifference('injected bugs', a.options.bugs.join(', ') || 'none', b.options.bugs.join(', ') || 'none');
  addDifference('input', a.input ?? 'none', b.input ?? 'none');
  for (const option of ['members', 'clients', 'load', 'imported', 'source'] as const) {
    addDifference(option, formatOption(a.options[option]), formatOption(b.options[option]));
  }
  const [left, right] = [withoutRecovery(a.faultSchedule), withoutRecovery(b.faultSchedule)];
  const at = left.findIndex((one, i) => JSON.stringify(one) !== JSON.stringify(right[i]));
  const first = at < 0 && right.length > left.length ? left.length : at;
  const describeFirst = (list: typeof left, info: RunInfo): string => {
    const one = list[first];
    return one === undefined ? 'none' : formatScheduledFault(one, info);
  };
  if (first >= 0) addDifference(`fault ${first + 1}`, describeFirst(left, a), describeFirst(right, b));
  return out;
}

function formatOption(value: unknown): string {
  return value === undefined ? 'none' : JSON.stringify(value);
}

function printComparison(
  { event, before, a, b, events, heads }: Comparison,
  left: SavedRun,
  right: SavedRun,
): void {
  const style = styleFor(process.stdout);
  for (const [name, { file, path, scenario }] of Object.entries({ A: left, B: right })) {
    const { info } = file;
    print(`${name}  ${info.scenario}  seed ${info.seed}  ${replayCommand(path, info, { scenario })}`);
  }
  for (const line of heads) print(`  ${line}`);
  print('');
  if (event === null) {
    print(`${style('SAME', 'green')}  ${grouped(events[0])} events, digest ${left.file.info.digest}`);
    return;
  }
  print(
    `${style('DIFFERENT', 'red')}  from event ${grouped(event)} on, of ${grouped(events[0])} in A and ${grouped(events[1])} in B`,
  );
  print('');
  for (const line of before) print(`    ${style(line, 'dim')}`);
  for (const [name, side] of Object.entries({ A: a, B: b })) {
    if (side.length === 0) print(`  ${name} ends here`);
    side.forEach((line, i) => print(`  ${name} ${i === 0 ? style(line, 'bold') : line}`));
  }
}

/**
 * Returns the index of the first event at which two runs differ, or null if they are identical. If one trace
 * is a prefix of the other, returns the shorter length. Two events also differ if they use the same string
 * table index for different strings.
 */
export function firstDifferentEvent(a: RunFile, b: RunFile): number | null {
  const byRows = firstDifference(a.trace, b.trace);
  const byTexts = firstTextUse(a, b, firstDifferentText(a.trace.strings, b.trace.strings), byRows);
  if (byTexts !== null) return byTexts;
  return byRows === a.trace.length && byRows === b.trace.length ? null : byRows;
}

/** Returns the first index at which two string tables differ, or the length of the shorter one. */
function firstDifferentText(a: readonly string[], b: readonly string[]): number {
  const end = Math.min(a.length, b.length);
  for (let number = 0; number < end; number++) if (a[number] !== b[number]) return number;
  return end;
}

/**
 * Returns the first event before `end` that has the same numeric fields in both traces but refers to
 * different strings, or null. `text` is the first index at which the string tables differ, so only events
 * that use that index or a later one are compared.
 */
function firstTextUse(a: RunFile, b: RunFile, text: number, end: number): number | null {
  if (text >= Math.min(a.trace.strings.length, b.trace.strings.length)) return null;
  for (let event = 0; event < end; event++) {
    if (uses(a.trace, event, text) && describeEvent(a, event) !== describeEvent(b, event)) return event;
  }
  return null;
}

function uses(trace: Trace, event: number, text: number): boolean {
  const arity = arityOfKind[trace.kinds[event] as number] as number;
  for (let position = 0; position < arity; position++) if (trace.arg(event, position) >= text) return true;
  return false;
}
