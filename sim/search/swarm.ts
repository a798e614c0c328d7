/**
 * Many runs: which ones a campaign has, what is kept of each, and what all together say. Failures are grouped by
 * `violationKey`. Now and then a run has a planted bug, the canary; if none of these fails, it is the swarm that is broken.
 */
import { assert } from '../../core/base/assert.ts';
import { compareStrings } from '../../core/base/bytes.ts';
import { isAnnotation } from '../faults/schedule.ts';
import type { RunFile } from '../trace/codec.ts';
import type { RunInfo, RunOptions } from '../trace/run_info.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { createViolation, violationKey, type Violation } from '../trace/violation.ts';

/** Which runs a swarm makes, as data: the same plan names the same runs in the same order on every machine. */
export interface SwarmPlan {
  readonly scenarios: readonly string[];
  readonly firstSeed: number;
  /** Runs of all shards together, without canaries; Infinity for a swarm that ends by the clock. */
  readonly runs: number;
  readonly shard: Shard;
  /** One canary in every so many runs of all shards together; 0 for none. */
  readonly canaryEvery: number;
}

/** One of `count` parts of a campaign, from 1. */
export interface Shard {
  readonly number: number;
  readonly count: number;
}

export interface SwarmRun {
  readonly scenario: string;
  readonly seed: string;
  /** Runs with a planted bug that must be found: whoever finds nothing in these finds nothing. */
  readonly canary: boolean;
}

/**
 * A planted bug and a scenario that is good at finding it (20 of 20 seeds, measured), so that a swarm that misses it is broken itself.
 * TigerBeetle's fleet has such a one.
 */
export const canary = { bug: 'respond-before-fsync', scenario: 'power-failure' } as const;

/** Runs between two canaries: one in 21 runs is one. */
export const canaryInterval = 20;

/** From this size on a swarm has canaries unless it is told not to. */
export const canaryRunsMin = 200;

/**
 * The runs of one shard. Seeds go up in rounds, in each of which every scenario has its turn with the same seed. A shard takes every
 * `count`th scenario of a round, another one in the next round, so that each sees all scenarios. The canaries are shared out, too: all
 * shards together make what the whole campaign makes, each run once.
 */
export function* swarmRuns(plan: SwarmPlan): Generator<SwarmRun, void, undefined> {
  const { scenarios, firstSeed, shard, canaryEvery } = plan;
  assert(scenarios.length > 0, 'a swarm has a scenario');
  assert(shard.number >= 1 && shard.number <= shard.count, 'a shard is one of its count');
  for (let run = 0; run < plan.runs; run++) {
    const position = run % scenarios.length;
    const round = (run - position) / scenarios.length;
    if ((round + position) % shard.count === shard.number - 1)
      yield { scenario: scenarios[position] as string, seed: String(firstSeed + round), canary: false };
    // In the middle of each interval, so that a swarm that ends by the clock meets one early.
    if (canaryEvery === 0 || (run + 1) % canaryEvery !== canaryEvery >> 1) continue;
    const number = Math.floor(run / canaryEvery);
    if (number % shard.count === shard.number - 1)
      yield { scenario: canary.scenario, seed: String(firstSeed + number), canary: true };
  }
}

/** What a swarm keeps of one run: plain JSON, one line of its results. */
export interface SwarmResult {
  readonly scenario: string;
  readonly seed: string;
  readonly canary: boolean;
  readonly members: number;
  readonly clients: number;
  readonly durationMs: number;
  readonly bugs: readonly string[];
  readonly passed: boolean;
  /** Of the whole trace; null if the run did not come to its end. */
  readonly digest: string | null;
  readonly virtualNs: number;
  readonly traceEvents: number;
  readonly operations: number;
  /** How long it took, and when it ended after its session's start, in real time. */
  readonly wallMs: number;
  readonly endedMs: number;
  /** Goals of the scenario that this run reached, and those it did not. */
  readonly reached: readonly string[];
  readonly missed: readonly string[];
  /** How often each kind of fault was done to the world. */
  readonly faults: Readonly<Record<string, number>>;
  /** How often each failpoint ended a member, 0 for one that was only armed; absent if none was. */
  readonly failpoints?: Readonly<Record<string, number>>;
  /** Empty if it passed. The first is the one to look at. */
  readonly failures: readonly Failure[];
}

