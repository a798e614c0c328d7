/** Summarizes and formats the results of searches. */
import {
  type CaseResult,
  ratesOf,
  type RunId,
  type SetResult,
  type ShrunkFailure,
  timesOf,
} from '../records/bug_report.ts';

const isFound = ({ outcome }: CaseResult): boolean => outcome === 'found';
const countSearched = (cases: readonly CaseResult[]): number =>
  cases.filter(({ outcome }) => outcome !== 'skipped').length;

export function summarize(set: Pick<SetResult, 'name' | 'seeds' | 'cpu'>, cases: CaseResult[]): SetResult {
  const times = cases
    .filter(isFound)
    .map(({ cpuSeconds }) => cpuSeconds)
    .sort((a, b) => a - b);
  const searched = countSearched(cases);
  // The missed bugs would follow the end of `times`.
  const [lower = 0, upper] = [times[(searched - 1) >> 1], times[searched >> 1]];
  return {
    ...set,
    found: times.length,
    medianCpuSeconds: upper === undefined ? null : (lower + upper) / 2,
    bugsByStrategy: groupByStrategy(cases),
    cases,
  };
}

function groupByStrategy(cases: readonly CaseResult[]): Record<string, string[]> {
  const groups: Record<string, string[]> = {};
  for (const { name, failure } of cases)
    for (const strategy of failure?.strategies ?? []) {
      const bugs = (groups[strategy] ??= []);
      if (!bugs.includes(name)) bugs.push(name);
    }
  return groups;
}

/** Returns the bugs that `before` found from some first seed, and `now` from none, as `SET/NAME`. */
export function lostBugs(before: readonly SetResult[], now: readonly SetResult[]): string[] {
  const foundIn = (sets: readonly SetResult[]) =>
    new Set(sets.flatMap((set) => set.cases.filter(isFound).map(({ name }) => `${set.name}/${name}`)));
  const kept = foundIn(now);
  return [...foundIn(before)].filter((name) => !kept.has(name));
}

const formatRow = (label: string, outcome: string, ...cells: (string | number)[]): string =>
  `${outcome.padEnd(13)}${cells.map((cell) => String(cell).padStart(8)).join('')}  ${label}`;

export const formatHeading = (set: string): string =>
  formatRow(`case of ${set}`, 'outcome', 'from', 'runs', 'CPU s', 'twin ok');

function formatShrunk(failures: readonly ShrunkFailure[]): string {
  const faults = failures.reduce((sum, each) => sum + each.faults, 0);
  const replayed = failures.filter(({ failsOnTwin }) => failsOnTwin !== undefined);
  const failing = replayed.filter(({ failsOnTwin }) => failsOnTwin);
  return `faults after shrinking: ${faults}; failing on the twin: ${failing.length} of ${replayed.length}`;
}

const seedOf = ({ seed, singleFault }: RunId): string =>
  `${seed}${singleFault === undefined ? '' : `f${singleFault}`}`;

/** Lists each bug's CPU time to a failure, over all first seeds. */
export function formatTimes({ cases }: SetResult): string {
  const rows = timesOf(cases).map(({ name, found, searches, cpuSeconds }) =>
    formatRow(name, `${found} of ${searches}`, '', '', cpuSeconds?.toFixed(1) ?? 'missed', ''),
  );
  return ['CPU seconds of all searches, divided by their finds:', ...rows].join('\n');
}

/** Lists the hits per CPU minute of each bug and of the whole set, over all first seeds. */
export function formatRates({ cases }: SetResult): string {
  const rows = ratesOf(cases).map(({ name, hits, runs, perMinute }) =>
    formatRow(name, `${hits} of ${runs}`, '', '', perMinute.toFixed(1), ''),
  );
  return ['runs that showed the bug, and their number per CPU minute:', ...rows].join('\n');
}

export function formatCase(label: string, result: CaseResult): string {
  const { outcome, from, runs, cpuSeconds, twinRuns, failure, falsePositives, rate, shrunk } = result;
  const kinds = { 'FALSE POSITIVE': falsePositives, 'not the expected bug': result.otherFailures };
  const details = [
    result.error,
    failure && `${failure.id} in ${failure.scenario ?? 'the run'} with seed ${seedOf(failure)}`,
    failure?.strategies?.join(', '),
    rate && `${rate.failingRuns} of ${rate.runs} runs show the bug`,
    shrunk && formatShrunk([shrunk]),
    ...(shrunk?.steps ?? []),
    ...Object.entries(kinds).flatMap(([kind, failures]) =>
      failures.slice(0, 3).map((each) => `${kind}, seed ${seedOf(each)}: ${each.id}: ${each.message}`),
    ),
  ];
  const twin = `${twinRuns - falsePositives.length}/${twinRuns}`;
  const row = formatRow(label, outcome, from, runs, cpuSeconds.toFixed(1), twin);
  return [row, ...details.filter(Boolean)].join('\n      ');
}

export function formatStrategies({ bugsByStrategy = {} }: SetResult): string {
  const rows = Object.entries(bugsByStrategy)
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([strategy, bugs]) => `  ${strategy} (${bugs.length}): ${bugs.join(', ')}`);
  return ['strategies, and the bugs whose first failing run used them:', ...rows].join('\n');
}

export function formatTotals({ found, cases, medianCpuSeconds }: SetResult): string {
  const median = medianCpuSeconds === null ? '' : `, in a median of ${medianCpuSeconds.toFixed(1)} CPU s`;
  const falsePositives = cases.flatMap((each) => each.falsePositives).length;
  const searched = countSearched(cases);
  const skipped = searched < cases.length ? `; skipped: ${cases.length - searched}` : '';
  const shrunk = cases.flatMap((each) => each.shrunk ?? []);
  const shrinking = shrunk.length > 0 ? `; ${formatShrunk(shrunk)}` : '';
  return `found ${found} of ${searched}${median}; false positives: ${falsePositives}${skipped}${shrinking}`;
}
