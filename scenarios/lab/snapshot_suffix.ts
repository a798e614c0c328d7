/**
 * Checks which entries a member keeps after a new snapshot (Raft paper, figure 13, steps 6 and 7):
 *
 *     snapshot  1 1 3        <- the terms of the entries that it covers
 *     n2        1 1 3 3      keeps entry 4, because its acknowledgement may still reach the leader
 *     n3        1 1 2 2      discards entry 4, because it would vote as if its log ended in term 2
 *
 * The leader's next message usually repairs either bug, so the consensus checks seldom see any harm.
 */
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import type { Replica } from '../../sim/checkers/consensus/published_state.ts';
import type { ServiceContext } from '../../sim/run/scenario/service.ts';
import { helpFor, labProperties } from './properties.ts';

interface LogRange {
  readonly snapshotIndex: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
}

/** The check of one run. */
export class SnapshotSuffixCheck {
  private readonly world: ServiceContext['world'];
  /** By index. */
  private readonly committedTerms: (number | undefined)[] = [];
  /** By running member: its log after the previous event. */
  private readonly ranges = new Map<number, LogRange>();

  constructor({ world }: ServiceContext) {
    this.world = world;
  }

  /** Checks the members after an event. */
  update(replicas: readonly Replica[]): void {
    const { ranges } = this;
    for (const replica of replicas) {
      const { member, log, hasLog } = replica;
      const { snapshotIndex, lastIndex } = log;
      this.recordCommits(replica);
      const before = ranges.get(member);
      if (before !== undefined && snapshotIndex > before.snapshotIndex) this.check(replica, before);
      if (hasLog) ranges.set(member, { snapshotIndex, lastIndex, lastTerm: log.termAt(lastIndex) });
      else ranges.delete(member);
    }
  }

  private recordCommits({ commitIndex, log, role }: Replica): void {
    for (let index = this.committedTerms.length; index <= commitIndex; index++) {
      // Only a leader is sure to have published the entries that its snapshot covers.
      const isKnown = index > log.snapshotIndex || role === 'leader';
      this.committedTerms.push(isKnown ? log.terms[index] : undefined);
    }
  }

  private check({ member, term, log }: Replica, { lastIndex, lastTerm }: LogRange): void {
    const index = log.snapshotIndex;
    // `terms` still has the entries that the snapshot has replaced.
    const [ownTerm, snapshotTerm] = [log.terms[index], this.committedTerms[index]];
    if (lastIndex <= index || ownTerm === undefined || snapshotTerm === undefined) return;
    const fields = { member: this.world.nameOf(member), index, lastIndex };
    const isKept = log.has(lastIndex, lastTerm);
    if (isKept && ownTerm !== snapshotTerm)
      this.report(
        msg(
          'lab/suffix-kept',
          '{member} kept its entries up to {lastIndex} after a snapshot that ends with entry {index} of term {snapshotTerm}, although its own entry {index} had term {ownTerm}',
          { ...fields, snapshotTerm, ownTerm },
        ),
      );
    // An entry of an earlier term may have been removed for a conflict in the same event.
    if (!isKept && lastTerm === term)
      this.report(
        msg(
          'lab/suffix-discarded',
          "{member} discarded its entries up to {lastIndex} for a snapshot that ends with entry {index}, although they matched its leader's log",
          fields,
        ),
      );
  }

  private report(message: StructuredMessage): void {
    const { world } = this;
    const { snapshotSuffix } = labProperties;
    if (world.violations.length > 0) return;
    world.report(snapshotSuffix, message, { details: helpFor(snapshotSuffix.rule, snapshotSuffix.stage) });
    world.endFaultsEarly();
  }
}
