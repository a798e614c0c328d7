/** Renders verdicts and their notes as text, for every command and test adapter. */
import { printable } from '../../core/base/bytes.ts';
import { grouped } from '../base/format_values.ts';
import { type Exercised, isSuiteRun } from '../trace/activity.ts';
import { factsOf, type Note, notesOf, type RunName, type VerdictNotes } from '../trace/summary/notes.ts';
import type { Reason } from '../trace/summary/outcome.ts';
import { type RunInfo, type ServiceSummary, type Verdict, verdictNameOf } from '../trace/run_info.ts';
import { exitCodes } from './exit_codes.ts';
import { formatRow, plural } from './format.ts';
import { describeLongestOutage, formatService } from '../trace/summary/service_text.ts';
import { describeWarning, warningsBesidesObstacles } from './warnings.ts';
import { templateKey } from '../base/message.ts';

/** In the order in which the notes are listed. */
const labels: Readonly<Record<Note['kind'], string>> = {
  error: 'error',
  exit: 'exit',
  warning: 'warning',
  notApplicable: 'not applicable',
  unchecked: 'unchecked',
  leftOut: 'left out',
  excused: 'excused',
  stale: 'stale build',
  lostSubject: 'scenario not applicable',
  incompleteWrite: 'incomplete write',
};
const itemsShown = 3;
const variantsShown = 2;
const namesShown = 8;
const incompleteWritesHint =
  "  To fail on these and see their steps, set `incompleteWrites: 'fail'`. A failure has the line that accepts it.";

/** Formats a reason after its scenario and property. */
export function describeReason({ scenario, id, message }: Reason): string {
  return printable([scenario ?? [], id ?? [], message].flat().join(': '));
}

/** The notes that may explain a failure. The others qualify a pass. */
export const kindsOfFailure: readonly Note['kind'][] = ['warning', 'stale', 'leftOut'];

/** Formats the notes of a single run, whose summary states its checks, operations and obstacles itself. */
export function runNoteLines(info: RunInfo, verbose = false): string[] {
  const { checks: _checks, service: _service, ...facts } = factsOf(info);
  const { tests, ...own } = notesOf({ ...facts, warnings: warningsBesidesObstacles(info) });
  const all = { ...own, ...(tests && (verbose || !isSuiteRun(info.activity)) && { tests }) };
  // With `verbose`, each check has its near match.
  if (verbose) return noteLines(all, verbose);
  if (info.verdict.violations.length === 0)
    return [
      ...(info.activity?.nearMatches ?? []).map(({ hint }) => printable(hint.message)),
      ...noteLines(all),
    ];
  const notes = all.notes.filter(({ kind }) => kindsOfFailure.includes(kind));
  return noteLines({ runs: 1, notes, knownFailures: all.knownFailures.filter(({ runs }) => runs > 0) });
}

