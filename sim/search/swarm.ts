/**
 * Plans a swarm's runs and aggregates their results. Failures are grouped by `causeKey`.
 *
 * Some runs are canaries, which have an injected bug. If no canary fails, the swarm itself is broken.
 */
import { assert } from '../../core/base/assert.ts';
import { compareStrings } from '../../core/base/bytes.ts';
import { type Activity, isSuiteRun } from '../trace/activity.ts';
import { headlineOf } from '../trace/summary/headline.ts';
import type { RunFile } from '../trace/codec.ts';
import type { Fingerprint } from '../trace/fingerprint.ts';
import { ranOutOfMemory, type RunInfo, type RunOptions } from '../trace/run_info.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { createViolation, failureSignature, type Violation } from '../trace/violation.ts';
import type { FailurePattern, SuggestedEntry } from '../trace/known_failure.ts';
import { entriesFor, patternOf } from '../run/verdict/known_failures.ts';
import { type RunResult, runResultOf } from '../run/verdict/verdict.ts';
import { compareSeeds, singleFaultOf } from '../base/seed.ts';
import type { PatchResult } from './patch_results.ts';
import { testCosts, workOf } from './budget.ts';
import { type ServiceOverrides, serviceOverridesOf } from '../trace/service_overrides.ts';
import type { ServiceProfile } from '../trace/summary/service_profile.ts';

/** Determines a swarm's runs. The same plan gives the same runs in the same order on every machine. */
export interface SwarmPlan {
  /** A scenario that is listed n times gets n seeds in each round. */
  readonly scenarios: readonly string[];
  readonly firstSeed: number;
  /** The number of runs across all shards, excluding canaries. Infinity for a time-limited swarm. */
  readonly runs: number;
  readonly shard: Shard;
  /** One canary is added for this many ordinary runs, counted across all shards. 0 disables canaries. */
  readonly canaryEvery: number;
  /** Whether most runs are short (default false). See `ordinaryRun`. */
  readonly hasShortRuns?: boolean;
  /** By scenario: the seeds of its stored failures, which come first (default: none). */
  readonly stored?: Readonly<Record<string, readonly string[]>>;
  /** By scenario: the seeds of its single faults, which come before `runs` (default: none). */
  readonly singleFaults?: Readonly<Record<string, readonly string[]>>;
}

/** Part `number` (starting at 1) of a campaign that is split into `count` parts. */
export interface Shard {
  readonly number: number;
  readonly count: number;
}

/** The shard of a search that is not split. */
export const onlyShard: Shard = { number: 1, count: 1 };

/** One planned run. */
export interface SwarmRun {
  readonly scenario: string;
  readonly seed: string;
  /** Whether the run has an injected bug that the checkers are expected to detect. */
  readonly canary: boolean;
  /** Set if the run lasts only `shortDurationMs`. */
  readonly isShort?: true;
  /** Set if the seed has stored failures, which are replayed once it has passed. */
  readonly isStored?: true;
}

/**
 * Most bugs show early in a run, but only in a few scenarios. Short runs reach those scenarios sooner, and
 * try more knobs and fault mixes for the same CPU time. Some bugs need a long run, so full runs still get
 * most of the time.
 */
export const fullLengthEvery = 3;

/** Returns the duration of a short run: a third of the scenario's, in whole seconds. */
export function shortDurationMs(durationMs: number): number {
  const seconds = Math.ceil(durationMs / 3 / 1000);
  return Math.min(durationMs, seconds * 1000);
}

/**
 * The canary's injected bug, its scenario (scenarios/canary.ts), and the checks that must all detect it: an
 * invariant and the history's check. The idea comes from TigerBeetle's fuzzing fleet.
 */
export const canary = {
  bug: 'respond-before-fsync',
  scenario: 'swarm-canary',
  checks: ['raft/commit-quorum', 'history/linearizability'],
} as const;

/** The default number of ordinary runs per canary. */
export const canaryInterval = 20;

