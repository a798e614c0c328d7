/**
 * Merges the results of a campaign's shards, and formats them as text or JSON. It uses no Node.js API,
 * because the viewer shows the same numbers.
 */
import { failpointSites } from '../../core/server/config.ts';
import {
  type FailureGroup,
  isGoalFailed,
  failureReasons,
  type ScenarioTally,
  type SwarmResult,
  type SwarmTally,
  tally,
} from '../search/swarm.ts';
import { grouped } from '../base/format_values.ts';
import { formatElapsed, locatedMessage, plural, type Style, wrapped } from './format.ts';
import { type MetricTable, tabulateMetrics } from '../trace/comparison.ts';
import { metricLines } from './metric_table.ts';
import { summarizePass } from './pass_summary.ts';
import { abridge, verdictLines } from './verdict.ts';
import { UsageError } from '../base/usage_error.ts';
import { reproduceCommand } from './command_lines.ts';
import {
  fingerprintsIn,
  type ResultsFile,
  type SessionSource,
  withVariantLabel,
} from '../search/swarm_results.ts';
import { differentCode, ownBuildName, sameCodeId } from '../trace/fingerprint.ts';
import { printable } from '../../core/base/bytes.ts';
import type { Explanation } from '../trace/explanation.ts';
import { formatExplanation } from './explanation_text.ts';
import { headlineLines } from './violation_text.ts';
import { hasOnlyKnownFailures, type KnownFailure } from '../trace/known_failure.ts';
import { formatEntry } from './known_failures.ts';
import { interrupted, type TestVerdict, verdictOf } from '../run/verdict/verdict.ts';
import { hasFaults, lostSubject } from '../run/verdict/tested_something.ts';
import { groupBy } from '../base/group_by.ts';
import type { Reason } from '../trace/outcome.ts';
import { msg } from '../base/message.ts';
import type { CrashPointSurvey } from '../search/crash_points.ts';
import { describeFailingPoints, missingCrashPoints, summarizeSearch } from './crash_point_report.ts';
import type { ScenarioSizes } from '../run/scenario/layout.ts';

/** The merged results of one campaign. */
export interface CampaignResults {
  readonly build: string;
  readonly counted: SwarmTally;
  readonly metrics: MetricTable;
  /** The labels of a comparison's variants, with the baseline first. Empty for a swarm. */
  readonly variants: readonly string[];
  readonly goalRuns: number;
  /** Empty unless the campaign searches crash points. */
  readonly surveys: readonly CrashPointSurvey[];
  readonly verdict: TestVerdict;
  /** The scenarios of a default swarm that lost their subject. Only their failures count. */
  readonly notApplicable: readonly {
    readonly scenario: string;
    readonly runs: number;
    readonly message: string;
  }[];
  /**
   * Descriptions of the shards and runs that have no results yet. They make a swarm without failures
   * inconclusive.
   */
  readonly missing: readonly string[];
  /** The sum over all files, as if the shards had run at the same time. */
  readonly seedsPerMinute: number;
  readonly elapsedMs: number;
  readonly files: readonly string[];
  readonly sources: Readonly<Record<string, SessionSource>>;
  /** The scenarios' own sizes, by name. */
  readonly defaults: Readonly<Record<string, ScenarioSizes>>;
  /** The known failures that a flag or an option added, by scenario name. */
  readonly tolerated: Readonly<Record<string, readonly KnownFailure[] | undefined>>;
  /** The value of `--known-failures`. */
  readonly knownFailuresPath: string | undefined;
}

/**
 * Merges results files. With `checkGoals`, an unreached goal fails the swarm. With `allShards`, absent shards
 * count as missing. Results of different code are inconclusive. Throws UsageError if a built-in scenario and
 * a file share a name.
 */
