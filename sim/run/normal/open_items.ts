/**
 * The goal that nothing hangs: each item of the run's list that must end in every run does so. An item has
 * the recovery's deadline, counted from the healing or from its own start, whichever is later.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { messageOf, msg } from '../../base/message.ts';
import type { Property } from '../../trace/violation.ts';
import type { LastingGoal, RecoveryGoals } from '../recovery/goals.ts';
import type { StartedItem } from '../world/open_items.ts';
import type { World } from '../world/world.ts';

const startedEnds: Property = {
  id: 'workload/ends',
  kind: 'liveness',
  scope: 'workload',
  guarantee: 'When all faults have ended, whatever the workload has started ends (liveness).',
};

/** Waits for the items that are open now. Later ones do not count, because a program may poll for good. */
export class OpenItemsGoal implements LastingGoal {
  private readonly world: World;
  private readonly recovery: RecoveryGoals;
  private readonly items: readonly StartedItem[];

  constructor(world: World, recovery: RecoveryGoals) {
    this.world = world;
    this.recovery = recovery;
    this.items = [...world.openItems].filter(({ mustEnd }) => mustEnd === 'in every run');
  }

  brokenNs(): number {
    return this.awaited.some((item) => this.isOverdue(item)) ? Infinity : -Infinity;
  }

  isConfirmed(): boolean {
    return this.awaited.length === 0;
  }

  /** Reports the oldest item of each cause. */
  onMissed(): void {
    const described = this.awaited.map((item) => ({ item, ...item.describe() }));
    for (const [oldest, ...later] of Map.groupBy(described, ({ cause }) => JSON.stringify(cause)).values()) {
      const { item, subject, location, cause, evidence = [], details = [] } = oldest;
      if (!this.isOverdue(item)) continue;
      const count = later.length;
      this.world.report(item.property ?? startedEnds, messageOf(oldest), {
        ...(subject && { subject }),
        ...(location && { location }),
        ...(cause && { cause }),
        evidence,
        details: [
          ...(count > 0
            ? [msg('http/also-waiting', 'Later ones that have not ended either: {count}.', { count })]
            : []),
          ...this.recovery.describeDeadline(),
          ...details,
        ],
      });
    }
  }

  private get awaited(): StartedItem[] {
    return this.items.filter((item) => this.world.openItems.has(item) && item.isAwaited?.() !== false);
  }

  private isOverdue({ startNs }: StartedItem): boolean {
    const { world, recovery } = this;
    return world.scheduler.nowNs >= Math.max(world.healedNs, startNs) + recovery.deadlineMs * nsPerMs;
  }
}
