// The JSON of `npm run bench -- bugs`, and the tables that the docs make of it.
import { rows } from '../bugs/scoreboard/rows.ts';

/**
 * @typedef {object} BugReport
 * @property {SetResult[]} sets One for each argument of the command.
 * @property {readonly string[]} [without] The strategies that were left out.
 * @property {{ ref: string, sets: SetResult[], lost: string[] }} [against] The results of `--against`, and the
 *   bugs that only it has found.
 *
 * @typedef {object} SetResult
 * @property {string} name
 * @property {number | null} seeds The budget of each search in seeds, or null if it had none.
 * @property {number | null} cpu The same in CPU seconds.
 * @property {number} found
 * @property {number | null} medianCpuSeconds A missed bug counts as infinitely slow. Null if the median is.
 * @property {Record<string, string[]>} [bugsByStrategy] For each strategy, the cases whose first failing run used it.
 * @property {CaseResult[]} cases One for each case and first seed.
 *
 * @typedef {SearchResult & { name: string, from: number, error?: string }} CaseResult `error` says why
 *   the case could not run or was skipped.
 *
 * @typedef {object} SearchResult
 * @property {'found' | 'error' | 'skipped' | MissOutcome} outcome
 * @property {number} runs The runs up to the first that showed the bug, or else all that ended within the budget.
 * @property {number} cpuSeconds Their CPU time.
 * @property {number} wallMs Their wall time.
 * @property {FailedRun | null} failure The first run that showed the bug.
 * @property {FailedRun[]} otherFailures The runs that failed in another way.
 * @property {number} twinRuns
 * @property {(FailedRun & { isSymptom?: true })[]} falsePositives The twin's runs that did not pass, with its own
 *   faults or a failure's. `isSymptom` marks a run with its own faults that failed as the bug does.
 * @property {{ runs: number, failingRuns: number, cpuSeconds: number }} [rate] With `--rate`: all runs, those
 *   that showed the bug, and the CPU time of all.
 * @property {ShrunkFailure} [shrunk] With `--shrink`.
 *
 * @typedef {object} ShrunkFailure
 * @property {readonly string[]} steps
 * @property {number} faults The faults that are left, as the explanation counts them.
 * @property {boolean} [failsOnTwin] Whether its replay on the twin has a violation, if there was such a replay.
 *
 * @typedef {'missed' | 'not stored' | 'unseen' | 'no difference' | 'never reached'} MissOutcome
 * @typedef {{ seed: number, singleFault?: number, scenario?: string }} RunId `scenario` is set if it is a
 *   built-in one.
 * @typedef {{ id: string, message: string }} RunFailure
 * @typedef {RunId & RunFailure & { strategies?: readonly string[] }} FailedRun
 */

/** @typedef {(string | number)[][]} Table The first row has the headings. */
/** @typedef {(report: BugReport) => (Table | string)[]} ReportView Returns tables and paragraphs. */

/** Matches the programs whose bugs were written to test detcd. The others have a bug of released software. */
const inventedProgram = /^(?:classic\/|systems\/|unseen\/|libraries\/(?:framing$|kill-in-))/;

/** @param {string} name */
const originOf = (name) => (inventedProgram.test(name) ? 'Invented' : 'Real');

/**
 * Returns each bug's expected CPU time to a failure. A search that has missed it adds time, but no find.
 * @param {readonly CaseResult[]} cases
 */
export function timesOf(cases) {
  return [...new Set(cases.map(({ name }) => name))].map((name) => {
    const own = cases.filter((each) => each.name === name);
    const found = own.filter(({ outcome }) => outcome === 'found').length;
    const total = own.reduce((sum, each) => sum + each.cpuSeconds, 0);
    return { name, found, searches: own.length, cpuSeconds: found === 0 ? null : total / found };
  });
}

/** @type {ReportView} */
export const timesByCase = ({ sets }) =>
  sets.map(({ cases }) => [
    ['Case', 'Bug', 'Searches that found it', 'CPU seconds for each find'],
    ...timesOf(cases).map(({ name, found, searches, cpuSeconds }) => [
      name,
      originOf(name),
      `${found} of ${searches}`,
      cpuSeconds?.toFixed(0) ?? 'MISSED',
    ]),
  ]);

/**
 * Returns the hits per CPU minute of each bug over all first seeds, and then of `all` bugs. A hit is a run that
 * showed the bug.
 * @param {readonly CaseResult[]} cases
 */
export function ratesOf(cases) {
  const measured = cases.flatMap(({ name, rate }) => (rate === undefined ? [] : { name, ...rate }));
  /** @type {(name: string, own: typeof measured) => { name: string, hits: number, runs: number, perMinute: number }} */
  const sum = (name, own) => {
    const total = (/** @type {'runs' | 'failingRuns' | 'cpuSeconds'} */ field) =>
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

/** @type {ReportView} */
export const hitTotals = ({ sets }) =>
  sets.map(({ cases }) => {
    const rates = ratesOf(cases);
    const all = rates.pop();
    const found = rates.filter(({ hits }) => hits > 0).length;
    return `The search finds ${found} of these ${rates.length} bugs. Of its ${all?.runs} runs, ${all?.hits} show one.`;
  });

/** @type {ReportView} */
export const runsByOrigin = ({ sets }) =>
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

/** @type {ReportView} */
export function mutantTotals({ sets }) {
  const all = sets.flatMap(({ cases }) => cases);
  /** @param {SearchResult['outcome']} wanted */
  const count = (wanted) => all.filter(({ outcome }) => outcome === wanted).length;
  return [
    `The checks find ${count('found')} of ${all.length} mutants. Another ${count('unseen')} change a run, but fail no check.`,
  ];
}

/** @type {ReportView} */
export function scoreboard({ sets }) {
  const recorded = sets
    .flatMap(({ cases }) => cases)
    .flatMap((result) => {
      const row = rows.find(({ name }) => name === result.name);
      if (result.error !== undefined) throw new Error(`${result.name} did not run: ${result.error}`);
      return row === undefined ? [] : { ...row, ...result, issue: Number.parseInt(row.name, 10) };
    });
  /** @param {CaseResult} result */
  const isReproduced = ({ failure, falsePositives }) =>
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
}