/** The runs of a swarm without `--seeds` or `--time`. */
export const seedsDefault = 200;

/** Swarms of at least this many runs have canaries by default. */
export const canaryRunsMin = 200;

/**
 * Yields the runs of one shard, which is one machine's part of the plan. A round runs each listed scenario,
 * and the next round uses the next seeds. Runs and canaries are dealt to the shards in turn, like cards. Each
 * round starts dealing one shard later, so that every shard covers all scenarios.
 */
export function* swarmRuns(plan: SwarmPlan): Generator<SwarmRun, void, undefined> {
  const { scenarios, firstSeed, shard, canaryEvery } = plan;
  assert(scenarios.length > 0, 'a swarm needs at least one scenario');
  assert(
    shard.number >= 1 && shard.number <= shard.count,
    'the shard number must be between 1 and the shard count',
  );
  const isInShard = (index: number): boolean => index % shard.count === shard.number - 1;
  const isNew = ({ scenario, seed }: SwarmRun): boolean => plan.stored?.[scenario]?.includes(seed) !== true;
  const runsOf = (seeds: SwarmPlan['stored'] = {}): SwarmRun[] =>
    Object.entries(seeds).flatMap(([scenario, own]) =>
      own.filter((_, index) => isInShard(index)).map((seed) => ({ scenario, seed, canary: false })),
    );
  for (const run of runsOf(plan.stored)) yield { ...run, isStored: true };
  yield* runsOf(plan.singleFaults).filter(isNew);
  for (let run = 0; run < plan.runs; run++) {
    const position = run % scenarios.length;
    const round = Math.floor(run / scenarios.length);
    if (isInShard(round + position)) yield* [ordinaryRun(plan, round, position)].filter(isNew);
    const canaryIndex = canaryAfter(run, canaryEvery);
    if (canaryIndex !== null && isInShard(canaryIndex))
      yield { scenario: canary.scenario, seed: String(firstSeed + canaryIndex), canary: true };
  }
}

/** A plan with more runs than this counts as endless, because listing them would delay its start. */
const countedRunsMax = 1_000_000;

/** Returns the number of a shard's runs that are not `done`, including canaries. It may be Infinity. */
export function countRuns(plan: SwarmPlan, done: readonly SwarmRun[] = []): number {
  if (plan.runs > countedRunsMax) return Infinity;
  const keys = new Set(done.map(runKey));
  return swarmRuns(plan).reduce((count, run) => count + Number(!keys.has(runKey(run))), 0);
}

/**
 * Returns the index of the canary that follows an ordinary run, or null if none does. A canary comes in the
 * middle of its interval, so that a time-limited swarm runs one early. With an interval of 20, canary 0 comes
 * after 10 runs, and canary 1 after 30. An interval of 0 disables canaries.
 */
function canaryAfter(runIndex: number, interval: number): number | null {
  if (interval === 0) return null;
  const runsSoFar = runIndex + 1;
  const isMiddle = runsSoFar % interval === Math.floor(interval / 2);
  return isMiddle ? Math.floor(runIndex / interval) : null;
}

/**
 * Returns a round's run of the scenario at this position of the plan. Each scenario counts its own seeds, so
 * the list a, b, a gives a1, b1, a2 in the first round, and a3, b2, a4 in the second.
 */
function ordinaryRun(
  { scenarios, firstSeed, hasShortRuns = false }: SwarmPlan,
  round: number,
  position: number,
): SwarmRun {
  const scenario = scenarios[position] as string;
  const countIn = (names: readonly string[]): number => names.filter((name) => name === scenario).length;
  const seed = firstSeed + round * countIn(scenarios) + countIn(scenarios.slice(0, position));
  // Short runs try more seeds in the same time. Some bugs and goals need a long run, so every few seeds get
  // one. After the first round, a scenario with fewer runs than that still gets one in every round.
  const fullEvery = round === 0 ? fullLengthEvery : Math.min(fullLengthEvery, countIn(scenarios));
  const isShort = hasShortRuns && seed % fullEvery !== 0;
  return { scenario, seed: String(seed), canary: false, ...(isShort && { isShort }) };
}

