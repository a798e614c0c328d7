/** The results of the analysis of a failing run, from which its explanation is selected. */
import type { LaneId } from '../base/lane.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import type { ServiceAccount } from '../run/scenario/service.ts';
import type { DecidingCondition, FaultWindow, NeededLosses } from '../trace/experiments.ts';
import type { Explanation } from '../trace/explanation.ts';
import type { FaultGroup } from '../trace/summary/fault_groups.ts';
import type { Violation } from '../trace/violation.ts';
import type { Action } from './action.ts';
import type { PlacedLoss } from './needed_losses.ts';
import type { RunActions } from './run_actions.ts';

/** A failing run, and all that is known about its violation. */
export interface Failure {
  readonly run: RunActions;
  readonly violation: Violation;
  readonly faultGroups: readonly FaultGroup[];
  readonly accounts: ServiceAccounts;
  /** Whether a service explains the violation with steps of its own. */
  readonly isExplainedByService: boolean;
  readonly shrunk?: Explanation['shrunk'];
  readonly passing?: Passing | undefined;
  readonly withoutFaults?: Explanation['withoutFaults'];
  /** The last fault that the failure needs, if that follows the time at which the violation is dated. */
  readonly lateFault?: FaultGroup | undefined;
  readonly experiments?: ExperimentResults;
}

/** The results of the experiments. Each is undefined if it did not apply, or if its controls disagreed. */
export interface ExperimentResults {
  /** Empty if the failure needs none of the losses. */
  readonly neededLosses?: readonly PlacedLoss[] | undefined;
  readonly losses?: NeededLosses | undefined;
  readonly window?: Omit<FaultWindow, 'fault'> | undefined;
  readonly condition?: DecidingCondition | undefined;
}

/** The combined accounts of the services that explain a violation. */
export interface ServiceAccounts extends Pick<ServiceAccount, 'firings' | 'figures'> {
  /** The services' steps, the operations that they name, and the actions that the property read. */
  readonly steps: readonly Action[];
  /** Those of `steps` that break a service's protocol, or that the property read. */
  readonly evidence: readonly Action[];
  /** The names of those services. They are shown machine by machine. */
  readonly owners: readonly string[];
}

/** A replay that passes, with the one fault that it lacks. */
export interface Passing {
  readonly run: RunActions;
  readonly faultGroup: FaultGroup;
  readonly schedule: readonly ScheduledFault[];
  readonly difference: Difference | undefined;
  /** The likelier faults, without each of which a replay still had the same violation. */
  readonly unneeded: readonly FaultGroup[];
}

/** The first actions of one program that differ between the two runs. One of them may be absent. */
export interface Difference {
  readonly lane: LaneId;
  readonly failing: Action | undefined;
  readonly passing: Action | undefined;
}
