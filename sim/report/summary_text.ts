/**
 * Formats the summary of a run (sim/trace/summary/summary.ts) for the terminal, within 100 columns:
 *
 *     FAILED  billing, seed 5: invoice 2 occurred twice (scenario/check)           the title
 *       2.121 s  worker-1  logs charged { invoice: 2 }  (worker.ts:10)             the body
 *       2.121 s  FAULT     crash worker-1
 *       ...
 *       Shrunk to 1 of 25 faults. It passes without that fault.
 *       reproduce  npx detcd run ./billing.ts --seed 5                             the caller's rows
 *       report     runs/billing-5/report.html
 */
import { isAbsolute, relative } from 'node:path';
import { printable } from '../../core/base/bytes.ts';
import { verbatimText } from '../base/message.ts';
import { formatZones } from '../base/lane.ts';
import type { WrittenFiles } from '../files/run_files.ts';
import { formatShortTime } from '../faults/schedule.ts';
import { hasOnlyKnownFailures } from '../trace/known_failure.ts';
import type { ClusterRestore, RunInfo } from '../trace/run_info.ts';
import type { EventSource } from '../trace/facts/events.ts';
import { describeHeld } from '../trace/summary/held_text.ts';
import { formatMetric, metricLabel } from '../trace/summary/service_text.ts';
import { type FailureSummary, summaryOf } from '../trace/summary/summary.ts';
import type { CheckResult, ViolationDetail } from '../trace/violation.ts';
import { isSuiteRun } from '../trace/activity.ts';
import { countTests, goroutineRows, suiteLines } from './suite_text.ts';
import { findingLines, stepLines } from './explanation_text.ts';
import { formatRow, formatStatement, hanging, plural, wrappedRow } from './format.ts';
import { outlineLines } from './outline_text.ts';
import { abridge, runNoteLines } from './verdict.ts';
import { failureObstacleLines } from './warnings.ts';
import { describeStallNeed, isTestRun, stepsInTests } from '../trace/summary/suite.ts';
import { builtInProfiles } from '../services/profiles.ts';

/** A summary as text. */
export interface SummaryText {
  /** The sentence that follows the verdict and the run's name. */
  readonly sentence: string;
  /** The lines below it, each indented. */
  readonly body: readonly string[];
}

/**
 * Formats a run's summary. With `verbose`, it has every detail and note. A run without a violation needs its
 * `trace` to list what happened.
 */
export function formatSummary(info: RunInfo, verbose = false, trace?: EventSource): SummaryText {
  const { outcome, failure } = summaryOf(info, builtInProfiles);
  const notes = [...failureObstacleLines(info), ...runNoteLines(info, verbose)];
  const restores = (info.summary.restores ?? []).flatMap((restore) => restoreRows(restore, verbose));
  const isSuite = isSuiteRun(info.activity);
  if (failure !== undefined && (!isSuite || info.explanation !== undefined))
    return {
      sentence: failureSentence(failure),
      body: [
        ...failureLines(isSuite ? { ...failure, others: [] } : failure, info, verbose),
        ...(isSuite
          ? [formatRow('tests', countTests(info)), ...suiteLines(info, failure.others, verbose)]
          : []),
        ...(isTestRun(info) ? indented([describeStallNeed(info)?.message ?? []].flat()) : []),
        ...restores,
        ...indented(notes),
      ],
    };
  const [first, ...others] = checksWith(info, 'unknown', 'violated').map(
    ({ id, detail }) => `${detail?.message ?? 'a check could not decide'} (${id})`,
  );
  // Some reasons are also notes.
  const isNew = (line: string): boolean => first === undefined || !first.includes(line.replace(/^.*?: /, ''));
  if (isSuite) {
    const reasons = failure === undefined ? [first ?? [], others].flat() : [];
    return {
      sentence: countTests(info),
      body: [
        ...indented(reasons),
        ...suiteLines(info, info.verdict.violations, verbose),
        ...indented(notes.filter(isNew)),
      ],
    };
  }
  return {
    sentence: outcome === 'passed' ? passSentence(info) : (first ?? 'a check could not decide'),
    body: [
      ...indented(others),
      ...(trace ? outlineLines({ info, trace }, verbose) : []),
      ...figureLines(info),
      ...restores,
      ...indented(notes.filter(isNew)),
    ],
  };
}