/** The summary of one run. It is plain JSON, and is one line of the results file. */
export interface SwarmResult extends RunResult, ServiceOverrides {
  readonly canary: boolean;
  readonly members: number;
  readonly clients: number;
  readonly durationMs: number;
  readonly bugs: readonly string[];
  /** The trace's digest, or null if the run did not finish. */
  readonly digest: string | null;
  readonly virtualNs: number;
  readonly traceEvents: number;
  readonly operations: number;
  /** The run's cost against `defaultBudget`. Absent if the run did not finish. */
  readonly work?: number;
  /** The run's wall time. `endedMs` is the wall time from the session's start to the run's end. */
  readonly wallMs: number;
  readonly endedMs: number;
  /** The coverage goals that this run reached. `missed` has the others. */
  readonly reached: readonly string[];
  readonly missed: readonly string[];
  /** The goals that no run has to reach, if there are any. */
  readonly optionalGoals?: readonly string[];
  /** The ids of the run's properties. A results file omits them while they stay the same for a scenario. */
  readonly checked?: readonly string[] | undefined;
  /** The number of `RunSummary.faults` in each family. */
  readonly faults: Readonly<Record<string, number>>;
  /** How often each armed failpoint fired, which may be 0. Absent if none was armed. */
  readonly failpoints?: Readonly<Record<string, number>>;
  /** Set if the run is on a checkout, or was compared with another build. */
  readonly patch?: PatchResult;
  /** See `RunInfo.fingerprint`. In a results file, it has only what the lines before it lack. */
  readonly fingerprint?: Fingerprint;
  /** See `RunInfo.strategies`. Absent if the run passed. */
  readonly strategies?: readonly string[];
  /** Set if the seed itself passed, and this is the run in which a stored failure of it recurred. */
  readonly hasRecurred?: true;
  /** A reason for each stored failure of the seed that could not be tried. Only a results file has them. */
  readonly untried?: readonly StructuredMessage[];
  /** Empty if the run passed. The first failure determines the run's group. */
  readonly failures: readonly Failure[];
}

interface Failure extends Violation {
  /** Identifies the failure within its scenario. It is derived from `failureSignature`. */
  readonly signature: string;
  /** The pattern for a known failure. It is made by the run's thread, which can read the source. */
  readonly pattern?: FailurePattern;
  /** The entries with which the run passes. Only its first failure has them, if it has several violations. */
  readonly entries?: readonly SuggestedEntry[];
  /** Its headline, which may depend on violations that the result omits. Only a violation can have one. */
  readonly headline?: StructuredMessage;
}

export interface Timing {
  readonly wallMs: number;
  readonly endedMs: number;
}

const failuresMax = 3;
const linesMax = 12;

/** Summarizes a run that finished, as an ordinary one. The caller sets `canary` if it was a canary. */
export function resultOf(file: RunFile, timing: Timing, profiles: readonly ServiceProfile[]): SwarmResult {
  const { info } = file;
  const { options, verdict, summary, sometimes } = info;
  const { ok, fail, unknown } = summary.operations;
  const optionalGoals = sometimes.filter(({ isOptional }) => isOptional).map(({ goal }) => goal);
  return {
    ...settingsOf(options),
    ...runResultOf(info),
    canary: false,
    digest: ranOutOfMemory(info) ? null : info.digest,
    virtualNs: summary.virtualNs,
    traceEvents: summary.traceEvents,
    operations: ok + fail + unknown,
    work: workOf(file, testCosts),
    ...timing,
    reached: sometimes.filter(({ reached }) => reached).map(({ goal }) => goal),
    missed: sometimes.filter(({ reached }) => !reached).map(({ goal }) => goal),
    ...(optionalGoals.length > 0 && { optionalGoals }),
    checked: [...new Set(verdict.checks.map(({ id }) => id))],
    faults: sumCounts((summary.faults ?? []).map(({ family }) => ({ [family]: 1 }))),
    ...countFailpoints(info),
    ...(info.fingerprint && { fingerprint: info.fingerprint }),
    ...(!verdict.passed && info.strategies && { strategies: info.strategies }),
    failures: verdict.passed ? [] : failuresOf(info, profiles),
  };
}

