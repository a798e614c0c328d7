/** The results of the analysis of a failing run, from which its explanation is selected. */
import type { LaneId } from '../base/lane.ts';
import type { FaultGroup } from '../trace/summary/fault_groups.ts';
import type { Violation } from '../trace/violation.ts';
import type { Action } from './action.ts';
import type { RunActions } from './run_actions.ts';
import type { ServiceAccounts } from './service_accounts.ts';

/** A failing run, and all that is known about its violation. */
export interface Failure {
  readonly run: RunActions;
  readonly violation: Violation;
  readonly faultGroups: readonly FaultGroup[];
  readonly accounts: ServiceAccounts;
  /** Whether a service explains the violation with steps of its own. */
  readonly isExplainedByService: boolean;
  readonly passing?: Passing | undefined;
}

/** A replay that passes, with the one fault that it lacks. */
export interface Passing {
  readonly run: RunActions;
  readonly faultGroup: FaultGroup;
  readonly difference: Difference | undefined;
}

/** The first actions of one program that differ between the two runs. One of them may be absent. */
export interface Difference {
  readonly lane: LaneId;
  readonly failing: Action | undefined;
  readonly passing: Action | undefined;
}
