/**
 * The one loop of the recovery phase: run the world until every goal is met or has missed its deadline.
 *
 * A goal is something that must happen once the faults are healed: a process is ready, a kind of operation
 * is served, a leader is elected. Its deadline is the first of these that exists:
 *
 *     the user's for this goal     `withinMs` of an `eventually` property
 *     the user's for all goals     the scenario's `recoverWithinMs`
 *     the service's                derived from its configuration, such as its election timeout
 *     the default                  derived from the faults and the programs' timeouts (deadline.ts)
 *
 * The last two restart whenever the goal's backlog reaches a new low. That happens only finitely often, so a
 * system that is busy without recovering still misses them.
 *
 * A lasting goal is met only once it has held for a while without a break. That time may end after the
 * deadline, but the goal is missed if it breaks from the deadline on. A run that has violated a safety
 * property gives up such goals without a report, because it cannot pass and the wait is expensive. So does
 * a run in which a known failure keeps a process down.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { msg } from '../../base/message.ts';
import { hintDetail, type ViolationDetail } from '../../trace/violation.ts';
import type { World } from '../world/world.ts';
import { livenessDeadlineMs } from './deadline.ts';

/** Something that must happen in the recovery phase. */
export interface RecoveryGoal {
  /** The deadline that the user has given this goal (default: none). */
  readonly withinMs?: number | undefined;
  /** The deadline that follows from the service's configuration (default: the runner's). */
  readonly defaultMs?: number;
  /** Whether it holds now. It is called after every event, until it returns true. */
  isMet(): boolean;
  /** Counts the work that is left, such as entries to apply (default: progress is not measured). */
  backlog?(): number;
  /** Sends requests or polls, and waits. A script repeats it while the goal is pending (default: nothing). */
  probe?(): RecoveryScript;
  /** Whether a script goes on without waiting for it (default false). */
  readonly inBackground?: boolean;
  /** Reports the violation. `waitedMs` is the time since the goal was set. */
  onMissed(waitedMs: number): void;
}

/** A condition that must hold again, and keep holding. Its deadline counts from the healing. */
export interface LastingGoal extends Pick<RecoveryGoal, 'defaultMs'> {
  /** Returns the last time at which it was seen not to hold: -Infinity if never, and Infinity if for good. */
  brokenNs(): number;
  /** Whether it is known to have held until `lastedNs`. It must return true in the end, or break again. */
  isConfirmed(lastedNs: number): boolean;
  /** Reports the violation. */
  onMissed(): void;
}

/** The progress of a goal that is being watched. */
export interface GoalStatus {
  readonly status: 'pending' | 'met' | 'missed';
}

/** Goals to reach one after the other. In a generator, `yield goal` returns whether the goal was met. */
export type RecoveryScript<Result = unknown> = Iterable<RecoveryGoal, Result, boolean>;

/** The time between two looks at a lasting goal. */
const lookNs = 250 * nsPerMs;

interface WatchedGoal {
  readonly goal: RecoveryGoal;
  readonly startNs: number;
  /** When the backlog reached `lowestBacklog`. */
  progressNs: number;
  lowestBacklog: number;
  status: GoalStatus['status'];
}

/** The recovery goals of one run. */
export class RecoveryGoals {
  /** Whether the run has stopped waiting for normal service. The goals of services still count. */
  hasGivenUp = false;
  /** Whether the run confirms its recovery only briefly (phases/brief_recovery.ts). */
  isBrief = false;
  /** The end of the time for which the recovery phase has left a minority out, or 0. */
  outageEndNs = 0;
  private readonly world: World;
  private readonly limits: { readonly durationMs: number; readonly recoverWithinMs?: number };
  private readonly isDraft: boolean;
  private readonly pending = new Set<WatchedGoal>();
  private readonly held: GoalStatus[] = [];
  private readonly pollAll = (): void => this.pending.forEach((each) => this.poll(each));

  constructor(world: World, limits: RecoveryGoals['limits'], isDraft = false) {
    this.world = world;
    this.limits = limits;
    this.isDraft = isDraft;
  }

  /** The default deadline. It can grow during the run. */
  get defaultMs(): number {
    const fullMs = livenessDeadlineMs(this.world, this.limits.durationMs, this.outageEndNs);
    // A hang waits out the whole deadline. A quarter of it still allows for the longest timeout once.
    return this.isDraft ? Math.ceil(fullMs / 4) : fullMs;
  }

  /** Whether the scenario sets `recoverWithinMs`. */
  get hasUserLimit(): boolean {
    return this.limits.recoverWithinMs !== undefined;
  }