/** Whether two executions of one run agree in their events and in their verdict. */
export function isSameResult(one: SwarmResult, other: SwarmResult): boolean {
  const keyOf = ({ digest, passed, failures }: SwarmResult) =>
    `${digest} ${passed} ${failures[0]?.signature}`;
  return keyOf(one) === keyOf(other);
}

/** Drops the hashes of the tested code, which are too large to keep in memory for every seed. */
export function withoutFingerprint(result: SwarmResult): SwarmResult {
  const { fingerprint: _, ...rest } = result;
  return rest;
}

/**
 * Summarizes a run that threw or timed out. The caller describes that problem as `violation`. `origin` is the
 * function that threw, which keeps unrelated exceptions in separate groups. `outcome` classifies an exception
 * as a usage error or an internal one.
 */
export function brokenResult(
  run: SwarmRun,
  options: ResultSettings,
  violation: Violation,
  timing: Timing,
  { origin, outcome }: Pick<RunResult, 'outcome'> & { readonly origin?: string | undefined } = {},
): SwarmResult {
  return {
    ...settingsOf(options),
    scenario: run.scenario,
    seed: run.seed,
    canary: run.canary,
    passed: false,
    ...(outcome && { outcome }),
    digest: null,
    virtualNs: 0,
    traceEvents: 0,
    operations: 0,
    ...timing,
    reached: [],
    missed: [],
    checked: [],
    faults: {},
    failures: [failureOf(run.scenario, violation, origin)],
  };
}

/** The options of a run that its result records. */
export type ResultSettings = Pick<RunOptions, 'members' | 'clients' | 'durationMs' | 'bugs'> &
  ServiceOverrides;

/** Picks the options that a result needs for its reproduce command. */
export function settingsOf(settings: ResultSettings) {
  const { members, clients, durationMs, bugs } = settings;
  return { members, clients, durationMs, bugs: [...bugs], ...serviceOverridesOf(settings) };
}

/** Counts how often each armed failpoint fired. Returns no field if the run armed none. */
function countFailpoints(info: RunInfo): Pick<SwarmResult, 'failpoints'> {
  const counts = new Map<string, number>();
  for (const action of info.faultSchedule) if (action.kind === 'failpoint') counts.set(action.site, 0);
  if (counts.size === 0) return {};
  for (const site of info.summary.firedFailpoints ?? []) counts.set(site, (counts.get(site) ?? 0) + 1);
  return { failpoints: sortedRecord(counts) };
}

/** Sorts the keys, so that equal counts serialize to equal JSON. */
function sortedRecord(counts: ReadonlyMap<string, number>): Record<string, number> {
  return Object.fromEntries([...counts].sort(([a], [b]) => compareStrings(a, b)));
}

/** Returns the first few reasons why a run did not pass: its violations, or else its undecided checks. */
function failuresOf(
  { scenario, verdict, activity }: RunInfo,
  profiles: readonly ServiceProfile[],
): Failure[] {
  if (verdict.violations.length > 0)
    return verdict.violations.slice(0, isSuiteRun(activity) ? Infinity : failuresMax).map((each, at) => {
      // The pattern lets the user list this violation as a known failure.
      const pattern = patternOf(each);
      const headline = headlineOf(each, profiles, verdict.violations);
      const entries = at === 0 && pattern && verdict.violations.length > 1 && entriesFor(verdict.violations);
      return {
        ...failureOf(scenario, each),
        ...(pattern && { pattern }),
        ...(entries && { entries }),
        ...(headline && { headline }),
      };
    });
  // A check counts as undecided too if its checker marked it `violated`, but supplied no violation.
  const undecided = verdict.checks.filter(({ status }) => status === 'unknown' || status === 'violated');
  return undecided.slice(0, failuresMax).map(({ id, status, detail = '' }) => {
    const message = msg('check/undecided', '{status}: {detail}', { status, detail });
    // An undecided check has no time of its own.
    const atNs = 0;
    return failureOf(scenario, createViolation({ id }, message, atNs));
  });
}