/** Indents and wraps the lines of a summary's body. */
export const indented = (lines: readonly string[]): string[] =>
  lines.flatMap((line) => hanging('  ', line, 4));

const checksWith = ({ verdict }: RunInfo, ...statuses: CheckResult['status'][]): CheckResult[] =>
  verdict.checks.filter(({ status }) => statuses.includes(status));

function passSentence(info: RunInfo): string {
  const held = describeHeld(info, builtInProfiles).message;
  const ids = (status: CheckResult['status']): string =>
    abridge(checksWith(info, status).map(({ id }) => id));
  if (hasOnlyKnownFailures(info.verdict))
    return `${held}, besides a known failure of ${ids('known failure')}`;
  const waived = ids('not guaranteed');
  return waived === '' ? held : `${held}. These faults are allowed to break ${waived}, and did`;
}

/** Formats the scenario's own metrics, and its own checks that had nothing to check. */
function figureLines(info: RunInfo): string[] {
  const metrics = info.measurement?.hasDefaultMetrics === true ? {} : (info.summary.metrics ?? {});
  const figures = Object.entries(metrics).map(
    ([name, value]) => `${metricLabel(name)} ${formatMetric(name, value)}`,
  );
  const unexercised = checksWith(info, 'not exercised').filter(({ scope }) => scope === 'scenario');
  return [
    ...(figures.length > 0 ? wrappedRow('measured', figures.join(', ')) : []),
    ...indented(
      unexercised.map(({ id, detail }) => `not exercised: ${id}${detail ? `: ${detail.message}` : ''}`),
    ),
  ];
}

function restoreRows(restore: ClusterRestore, verbose: boolean): string[] {
  const { kind, atMs, revision, bumpRevision, lostWrites, staleWatchers } = restore;
  const source = kind === 'restoreSnapshot' ? 'from a snapshot' : 'by forcing a new cluster';
  const bump = bumpRevision === 0 ? '' : `, bumped by ${bumpRevision}`;
  const list = (label: string, items: readonly string[]): string[] => {
    const shown = verbose ? items : [...items.slice(0, 3), ...(items.length > 3 ? ['...'] : [])];
    return wrappedRow('', `${label}: ${items.length}${items.length === 0 ? '' : ` (${shown.join(', ')})`}`);
  };
  return [
    formatRow('restored', `${source} at ${formatShortTime(atMs * 1e6)}, to revision ${revision}${bump}`),
    ...list(
      'acknowledged writes lost',
      lostWrites.map(({ request, keys, client }) => `${request}(${keys.join(', ')}) by ${client}`),
    ),
    ...list(
      'stale watchers',
      staleWatchers.map((each) => `${each.client} on ${each.key} at revision ${each.revision}`),
    ),
  ];
}

function failureSentence({ headline, message, ...property }: FailureSummary): string {
  return formatStatement({ ...property, message: headline.message }, message && headline);
}

