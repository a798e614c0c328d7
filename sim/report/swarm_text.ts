/**
 * Formats a swarm or a comparison for the terminal. The verdict comes first, and each cause once:
 *
 *     FAILED  power-failure: 5 of 5 seeds, 1 cause (injected: respond-before-fsync)
 *       5x  An entry was committed before a quorum had it on disk (raft/commit-quorum)
 *           npx detcd run power-failure --seed 1 --duration 3s --bug respond-before-fsync
 */
import { singleFaultOf } from '../base/seed.ts';
import { printable } from '../../core/base/bytes.ts';
import { grouped } from '../base/format_values.ts';
import { stepKeyPrefix } from '../run/activity/refused_steps.ts';
import { hasSubject } from '../run/verdict/tested_something.ts';
import { failedGoals } from '../search/search_verdict.ts';
import type { FailureGroup, SwarmResult } from '../search/swarm.ts';
import { hasOnlyKnownFailures } from '../trace/known_failure.ts';
import { describeServedShares } from '../trace/summary/comparison.ts';
import type { Note } from '../trace/summary/notes.ts';
import { injectedBugsOf } from '../trace/summary/summary.ts';
import { describeTried } from './pass_summary.ts';
import {
  formatVerdict,
  alignColumns,
  formatElapsed,
  formatStatement,
  hanging,
  plural,
  type Style,
  wrappedRow,
} from './format.ts';
import { formatEntry } from './known_failures.ts';
import { comparisonLines, formatAnswer, metricLines } from './metric_table.ts';
import { patchRows } from './patch_text.ts';
import { type CampaignResults, commandFor } from './swarm_report.ts';
import { emptyReadLines, faultsLine, untriedLines } from './pass_summary.ts';
import { indented } from './summary_text.ts';
import { abridge, describeReason, kindsOfFailure, noteLines, serviceLines } from './verdict.ts';
import { builtInProfiles } from '../services/profiles.ts';

const causesShown = 10;
const otherMessagesShown = 3;

/** Formats the report of `detcd swarm`, `detcd compare` and `detcd show`, without the rows of its files. */
export function formatSwarmReport(collected: CampaignResults, style: Style, verbose = false): string {
  const { counted, verdict, variants, metrics, singleFaults, searchReasons } = collected;
  const isComparison = variants.length > 0;
  const hasCauses = counted.failedRuns > 0;
  // The title and the causes count the runs that did not pass. A lost subject is among the notes.
  const reasons = (hasCauses ? searchReasons : verdict.reasons).filter(({ id }) => id !== hasSubject.id);
  const answer = isComparison ? formatAnswer(metrics, variants) : undefined;
  const opensWithAnswer = answer !== undefined && verdict.outcome === 'passed';
  return [
    ...(opensWithAnswer ? [] : [formatVerdict(verdict.outcome, titleOf(collected), style)]),
    ...causeLines(collected, verbose),
    ...reasons.flatMap((reason) => hanging('  ', describeReason(reason), 4)),
    ...patchRows(collected, verbose),
    ...(answer === undefined
      ? []
      : [
          ...[describeServedShares(metrics.rows)?.message ?? [], answer]
            .flat()
            .flatMap((sentence) => hanging(opensWithAnswer ? '' : '  ', sentence))
            .map((line) => style(line, 'bold')),
          ...comparisonLines(metrics, variants, verbose),
          ...lowerBoundLines(collected),
          ...refusalLines(collected),
        ]),
    ...(singleFaults === undefined
      ? []
      : wrappedRow('searched', describeTried(counted.results, singleFaults))),
    ...(!isComparison && (!hasCauses || verbose) ? figureRows(collected) : []),
    ...goalLines(collected, verbose),
    ...remarkLines(collected, verbose),
    ...(verbose ? verboseLines(collected) : []),
  ].join('\n');
}

function titleOf({ counted, verdict, variants }: CampaignResults): string {
  const { scenarios, runs, results, failedRuns, groups } = counted;
  const only = scenarios.length === 1 ? scenarios[0]?.scenario : undefined;
  const name = only ?? plural(scenarios.length, variants.length > 0 ? 'variant' : 'scenario');
  const hasOnlySeeds = only !== undefined && results.every(({ seed }) => singleFaultOf(seed) === 0);
  const total = plural(runs, hasOnlySeeds ? 'seed' : 'run');
  const bugs = injectedBugsOf(
    results.flatMap((run) => run.bugs),
    builtInProfiles,
  );
  const injected = bugs.length === 0 ? '' : ` (injected: ${abridge(bugs)})`;
  if (failedRuns === 0) {
    const known = results.filter(hasOnlyKnownFailures).length;
    const held =
      known === 0
        ? `no violation in ${total}`
        : `no new violation in ${total}, ${grouped(known)} of them with a known failure`;
    return `${name}: ${held}${verdict.outcome === 'passed' ? '' : ', but:'}${injected}`;
  }
  // An undecided run has not failed, so it does not count under FAILED.
  const hasOutcome = (run: SwarmResult): boolean => !run.passed && outcomeOf(run) === verdict.outcome;
  const count = results.filter(hasOutcome).length;
  if (count === 0) return `${name}: ${total}${injected}`;
  const causes = groups.filter((group) => group.runs.some(hasOutcome)).length;
  return `${name}: ${grouped(count)} of ${total}, ${plural(causes, 'cause')}${injected}`;
}