/**
 * Prepares a violation for a result: adds the key that groups it, and shortens its details. `origin` is the
 * function that threw, if any. It is part of the key, so that unrelated exceptions form separate groups.
 */
function failureOf(scenario: string, violation: Violation, origin?: string): Failure {
  const key = failureSignature(scenario, violation);
  const signature = origin === undefined ? key : `${key} ${origin}`;
  return { ...violation, signature, details: violation.details.slice(0, linesMax) };
}

/** The aggregated results of a swarm. */
export interface SwarmTally {
  /** The number of runs, excluding canaries. */
  readonly runs: number;
  /** The results of all runs, excluding canaries. */
  readonly results: readonly SwarmResult[];
  readonly failedRuns: number;
  readonly virtualNs: number;
  readonly traceEvents: number;
  readonly scenarios: readonly ScenarioTally[];
  readonly groups: readonly FailureGroup[];
  readonly faults: Readonly<Record<string, number>>;
  /** How often each armed failpoint fired. */
  readonly failpoints: Readonly<Record<string, number>>;
  readonly canary: CanaryTally;
  /** Runs that gave different digests when repeated, which indicates nondeterminism. */
  readonly disagreements: readonly Disagreement[];
}

export interface ScenarioTally {
  readonly scenario: string;
  readonly runs: number;
  readonly failedRuns: number;
  readonly virtualNs: number;
  readonly traceEvents: number;
  /** The sum of its runs' wall times. */
  readonly wallMs: number;
  /** See `countSeeds`. */
  readonly seeds: number;
  readonly goals: readonly GoalTally[];
}

export interface GoalTally {
  readonly goal: string;
  /** The number of runs that reached the goal, out of the `of` runs that finished. */
  readonly reached: number;
  readonly of: number;
  /** Set if no run has to reach it. */
  readonly isOptional?: true;
}

export interface FailureGroup {
  /** The failure of the group's first run: the one with the lowest seed, and then with the least work. */
  readonly example: Failure;
  /** A headline that is true of all runs. Undefined if there is none, so that the example's message leads. */
  readonly headline: StructuredMessage | undefined;
  readonly runs: readonly [SwarmResult, ...SwarmResult[]];
}

export interface CanaryTally {
  readonly bug: string;
  readonly runs: number;
  readonly found: number;
}

export interface Disagreement {
  readonly scenario: string;
  readonly seed: string;
  readonly digests: readonly string[];
}

/** The facts about a swarm's scenarios that their results lack. */
interface TallyContext {
  /** The names of the built-in scenarios, and the profiles of their services (default: none). */
  readonly builtIn?: {
    readonly scenarios: ReadonlySet<string>;
    readonly profiles: readonly ServiceProfile[];
  };
  /** By scenario name: its own duration. Only for a swarm with short runs. */
  readonly fullDurationsMs?: ReadonlyMap<string, number>;
}