  /** The deadline of a goal that has none of its own. */
  get deadlineMs(): number {
    return this.limits.recoverWithinMs ?? this.defaultMs;
  }

  /** Returns the hint of a violation that says how `deadlineMs` is set. */
  describeDeadline(): ViolationDetail[] {
    const message = this.hasUserLimit
      ? msg('liveness/limit', "The deadline is the scenario's `recoverWithinMs`.")
      : msg('liveness/default', 'Set `recoverWithinMs` if the recovery may take longer.');
    return [hintDetail(message)];
  }

  /** Starts a goal's deadline now, without running the world. */
  watch(goal: RecoveryGoal): GoalStatus {
    const { world, pending } = this;
    const { nowNs } = world.scheduler;
    const watched: WatchedGoal = {
      goal,
      startNs: nowNs,
      progressNs: nowNs,
      lowestBacklog: Infinity,
      status: 'pending',
    };
    world.observe(this.pollAll);
    pending.add(watched);
    this.expire(watched);
    return watched;
  }

  /** Starts to watch a goal that must hold for `lastsMs`, from `sinceNs` at the earliest (default: now). */
  hold(goal: LastingGoal, lastsMs: number, sinceNs = this.world.scheduler.nowNs): GoalStatus {
    const { world, limits } = this;
    const held = { status: 'pending' as GoalStatus['status'] };
    const look = (): void => {
      const [{ nowNs }, brokenNs] = [world.scheduler, goal.brokenNs()];
      const lastedNs = Math.max(sinceNs, brokenNs + 1) + lastsMs * nsPerMs;
      const deadlineMs = limits.recoverWithinMs ?? goal.defaultMs ?? this.defaultMs;
      if (this.hasGivenUp) {
        held.status = 'missed';
      } else if (brokenNs >= world.healedNs + deadlineMs * nsPerMs) {
        held.status = 'missed';
        goal.onMissed();
      } else if (world.violations.some((each) => each.kind !== 'liveness' && world.isNew(each))) {
        held.status = 'missed';
      } else if (nowNs >= lastedNs && goal.isConfirmed(lastedNs)) {
        held.status = 'met';
      } else world.after(lookNs, look);
    };
    this.held.push(held);
    look();
    return held;
  }

  /** Runs the world until each goal in turn is met or has missed its deadline. */
  reach(script: RecoveryScript | void): void {
    const goals = (script ?? [])[Symbol.iterator]();
    for (let next = goals.next(); next.done !== true;) {
      const goal = next.value;
      const watched = this.watch(goal) as WatchedGoal;
      while (watched.status === 'pending' && goal.inBackground !== true) {
        if (goal.probe === undefined) this.world.run(Infinity, () => watched.status !== 'pending');
        else this.reach(goal.probe());
        if (this.pending.has(watched)) this.poll(watched);
      }
      next = goals.next(watched.status === 'met');
    }
  }

  /** Runs the world until none of these goals is pending (default: all), or until `isOver`. */
  settle(
    goals: readonly GoalStatus[] = [...this.pending, ...this.held],
    isOver = (): boolean => false,
  ): void {
    const isSettled = (): boolean => goals.every(({ status }) => status !== 'pending') || isOver();
    if (!isSettled()) this.world.run(Infinity, isSettled);
  }

  private poll(watched: WatchedGoal): void {
    const { goal } = watched;
    const { nowNs } = this.world.scheduler;
    if (goal.isMet()) {
      watched.status = 'met';
      this.pending.delete(watched);
      return;
    }
    const backlog = goal.backlog?.() ?? Infinity;
    if (backlog < watched.lowestBacklog) [watched.lowestBacklog, watched.progressNs] = [backlog, nowNs];
  }

  private expire(watched: WatchedGoal): void {
    const { world } = this;
    if (this.pending.has(watched)) this.poll(watched);
    if (!this.pending.has(watched)) return;
    const { goal, startNs, progressNs } = watched;
    const userMs = goal.withinMs ?? this.limits.recoverWithinMs;
    const dueNs =
      userMs === undefined
        ? progressNs + (goal.defaultMs ?? this.deadlineMs) * nsPerMs
        : startNs + userMs * nsPerMs;
    const { nowNs } = world.scheduler;
    if (nowNs < dueNs) return world.after(Math.ceil(dueNs - nowNs), () => this.expire(watched));
    watched.status = 'missed';
    this.pending.delete(watched);
    goal.onMissed((nowNs - startNs) / nsPerMs);
  }
}