const outcomeOf = ({ outcome = 'failed' }: SwarmResult) => outcome;

function causeLines(collected: CampaignResults, verbose: boolean): string[] {
  const { groups } = collected.counted;
  const shown = verbose ? groups : groups.slice(0, causesShown);
  const width = Math.max(...shown.map(({ runs }) => grouped(runs.length).length));
  const more = groups.length - shown.length;
  return [
    ...shown.flatMap((group) => {
      const prefix = `  ${grouped(group.runs.length).padStart(width)}x  `;
      const indent = ' '.repeat(prefix.length);
      const below = [
        ...scenariosOf(group),
        ...symptomsOf(group),
        ...otherMessagesOf(group),
        ...(verbose ? detailsOf(group) : []),
      ];
      const { pattern, entries = pattern ? [pattern] : [] } = group.example;
      return [
        ...hanging(prefix, formatStatement(group.example, group.headline)),
        ...below.flatMap((line) => hanging(indent, line, indent.length + 2)),
        // These are for copying, so they are not wrapped.
        indent + commandFor(group.runs[0], collected),
        ...(verbose ? entries : []).map((entry, at) =>
          printable(
            `${indent}${at === 0 ? 'as a known failure' : 'and for a further failure of that run'}: ${formatEntry(entry)}`,
          ),
        ),
      ];
    }),
    ...(more > 0 ? [`  and ${plural(more, 'more cause')} (--verbose)`] : []),
  ];
}

/** Names the scenarios that a cause has failed, if there are several. The command names only one. */
function scenariosOf({ runs }: FailureGroup): string[] {
  return spansScenarios(runs) ? [`in ${abridge(runs.map(({ scenario }) => scenario))}`] : [];
}

/** Returns the runs' own headlines with their counts, if they differ. */
function symptomsOf({ runs }: FailureGroup): string[] {
  const headlines = runs.flatMap(({ failures }) => failures[0]?.headline?.message ?? []);
  const alike = [...Map.groupBy(headlines, (headline) => headline).values()].sort(
    (a, b) => b.length - a.length,
  );
  if (alike.length < 2) return [];
  return alike
    .slice(0, otherMessagesShown)
    .map((own) => printable(`${grouped(own.length)} of them: ${own[0]}`));
}

const spansScenarios = (runs: FailureGroup['runs']): boolean =>
  runs.some(({ scenario }) => scenario !== runs[0].scenario);

/**
 * Returns a few messages that differ from the example's. Without a headline or a source line, only its
 * message tells one bug from another, as with the strings that one check returns. All panics have one
 * headline, and programs may throw through one helper, so the same holds for these once they span scenarios.
 */
function otherMessagesOf({ example, runs }: FailureGroup): string[] {
  const hasLine = example.location !== undefined;
  const mayHideBugs = (hasLine || example.subject?.kind === 'panic') && spansScenarios(runs);
  if ((hasLine || example.headline !== undefined) && !mayHideBugs) return [];
  // One assertion panics with other members and indexes in each run.
  const keyOf = (message: string): string => (mayHideBugs ? message.replaceAll(/\d+/g, '') : message);
  const messages = Map.groupBy(
    runs.flatMap(({ failures }) => failures[0]?.message ?? []),
    keyOf,
  );
  messages.delete(keyOf(example.message));
  return [...messages.values()]
    .slice(0, otherMessagesShown)
    .map(([message]) => `also: ${message.split('\n')[0]}`);
}

function detailsOf({ example, runs }: FailureGroup): string[] {
  const isShared = spansScenarios(runs);
  const seeds = runs.map(({ scenario, seed }) => (isShared ? `${seed} of ${scenario}` : seed));
  return [
    example.message,
    ...example.details.map(({ message }) => message),
    ...describeStrategies(runs),
    `Seeds: ${abridge(seeds, 12)}`,
  ];
}

/** Names the strategies of failing runs. Those that most of them share come first, as the likeliest cause. */
export function describeStrategies(runs: readonly Pick<SwarmResult, 'strategies'>[]): string[] {
  const uses = Map.groupBy(
    runs.flatMap(({ strategies = [] }) => strategies),
    (name) => name,
  );
  const names = [...uses]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([name, { length }]) => (runs.length === 1 ? name : `${name} (${length})`));
  return names.length === 0 ? [] : [`Fault strategies: ${names.join(', ')}`];
}