interface Failure extends Violation {
  /** Failures are grouped by this key, which is derived from `violationKey`. */
  readonly signature: string;
}

export interface Timing {
  readonly wallMs: number;
  readonly endedMs: number;
}

const failuresMax = 3;
const linesMax = 12;

/** The result of a run that came to its end. */
export function resultOf(file: RunFile, isCanary: boolean, timing: Timing): SwarmResult {
  const { info } = file;
  const { scenario, seed, options, verdict, summary, sometimes } = info;
  const { ok, fail, unknown } = summary.operations;
  const goals = (reached: boolean): string[] =>
    sometimes.filter((mark) => mark.reached === reached).map(({ goal }) => goal);
  return {
    ...sizesOf(options),
    scenario,
    seed,
    canary: isCanary,
    passed: verdict.passed,
    digest: info.digest,
    virtualNs: summary.virtualNs,
    traceEvents: summary.traceEvents,
    operations: ok + fail + unknown,
    ...timing,
    reached: goals(true),
    missed: goals(false),
    faults: faultsOf(info),
    ...failpointsOf(info),
    failures: verdict.passed ? [] : failuresOf(info),
  };
}

/** The result of a run that threw, or never ended. `origin` separates unrelated exceptions. */
export function brokenResult(
  run: { readonly scenario: string; readonly seed: string; readonly canary: boolean },
  options: RunOptions,
  violation: Violation,
  timing: Timing,
  origin?: string,
): SwarmResult {
  return {
    ...sizesOf(options),
    scenario: run.scenario,
    seed: run.seed,
    canary: run.canary,
    passed: false,
    digest: null,
    virtualNs: 0,
    traceEvents: 0,
    operations: 0,
    ...timing,
    reached: [],
    missed: [],
    faults: {},
    failures: [failure(violation, origin)],
  };
}

function sizesOf({ members, clients, durationMs, bugs }: RunOptions) {
  return { members, clients, durationMs, bugs: [...bugs] };
}

function faultsOf({ faultSchedule }: RunInfo): Record<string, number> {
  const counts = new Map<string, number>();
  for (const action of faultSchedule) {
    const { kind } = action;
    // What the atlas allows is no fault yet.
    if (!isAnnotation(action) && kind !== 'atlas') counts.set(kind, (counts.get(kind) ?? 0) + 1);
  }
  return sortedRecord(counts);
}

function failpointsOf(info: RunInfo): Pick<SwarmResult, 'failpoints'> {
  const counts = new Map<string, number>();
  for (const action of info.faultSchedule) if (action.kind === 'failpoint') counts.set(action.site, 0);
  if (counts.size === 0) return {};
  for (const site of info.summary.firedFailpoints ?? []) counts.set(site, (counts.get(site) ?? 0) + 1);
  return { failpoints: sortedRecord(counts) };
}

/** Keys in the order of their characters, so that equal counts are equal text. */
function sortedRecord(counts: ReadonlyMap<string, number>): Record<string, number> {
  return Object.fromEntries([...counts].sort(([a], [b]) => compareStrings(a, b)));
}

function failuresOf({ verdict }: RunInfo): Failure[] {
  if (verdict.violations.length > 0)
    return verdict.violations.slice(0, failuresMax).map((each) => failure(each));
  // Nothing broke, and yet it did not pass: a check that came to no end.
  return verdict.checks
    .filter(({ status }) => status === 'unknown' || status === 'violated')
    .slice(0, failuresMax)
    .map(({ id, status, detail = '' }) =>
      failure(createViolation(id, msg('check/undecided', '{status}: {detail}', { status, detail }), 0)),
    );
}

function failure(violation: Violation, origin?: string): Failure {
  const key = violationKey(violation);
  const signature = origin === undefined ? key : `${key} ${origin}`;
  return { ...violation, signature, details: violation.details.slice(0, linesMax) };
}