function failureLines(failure: FailureSummary, info: RunInfo, verbose: boolean): string[] {
  const { headline, message, steps, control, findings, bugs, others } = failure;
  const { explanation, input, lanes, verdict } = info;
  const all = verbose ? (verdict.violations[0]?.details ?? []) : failure.details;
  const details = all.filter(({ role }) => role !== 'goroutines');
  const shown = isTestRun(info) ? stepsInTests(steps) : steps;
  // The stalls of a test run have rows of their own, and it has no other faults.
  const hasStallRows = isTestRun(info) && (info.testStalls ?? describeStallNeed(info)) !== undefined;
  const remarks = hasStallRows ? [] : [describeFaults(info) ?? [], control?.message ?? []].flat();
  const detailLines = (areHints: boolean): string[] =>
    indented(details.filter(({ role }) => (role === 'hint') === areHints).map(formatDetail));
  const zones = formatZones(lanes);
  return [
    // An assertion's message has several lines. The bar keeps them from passing for lines of detcd's own.
    ...headline.message
      .trimEnd()
      .split('\n')
      .slice(1)
      .map((line) => `  | ${printable(line)}`.trimEnd()),
    // Otherwise the message is the last step.
    ...(message !== undefined && shown.at(-1)?.kind !== 'violation' ? indented([message.message]) : []),
    // A detail keeps its own indentation, without which a diff is misaligned.
    ...detailLines(false),
    ...(explanation === undefined || shown.length === 0
      ? []
      : ['', ...stepLines({ ...explanation, steps: shown }, message), '']),
    ...(remarks.length === 0 ? [] : hanging('  ', remarks.join(' '), 2)),
    ...(explanation === undefined ? [] : findingLines(explanation, findings)),
    ...detailLines(true),
    ...goroutineRows(all, verbose),
    ...(input === undefined
      ? []
      : wrappedRow('input', verbose || explanation?.shrunk ? input : startOf(input))),
    ...(zones === '' ? [] : wrappedRow('zones', zones)),
    ...(bugs.length === 0 ? [] : wrappedRow('injected', bugs.join(', '))),
    ...(others.length === 0
      ? []
      : wrappedRow(
          'also broke',
          abridge(
            others.map(({ id }) => id),
            verbose ? Infinity : 2,
          ),
        )),
  ];
}

/** An input that has not been shrunk can fill the screen. */
const inputLengthMax = 160;

function startOf(input: string): string {
  if (input.length <= inputLengthMax) return input;
  return `${input.slice(0, inputLengthMax).toWellFormed()}\u2026 (--verbose prints it all)`;
}

/** The bar keeps a program's own text, such as a diff, from passing for lines of detcd's. */
const formatDetail = (detail: ViolationDetail): string =>
  detail.role === undefined && verbatimText(detail) !== undefined ? `| ${detail.message}` : detail.message;

/** States how the faults among the steps relate to all faults of the run, unless they are the same. */
function describeFaults({ explanation }: RunInfo): string | undefined {
  if (explanation === undefined) return undefined;
  const { faults, shrunk, steps } = explanation;
  if (faults.length === 0) return 'It fails without any fault.';
  const shown = steps.filter(({ kind }) => kind === 'fault').length;
  // The faults of the recovery phase are in no schedule, so `faultsBefore` does not count them.
  const left = faults.filter(({ inRecovery }) => inRecovery !== true).length;
  const isShrunk = shrunk !== undefined && shrunk.faultsBefore > left;
  const more = left < faults.length ? `, plus ${faults.length - left} in the recovery phase` : '';
  const sentences = [
    ...(isShrunk ? [`Shrunk to ${left} of ${plural(shrunk.faultsBefore, 'fault')}${more}.`] : []),
    ...(shown < faults.length && explanation.withoutFaults !== 'fails'
      ? [`The steps show ${shown} of the run's ${plural(faults.length, 'fault')}.`]
      : []),
  ];
  return sentences.length === 0 ? undefined : sentences.join(' ');
}

/** Formats the rows that end a summary: the command that reproduces the run, and its report. */
export function formatFooter(reproduce: string | null, written: WrittenFiles | null): string[] {
  return [
    ...(reproduce === null ? [] : [formatRow('reproduce', reproduce)]),
    ...(written === null
      ? []
      : [
          formatRow(written.report === null ? 'trace' : 'report', shortPath(written.report ?? written.trace)),
        ]),
  ];
}

/** Returns a path relative to the working directory, if it is inside that. */
export function shortPath(path: string): string {
  const inside = relative('.', path);
  return inside.startsWith('..') || isAbsolute(inside) ? path : inside;
}
