/**
 * Rule 3: it returns to normal. Once the faults are healed, the processes, the operations and the traffic
 * must be as they are in the baseline, and stay so for `recoveryMs`. From the deadline on, any relapse is a
 * violation. All are lasting goals of recovery/goals.ts:
 *
 *     faults     |------|                                      deadline
 *     workload   |------------------------------|                  |
 *     service    ok  x  x  x  ok  x  ok  ok  ok                    |
 *                                  |-recoveryMs-|-recoveryMs-|
 *
 * The processes and the traffic are watched for a second `recoveryMs`, after the workload has ended. Then,
 * and again after the final reads, whatever the run has started must end, such as a request.
 *
 * A run without faults has nothing to recover from. It only waits for what is broken at its end, to show that
 * the program does not break by itself. If it is the control of a test with faults, its operations must do as
 * well as the baseline's too, or it could pass by serving nothing. Without a baseline, normal means that each
 * kind of operation is served and that each process is ready.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { ReadyCheck } from '../normal/ready_check.ts';
import type { ProcessMachine } from '../machines/process_machine.ts';
import type { GoalStatus, LastingGoal, RecoveryGoals } from '../recovery/goals.ts';
import { OpenItemsGoal } from '../normal/open_items.ts';
import { hasStalledKind, OperationGoals } from '../normal/operations.ts';
import { processGoalsOf } from '../normal/processes.ts';
import { TrafficGoal } from '../normal/traffic.ts';
import type { Scenario } from '../scenario/scenario.ts';
import type { ScriptClients } from '../workload/clients.ts';
import type { WorkloadRuntime } from '../workload/workload_program.ts';
import type { World } from '../world/world.ts';
import type { Baseline } from './works_without_faults.ts';

/** The parts of a run that the rule watches. */
export interface WatchedRun extends Pick<Scenario, 'operationKind'> {
  readonly world: World;
  readonly goals: RecoveryGoals;
  /** Undefined if the run has had no fault, or if its scenario has no baseline. */
  readonly baseline: Baseline | undefined;
  /** Returns the baseline that has passed, if the scenario has faults although this run has had none. */
  readonly baselineOfControl: () => Baseline | undefined;
  /** Returns a much longer baseline that has passed, if there is one. */
  readonly longBaseline: () => Baseline | undefined;
  /** The time for which normal service must last. */
  readonly recoveryMs: number;
  /** The machines whose restarts are left to the runner. */
  readonly machines: readonly ProcessMachine[];
  readonly readyCheck: ReadyCheck;
  readonly bootMs: number;
  /** Undefined without a workload, or if a service provides the clients and states their goals. */
  readonly clients: ScriptClients | undefined;
  readonly program: WorkloadRuntime | undefined;
}

/** The rule in one run. Create it when the faults are healed. */
export class ReturnToNormal {
  private readonly run: WatchedRun;
  private readonly lastsMs: number;
  private readonly operations: OperationGoals | undefined;
  private readonly traffic: TrafficGoal | undefined;
  private readonly watched: readonly GoalStatus[];

  constructor(run: WatchedRun) {
    const { world, goals, baseline, clients } = run;
    this.run = run;
    this.lastsMs = baseline === undefined ? 0 : run.recoveryMs;
    const isStalled = !world.hasHadFault && clients && hasStalledKind(world, clients, run.operationKind);
    const normal = isStalled ? run.baselineOfControl() : baseline;
    this.operations =
      clients && new OperationGoals(world, goals, clients, normal, run.operationKind, run.longBaseline);
    this.traffic = baseline && new TrafficGoal(world, goals, baseline.traffic);
    this.watched = this.hold(this.systemGoals());
  }

  /** Runs the world with its workload until normal service has lasted, or until the workload has returned. */
  awaitWithWorkload(): void {
    const { operations, run } = this;
    const { world, goals, clients, program } = run;
    if (clients === undefined) return;
    const own = this.hold([...(operations?.goals ?? []), ...(program?.recoveryGoals?.() ?? [])]);
    const [all, fromNs] = [[...this.watched, ...own], world.scheduler.nowNs];
    goals.settle(all, () => clients.running.length === 0);
    // The time that only confirms the recovery would dilute the figures of `measure`.
    const recoveredNs = operations?.recoveredNs;
    if (recoveredNs !== undefined) world.stopMeasuring(Math.max(fromNs, recoveredNs));
  }

  /** Runs the world for `recoveryMs` after the workload has ended, and until all goals are decided. */
  awaitWithoutWorkload(): void {
    const { world, goals, recoveryMs } = this.run;
    this.operations?.onWorkloadEnd();
    this.traffic?.onWorkloadEnd();
    if (recoveryMs > 0) world.run(world.scheduler.nowNs + recoveryMs * nsPerMs);
    goals.settle();
    // A process may notice a fault only after it has been normal for a while.
    this.hold(this.systemGoals(), world.healedNs);
    goals.hold(new OpenItemsGoal(world, goals), 0);
    goals.settle();
    this.traffic?.stop();
  }

  /**
   * Waits for what the final reads have left open, and notes the kinds of operation whose recovery the run
   * has not shown. Call it after the final reads.
   */
  conclude(): void {
    const { world, goals } = this.run;
    if (!world.violations.some((each) => world.isNew(each)))
      goals.settle([goals.hold(new OpenItemsGoal(world, goals), 0)]);
    this.operations?.conclude();
  }

  private systemGoals(): LastingGoal[] {
    return [...processGoalsOf(this.run), ...(this.traffic ? [this.traffic] : [])];
  }

  private hold(goals: readonly LastingGoal[], sinceNs?: number): GoalStatus[] {
    return goals.map((goal) => this.run.goals.hold(goal, this.lastsMs, sinceNs));
  }
}
