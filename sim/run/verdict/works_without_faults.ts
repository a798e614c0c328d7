/**
 * Rule 1: it works without faults. A test's baseline is its first seed with an empty fault schedule. If that
 * run does not pass, it takes the place of every seed, so that the failure has a trace without noise. Its
 * report gets the advice of baseline_advice.ts. If it passes, it defines the normal service that rule 3
 * demands.
 *
 * The baseline has the scenario's own size and duration, whatever a flag or the shrinker has changed in a
 * run. So a run's verdict depends on no other run, and a replay computes the same baseline again.
 *
 * The user's properties do not count in it, because they may describe the effect of a fault: "a new leader
 * was elected". It still waits for `eventually`, to see the end of a job that the other runs wait for.
 */
import type { SiteSurvey } from '../../faults/strategies/single_faults.ts';
import { messageOf, msg } from '../../base/message.ts';
import type { KindOutcomes } from '../../trace/activity.ts';
import { type FailureSelector, selectorOf } from '../../trace/failure.ts';
import type { Violation } from '../../trace/violation.ts';
import type { KindClassifier } from '../activity/operation_kinds.ts';
import type { NormalOutcomes } from '../normal/operations.ts';
import type { NormalExits } from '../normal/processes.ts';
import type { RouteSpeeds } from '../normal/route_speeds.ts';
import type { NormalTraffic } from '../normal/traffic.ts';
import { originOf } from '../scenario/origin.ts';
import type { CompleteScenario } from '../scenario/scenario.ts';
import type { RunParameters } from '../scenario/service.ts';
import type { BaselineTests, TestName } from '../workload/test_work.ts';
import type { World } from '../world/world.ts';
import { rootCauseFirst } from './root_cause.ts';
import { findFailedKinds, operationsSucceed } from './tested_something.ts';
import { type ServiceOverrides, serviceOverridesOf } from '../../trace/service_overrides.ts';

/** The places for single faults in a run without faults. */
export interface Survey {
  readonly sites: SiteSurvey;
  /** See `RunInfo.bootMs`. */
  readonly bootMs: number;
}

/** The behaviour of a scenario without faults. */
export interface Baseline extends Survey, BaselineTests {
  /** The violation that has made it fail. */
  readonly failure: FailureSelector | undefined;
  readonly lengthNs: number;
  /** The longest latency of its workload. */
  readonly latencyNs: number;
  readonly exits: NormalExits;
  readonly traffic: NormalTraffic;
  /** Names the kinds of operation, so that all runs agree on them. */
  readonly classify: KindClassifier;
  readonly speedOf: RouteSpeeds;
  /** By kind. Null for a kind that was never served. */
  readonly outcomes: ReadonlyMap<string, NormalOutcomes | null>;
  readonly operations: readonly KindOutcomes[];
}

/** The inputs of a run that its baseline shares. */
type SharedInputs = Pick<RunParameters, 'imported' | 'knownFailures'> & ServiceOverrides;

/** The note of a run that has taken the place of a seed. */
export const replacedByBaseline = msg(
  'baseline/replaces',
  'all faults and further seeds, because the run without faults must pass first',
);

const baselineSeed = '1';
/** The baselines of the scenarios that no loader has given a cache. */
const unloaded = new WeakMap<CompleteScenario, Map<string, unknown>>();

/** Whether a scenario runs a user's program. The built-in ones, etcd and the lab have their own checkers. */
function hasBaseline({ rejectsVacuousPass, workload, machines }: CompleteScenario): boolean {
  if (rejectsVacuousPass !== true) return false;
  return typeof workload === 'object' || Object.values(machines).some((each) => each.hasOwnCheckers !== true);
}

/** Whether a finished run is its scenario's baseline, or a replay of that. */
export function isBaselineRun(
  { scenario, seed }: { readonly scenario: CompleteScenario; readonly seed: string },
  world: World,
): boolean {
  return hasBaseline(scenario) && seed === baselineSeed && !world.hasHadFault;
}

/** Returns the inputs of the baseline that belongs to a run. */
export function baselineInputsOf(inputs: SharedInputs) {
  const { imported, knownFailures } = inputs;
  return {
    seed: baselineSeed,
    faultSchedule: [],
    ...serviceOverridesOf(inputs),
    ...(imported && { imported }),
    ...(knownFailures && { knownFailures }),
  };
}

/**
 * Returns the baseline of a run, or undefined if its scenario has none. A thread calls `simulate` once for
 * each version of the code. The files that the baseline has read become inputs of `user`, if that is given.
 */
export function findBaseline(
  request: SharedInputs & {
    readonly scenario: CompleteScenario;
    readonly leftOutTests?: readonly TestName[];
    readonly durationMs?: number | undefined;
  },
  simulate: () => { readonly result: Baseline; readonly world: World },
  user?: World,
): Baseline | undefined {
  const { scenario, imported, knownFailures = [], leftOutTests, durationMs } = request;
  if (!hasBaseline(scenario)) return undefined;
  return cachedRun(
    scenario,
    JSON.stringify([serviceOverridesOf(request), imported?.length, knownFailures, leftOutTests, durationMs]),
    simulate,
    user,
  );
}

/** Returns the crash points of this seed's run without faults, cached by its inputs. */
export function findSurvey(
  scenario: CompleteScenario,
  { imported, ...inputs }: RunParameters,
  simulate: () => { readonly result: Survey; readonly world: World },
): Survey {
  return cachedRun(scenario, JSON.stringify([inputs, imported?.length]), simulate);
}

/** Returns the result of `simulate`, which a thread calls once for each key and version of the code. */
export function cachedRun<Result>(
  scenario: CompleteScenario,
  key: string,
  simulate: () => { readonly result: Result; readonly world: World },
  user?: World,
): Result {
  const cache = originOf(scenario)?.baselines;
  if (cache !== undefined) return cache.get(key, simulate, user);
  const known = unloaded.getOrInsertComputed(scenario, () => new Map<string, unknown>());
  return known.getOrInsertComputed(key, () => simulate().result) as Result;
}

/**
 * Leaves a baseline undecided if none of its operations has succeeded, and returns whether it did. The test
 * then stops, because faults would only hide the cause. A script may be what makes them succeed.
 */
export function requireSuccess(
  world: World,
  { nemesis }: CompleteScenario,
  operations: readonly KindOutcomes[],
): boolean {
  const [reason] = findFailedKinds([{ operations }]);
  if (
    reason === undefined ||
    typeof nemesis === 'function' ||
    operations.some(({ successes }) => successes > 0)
  )
    return false;
  world.leaveUndecided(operationsSucceed, messageOf(reason));
  return true;
}

/** Returns whether a finished run without faults has passed, apart from the user's properties. */
export function checkBaseline(world: World, violations: readonly Violation[]) {
  const first = rootCauseFirst(world, violations).find(({ scope }) => scope !== 'scenario');
  const passed = first === undefined && !world.isStopped && world.undecided.size === 0;
  return { passed, failure: first && selectorOf(first) };
}
