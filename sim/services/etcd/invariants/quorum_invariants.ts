/**
 * Quorum invariants. They are checked against what actually happened, not against what members believe: which
 * disks hold an entry, which members voted, and which members are in the cluster.
 *
 * An entry is durable once a sync that started after its write has completed. A sync does not count if it
 * failed, or if it reported success without persisting the data:
 *
 *     n1 (leader)   append 7   sync starts   sync done               entry 7 is durable
 *     n2            append 7   sync starts   acknowledges entry 7    not durable yet
 *     n3            append 7
 *
 * A leader that counts n2 towards the quorum commits an entry that a single crash can lose (Raft thesis
 * 10.2.1).
 */
import { assertDefined } from '../../../../core/base/assert.ts';
import { compareNumbers, compareStrings } from '../../../../core/base/bytes.ts';
import { memberDirectory, walDirectory } from '../../../../core/server/boot.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { consensusGuarantees } from '../../../checkers/consensus/guarantees.ts';
import type { Property } from '../../../trace/violation.ts';
import { about } from '../../../trace/subject.ts';

export const quorumGuarantees = {
  quorumDurable: consensusGuarantees.quorumDurable,
  electedByVoters: consensusGuarantees.electedByVoters,
  oneMembership: {
    id: 'raft/membership-agreement',
    scope: 'consensus',
    guarantee:
      'All members have the same member list after the same change or snapshot, and a removed member never returns (etcd: Cluster API).',
  },
} as const satisfies Record<string, Property>;

export const healthGuarantees = {
  healthyDisk: {
    id: 'storage/healthy-disk',
    guarantee:
      'A member whose disk had no fault can always start and keep running (etcd: durability, no panic).',
  },
} as const satisfies Record<string, Property>;

type QuorumInvariant = keyof typeof quorumGuarantees | keyof typeof healthGuarantees;

/** Reports a violation. */
type ReportViolation = (
  invariant: QuorumInvariant,
  description: StructuredMessage,
  members: readonly number[],
) => void;

export interface KnownMember {
  readonly id: number;
  readonly isLearner: boolean;
}

/**
 * A voter configuration. A quorum of each list is needed. `outgoing` is empty except in a joint
 * configuration.
 */
export interface Voters {
  readonly voters: readonly number[];
  readonly outgoing: readonly number[];
}

interface LogState {
  /**
   * The term of each entry by index, for the entries that the member has read or appended since its start.
   */
  readonly terms: number[];
  /** All entries up to this index are in a snapshot. */
  snapshotIndex: number;
  appended: number;
  /**
   * The index of the last entry that was written to the disk, whether or not it was synced. It trails
   * `appended` while the WAL switches to a new segment.
   */
  written: number;
  /** Whether the member has written WAL bytes for entries that have not been passed to `onAppend` yet. */
  hasUnreportedWrite: boolean;
  durable: number;
  /** The index at which durable entries were last replaced, or 0. */
  replaced: number;
  /** The last term in which the member's hard state allows it no further vote, and the last durable one. */
  votedTerm: number;
  durableVotedTerm: number;
  /** The pending syncs in start order, each with the last entry and the vote that it covers. */
  readonly syncs: {
    readonly id: number;
    readonly votedTerm: number;
    covers: number;
    lost: boolean;
    donePath: string | null;
  }[];
  /**
   * The files whose last sync failed, or reported success without persisting the data. No further entry
   * counts as durable until each of these files is synced successfully.
   */
  readonly lostPaths: Set<string>;
  /** The directories on the way to the log that the member has not synced since it started. */
  unsyncedDirectories: readonly string[];
}

/** A placeholder member number for which no log is tracked. */
const unknownMember = -1;

export class DurableLogs {
  private readonly logs: readonly LogState[];
  /**
   * Whether an injected disk fault excuses this member for losing acknowledged entries. Such a member counts
   * as holding every entry.
   */
  forgives: (member: number) => boolean = () => false;

  constructor(members: number) {
    this.logs = Array.from({ length: members + 1 }, () => ({
      terms: [],
      snapshotIndex: 0,
      appended: 0,
      written: 0,
      hasUnreportedWrite: false,
      durable: 0,
      replaced: 0,
      votedTerm: 0,
      durableVotedTerm: 0,
      syncs: [],
      lostPaths: new Set<string>(),
      unsyncedDirectories: [],
    }));
  }

  private log(member: number): LogState {
    return this.logs[member] as LogState;
  }

  /** Whether a member has synced the names of its log, which a killed process may have renamed last. */
  hasSyncedNames(member: number): boolean {
    return this.log(member).unsyncedDirectories.length === 0;
  }

