// The JSON of `npm run bench -- bugs`, and the tables that the docs make of it.
import { rows } from '../bugs/scoreboard/rows.ts';

export interface BugReport {
  /** One for each argument of the command. */
  sets: SetResult[];
  /** The strategies that were left out. */
  without?: readonly string[];
  /** The results of `--against`, and the bugs that only it has found. */
  against?: { ref: string; sets: SetResult[]; lost: string[] };
}

export interface SetResult {
  name: string;
  /** The budget of each search in seeds, or null if it had none. */
  seeds: number | null;
  /** The same in CPU seconds. */
  cpu: number | null;
  found: number;
  /** A missed bug counts as infinitely slow. Null if the median is. */
  medianCpuSeconds: number | null;
  /** For each strategy, the cases whose first failing run used it. */
  bugsByStrategy?: Record<string, string[]>;
  /** One for each case and first seed. */
  cases: CaseResult[];
}

export interface CaseResult extends SearchResult {
  name: string;
  from: number;
  /** Why the case could not run or was skipped. */
  error?: string;
}

export interface SearchResult {
  outcome: 'found' | 'error' | 'skipped' | MissOutcome;
  /** The runs up to the first that showed the bug, or else all that ended within the budget. */
  runs: number;
  /** Their CPU time. */
  cpuSeconds: number;
  /** Their wall time. */
  wallMs: number;
  /** The first run that showed the bug. */
  failure: FailedRun | null;
  /** The runs that failed in another way. */
  otherFailures: FailedRun[];
  twinRuns: number;
  /**
   * The twin's runs that did not pass, with its own faults or a failure's. `isSymptom` marks a run with its
   * own faults that failed as the bug does.
   */
  falsePositives: (FailedRun & { isSymptom?: true })[];
  /** With `--rate`: all runs, those that showed the bug, and the CPU time of all. */
  rate?: { runs: number; failingRuns: number; cpuSeconds: number };
  /** With `--shrink`. */
  shrunk?: ShrunkFailure;
}

export interface ShrunkFailure {
  steps: readonly string[];
  /** The faults that are left, as the explanation counts them. */
  faults: number;
  /** Whether its replay on the twin has a violation, if there was such a replay. */
  failsOnTwin?: boolean;
}

export type MissOutcome = 'missed' | 'not stored' | 'unseen' | 'no difference' | 'never reached';

export interface RunId {
  seed: number;
  singleFault?: number;
  /** Set for a built-in scenario. */
  scenario?: string;
}

export interface RunFailure {
  id: string;
  message: string;
}

export interface FailedRun extends RunId, RunFailure {
  strategies?: readonly string[];
}

/** The first row has the headings. */
export type Table = (string | number)[][];

/** Returns tables and paragraphs. */
export type ReportView = (report: BugReport) => (Table | string)[];

/** Matches the programs whose bugs were written to test detcd. The others have a bug of released software. */
const inventedProgram = /^(?:classic\/|systems\/|unseen\/|libraries\/(?:framing$|kill-in-))/;

const originOf = (name: string) => (inventedProgram.test(name) ? 'Invented' : 'Real');

/** Returns each bug's expected CPU time to a failure. A search that has missed it adds time, but no find. */
export function timesOf(cases: readonly CaseResult[]) {
  return [...new Set(cases.map(({ name }) => name))].map((name) => {
    const own = cases.filter((each) => each.name === name);
    const found = own.filter(({ outcome }) => outcome === 'found').length;
    const total = own.reduce((sum, each) => sum + each.cpuSeconds, 0);
    return { name, found, searches: own.length, cpuSeconds: found === 0 ? null : total / found };
  });
}

/**
 * Returns the hits per CPU minute of each bug over all first seeds, and then of `all` bugs. A hit is a run
 * that showed the bug.
 */
export function ratesOf(cases: readonly CaseResult[]) {
  const measured = cases.flatMap(({ name, rate }) => (rate === undefined ? [] : { name, ...rate }));
  const sum = (name: string, own: typeof measured) => {
    const total = (field: 'runs' | 'failingRuns' | 'cpuSeconds') =>
      own.reduce((sofar, each) => sofar + each[field], 0);
    const hits = total('failingRuns');
    return { name, hits, runs: total('runs'), perMinute: hits === 0 ? 0 : (60 * hits) / total('cpuSeconds') };
  };
  const byName = [...new Set(measured.map(({ name }) => name))].map((name) =>
    sum(
      name,
      measured.filter((each) => each.name === name),
    ),
  );
  return [...byName, sum('all', measured)];
}

export const hitTotals: ReportView = ({ sets }) =>
  sets.map(({ cases }) => {
    const rates = ratesOf(cases);
    const all = rates.pop();
    const found = rates.filter(({ hits }) => hits > 0).length;
    return `The search finds ${found} of these ${rates.length} bugs. Of its ${all?.runs} runs, ${all?.hits} show one.`;
  });

export const runsByOrigin: ReportView = ({ sets }) =>
  sets.map(({ cases, seeds }) => [
    ['Bugs', `Found within ${seeds} seeds`, 'Median runs to a find', 'Most runs'],
    ...['Real', 'Invented'].map((origin) => {
      const own = cases.filter(({ name }) => originOf(name) === origin);
      const runs = own
        .flatMap((each) => (each.outcome === 'found' ? each.runs : []))
        .toSorted((a, b) => a - b);
      return [origin, `${runs.length} of ${own.length}`, runs[runs.length >> 1] ?? '-', runs.at(-1) ?? '-'];
    }),
  ]);

export const mutantTotals: ReportView = ({ sets }) => {
  const all = sets.flatMap(({ cases }) => cases);
  const count = (wanted: SearchResult['outcome']) => all.filter(({ outcome }) => outcome === wanted).length;
  return [
    `The checks find ${count('found')} of ${all.length} mutants. Another ${count('unseen')} change a run, but fail no check.`,
  ];
};

export const scoreboard: ReportView = ({ sets }) => {
  const recorded = sets
    .flatMap(({ cases }) => cases)
    .flatMap((result) => {
      const row = rows.find(({ name }) => name === result.name);
      if (result.error !== undefined) throw new Error(`${result.name} did not run: ${result.error}`);
      return row === undefined ? [] : { ...row, ...result, issue: Number.parseInt(row.name, 10) };
    });
  const isReproduced = ({ failure, falsePositives }: CaseResult) =>
    failure !== null && !falsePositives.some(({ seed, isSymptom }) => isSymptom && seed === failure.seed);
  const table = recorded.map((row) => [
    `[#${row.issue}](https://github.com/etcd-io/etcd/issues/${row.issue}) ${row.title}`,
    row.revert === undefined ? row.affected : `${row.affected}, with the fix reverted`,
    `\`${row.scenario}\``,
    row.isTargeted ? 'Yes' : 'No',
    isReproduced(row) ? `${Math.round(row.cpuSeconds)} s` : row.failure === null ? 'Missed' : 'Not counted',
    row.fixed === null
      ? 'No fix yet'
      : `${row.fixed}: ${row.falsePositives.filter(({ isSymptom }) => isSymptom).length} of ${row.twinRuns}`,
  ]);
  return [
    `detcd reproduces ${recorded.filter(isReproduced).length} of the ${rows.length} bugs.`,
    [
      ['Issue', 'Release', 'Scenario', 'Targeted', 'CPU time', 'Seeds with the symptom after the fix'],
      ...table,
    ],
  ];
};