export function collect(
  given: readonly ResultsFile[],
  { checkGoals = true, allShards = false } = {},
): CampaignResults {
  const files = given.map(withVariantLabel);
  const variants = files
    .flatMap(({ sessions }) => sessions[0]?.variant ?? [])
    .sort((a, b) => a.index - b.index)
    .map(({ label }) => label);
  const sources: Record<string, SessionSource> = {};
  const defaults: Record<string, ScenarioSizes> = {};
  const tolerated: Record<string, readonly KnownFailure[] | undefined> = {};
  const seen = new Set<string>();
  let goalRuns = 0;
  for (const { path, sessions } of files) {
    for (const session of sessions) {
      Object.assign(defaults, session.defaults);
      if (checkGoals) goalRuns = Math.max(goalRuns, session.goalRuns);
      for (const name of session.scenarios ?? Object.keys(session.sources)) {
        const [source, known] = [session.sources[name], sources[name]];
        if (seen.has(name) && (known === undefined) !== (source === undefined))
          throw new UsageError(
            `${path}: some results of ${name} are from ${(source ?? known)?.path}, and others from the built-in scenario. Report them separately.`,
          );
        seen.add(name);
        tolerated[name] = session.knownFailures;
        if (source !== undefined) sources[name] = source;
      }
    }
  }
  const all = files.flatMap(({ results }) => results);
  const isCatalogue = files.every(({ sessions }) => sessions.every((session) => session.isCatalogue));
  const isUncounted = (run: SwarmResult): boolean =>
    isCatalogue && run.passed && lostSubject([run]).length > 0;
  const counted = tally(all.filter((run) => !isUncounted(run)));
  const notApplicable = [...groupBy(all.filter(isUncounted), ({ scenario }) => scenario)].flatMap(
    ([scenario, own]) => lostSubject(own).map((reason) => ({ ...reason, scenario, runs: own.length })),
  );
  const missing = missingParts(files, allShards);
  // Each shard lists all points.
  const surveys = files[0]?.sessions.at(-1)?.surveys ?? [];
  const metrics = tabulateMetrics(counted.results, variants);
  const uncompared = variants
    .slice(1)
    .filter((label) => !metrics.rows.some((row) => row.scenario === label && row.difference));
  // Shards run at the same time, and variants one after another.
  const totalMs = files.reduce((sum, { elapsedMs }) => sum + elapsedMs, 0);
  const parallel = variants.length === 0 ? files : [{ results: all, elapsedMs: totalMs }];
  const gaps = [
    ...missingCrashPoints(surveys),
    ...conflictsIn(files),
    ...(missing.length === 0 ? [] : [msg('verdict/missing', 'missing: {missing}', { missing })]),
    ...(files.some(({ isCutShort }) => isCutShort) ? [interrupted] : []),
    ...uncompared.map((label) =>
      msg(
        'verdict/not-compared',
        '{label} shares no metric with the baseline: give both a `workload` or the same `metrics`',
        { label },
      ),
    ),
  ].map((gap): Reason => ({ ...gap, outcome: 'inconclusive' }));
  return {
    build: files[0]?.sessions[0]?.build ?? '',
    counted,
    metrics,
    variants,
    notApplicable,
    goalRuns,
    surveys,
    verdict: verdictOf(
      variants.length > 0 ? allowingControls(counted.results) : counted.results,
      checkGoals ? 'test' : 'sample',
      [...failureReasons(counted, goalRuns), ...gaps],
    ),
    missing,
    seedsPerMinute: parallel.reduce((sum, file) => sum + perMinute(file), 0),
    elapsedMs: Math.max(0, ...parallel.map(({ elapsedMs }) => elapsedMs)),
    files: files.map(({ path }) => path),
    sources,
    defaults,
    tolerated,
    knownFailuresPath: files[0]?.sessions.at(-1)?.knownFailuresPath,
  };
}