function figureRows({
  counted: { results, scenarios, runs },
  verdict: { service },
}: CampaignResults): string[] {
  const outage = service?.longestOutage;
  const name = scenarios.length > 1 ? `${outage?.scenario}, ` : '';
  const where = outage === undefined || runs === 1 ? '' : ` (${name}seed ${outage.seed})`;
  return indented([
    faultsLine(results),
    ...untriedLines(results),
    ...(service ? serviceLines(service, where) : []),
    ...emptyReadLines(results),
  ]);
}

/** Names the steps that were refused in some of a variant's runs, unless the verdict's reasons do. */
function refusalLines({ counted: { results, failedRuns } }: CampaignResults): string[] {
  return [...Map.groupBy(results, ({ scenario }) => scenario)].flatMap(([variant, runs]) => {
    const endedKeys = new Set(runs.flatMap(({ activity }) => activity?.ended ?? []));
    const refused = runs
      .flatMap(({ activity }) => activity?.open ?? [])
      .filter(({ key }) => key.startsWith(stepKeyPrefix) && (failedRuns > 0 || endedKeys.has(key)));
    return [...Map.groupBy(refused, ({ fields }) => fields['step'] as string)].flatMap(([step, own]) =>
      hanging(
        '  ',
        printable(`${step} did not happen in ${own.length} of ${plural(runs.length, 'run')} of ${variant}.`),
      ),
    );
  });
}

/** A comparison's figures are too low for a variant whose outage was cut short. */
function lowerBoundLines({ counted: { results }, metrics }: CampaignResults): string[] {
  const open = results.filter(({ service }) => (service?.longestOutage?.end ?? 'served') !== 'served');
  if (open.length === 0 || !metrics.rows.some(({ metric }) => metric === 'longestOutageMs')) return [];
  const variants = abridge(open.map(({ scenario }) => scenario));
  return hanging('  ', `The longest outage did not end in ${plural(open.length, 'run')} of ${variants}.`);
}

/** Names the goals that no run reached. Those that fail the swarm are among its reasons. */
function goalLines({ counted: { scenarios }, goalRuns }: CampaignResults, verbose: boolean): string[] {
  const missed = scenarios.flatMap((own) =>
    own.goals
      .filter((each) => each.reached === 0 && !failedGoals(own, goalRuns).includes(each))
      .map(
        ({ goal, isOptional }) =>
          `${scenarios.length > 1 ? `${own.scenario}: ` : ''}${goal}${isOptional ? ' (optional)' : ''}`,
      ),
  );
  const shown = verbose || missed.length <= 2 ? missed : [`${missed.length} goals (--verbose)`];
  return shown.flatMap((goal) => hanging('  never reached: ', goal, 4));
}

function remarkLines({ counted, verdict, notApplicable }: CampaignResults, verbose: boolean): string[] {
  const { runs, knownFailures, tests } = verdict;
  const { canary, failedRuns } = counted;
  const isLogged = ({ kind }: Note): boolean => kind === 'error' || kind === 'exit';
  const notes = verdict.notes.filter((note) =>
    failedRuns > 0 ? kindsOfFailure.includes(note.kind) : !isLogged(note) && note.status !== 'not applicable',
  );
  const logged = verbose || failedRuns > 0 ? 0 : verdict.notes.filter(isLogged).length;
  const { service: _service, ...all } = verdict;
  return [
    ...notApplicable.map(
      (each) =>
        `not applicable, and not counted: ${each.scenario} (${plural(each.runs, 'run')}): ${each.message}`,
    ),
    ...noteLines(verbose ? all : { runs, notes, knownFailures, ...(tests && { tests }) }, verbose),
    ...(logged > 0 ? [`The programs had ${plural(logged, 'kind')} of error or exit (--verbose)`] : []),
    ...(canary.found > 0
      ? [`The canary, ${canary.bug}, was found in ${canary.found} of ${plural(canary.runs, 'run')}`]
      : []),
  ].flatMap((line) => hanging('  ', line, 4));
}

function verboseLines({ counted, metrics, variants, elapsedMs, seedsPerMinute }: CampaignResults): string[] {
  const rows = counted.scenarios.map(({ scenario, runs, failedRuns }) => [
    printable(scenario),
    grouped(runs),
    grouped(failedRuns),
  ]);
  const table = alignColumns([['', 'runs', 'did not pass'], ...rows]).map((line) => `  ${line}`);
  return [
    ...wrappedRow(
      'took',
      `${formatElapsed(elapsedMs)}, ${grouped(Math.round(seedsPerMinute))} seeds a minute`,
    ),
    ...(rows.length > 1 ? ['', ...table] : []),
    ...(variants.length === 0 && metrics.rows.length > 0 ? ['', ...metricLines(metrics.rows), ''] : []),
  ];
}