  // --- Tracking a member's appends, snapshots and restarts

  onAppend(member: number, index: number, term: number): void {
    const log = this.log(member);
    if (index <= log.appended) {
      if (index <= log.durable) log.replaced = index;
      // Existing entries are replaced, so earlier writes and syncs do not cover the new ones.
      log.durable = Math.min(log.durable, index - 1);
      log.written = Math.min(log.written, index - 1);
      for (const sync of log.syncs) sync.covers = Math.min(sync.covers, index - 1);
    }
    log.terms[index] = term;
    log.appended = index;
  }

  /**
   * Called after `onAppend` has been called for each entry of one batch. If the member has already written
   * WAL bytes for the batch, marks its entries as written.
   */
  onAppended(member: number): void {
    const log = this.log(member);
    if (log.hasUnreportedWrite) log.written = log.appended;
    log.hasUnreportedWrite = false;
  }

  /** Called when a member writes a snapshot's record. A leader's stands for the entries that it skips. */
  onSnapshotRecord(member: number, index: number, term: number): void {
    if (index > this.log(member).appended) this.onAppend(member, index, term);
  }

  /** Called when a member saves its term and its vote, which is 0 if it has none. */
  onHardState(member: number, term: number, vote: number): void {
    this.log(member).votedTerm = vote === 0 ? term - 1 : term;
  }

  /**
   * Called when a durable snapshot at `index` replaces the log. Any entries after it, up to `lastIndex`,
   * arrived together with the snapshot and were synced with the snapshot's WAL record.
   */
  onInstalled(member: number, index: number, lastIndex = index): void {
    const log = this.log(member);
    log.snapshotIndex = index;
    log.appended = Math.max(log.appended, lastIndex);
    log.written = Math.max(log.written, lastIndex);
    log.durable = Math.max(log.durable, lastIndex);
  }

  /**
   * Called when a starting member has read its log, which begins after `snapshotIndex`. `isWhole` is true if
   * everything that it read is durable, as is the case after a power loss.
   */
  onRecovered(
    member: number,
    snapshotIndex: number,
    entries: readonly { readonly index: number; readonly term: number }[],
    isWhole: boolean,
  ): void {
    const log = this.log(member);
    log.terms.length = 0;
    log.snapshotIndex = snapshotIndex;
    log.appended = snapshotIndex + entries.length;
    log.written = log.appended;
    log.hasUnreportedWrite = false;
    log.syncs.length = 0;
    log.unsyncedDirectories = [memberDirectory, walDirectory];
    // The member may have found its vote, and then repeats it without a write.
    log.durableVotedTerm = Math.max(log.durableVotedTerm, log.votedTerm);
    // Forget failed syncs that no longer matter: all of them if the whole log is known to be durable, and
    // otherwise those of temporary segments. A temporary segment that was never renamed holds no entry and is
    // never synced again.
    for (const path of log.lostPaths) if (isWhole || path.includes('.tmp')) log.lostPaths.delete(path);
    if (isWhole) log.replaced = 0;
    log.durable = isWhole ? log.appended : Math.min(log.durable, log.appended);
    for (const { index, term } of entries) log.terms[index] = term;
  }

  // --- Tracking writes and syncs of the WAL's files

  onWrite(member: number): void {
    const log = this.log(member);
    if (log.written < log.appended) log.written = log.appended;
    else log.hasUnreportedWrite = true;
  }

  onSyncStarted(member: number, id: number): void {
    const log = this.log(member);
    log.syncs.push({ id, votedTerm: log.votedTerm, covers: log.written, lost: false, donePath: null });
  }

  /** Called when a sync will report success without persisting its data. */
  onSyncLost(member: number, id: number): void {
    for (const sync of this.log(member).syncs) if (sync.id === id) sync.lost = true;
  }

  /** Called when a sync completes. `failed` is true if it reported an error to the member. */
  onSyncDone(member: number, id: number, path: string, failed: boolean): void {
    const log = this.log(member);
    if (log.unsyncedDirectories.includes(path))
      log.unsyncedDirectories = log.unsyncedDirectories.filter((each) => each !== path);
    const sync = log.syncs.find((each) => each.id === id);
    if (sync === undefined) return;
    sync.donePath = path;
    sync.lost ||= failed;
    // Process completed syncs in the order in which they started, because an earlier sync of another file may
    // still be pending.
    while (typeof log.syncs[0]?.donePath === 'string') this.onNextDone(log);
  }