/** If one variant of a comparison has faults, then one without any is its control. */
function allowingControls(runs: readonly SwarmResult[]): readonly SwarmResult[] {
  if (!runs.some(({ activity }) => activity !== undefined && hasFaults(activity))) return runs;
  return runs.map((run) =>
    run.activity ? { ...run, activity: { ...run.activity, expectsFaults: false } } : run,
  );
}

function conflictsIn(files: readonly ResultsFile[]): Omit<Reason, 'outcome'>[] {
  const builds = files.flatMap(({ sessions }) =>
    sessions.map(({ build, fingerprints = {} }) => Object.values(fingerprints)[0]?.[ownBuildName] ?? build),
  );
  if (new Set(builds).size > 1) return [differentCode([ownBuildName])];
  return [...fingerprintsIn(files)].flatMap(([scenario, { conflicts }]) =>
    conflicts.length === 0 ? [] : { ...differentCode(conflicts), scenario },
  );
}

function perMinute({ results, elapsedMs }: Pick<ResultsFile, 'results' | 'elapsedMs'>): number {
  return elapsedMs === 0 ? 0 : (results.length * 60_000) / elapsedMs;
}

/** Returns the command that reproduces a run. */
export function commandFor(
  { scenario, seed, members, clients, durationMs, bugs, etcd, crashPoint }: SwarmResult,
  { sources, defaults, knownFailuresPath }: CampaignResults,
): string {
  const options = { members, clients, durationMs, bugs, ...(etcd !== undefined && { etcd }) };
  const path = sources[scenario]?.path;
  return reproduceCommand({ scenario, seed, options, crashPoint }, defaults[scenario] ?? {}, {
    scenario: path ?? scenario,
    knownFailures: knownFailuresPath,
  });
}

/** Describes the missing parts of a campaign: shards without a file, and shards that stopped early. */
function missingParts(files: readonly ResultsFile[], allShards: boolean): string[] {
  const absent = (files[0]?.sessions[0]?.variant?.count ?? 0) - files.length;
  return [
    ...(allShards ? missingShards(files) : []),
    ...(absent > 0 ? [plural(absent, 'variant')] : []),
    ...files.flatMap(unfinished),
  ];
}

function missingShards(files: readonly ResultsFile[]): string[] {
  const byCount = new Map<number, Set<number>>();
  for (const { number, count } of files.flatMap(({ sessions }) => sessions.map(({ shard }) => shard)))
    byCount.set(count, (byCount.get(count) ?? new Set()).add(number));
  return [...byCount].flatMap(([count, found]) =>
    Array.from({ length: count }, (_, at) => at + 1)
      .filter((number) => !found.has(number))
      .map((number) => `shard ${number}/${count}`),
  );
}

function unfinished({ path, sessions, results }: ResultsFile): string[] {
  const planned = sessions.at(-1)?.runs ?? 0;
  const missing = planned - results.length;
  return missing > 0 ? [`${grouped(missing)} of ${grouped(planned)} runs of ${path}`] : [];
}

/** The output of `detcd show --json` and `detcd swarm --json`. */
export function reportJson(collected: CampaignResults) {
  const { counted, verdict, missing, seedsPerMinute, elapsedMs, goalRuns, build, files } = collected;
  return {
    build,
    passed: verdict.outcome === 'passed',
    ...verdict,
    reasons: verdict.reasons.filter(({ outcome }) => outcome === 'failed'),
    inconclusive: verdict.reasons.filter(({ outcome }) => outcome !== 'failed'),
    missing,
    notApplicable: collected.notApplicable,
    files,
    failedRuns: counted.failedRuns,
    elapsedMs,
    seedsPerMinute: Math.round(seedsPerMinute),
    virtualNs: counted.virtualNs,
    traceEvents: counted.traceEvents,
    goalRuns,
    ...(counted.canary.runs > 0 && { canary: counted.canary }),
    scenarios: counted.scenarios,
    metrics: collected.metrics,
    ...(collected.variants.length > 0 && {
      variants: collected.variants,
      results: counted.results.map((run) => {
        const { scenario, seed, passed, digest, metrics } = run;
        return { scenario, seed, passed, digest, metrics, reproduce: commandFor(run, collected) };
      }),
    }),
    ...(collected.surveys.length > 0 && { crashPoints: collected.surveys }),
    failures: counted.groups.map(({ example, runs }) => ({
      ...example,
      runs: runs.map((run) => ({
        scenario: run.scenario,
        seed: run.seed,
        ...(run.crashPoint && { crashPoint: run.crashPoint }),
        digest: run.digest,
        reproduce: commandFor(run, collected),
      })),
    })),
    faults: counted.faults,
    ...(Object.keys(counted.failpoints).length > 0 && {
      failpoints: counted.failpoints,
      failpointsNeverArmed: neverArmed(counted),
    }),
    disagreements: counted.disagreements,
  };
}

