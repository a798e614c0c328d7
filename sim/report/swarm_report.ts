/**
 * Merges the results of a campaign's shards, and formats them as JSON. It uses no Node.js API, because the
 * viewer shows the same numbers. swarm_text.ts formats them for the terminal.
 */
import { shellQuote } from '../../core/host/printing.ts';
import { failpointSites } from '../../core/server/config.ts';
import {
  type Changes,
  type ComparisonTally,
  type LineTally,
  tallyComparisons,
  tallyLines,
} from '../search/patch_results.ts';
import { failureReasons, type GoalRuns } from '../search/search_verdict.ts';
import { type SwarmResult, type SwarmTally, tally } from '../search/swarm.ts';
import { grouped } from '../base/format_values.ts';
import { plural } from './format.ts';
import { type MetricRow, type MetricTable, tabulateMetrics } from '../trace/summary/comparison.ts';
import { withServedShare } from '../trace/summary/service_text.ts';
import { UsageError } from '../base/usage_error.ts';
import { reproduceCommand } from './command_lines.ts';
import { exitCodes } from './exit_codes.ts';
import {
  fingerprintsIn,
  type ResultsFile,
  type SessionSource,
  withVariantLabel,
} from '../search/swarm_results.ts';
import { differentCode, ownBuildName } from '../trace/fingerprint.ts';
import type { KnownFailure } from '../trace/known_failure.ts';
import { interrupted, type RunResult, type TestVerdict, verdictOf } from '../run/verdict/verdict.ts';
import { hasFaults, lostSubject, type Scope } from '../run/verdict/tested_something.ts';
import type { Reason } from '../trace/summary/outcome.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import type { ScenarioSizes } from '../run/scenario/layout.ts';
import { builtInProfiles } from '../services/profiles.ts';

/** The merged results of one campaign. */
export interface CampaignResults {
  readonly build: string;
  readonly counted: SwarmTally;
  readonly metrics: MetricTable;
  /** The labels of a comparison's variants, with the baseline first. Empty for a swarm. */
  readonly variants: readonly string[];
  readonly goalRuns: GoalRuns;
  /** The number of single faults that the scenarios' first seeds have, if the campaign tries any. */
  readonly singleFaults: number | undefined;
  readonly verdict: TestVerdict;
  /** The verdict's reasons that no run shows, such as a missed goal or a missing shard. */
  readonly searchReasons: readonly Reason[];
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
  /** Set if the runs are on a checkout. */
  readonly changes: (Omit<Changes, 'lines'> & { readonly lines: readonly LineTally[] }) | undefined;
  /** Set if they were compared with another build. */
  readonly comparison: ComparisonTally<SwarmResult> | undefined;
}

/** The facts about a search that its results lack. */
export interface CollectOptions {
  /**
   * `sample` if the files have only a part of the search, which need not reach its goals (default `test`).
   */
  readonly scope?: Scope;
  /** Whether absent shards count as missing (default false). */
  readonly allShards?: boolean;
  /** Further reasons why the search is inconclusive (default: none). */
  readonly gaps?: readonly StructuredMessage[];
  /** Further passes that count for the verdict, but are no seeds (default: none). */
  readonly passes?: readonly RunResult[];
}

/**
 * Merges results and gives their verdict, for `search` and for the files that it has written. Results of
 * different code are inconclusive. Throws UsageError if a built-in scenario and a file share a name.
 */
