/** The request for a run, and the facts that follow from it alone. */
import { UsageError } from '../../base/input.ts';
import { hintFor } from '../../base/near_name.ts';
import { baseSeedOf } from '../../base/seed.ts';
import type { ScheduledFault } from '../../faults/schedule.ts';
import type { SingleFault } from '../../faults/strategies/single_faults.ts';
import type { SinglePlay } from '../../faults/strategy.ts';
import type { FailureSelector } from '../../trace/failure.ts';
import type { ServiceGroup } from '../scenario/layout.ts';
import type { CompleteScenario } from '../scenario/scenario.ts';
import type { RunParameters } from '../scenario/service.ts';
import type { TestName } from '../workload/test_work.ts';

/** Everything that a run is a function of, besides the build. */
export interface RunRequest extends RunParameters {
  readonly scenario: CompleteScenario;
  /** A fault schedule to apply instead of running the nemesis. */
  readonly faultSchedule?: readonly ScheduledFault[];
  /** The fault to inject instead of running the nemesis (default: the one that the seed names, if any). */
  readonly singleFault?: SingleFault | undefined;
  /**
   * Narrows the default nemesis to one play, soon after which the fault phase ends (default: none).
   * @internal
   */
  readonly singlePlay?: SinglePlay;
  /** The tests to leave out (default: those that are too expensive for the seed). */
  readonly leftOutTests?: readonly TestName[];
  /** The violation to list first if it occurs (default: the root cause). It does not change the run. */
  readonly failure?: FailureSelector | undefined;
  /** Gives the world a recorder, with or without source lines (default: none). It does not change the run. */
  readonly capture?: 'sources' | 'messages' | undefined;
  /**
   * Makes the run a draft for the shrinker, with at most this `recoveryMs` and a tighter default deadline. A
   * correct system can fail in a draft, so its verdict is never reported.
   */
  readonly draftRecoveryMs?: number;
  /** Lets the run confirm its recovery briefly (brief_recovery.ts, default false). */
  readonly hasBriefRecovery?: boolean;
  /** The console to which the scenario's own code prints (default: none). It does not change the run. */
  readonly console?: object | undefined;
  /** Gets the lines that `go test` would print (default: none). It does not change the run. */
  readonly onTestOutput?: ((line: string) => void) | undefined;
}

/** The string from which all random streams of a run derive. */
export function worldSeedOf({ scenario, seed }: RunRequest): string {
  return `${scenario.seedPrefix ?? scenario.name}/${baseSeedOf(seed)}`;
}

/** A script without a parameter cannot inject anything. */
export function injectsFaults({ nemesis = {} }: CompleteScenario): boolean {
  return (typeof nemesis === 'function' ? nemesis.length : nemesis.faults?.length) !== 0;
}

/** Throws UsageError if a request does not fit its scenario, whose primary service is given. */
export function checkRequest(
  { scenario, bugs = [], faultSchedule }: RunRequest,
  { service, members }: ServiceGroup,
): void {
  const services = Object.values(scenario.machines);
  const known = services.flatMap((each) => each.bugs ?? []);
  const listed = known.length === 0 ? 'Its services have none.' : `The bugs are ${known.join(', ')}.`;
  const [hint = listed] = services.flatMap(({ bugsHint }) => bugsHint ?? []);
  const unknown = bugs.find((bug) => !known.includes(bug));
  if (unknown !== undefined)
    throw new UsageError(
      `no service of ${scenario.name} has the injected bug "${unknown}". ${hintFor(unknown, known, hint)}`,
    );
  // The minimum exists for the nemesis. A shrunk fault schedule may need fewer members.
  const { membersMin = Math.min(1, service.members) } = service;
  if (faultSchedule === undefined && members.length < membersMin)
    throw new UsageError(`${scenario.name} needs at least ${membersMin} members, not ${members.length}.`);
}