const groupsShown = 20;
const linesShown = 3;
/** A swarm of more scenarios has its metrics only in JSON. */
const measuredScenariosShown = 4;

/**
 * Formats the terminal report of `detcd swarm` and `detcd show`. It ends with the verdict and, if a run
 * failed, the command that reproduces it.
 */
export function formatSwarmReport(
  collected: CampaignResults,
  style: Style,
  explanation?: Explanation,
): string {
  const { counted, metrics, variants } = collected;
  const names = counted.scenarios.map(({ scenario }) => scenario);
  const out = table(counted.scenarios, style);
  out.push('', ...goalLines(collected, style), ...canaryLines(counted, style), ...numberLines(collected));
  if (variants.length > 0) out.push(...metricLines(metrics, variants, style));
  else if (names.length <= measuredScenariosShown) out.push(...metricLines(metrics, names, style));
  if (counted.groups.length > 0) out.push('', ...failureLines(collected, style));
  if (explanation !== undefined) {
    const title = style(
      printable(`${explanation.test} seed ${explanation.seed}: ${explanation.violation.id}`),
      'bold',
    );
    out.push('', title, ...formatExplanation(explanation).map((line) => `  ${line}`));
  }
  out.push(
    '',
    ...notApplicableLines(collected),
    ...verdictLines(collected.verdict, summaryOf(collected), style),
  );
  const firstFailure = counted.groups[0]?.runs[0];
  if (firstFailure !== undefined) out.push(`  reproduce   ${commandFor(firstFailure, collected)}`);
  return out.join('\n');
}

function notApplicableLines({ notApplicable }: CampaignResults): string[] {
  return notApplicable.map(({ scenario, runs, message }) =>
    printable(`  not applicable, and not counted: ${scenario} (${plural(runs, 'run')}): ${message}`),
  );
}

/** The text of the verdict line. */
function summaryOf({ verdict: { runs, reasons }, counted: { results }, missing }: CampaignResults): string {
  const [first] = reasons;
  if (first !== undefined && first.outcome !== 'inconclusive') return first.message;
  const known = results.filter(hasOnlyKnownFailures).length;
  const held =
    known === 0
      ? `no violation in ${plural(runs, 'run')}`
      : `no new violation in ${plural(runs, 'run')}, ${grouped(known)} of them with a known failure`;
  if (first === undefined) return `${held}: ${summarizePass(results)}`;
  if (first.id === sameCodeId) return `${held}, but they tested different code`;
  if (first.id !== undefined)
    return `${held}, but not decided: ${abridge(reasons.flatMap(({ id }) => id ?? []))}`;
  return `${held}, but ${missing.length > 0 ? 'the search is incomplete' : first.message}`;
}

const scenarioColumns = ['scenario', 'runs', 'failed', 'runs/min', 'virtual', 'speedup', 'events/s', 'goals'];