  private onNextDone(log: LogState): void {
    const { covers, votedTerm, lost, donePath } = assertDefined(log.syncs.shift(), 'a completed sync');
    if (lost) log.lostPaths.add(donePath ?? '');
    else log.lostPaths.delete(donePath ?? '');
    if (log.lostPaths.size > 0) return;
    log.durable = Math.max(log.durable, covers);
    log.durableVotedTerm = votedTerm;
  }

  // --- Querying which disks durably hold an entry

  /** The default `term` is that of the member's own entry at `index`. */
  holds(member: number, index: number, term = this.logs[member]?.terms[index]): boolean {
    const log = this.logs[member];
    if (log === undefined) return false;
    if (index <= log.durable && (index <= log.snapshotIndex || log.terms[index] === term)) return true;
    return this.forgives(member);
  }

  /** Whether a power loss would bring back entries that the member has replaced. */
  hasStaleTail(member: number): boolean {
    const { durable, replaced } = this.log(member);
    return durable < replaced;
  }

  /** Whether the member could not vote again in `term` after a power loss. */
  holdsVote(member: number, term: number): boolean {
    return term <= this.log(member).durableVotedTerm;
  }

  quorumHolds({ voters, outgoing }: Voters, index: number, term: number): boolean {
    return this.majorityHolds(voters, index, term) && this.majorityHolds(outgoing, index, term);
  }

  private majorityHolds(voters: readonly number[], index: number, term: number): boolean {
    if (voters.length === 0) return true;
    let count = 0;
    for (let at = 0; at < voters.length; at++) {
      if (this.holds(voters[at] ?? unknownMember, index, term)) count++;
    }
    return count > voters.length / 2;
  }

  /** Returns the voters on whose disks the entry is not durable, ascending. */
  without({ voters, outgoing }: Voters, index: number, term: number): readonly number[] {
    const all = [...new Set([...voters, ...outgoing])].sort((a, b) => a - b);
    return all.filter((member) => !this.holds(member, index, term));
  }
}

interface ReportedMembers {
  readonly text: string;
  readonly member: number;
  readonly ids: readonly number[];
}

/**
 * Votes are kept for this many recent terms. A candidate from an older term is assumed to be unable to win
 * any more.
 */
const termsKept = 64;

export class ElectionInvariants {
  private readonly nameOf: (member: number) => string;
  private readonly report: ReportViolation;
  private readonly checkCounts: Record<QuorumInvariant, number>;
  /** By term and candidate: the members that granted their vote. */
  private readonly votes = new Map<number, Map<number, Set<number>>>();
  /** By log index: the members after that change, as first reported by any member. */
  private readonly known = new Map<number, ReportedMembers>();
  private newestIndex = 0;
  /** By removed member: the index of the change that removed it. */
  private readonly removedAt = new Map<number, number>();

  constructor(
    nameOf: (member: number) => string,
    report: ReportViolation,
    checkCounts: Record<QuorumInvariant, number>,
  ) {
    this.nameOf = nameOf;
    this.report = report;
    this.checkCounts = checkCounts;
  }

  onVote(member: number, term: number, candidate: number): void {
    let ofTerm = this.votes.get(term);
    if (ofTerm === undefined) {
      this.votes.set(term, (ofTerm = new Map()));
      for (const old of this.votes.keys()) if (old < term - termsKept) this.votes.delete(old);
    }
    const voters = ofTerm.get(candidate);
    if (voters === undefined) ofTerm.set(candidate, new Set([member]));
    else voters.add(member);
  }

  /**
   * Checks that a new leader had a quorum of votes. `before` and `after` are the voters before and after the
   * current step. A quorum of either is enough.
   */
  onLeader(member: number, term: number, before: Voters, after: Voters): void {
    this.checkCounts.electedByVoters++;
    const given = this.votes.get(term)?.get(member);
    const votes = (voter: number): boolean => voter === member || given?.has(voter) === true;
    const elects = ({ voters, outgoing }: Voters): boolean =>
      isMajority(voters, votes) && (outgoing.length === 0 || isMajority(outgoing, votes));
    if (elects(before) || elects(after)) return;
    const names = [...new Set([member, ...(given ?? [])])]
      .sort(compareNumbers)
      .map((each) => this.nameOf(each));
    const voters = after.voters.map((each) => this.nameOf(each)).join(', ');
    const description = msg(
      'raft/elected-without-quorum',
      '{member} became leader of term {term} with the votes of {votes}, but the voters are {voters}',
      { member: this.nameOf(member), term, votes: names, voters },
    );
    this.report('electedByVoters', description, [member]);
  }