/** Formats notes without indentation. Unless it is `verbose`, it only counts most variants of one warning. */
export function noteLines(
  { runs, notes, knownFailures, exercised, service, tests }: VerdictNotes,
  verbose = false,
  nameRun = ({ scenario, seed }: RunName): string => `${scenario}, seed ${seed}`,
): string[] {
  const where = (run: RunName): string => (runs === 1 ? '' : ` (${nameRun(run)})`);
  const share = (count: number): string => ` in ${grouped(count)} of ${plural(runs, 'run')}`;
  const linesOf = (label: string, alike: readonly [Note, ...Note[]]): string[] => {
    const [{ kind, status }] = alike;
    // A service has properties for features that most tests do not use. Rule 5 covers the user's own.
    if (status === 'not exercised' && !verbose) return [];
    if (status !== undefined) {
      const ids = alike.map((note) => `${note.message} (${plural(note.runs, 'run')})`);
      return [`${status}: ${abridge(ids)}`];
    }
    const isComplete = verbose || ['leftOut', 'lostSubject', 'incompleteWrite'].includes(kind);
    const shown = alike.slice(0, isComplete ? Infinity : variantsShown);
    return [
      ...shown.flatMap((note) => [
        `${label}${note.count > note.runs ? ` ${grouped(note.count)} times` : ''}${runs === 1 ? '' : share(note.runs)}${note.runs < runs ? where(note) : ''}: ${describeWarning(note)}${verbose || note.stack?.[0] === undefined ? '' : `, ${note.stack[0]}`}`,
        ...(verbose ? (note.stack ?? []) : []).map((frame) => `    ${frame}`),
      ]),
      ...(shown.length < alike.length ? [`${label}: ${grouped(alike.length - shown.length)} more`] : []),
    ];
  };
  return [
    ...(service ? serviceLines(service, service.longestOutage ? where(service.longestOutage) : '') : []),
    ...Object.entries(labels).flatMap(([kind, label]) =>
      [
        ...Map.groupBy(
          notes.filter((note) => note.kind === kind),
          (note) => note.status ?? templateKey(note),
        ).values(),
      ].flatMap((alike) => linesOf(label, alike)),
    ),
    ...(notes.some(({ kind }) => kind === 'incompleteWrite') ? [incompleteWritesHint] : []),
    ...(exercised ? exercisedLines(exercised, verbose ? Infinity : namesShown) : []),
    ...knownFailures.map(({ entry: { id, reason }, runs: count }) => {
      const frequency = count > 0 ? share(count) : ` that did not occur in ${plural(runs, 'run')}`;
      return `known failure${frequency}: ${id === '*' ? '' : `${id}: `}${reason}`;
    }),
    ...testLines(tests, verbose),
  ].map((line) => printable(line));
}

/** Formats the rows of the workload of several runs, without indentation. `where` follows its outage. */
export function serviceLines(service: ServiceSummary, where: string): string[] {
  const { longestOutage } = service;
  return [
    formatRow('operations', formatService(service)),
    formatRow(
      'outage',
      `${longestOutage ? 'longest: ' : ''}${describeLongestOutage(longestOutage).message}${where}`,
    ),
  ].map((row) => row.trimStart());
}

function exercisedLines(exercised: Exercised, shown: number): string[] {
  const { routes, failedRoutes, written, failedWrites, databases } = exercised;
  // Without routes, the workload may be a database's own client, whose writes are not listed.
  const wroteNothing = written.length === 0 && databases.length > 0 && routes.length > 0;
  const lists = {
    'routes that succeeded': routes,
    'routes that never succeeded': failedRoutes,
    'data written': wroteNothing ? ['none'] : written,
    'data on which every write failed': failedWrites,
  };
  return Object.entries(lists)
    .filter(([, names]) => names.length > 0)
    .map(([label, names]) => `${label}: ${abridge(names, shown)}`);
}

/** Counts the tests of `tests()` that have passed, their results, and their seeds if those differ. */
function testLines(tests: VerdictNotes['tests'], verbose: boolean): string[] {
  const { passed = [], results = 0, failures = 0, seeds = {} } = tests ?? {};
  if (results === 0) return [];
  const bySeeds = [...Map.groupBy(Object.keys(seeds), (name) => seeds[name] ?? 0)].sort(([a], [b]) => b - a);
  const shares = bySeeds.map(([count, names], at) => {
    const which = at === 0 ? plural(names.length, 'test') : abridge(names, verbose ? Infinity : itemsShown);
    return `  ran in ${plural(count, 'seed')}: ${which}`;
  });
  return [
    `tests: ${grouped(passed.length)} passed at least once; ${plural(failures, 'failure')} in ${plural(results, 'result')}`,
    ...(verbose ? passed : []).map((name) => `    ${name}`),
    ...(shares.length > 1 ? shares : []),
  ];
}

/** Lists the first distinct items, as in `a, b, c and 2 more`. */
export function abridge(items: readonly string[], shown = itemsShown): string {
  const unique = [...new Set(items)];
  const more = unique.length - shown;
  return unique.slice(0, shown).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

/** The process exit code for a run. */
export function runExitCode(verdict: Verdict): number {
  return exitCodes[verdictNameOf(verdict)];
}