/** Formats the scenario table. The first column is left-aligned, and the others are right-aligned. */
function table(scenarios: readonly ScenarioTally[], style: Style): string[] {
  const rows = [scenarioColumns, ...scenarios.map(scenarioRow)];
  const widths = scenarioColumns.map((_, at) => Math.max(...rows.map((row) => (row[at] as string).length)));
  return rows.map((row, number) => {
    const cells = row.map((cell, at) => {
      const width = widths[at] as number;
      return at === 0 ? cell.padEnd(width) : cell.padStart(width);
    });
    const line = `  ${cells.join('  ')}`;
    if (number === 0) return style(line, 'dim');
    return (scenarios[number - 1]?.failedRuns ?? 0) > 0 ? style(line, 'red') : line;
  });
}

/** Speeds are per thread. */
function scenarioRow(counted: ScenarioTally): string[] {
  const { scenario, runs, failedRuns, virtualNs, traceEvents, goals } = counted;
  const wallMs = Math.max(1, counted.wallMs);
  return [
    scenario,
    grouped(runs),
    grouped(failedRuns),
    grouped(Math.round((runs * 60_000) / wallMs)),
    formatElapsed(virtualNs / 1e6),
    grouped(Math.round(virtualNs / 1e6 / wallMs)),
    grouped(Math.round((traceEvents * 1000) / wallMs)),
    `${goals.filter(({ reached }) => reached > 0).length}/${goals.length}`,
  ];
}

function failureLines(collected: CampaignResults, style: Style): string[] {
  const { groups } = collected.counted;
  const out = [style(`failures, in ${plural(groups.length, 'group')}`, 'bold')];
  for (const group of groups.slice(0, groupsShown)) out.push('', ...groupLines(group, collected, style));
  if (groups.length > groupsShown) {
    out.push('', `  and ${plural(groups.length - groupsShown, 'more group')}; --json has all of them`);
  }
  return out;
}

/**
 * Returns a few messages that differ from the example's. One signature can cover several bugs, such as the
 * strings that one check returns, or rejections that have no stack.
 */
function otherMessages({ example, runs }: FailureGroup): string[] {
  const messages = new Set(runs.flatMap(({ failures }) => failures[0]?.message ?? []));
  messages.delete(example.message);
  return [...messages].slice(0, linesShown);
}

function groupLines(group: FailureGroup, collected: CampaignResults, style: Style): string[] {
  const { example, runs } = group;
  const shown = runs.slice(0, linesShown).map((run) => `    ${commandFor(run, collected)}`);
  const more = runs.length - shown.length;
  return [
    style(`  ${plural(runs.length, 'run')}: ${example.id}`, 'red'),
    ...[...headlineLines(example, runs[0]?.failures), locatedMessage(example)].map((line) =>
      wrapped(line, '    '),
    ),
    ...example.details.slice(0, linesShown).map((line) => style(wrapped(line.message, '      '), 'dim')),
    ...(example.details.length > linesShown ? [style('      ...', 'dim')] : []),
    ...otherMessages(group).map((message) => wrapped(`also: ${message}`, '    ')),
    ...[...describeFailingPoints(runs), ...describeStrategies(runs)].map((line) => wrapped(line, '    ')),
    ...shown,
    ...(more > 0 ? [`    and ${describeMore(runs.slice(linesShown))}`] : []),
    ...(example.pattern
      ? [style(printable(`    as a known failure: ${formatEntry(example.pattern)}`), 'dim')]
      : []),
  ];
}

/** Names the strategies of failing runs. Those that most of them share come first, as the likeliest cause. */
export function describeStrategies(runs: readonly Pick<SwarmResult, 'strategies'>[]): string[] {
  const uses = groupBy(
    runs.flatMap(({ strategies = [] }) => strategies),
    (name) => name,
  );
  const names = [...uses]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([name, { length }]) => (runs.length === 1 ? name : `${name} (${length})`));
  return names.length === 0 ? [] : [`Fault strategies: ${names.join(', ')}`];
}

const seedsShown = 12;

