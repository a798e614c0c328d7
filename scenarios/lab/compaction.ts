/** Checks that the members of the lab's last stage keep their logs and their disks small. */
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import type { VirtualMachine } from '../../sim/run/machines/machine.ts';
import type { NodeStatus } from '../../sim/run/machines/status.ts';
import type { ServiceContext } from '../../sim/run/scenario/service.ts';
import type { NodeState } from '../../sim/runtimes/callback/callback.ts';
import { committedEntriesMax, diskBytesMax, helpFor, labProperties } from './properties.ts';

/** The entries that a member over the limit may commit, as while a slow disk writes its snapshot. */
const graceEntries = 100;

/** Only committed entries count, because no snapshot may cover the others. */
function countCommitted({ commitIndex = 0, snapshotIndex = 0, firstIndex }: NodeStatus): number {
  return commitIndex + 1 - Math.max(1, firstIndex ?? snapshotIndex + 1);
}

/** The check of one run. */
export class CompactionCheck {
  private readonly context: ServiceContext;
  /** By member: its number of committed entries when it exceeded the limit. */
  private readonly firstExcess = new Map<number, number>();

  constructor(context: ServiceContext) {
    this.context = context;
  }

  /** Checks the members after an event. */
  update(members: readonly NodeState[]): void {
    for (const { number, status } of members) {
      const count = countCommitted(status);
      const first = this.firstExcess.get(number);
      if (count <= committedEntriesMax) this.firstExcess.delete(number);
      else if (first === undefined) this.firstExcess.set(number, count);
      else if (count > first + graceEntries) this.reportLog(number, count);
    }
  }

  /** Checks the members of an idle cluster. */
  finish(members: readonly NodeState[]): void {
    for (const { number, status } of members) {
      const { disk } = this.machineOf(number);
      const bytes = disk.list('').reduce((sum, path) => sum + disk.sizeBytes(path), 0);
      if (countCommitted(status) > committedEntriesMax) this.reportLog(number, countCommitted(status));
      else if (bytes > diskBytesMax)
        this.report(
          msg('lab/disk-too-large', '{member} has {bytes} bytes on its disk, and the limit is {limit}', {
            member: this.nameOf(number),
            bytes,
            limit: diskBytesMax,
          }),
        );
    }
  }

  private machineOf(number: number): VirtualMachine {
    return this.context.world.endpoints[this.context.members[number - 1] ?? 0] as VirtualMachine;
  }

  private nameOf(number: number): string {
    return this.context.world.nameOf(this.machineOf(number).number);
  }

  private reportLog(number: number, count: number): void {
    this.report(
      msg('lab/log-too-long', '{member} has {count} committed entries in its log, and the limit is {limit}', {
        member: this.nameOf(number),
        count,
        limit: committedEntriesMax,
      }),
    );
  }

  private report(message: StructuredMessage): void {
    const { world } = this.context;
    const { compaction } = labProperties;
    if (world.violations.length > 0) return;
    world.report(compaction, message, { details: helpFor(compaction.rule, compaction.stage) });
    world.endFaultsEarly();
  }
}