export function collect(
  given: readonly ResultsFile[],
  { scope = 'test', allShards = false, gaps: givenGaps = [], passes = [] }: CollectOptions = {},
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
  const goalRuns: Record<string, number> = {};
  for (const { path, sessions } of files) {
    for (const session of sessions) {
      Object.assign(defaults, session.defaults);
      if (scope === 'test') Object.assign(goalRuns, session.goalRuns);
      for (const name of session.scenarios) {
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
  const hasShortRuns = isCatalogue && files.every(({ sessions }) => sessions[0]?.durationMs === undefined);
  const durationsMs = Object.entries(defaults).map(([name, { durationMs }]) => [name, durationMs] as const);
  const counted = tally(
    all.filter((run) => !isUncounted(run)),
    {
      builtIn: { scenarios: seen.difference(new Set(Object.keys(sources))), profiles: builtInProfiles },
      ...(hasShortRuns && { fullDurationsMs: new Map(durationsMs) }),
    },
  );
  const notApplicable = [...Map.groupBy(all.filter(isUncounted), ({ scenario }) => scenario)].flatMap(
    ([scenario, own]) => lostSubject(own).map((reason) => ({ ...reason, scenario, runs: own.length })),
  );
  const missing = missingParts(files, allShards);
  // Each shard lists all of them.
  const counts = new Map(
    files.flatMap(({ sessions }) => Object.entries(sessions.at(-1)?.singleFaults ?? {})),
  );
  const singleFaults = counts.size === 0 ? undefined : counts.values().reduce((sum, count) => sum + count);
  const metrics = tabulateMetrics(counted.results.map(withServedShare), variants);
  const uncompared = variants
    .slice(1)
    .filter((label) => !metrics.rows.some((row) => row.scenario === label && row.difference));
  // Shards run at the same time, and variants one after another.
  const totalMs = files.reduce((sum, { elapsedMs }) => sum + elapsedMs, 0);
  const parallel = variants.length === 0 ? files : [{ results: all, elapsedMs: totalMs }];
  const { against, changes } = files[0]?.sessions.at(-1) ?? {};
  const comparison = against === undefined ? undefined : tallyComparisons(against, all);
  const gaps = [
    ...(comparison === undefined ? [] : comparisonGaps(comparison)),
    ...givenGaps,
    ...counted.results.flatMap(({ untried = [] }) => untried),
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
  const searchReasons = [...failureReasons(counted, goalRuns), ...gaps];
  return {
    build: files[0]?.sessions[0]?.build ?? '',
    counted,
    metrics,
    variants,
    notApplicable,
    goalRuns,
    singleFaults,
    verdict: verdictOf(
      variants.length > 0 ? allowingControls(counted.results) : [...counted.results, ...passes],
      scope,
      searchReasons,
    ),
    searchReasons,
    missing,
    seedsPerMinute: parallel.reduce((sum, file) => sum + perMinute(file), 0),
    elapsedMs: Math.max(0, ...parallel.map(({ elapsedMs }) => elapsedMs)),
    files: files.map(({ path }) => path),
    sources,
    defaults,
    tolerated,
    knownFailuresPath: files[0]?.sessions.at(-1)?.knownFailuresPath,
    changes: changes && { ...changes, lines: tallyLines(changes.lines, all) },
    comparison,
  };
}

/** A difference may be intended, so it is no violation. But only a review can tell. */
function comparisonGaps({ against, compared, groups }: ComparisonTally<SwarmResult>): StructuredMessage[] {
  if (groups.length > 0)
    return [
      msg('swarm/differences', 'some responses differ from those of {against}, and need a review', {
        against,
      }),
    ];
  return compared > 0
    ? []
    : [
        msg(
          'swarm/nothing-compared',
          'no response was compared with {against}, because the builds take different times or get different faults from the start',
          { against },
        ),
      ];
}

/** Returns the exit code of a swarm. A failure or an error takes precedence over a difference. */
export function swarmExitCode({ verdict: { outcome }, comparison }: CampaignResults): number {
  return exitCodes[outcome === 'inconclusive' && comparison?.groups[0] !== undefined ? 'different' : outcome];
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
    sessions.map(({ build, fingerprints }) => Object.values(fingerprints)[0]?.[ownBuildName] ?? build),
  );
  if (new Set(builds).size > 1) return [differentCode([ownBuildName])];
  return [...fingerprintsIn(files)].flatMap(([scenario, { conflicts }]) =>
    conflicts.length === 0 ? [] : { ...differentCode(conflicts), scenario },
  );
}

function perMinute({ results, elapsedMs }: Pick<ResultsFile, 'results' | 'elapsedMs'>): number {
  return elapsedMs === 0 ? 0 : (results.length * 60_000) / elapsedMs;
}

/** Returns the command that reproduces a run, or its comparison with the build `against`. */
export function commandFor(
  { scenario, seed, members, clients, durationMs, bugs, etcd, hasRecurred }: SwarmResult,
  { sources, defaults, knownFailuresPath }: CampaignResults,
  against?: string,
): string {
  const { path, env } = sources[scenario] ?? {};
  // Only a search replays stored failures.
  if (hasRecurred) return `npx detcd swarm ${shellQuote(path ?? scenario)} --seeds 1`;
  const options = {
    members,
    clients,
    durationMs,
    bugs,
    ...(etcd !== undefined && { etcd }),
    ...(env && { env }),
  };
  return reproduceCommand({ scenario, seed, options }, defaults[scenario] ?? {}, {
    scenario: path ?? scenario,
    knownFailures: knownFailuresPath,
    against,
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
  const { changes, comparison } = collected;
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
    goalRuns: Math.max(0, ...Object.values(goalRuns)),
    ...(counted.canary.runs > 0 && { canary: counted.canary }),
    scenarios: counted.scenarios,
    metrics: withHiddenMetrics(collected),
    ...(collected.variants.length > 0 && {
      variants: collected.variants,
      results: counted.results.map((run) => {
        const { scenario, seed, passed, digest, metrics } = run;
        return { scenario, seed, passed, digest, metrics, reproduce: commandFor(run, collected) };
      }),
    }),
    singleFaults: collected.singleFaults,
    failures: counted.groups.map(({ example, runs }) => ({
      ...example,
      runs: runs.map((run) => ({
        scenario: run.scenario,
        seed: run.seed,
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
    ...(changes && { changes }),
    ...(comparison && {
      comparison: {
        against: comparison.against,
        responses: comparison.responses,
        compared: comparison.compared,
        differences: comparison.groups.map(({ example, runs }) => ({
          ...example,
          runs: runs.map((run) => ({
            scenario: run.scenario,
            seed: run.seed,
            reproduce: commandFor(run, collected, comparison.against),
          })),
        })),
      },
    }),
  };
}

/** The results do not list the failpoints of a build of upstream etcd, so it gets none. */
export function neverArmed({ failpoints, results }: CampaignResults['counted']): string[] {
  if (results.some(({ etcd }) => etcd !== undefined)) return [];
  return failpointSites.filter((site) => failpoints[site] === undefined);
}

/** Adds the rows that only JSON has: see `withServedShare`. */
function withHiddenMetrics({ metrics, counted, variants }: CampaignResults): MetricTable {
  const isHidden = (row: MetricRow): boolean =>
    !metrics.rows.some(({ metric, scenario }) => metric === row.metric && scenario === row.scenario);
  const hidden = tabulateMetrics(counted.results, variants).rows.filter(isHidden);
  return { ...metrics, rows: [...metrics.rows, ...hidden] };
}
