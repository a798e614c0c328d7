// The JSON of `npm run bench -- bugs`, and the tables that the docs make of it.
import { rows } from '../bugs/scoreboard/rows.mjs';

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

/** @type {ReportView} */
export const firstFailures = ({ sets }) => [
  [
    ['Set', 'Bugs', 'Budget in CPU seconds', 'Found', 'Median CPU seconds'],
    ...sets.map(({ name, cases, cpu, found, medianCpuSeconds }) => [
      name,
      cases.length,
      cpu ?? 'none',
      found,
      medianCpuSeconds?.toFixed(1) ?? 'missed',
    ]),
  ],
];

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
    ['Case', 'Searches that found it', 'CPU seconds for each find'],
    ...timesOf(cases).map(({ name, found, searches, cpuSeconds }) => [
      name,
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
export const ratesByCase = ({ sets }) =>
  sets.map(({ cases }) => [
    ['Case', 'Hits', 'Runs', 'Hits per CPU minute'],
    ...ratesOf(cases).map(({ name, hits, runs, perMinute }) => [name, hits, runs, perMinute.toFixed(0)]),
  ]);

/** @type {ReportView} */
export const seedsByCase = ({ sets }) =>
  sets.flatMap(({ cases, found, seeds }) => [
    [
      ['Case', 'Runs to the first failure'],
      ...cases.map(({ name, outcome, runs }) => [name, outcome === 'found' ? runs : 'MISSED']),
    ],
    `The search found ${found} of ${cases.length} within ${seeds} seeds, which follow the single faults.`,
  ]);

/** @type {ReportView} */
export function mutantScores({ sets }) {
  const all = sets.flatMap(({ cases }) => cases);
  const outcomes = ['Found', 'Unseen', 'No difference', 'Never reached'];
  const directories = all.map(({ name }) => name.slice(0, name.lastIndexOf('/', name.indexOf(':'))));
  const scores = [...new Set(directories.toSorted()), 'all'].map((directory) => {
    const own = all.filter((_, at) => directory === 'all' || directories[at] === directory);
    const counts = outcomes.map((each) => own.filter(({ outcome }) => outcome === each.toLowerCase()).length);
    return [directory, ...counts, `${Math.round((100 * (counts[0] ?? 0)) / own.length)} %`];
  });
  return [[['Directory', ...outcomes, 'Score'], ...scores]];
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
  const table = recorded.map(({ issue, failure, fixed, twinRuns, falsePositives, ...row }) => [
    `[#${issue}](https://github.com/etcd-io/etcd/issues/${issue}) ${row.title}`,
    row.revert === undefined ? row.affected : `None: ${row.affected} with the fix reverted`,
    `\`${row.scenario}\``,
    row.isTargeted ? 'Yes' : 'No',
    failure === null ? `Not in ${row.runs} seeds` : `Seed ${failure.seed}`,
    `${Math.round(row.cpuSeconds)} s`,
    fixed === null
      ? 'No fix yet'
      : `${fixed}: ${falsePositives.filter(({ isSymptom }) => isSymptom).length} of ${twinRuns}`,
  ]);
  const reproduced = recorded.filter(
    ({ failure, falsePositives }) =>
      failure !== null && !falsePositives.some(({ seed, isSymptom }) => isSymptom && seed === failure.seed),
  );
  const evidence = recorded.flatMap(({ issue, failure }) => {
    const shortened = failure?.message.replace(/(?<=^.{100}).{20,}(?=.{140}$)/, ' ... ');
    return failure === null ? [] : `- **#${issue}**, \`${failure.id}\`: \`${shortened}\``;
  });
  const others = recorded.flatMap(({ fixed, scenario, twinRuns, falsePositives }) => {
    const properties = [...new Set(falsePositives.map(({ id }) => id))].map((id) => {
      const seeds = falsePositives.filter((run) => run.id === id).map(({ seed }) => seed);
      return `\`${id}\` (${seeds.length > 1 ? 'seeds' : 'seed'} ${seeds.toSorted((a, b) => a - b).join(', ')})`;
    });
    return falsePositives.length === 0
      ? []
      : `- \`${scenario}\` on ${fixed}, ${falsePositives.length} of ${twinRuns}: ${properties.join(', ')}`;
  });
  return [
    `detcd reproduces ${reproduced.length} of the ${rows.length} bugs. ${rows.filter(({ isTargeted }) => isTargeted).length} of the rows have a targeted scenario.`,
    [
      [
        'Issue',
        'Last affected release',
        'Scenario',
        'Targeted',
        'Symptom',
        'CPU time',
        'Symptom with the fix',
      ],
      ...table,
    ],
    '## Evidence',
    evidence.join('\n'),
    '## Runs that do not pass with the fix',
    others.join('\n') || 'None.',
  ];
}