  /**
   * Checks a member's member list after it applied the membership change at `index`. It must match the lists
   * of other members, and must not contain a removed member.
   */
  onMembers(member: number, members: readonly KnownMember[], index: number): void {
    this.checkCounts.oneMembership++;
    const ids = members.map(({ id }) => id).sort(compareNumbers);
    const text = members
      .map(({ id, isLearner }) => `${this.nameOf(id)}${isLearner ? ' (learner)' : ''}`)
      .sort(compareStrings)
      .join(', ');
    const known = this.known.get(index);
    if (known !== undefined) {
      if (known.text === text) return;
      const description = msg(
        'raft/membership-differs',
        'after the change at entry {index}, {first} has the members {expected}, but {member} has {actual}',
        {
          index,
          first: this.nameOf(known.member),
          expected: known.text,
          member: this.nameOf(member),
          actual: text,
        },
      );
      this.report('oneMembership', description, [known.member, member]);
      return;
    }
    this.known.set(index, { text, member, ids });
    if (index > this.newestIndex) this.onNewest(member, ids, index);
  }

  private onNewest(member: number, ids: readonly number[], index: number): void {
    const before = this.known.get(this.newestIndex)?.ids ?? [];
    this.newestIndex = index;
    for (const id of before) if (!ids.includes(id)) this.removedAt.set(id, index);
    for (const id of ids) {
      const removed = this.removedAt.get(id);
      if (removed === undefined) continue;
      const description = about('returnedMember').msg(
        'raft/removed-member-returned',
        '{member} was removed by entry {removed}, but is a member again after entry {index}',
        { member: this.nameOf(id), removed, index },
      );
      this.report('oneMembership', description, [member]);
      this.removedAt.delete(id);
    }
  }
}

function isMajority(voters: readonly number[], votes: (voter: number) => boolean): boolean {
  return voters.filter(votes).length > voters.length / 2;
}

interface Membership {
  /** The log index of the change that produced this membership. */
  readonly index: number;
  readonly text: string;
  /** The first member that applied that change. */
  readonly member: number;
}

export class HealthInvariants {
  private readonly nameOf: (member: number) => string;
  private readonly report: ReportViolation;
  private readonly checkCounts: Record<QuorumInvariant, number>;
  /** The membership after each change, as seen by the first member to apply it, oldest first. */
  private readonly memberships: Membership[] = [];

  constructor(
    nameOf: (member: number) => string,
    report: ReportViolation,
    checkCounts: Record<QuorumInvariant, number>,
  ) {
    this.nameOf = nameOf;
    this.report = report;
    this.checkCounts = checkCounts;
  }

  /** Called when a member has read its disk. */
  onStarted(): void {
    this.checkCounts.healthyDisk++;
  }

  /**
   * Called when a member that still belongs to the cluster stops on its own or cannot start. That is a
   * violation unless a fault has affected its disk. `faultsHit` counts such faults.
   */
  onStopped(member: number, reason: string, faultsHit: number): void {
    this.checkCounts.healthyDisk++;
    if (faultsHit > 0) return;
    this.report(
      'healthyDisk',
      msg('storage/failed-on-healthy-disk', '{member} failed, although its disk had no fault: {reason}', {
        member: this.nameOf(member),
        reason,
      }),
      [member],
    );
  }

  /**
   * Checks that a member's member list at log index `index` matches the first list recorded for that index.
   * `isChange` is true if the list results from a membership change, and false if it comes from a snapshot.
   */
  onMembers(member: number, index: number, members: readonly KnownMember[], isChange: boolean): void {
    const text = members
      .map(({ id, isLearner }) => `${this.nameOf(id)}${isLearner ? ' (learner)' : ''}`)
      .join(', ');
    const known = this.memberships.findLast((each) => each.index <= index);
    const isNew = isChange && (known === undefined || known.index < index);
    if (isNew && known === this.memberships.at(-1)) this.memberships.push({ index, text, member });
    if (isNew || known === undefined) return;
    this.checkCounts.oneMembership++;
    if (known.text === text) return;
    const first =
      known.member === member
        ? msg('raft/before', 'before')
        : msg('raft/on-member', 'on {member}', { member: this.nameOf(known.member) });
    this.report(
      'oneMembership',
      msg(
        'raft/member-list-differs',
        'at entry {index}, {member} has the members {actual}, but {where} they were {expected}',
        { index, member: this.nameOf(member), actual: text, where: first, expected: known.text },
      ),
      known.member === member ? [member] : [known.member, member],
    );
  }
}
