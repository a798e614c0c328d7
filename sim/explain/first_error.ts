/**
 * Finds the first error that lasts: one that a program has logged or exited with, and has not got over.
 *
 *     paid 1   ECONNRESET   paid 2   starting   corrupt   starting   corrupt | starting   corrupt
 *                                               ^ the first that lasts       | recent
 *
 * A line or a call that no longer occurs, such as `paid`, shows that the program still worked.
 */
import { argument, Kind, logLevelNames } from '../trace/kinds.ts';
import { withoutColours } from '../trace/log_formats.ts';
import type { Trace } from '../trace/trace.ts';
import {
  abridge,
  type Action,
  contentOf,
  isDisrupted,
  isProcessChange,
  shapeOf,
  withoutNumbers,
} from './action.ts';
import { textOf } from './action_text.ts';
import type { RunActions } from './run_actions.ts';

const errorLengthMax = 200;

// These patterns match the program's own log lines.
const continuationLine = /^[\s}\]]/;
const debugLine = /^\W*(?:debug|info|trace)\b/i;
/** Pino and Bunyan number their levels: 40 is a warning, 50 an error, and 60 fatal. */
const warningLine = /^\W*warn|"level":(?:"(?:warn|error)|[456]0\b)/i;
const warningLevel = /^\W*(?:WARN|ERROR|FATAL)/;
const timestampPrefix = /^\d{4}[-/]\d\d[-/]\d\d[T ][\d:.]+\S*\s+/;

/** Whether an action is the first line of a warning or an error in a program's log. */
export function isWarning(trace: Trace, action: Action): boolean {
  const event = action.events[0] as number;
  // A line can also come from another kind of event, which has no level.
  if (action.kind !== 'log' || trace.kinds[event] !== Kind.log) return false;
  const text = contentOf(action).replace(timestampPrefix, '');
  // The level alone would mislead, because programs also write their debug output to stderr.
  if (continuationLine.test(text) || debugLine.test(text)) return false;
  const level = logLevelNames[trace.arg(event, argument('log', 'level'))];
  return level === 'warning' || level === 'error' || warningLine.test(text) || warningLevel.test(text);
}

/** Returns a logged error, or the line that a process logged as it exited, without the logger's timestamp. */
function errorText(run: RunActions, error: Action): string {
  const text = error.kind === 'log' ? textOf(error) : (lineAtExit(run, error) ?? textOf(error));
  return abridge(withoutColours(text).replace(timestampPrefix, ''), errorLengthMax);
}

function lineAtExit(
  { capture: { world, recorder } }: RunActions,
  { lane, atNs }: Action,
): string | undefined {
  const lines = world.logs.lines.filter((line) => line.atNs === atNs && line.machine === world.nameOf(lane));
  const crashReport = lines.find(({ event }) => recorder.crashLines.has(event));
  return (crashReport ?? lines.findLast(({ text }) => !continuationLine.test(text)))?.text;
}

/**
 * Returns the occurrences of the first error that lasts among one machine's actions, or none. It must recur
 * from `recentNs` on, or else be the last that the program did. A repeated exit goes before a logged error.
 */
export function findLastingError(run: RunActions, actions: readonly Action[], recentNs: number): Action[] {
  const { trace } = run.capture;
  const errors = actions.filter((each) => isProcessChange(each, 'failure') || isWarning(trace, each));
  if (errors.length === 0) return [];
  const isRecent = ({ atNs }: Action): boolean => atNs >= recentNs;
  const work = actions
    .filter(({ kind }) => kind === 'log' || kind === 'message')
    .filter((each) => !isWarning(trace, each) && !isDisrupted(each));
  const ongoing = new Set(work.filter(isRecent).map(shapeOf));
  const workedNs = work.findLast((each) => !ongoing.has(shapeOf(each)))?.atNs ?? 0;
  const since = errors.filter(({ atNs }) => atNs >= workedNs);
  const exits = since.filter(({ kind }) => kind === 'process');
  const logged = since.filter(({ kind }) => kind === 'log');
  const series = Map.groupBy(
    [...exits, ...logged],
    (each) => each.kind + withoutNumbers(errorText(run, each)),
  );
  const recurring = [...series.values()].find((alike) => alike.length > 1 && alike.some(isRecent));
  return recurring ?? (ongoing.size === 0 ? logged.slice(-1) : []);
}