/** Counts and names the failed runs whose commands are not shown. */
function describeMore(runs: readonly SwarmResult[]): string {
  if (runs.some(({ crashPoint }) => crashPoint !== undefined)) return plural(runs.length, 'more run');
  const names = runs.slice(0, seedsShown).map(({ scenario, seed }) => `${scenario} ${seed}`);
  return `${plural(runs.length, 'more seed')}: ${names.join(', ')}${runs.length > seedsShown ? ', ...' : ''}`;
}

function goalLines({ counted, goalRuns }: CampaignResults, style: Style): string[] {
  const goals = counted.scenarios.flatMap(({ scenario, goals: own }) =>
    own.map((goal) => ({ scenario, ...goal })),
  );
  if (goals.length === 0) return [];
  const never = goals.filter(({ reached }) => reached === 0);
  const unreached = never.filter((goal) => isGoalFailed(goal, goalRuns));
  const open = never.filter((goal) => !unreached.includes(goal));
  const listed = open.length > openGoalsShown ? [] : open;
  const line = ({ scenario, goal, of, isOptional }: (typeof never)[number]): string =>
    `              not in ${plural(of, 'run')} of ${scenario}: ${goal}${isOptional ? ' (optional)' : ''}`;
  const when = goalRuns === 0 ? 'not checked here' : `checked once a scenario has ${goalRuns} runs`;
  const why = [...new Set(open.map(({ isOptional }) => (isOptional ? 'optional' : when)))].join(' or ');
  return [
    `  goals       ${goals.length - never.length} of ${goals.length} reached at least once${open.length > 0 ? `; the others are ${why}` : ''}`,
    ...unreached.map((goal) => style(line(goal), 'red')),
    ...listed.map((goal) => style(line(goal), 'yellow')),
  ];
}

/** If more unchecked goals than this were not reached, the report shows only their number. */
const openGoalsShown = 5;

const sitesShown = 8;

function canaryLines({ canary: { bug, runs, found } }: SwarmTally, style: Style): string[] {
  if (runs === 0) return [];
  const line = `  canary      ${bug} was found in ${found} of ${plural(runs, 'run')}`;
  return [found === 0 ? style(line, 'red') : line];
}

/** The results do not list the failpoints of a build of upstream etcd, so it gets none. */
export function neverArmed({ failpoints, results }: CampaignResults['counted']): string[] {
  if (results.some(({ etcd }) => etcd !== undefined)) return [];
  return failpointSites.filter((site) => failpoints[site] === undefined);
}

function numberLines({ counted, surveys, seedsPerMinute, elapsedMs }: CampaignResults): string[] {
  const { faults, failpoints, virtualNs } = counted;
  const speed = `${grouped(Math.round(seedsPerMinute))} seeds/min`;
  const out = [
    `  took        ${formatElapsed(elapsedMs)}, ${speed}, ${formatElapsed(virtualNs / 1e6)} of virtual time`,
  ];
  const kinds = Object.entries(faults).map(([kind, count]) => `${kind} ${grouped(count)}`);
  out.push(wrapped(`injected    ${kinds.join(', ') || 'none'}`, '  ').replaceAll('\n  ', '\n              '));
  if (surveys.length > 0) out.push(printable(`  searched    ${summarizeSearch(surveys, counted.results)}`));
  const sites = Object.entries(failpoints);
  if (sites.length > 0) {
    const fired = sites.filter(([, count]) => count > 0).length;
    const silent = sites.filter(([, count]) => count === 0).map(([site]) => site);
    const never = neverArmed(counted);
    const known = `${fired} of ${sites.length + never.length} fired`;
    const unfired = silent.length > 0 ? `; armed but never fired: ${abridge(silent, sitesShown)}` : '';
    const unarmed = never.length > 0 ? `; never armed: ${abridge(never, sitesShown)}` : '';
    const line = `failpoints  ${known}${unfired}${unarmed}`;
    out.push(wrapped(line, '  ').replaceAll('\n  ', '\n              '));
  }
  return out;
}