/** Aggregates results given in any order. A repeated run counts once. */
export function tally(results: readonly SwarmResult[], context: TallyContext = {}): SwarmTally {
  const byRun = [...Map.groupBy(results.toSorted(compareResults), runKeyWithSettings).values()];
  // If a repeated run both passed and failed, keep the failure.
  const once = byRun.map((repetitions) => repetitions.find(({ passed }) => !passed) ?? repetitions[0]);
  const canaries = once.filter((result) => result.canary);
  const runs = once.filter((result) => !result.canary);
  return {
    runs: runs.length,
    results: runs,
    failedRuns: runs.filter(({ passed }) => !passed).length,
    virtualNs: sum(runs, ({ virtualNs }) => virtualNs),
    traceEvents: sum(runs, ({ traceEvents }) => traceEvents),
    scenarios: tallyScenarios(runs, context),
    groups: groupFailures(runs, context),
    faults: sumCounts(runs.map(({ faults }) => faults)),
    failpoints: sumCounts(runs.map(({ failpoints }) => failpoints ?? {})),
    canary: {
      bug: canary.bug,
      runs: canaries.length,
      found: canaries.filter(isDetected).length,
    },
    disagreements: byRun.map(findDisagreement).filter((each) => each !== undefined),
  };
}

function isDetected({ scenario, passed, digest, checks }: SwarmResult): boolean {
  // Stored results can have the canary of another release, which any check may detect.
  const required = scenario === canary.scenario ? canary.checks : [];
  // A canary that threw has no digest, and has not detected the bug.
  return !passed && digest !== null && required.every((id) => checks?.violated?.includes(id));
}

/** Returns what the finished runs exercised. */
export function activitiesOf(results: readonly SwarmResult[]): Activity[] {
  return results.map(({ activity }) => activity).filter((activity) => activity !== undefined);
}

/** Identifies a run within a campaign. */
export function runKey({ scenario, seed, canary: isCanary }: SwarmRun): string {
  return `${isCanary ? 'canary ' : ''}${scenario}/${seed}`;
}

/** Identifies a run across campaigns, by all inputs that determine its digest. */
function runKeyWithSettings(result: SwarmResult): string {
  return `${runKey(result)} ${JSON.stringify(settingsOf(result))}`;
}

/** Orders results by scenario and seed, so that a report does not depend on thread timing. */
function compareResults(a: SwarmResult, b: SwarmResult): number {
  return (
    compareStrings(a.scenario, b.scenario) ||
    Number(a.canary) - Number(b.canary) ||
    compareSeeds(a.seed, b.seed) ||
    compareStrings(a.digest ?? '', b.digest ?? '')
  );
}

/** Returns the digests of a run's repetitions if they differ, which shows nondeterminism. */
function findDisagreement(repetitions: readonly [SwarmResult, ...SwarmResult[]]): Disagreement | undefined {
  const [{ scenario, seed }] = repetitions;
  // A repetition that did not finish has no digest to compare.
  const digests = [...new Set(repetitions.map(({ digest }) => digest))].filter((digest) => digest !== null);
  return digests.length > 1 ? { scenario, seed, digests } : undefined;
}

function sum(results: readonly SwarmResult[], of: (result: SwarmResult) => number): number {
  return results.reduce((total, result) => total + of(result), 0);
}

function tallyScenarios(runs: readonly SwarmResult[], { fullDurationsMs }: TallyContext): ScenarioTally[] {
  const byName = Map.groupBy(runs, ({ scenario }) => scenario);
  return [...byName].map(([scenario, own]) => ({
    scenario,
    runs: own.length,
    failedRuns: own.filter(({ passed }) => !passed).length,
    virtualNs: sum(own, ({ virtualNs }) => virtualNs),
    traceEvents: sum(own, ({ traceEvents }) => traceEvents),
    wallMs: sum(own, ({ wallMs }) => wallMs),
    seeds: countSeeds(own, fullDurationsMs?.get(scenario)),
    goals: tallyGoals(own),
  }));
}

/**
 * Counts the chances that a scenario's runs had to reach a goal. A single fault is none, because its run is
 * short. If a swarm has short runs, as many full ones suffice as that count usually includes.
 */
function countSeeds(runs: readonly SwarmResult[], fullDurationMs: number | undefined): number {
  const finished = runs.filter(({ seed, digest }) => singleFaultOf(seed) === 0 && digest !== null);
  const full = finished.filter(({ durationMs }) => durationMs === fullDurationMs);
  return Math.max(finished.length, full.length * fullLengthEvery);
}