/** All results of a swarm, counted. */
export interface SwarmTally {
  /** Without canaries. */
  readonly runs: number;
  readonly failedRuns: number;
  readonly virtualNs: number;
  readonly traceEvents: number;
  readonly wallMs: number;
  readonly scenarios: readonly ScenarioTally[];
  readonly groups: readonly FailureGroup[];
  readonly faults: Readonly<Record<string, number>>;
  /** How often each failpoint fired; empty where there are none. */
  readonly failpoints: Readonly<Record<string, number>>;
  readonly canary: CanaryTally;
  /** The same run with two digests: what ran was not deterministic. */
  readonly disagreements: readonly Disagreement[];
}

export interface ScenarioTally {
  readonly scenario: string;
  readonly runs: number;
  readonly failedRuns: number;
  readonly virtualNs: number;
  readonly traceEvents: number;
  /** Of all its runs, one after another, in real time. */
  readonly wallMs: number;
  readonly goals: readonly GoalTally[];
}

export interface GoalTally {
  readonly goal: string;
  /** Runs that reached it, of those that say whether they did. */
  readonly reached: number;
  readonly of: number;
}

export interface FailureGroup {
  readonly signature: string;
  /** Of the run with the lowest seed. */
  readonly example: Failure;
  readonly runs: readonly SwarmResult[];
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

/** Counts results, in whatever order they came. The same run twice counts once. */
export function tally(results: readonly SwarmResult[]): SwarmTally {
  const { once, disagreements } = withoutRepeats([...results].sort(compareResults));
  const canaries = once.filter((result) => result.canary);
  const runs = once.filter((result) => !result.canary);
  return {
    runs: runs.length,
    failedRuns: runs.filter(({ passed }) => !passed).length,
    virtualNs: sum(runs, ({ virtualNs }) => virtualNs),
    traceEvents: sum(runs, ({ traceEvents }) => traceEvents),
    wallMs: sum(runs, ({ wallMs }) => wallMs),
    scenarios: scenariosOf(runs),
    groups: groupsOf(runs),
    faults: totals(runs.map(({ faults }) => faults)),
    failpoints: totals(runs.map(({ failpoints }) => failpoints ?? {})),
    canary: {
      bug: canary.bug,
      runs: canaries.length,
      // One that threw has found nothing: it is the swarm that is broken.
      found: canaries.filter(({ passed, digest }) => !passed && digest !== null).length,
    },
    disagreements,
  };
}

/** Why a swarm is red, a sentence each; none if it is green. */
export function redReasons(counted: SwarmTally, goalRuns: number): StructuredMessage[] {
  const reasons: StructuredMessage[] = [];
  const { failedRuns, runs, canary: watched, disagreements } = counted;
  if (failedRuns > 0)
    reasons.push(msg('swarm/runs-failed', '{failedRuns} of {runs} runs failed', { failedRuns, runs }));
  for (const { scenario, goal, of } of unreachedGoals(counted, goalRuns)) {
    reasons.push(
      msg('swarm/goal-missed', '{scenario} never reached this in {runs} runs: {goal}', {
        scenario,
        runs: of,
        goal,
      }),
    );
  }
  if (watched.runs > 0 && watched.found === 0) {
    reasons.push(
      msg('swarm/canary-missed', 'the canary, {bug}, was not found in {runs} runs', {
        bug: watched.bug,
        runs: watched.runs,
      }),
    );
  }
  for (const { scenario, seed, digests } of disagreements) {
    reasons.push(
      msg(
        'swarm/nondeterminism',
        '{scenario} seed {seed} is not deterministic: it gave the digests {digests}',
        { scenario, seed, digests },
      ),
    );
  }
  return reasons;
}

/**
 * A goal that fewer than so many runs of its scenario could reach is not judged: chance may have missed it. The rarest of the catalogue is
 * reached by one run in eight (measured over 1,100 runs): 10 runs miss it in one swarm of four, 30 in one of fifty.
 */
export const goalRunsDefault = 30;

/** Goals that no run reached though at least `goalRuns` could. With 0, none: goals are not judged. */
export function unreachedGoals(
  { scenarios }: SwarmTally,
  goalRuns: number,
): (GoalTally & { readonly scenario: string })[] {
  if (goalRuns === 0) return [];
  return scenarios.flatMap(({ scenario, goals }) =>
    goals.filter(({ reached, of }) => reached === 0 && of >= goalRuns).map((goal) => ({ scenario, ...goal })),
  );
}

/** Names a run within a campaign. */
export function runKey(result: Pick<SwarmResult, 'scenario' | 'seed' | 'canary'>): string {
  return `${result.canary ? 'canary ' : ''}${result.scenario}/${result.seed}`;
}

/** Names a run among those of all campaigns: what its digest is a function of. */
function wholeKey(result: SwarmResult): string {
  const { members, clients, durationMs, bugs } = result;
  return [runKey(result), members, clients, durationMs, ...bugs].join(' ');
}

/** Seeds of swarms are numbers. */
function compareResults(a: SwarmResult, b: SwarmResult): number {
  return (
    compareStrings(a.scenario, b.scenario) ||
    Number(a.canary) - Number(b.canary) ||
    Number(a.seed) - Number(b.seed) ||
    compareStrings(a.digest ?? '', b.digest ?? '')
  );
}

function withoutRepeats(sorted: readonly SwarmResult[]): {
  readonly once: SwarmResult[];
  readonly disagreements: Disagreement[];
} {
  const seen = new Map<string, { readonly first: SwarmResult; readonly digests: Set<string> }>();
  for (const result of sorted) {
    const key = wholeKey(result);
    const known = seen.get(key);
    const digests = known?.digests ?? new Set<string>();
    if (result.digest !== null) digests.add(result.digest);
    // A run that failed is not hidden by one that passed.
    if (known === undefined || (known.first.passed && !result.passed))
      seen.set(key, { first: result, digests });
  }
  const all = [...seen.values()];
  return {
    once: all.map(({ first }) => first),
    disagreements: all
      .filter(({ digests }) => digests.size > 1)
      .map(({ first: { scenario, seed }, digests }) => ({ scenario, seed, digests: [...digests] })),
  };
}

function sum(results: readonly SwarmResult[], of: (result: SwarmResult) => number): number {
  return results.reduce((total, result) => total + of(result), 0);
}

function scenariosOf(runs: readonly SwarmResult[]): ScenarioTally[] {
  const byName = grouped(runs, ({ scenario }) => scenario);
  return [...byName].map(([scenario, own]) => ({
    scenario,
    runs: own.length,
    failedRuns: own.filter(({ passed }) => !passed).length,
    virtualNs: sum(own, ({ virtualNs }) => virtualNs),
    traceEvents: sum(own, ({ traceEvents }) => traceEvents),
    wallMs: sum(own, ({ wallMs }) => wallMs),
    goals: goalsOf(own),
  }));
}

function goalsOf(runs: readonly SwarmResult[]): GoalTally[] {
  const counts = new Map<string, { reached: number; of: number }>();
  const count = (goal: string, reached: number): void => {
    const known = counts.get(goal) ?? { reached: 0, of: 0 };
    counts.set(goal, { reached: known.reached + reached, of: known.of + 1 });
  };
  for (const { reached, missed } of runs) {
    for (const goal of reached) count(goal, 1);
    for (const goal of missed) count(goal, 0);
  }
  return [...counts]
    .map(([goal, both]) => ({ goal, ...both }))
    .sort((a, b) => compareStrings(a.goal, b.goal));
}

/** The most frequent first. */
function groupsOf(runs: readonly SwarmResult[]): FailureGroup[] {
  const failed = runs.filter(({ failures }) => failures.length > 0);
  const bySignature = grouped(failed, ({ failures }) => (failures[0] as Failure).signature);
  return [...bySignature]
    .map(([signature, own]) => ({ signature, example: own[0]?.failures[0] as Failure, runs: own }))
    .sort((a, b) => b.runs.length - a.runs.length || compareStrings(a.signature, b.signature));
}

function grouped(
  results: readonly SwarmResult[],
  keyOf: (result: SwarmResult) => string,
): Map<string, SwarmResult[]> {
  const groups = new Map<string, SwarmResult[]>();
  for (const result of results) {
    const key = keyOf(result);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [result]);
    else group.push(result);
  }
  return groups;
}

function totals(each: readonly Readonly<Record<string, number>>[]): Record<string, number> {
  const counts = new Map<string, number>();
  for (const record of each) {
    for (const [name, count] of Object.entries(record)) counts.set(name, (counts.get(name) ?? 0) + count);
  }
  return sortedRecord(counts);
}