/** Counts, for each coverage goal, the runs that reached it and the runs that had it. Sorts them by name. */
export function tallyGoals(runs: readonly SwarmResult[]): GoalTally[] {
  const goals = new Set(runs.flatMap(({ reached, missed }) => [...reached, ...missed]));
  return [...goals].sort(compareStrings).map((goal) => {
    const own = runs.filter((run) => run.reached.includes(goal) || run.missed.includes(goal));
    const reached = own.filter((run) => run.reached.includes(goal)).length;
    const isOptional = runs.some((run) => run.optionalGoals?.includes(goal));
    return { goal, reached, of: own.length, ...(isOptional && { isOptional }) };
  });
}

/**
 * Returns a key that is equal for failed runs with the same cause. It is the first failure's signature, with
 * the scenario left out if other scenarios can have that very bug: at the same source line, or in the code
 * that the built-in scenarios share. Otherwise two scenarios may break one property with unrelated programs.
 */
export function causeKey(run: SwarmResult, isBuiltIn: boolean, profiles: readonly ServiceProfile[]): string {
  const { scenario, checked = [], outcome } = run;
  const [failure] = run.failures;
  if (failure === undefined) return scenario;
  const { signature, location, subject, scope } = failure;
  // A comparison has renamed its scenarios after their variants.
  if (!signature.startsWith(`${scenario} `)) return signature;
  // The signature of a spin has no line.
  const hasLine = location !== undefined && subject?.kind !== 'process:spin';
  const runsSharedCode = profiles.some((each) => each.runsSharedCode?.(checked));
  const isShared =
    hasLine || (isBuiltIn && scope !== 'scenario' && (runsSharedCode || outcome === 'internal'));
  const overrides = JSON.stringify(serviceOverridesOf(run));
  return isShared ? ` ${overrides}${signature.slice(scenario.length)}` : signature;
}

/** Groups failed runs by cause, largest group first. A suite's run is in the group of each failure. */
export function groupFailures(runs: readonly SwarmResult[], { builtIn }: TallyContext = {}): FailureGroup[] {
  const failed = runs.flatMap((run) => {
    if (!isSuiteRun(run.activity) || run.failures.length < 2) return run.failures.length > 0 ? [run] : [];
    const bySignature = Map.groupBy(run.failures, ({ signature }) => signature);
    return [...bySignature.values()].map((failures) => ({ ...run, failures }));
  });
  failed.sort((a, b) => compareSeeds(a.seed, b.seed) || (a.work ?? 0) - (b.work ?? 0));
  const { scenarios, profiles = [] } = builtIn ?? {};
  const causeOf = (run: SwarmResult): string =>
    causeKey(run, scenarios?.has(run.scenario) === true, profiles);
  return [...Map.groupBy(failed, causeOf).values()]
    .map((own) => {
      const example = own[0].failures[0] as Failure;
      const isShared = own.every(
        ({ failures }) => failures[0]?.headline?.message === example.headline?.message,
      );
      // Without a subject and fields, the headline is the property's own.
      const headline = isShared ? example.headline : headlineOf({ id: example.id, fields: {} }, profiles);
      return { example, headline, runs: own };
    })
    .sort(
      (a, b) => b.runs.length - a.runs.length || compareStrings(a.example.signature, b.example.signature),
    );
}

/** Adds up counts by name: `{ a: 1 }` and `{ a: 2, b: 1 }` give `{ a: 3, b: 1 }`. */
function sumCounts(each: readonly Readonly<Record<string, number>>[]): Record<string, number> {
  const counts = new Map<string, number>();
  for (const record of each) {
    for (const [name, count] of Object.entries(record)) counts.set(name, (counts.get(name) ?? 0) + count);
  }
  return sortedRecord(counts);
}
