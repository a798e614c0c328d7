/**
 * What quorums really did, whatever members believe: who holds an entry on disk, who gave a vote, who belongs to the cluster.
 *
 * An entry is durable where a sync that began after its write was done, unless the disk lied, lost it or failed. So these two differ:
 *
 *     n1 (leader)   append 7   sync starts   sync done                  holds entry 7
 *     n2            append 7   sync starts   acknowledges entry 7        does not hold it yet: the leader must not count it
 *     n3            append 7
 *
 * A leader that counts n2 has committed an entry that one crash can take back (Raft thesis 10.2.1).
 */
import { assertDefined } from '../../../core/base/assert.ts';
import { compareNumbers, compareStrings } from '../../../core/base/bytes.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { Property } from '../../trace/violation.ts';

export const quorumGuarantees = {
  quorumDurable: {
    id: 'raft/commit-quorum',
    guarantee:
      'When a leader counts an entry as committed, or a client is told, the disks of a quorum really hold it (Raft thesis 10.2.1).',
  },
  electedByVoters: {
    id: 'raft/election-quorum',
    guarantee:
      'Whoever leads a term was given the votes of a quorum of those who may vote; learners do not count (Raft paper 5.2, thesis 4.2).',
  },
  oneMembership: {
    id: 'raft/membership-agreement',
    guarantee:
      'After the same change every member knows the same members, also from a snapshot, and nobody who was removed comes back (etcd: Cluster API).',
  },
} as const satisfies Record<string, Property>;

export const standingGuarantees = {
  goodDisk: {
    id: 'storage/healthy-disk',
    guarantee:
      'A member whose disk kept all that was synced, and changed nothing, can start and go on (etcd: durability, no panic).',
  },
} as const satisfies Record<string, Property>;

type QuorumInvariant = keyof typeof quorumGuarantees | keyof typeof standingGuarantees;

/** Says that an invariant is broken. */
type Tell = (invariant: QuorumInvariant, description: StructuredMessage, members: readonly number[]) => void;

export interface KnownMember {
  readonly id: number;
  readonly isLearner: boolean;
}

/** Who votes: a quorum of each list is needed. The second is empty but in a joint configuration. */
export interface Voters {
  readonly voters: readonly number[];
  readonly outgoing: readonly number[];
}

interface Log {
  /** Terms of the entries by index, as far as this member got them since its start. */
  readonly terms: number[];
  /** Everything up to here is in a snapshot. */
  snapshotIndex: number;
  appended: number;
  /** Last entry whose bytes the disk was given; a log that begins a new file keeps the next ones back meanwhile. */
  written: number;
  /** Bytes went to the disk that no append was told of yet. */
  hasNews: boolean;
  durable: number;
  /** Syncs under way, in the order of their start, with the last entry that each covers. */
  readonly syncs: { readonly id: number; covers: number; lost: boolean; donePath: string | null }[];
  /** Files of which the disk lost something: nothing behind that is durable until it is written again. */
  readonly lostPaths: Set<string>;
}

/** Nobody's log: of a voter without a machine. */
const unknownMember = -1;

export class DurableLogs {
  private readonly logs: readonly Log[];
  /** Whether a disk is known to forget what it acknowledged: then the others have to be enough, and it counts as holding it. */
  forgives: (member: number) => boolean = () => false;

  constructor(members: number) {
    this.logs = Array.from({ length: members + 1 }, () => ({
      terms: [],
      snapshotIndex: 0,
      appended: 0,
      written: 0,
      hasNews: false,
      durable: 0,
      syncs: [],
      lostPaths: new Set<string>(),
    }));
  }

  private log(member: number): Log {
    return this.logs[member] as Log;
  }

  // --- what the member did

  onAppend(member: number, index: number, term: number): void {
    const log = this.log(member);
    if (index <= log.appended) {
      // What is there is replaced: a sync that began before was not about this.
      log.durable = Math.min(log.durable, index - 1);
      log.written = Math.min(log.written, index - 1);
      for (const sync of log.syncs) sync.covers = Math.min(sync.covers, index - 1);
    }
    log.terms[index] = term;
    log.appended = index;
  }

  /** The entries of one step are appended: the bytes that went to the disk just before were theirs. */
  onAppended(member: number): void {
    const log = this.log(member);
    if (log.hasNews) log.written = log.appended;
    log.hasNews = false;
  }

  /** A durable snapshot took the log's place. Entries up to `lastIndex` came with it, and were synced with its record. */
  onInstalled(member: number, index: number, lastIndex = index): void {
    const log = this.log(member);
    log.snapshotIndex = index;
    log.appended = Math.max(log.appended, lastIndex);
    log.written = Math.max(log.written, lastIndex);
    log.durable = Math.max(log.durable, lastIndex);
  }

  /**
   * The member has read its disk: the log begins behind `snapshotIndex`. `isWhole`: the page cache shows what the platter holds, as
   * after a power loss.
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
    log.hasNews = false;
    log.syncs.length = 0;
    // A segment that never got its name holds no entry, and is never synced again.
    for (const path of log.lostPaths) if (isWhole || path.includes('.tmp')) log.lostPaths.delete(path);
    log.durable = isWhole ? log.appended : Math.min(log.durable, log.appended);
    for (const { index, term } of entries) log.terms[index] = term;
  }

  // --- what its disk did with the log's files

  onWrite(member: number): void {
    const log = this.log(member);
    if (log.written < log.appended) log.written = log.appended;
    else log.hasNews = true;
  }

  onSyncStarted(member: number, id: number): void {
    const log = this.log(member);
    log.syncs.push({ id, covers: log.written, lost: false, donePath: null });
  }

  /** The disk did not do what this sync asks for, and will not say so. */
  onSyncLost(member: number, id: number): void {
    for (const sync of this.log(member).syncs) if (sync.id === id) sync.lost = true;
  }

  /** `failed`: the member is told of an error. */
  onSyncDone(member: number, id: number, path: string, failed: boolean): void {
    const log = this.log(member);
    const sync = log.syncs.find((each) => each.id === id);
    if (sync === undefined) return;
    sync.donePath = path;
    sync.lost ||= failed;
    // What an earlier sync covers may lie in another file, which is not done yet.
    while (typeof log.syncs[0]?.donePath === 'string') this.onNextDone(log);
  }

  private onNextDone(log: Log): void {
    const { covers, lost, donePath } = assertDefined(log.syncs.shift(), 'a sync that is done');
    if (lost) log.lostPaths.add(donePath ?? '');
    else log.lostPaths.delete(donePath ?? '');
    if (log.lostPaths.size === 0 && covers > log.durable) log.durable = covers;
  }

  // --- who holds an entry

  holds(member: number, index: number, term: number): boolean {
    const log = this.logs[member];
    if (log === undefined) return false;
    if (index <= log.durable && (index <= log.snapshotIndex || log.terms[index] === term)) return true;
    return this.forgives(member);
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

  /** Voters on whose disks the entry is not, ascending. */
  without({ voters, outgoing }: Voters, index: number, term: number): readonly number[] {
    const all = [...new Set([...voters, ...outgoing])].sort((a, b) => a - b);
    return all.filter((member) => !this.holds(member, index, term));
  }
}

interface Known {
  readonly text: string;
  readonly member: number;
  readonly ids: readonly number[];
}

/** Terms whose votes are remembered: an older winner is none any more. */
const termsKept = 64;

export class Ballots {
  private readonly nameOf: (member: number) => string;
  private readonly tell: Tell;
  private readonly looked: Record<QuorumInvariant, number>;
  /** Per term and candidate: who granted a vote. */
  private readonly votes = new Map<number, Map<number, Set<number>>>();
  /** The members after each change, by the change's log index, as the first told. */
  private readonly known = new Map<number, Known>();
  private newestIndex = 0;
  /** Who was removed, and by which change. */
  private readonly removedAt = new Map<number, number>();

  constructor(nameOf: (member: number) => string, tell: Tell, looked: Record<QuorumInvariant, number>) {
    this.nameOf = nameOf;
    this.tell = tell;
    this.looked = looked;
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

  /** Where the configuration changed in the same step, either may have been counted with. */
  onLeader(member: number, term: number, before: Voters, after: Voters): void {
    this.looked.electedByVoters++;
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
      '{member} leads term {term} by the votes of {votes}; those who vote are {voters}',
      { member: this.nameOf(member), term, votes: names, voters },
    );
    this.tell('electedByVoters', description, [member]);
  }

  /** Who is in the cluster after the change at `index`, as one member knows it. */
  onMembers(member: number, members: readonly KnownMember[], index: number): void {
    this.looked.oneMembership++;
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
        'after the change at entry {index}, {first} knows the members {expected}, and {member} {actual}',
        {
          index,
          first: this.nameOf(known.member),
          expected: known.text,
          member: this.nameOf(member),
          actual: text,
        },
      );
      this.tell('oneMembership', description, [known.member, member]);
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
      const description = msg(
        'raft/removed-member-returned',
        '{member} was removed by entry {removed} and is back after entry {index}',
        { member: this.nameOf(id), removed, index },
      );
      this.tell('oneMembership', description, [member]);
      this.removedAt.delete(id);
    }
  }
}

function isMajority(voters: readonly number[], votes: (voter: number) => boolean): boolean {
  return voters.filter(votes).length > voters.length / 2;
}

interface Membership {
  /** Raft index of the change that made it. */
  readonly index: number;
  readonly text: string;
  /** Who applied that change first. */
  readonly member: number;
}

export class Standing {
  private readonly nameOf: (member: number) => string;
  private readonly tell: Tell;
  private readonly looked: Record<QuorumInvariant, number>;
  /** What the first member to apply each change knew then, oldest first. */
  private readonly memberships: Membership[] = [];

  constructor(nameOf: (member: number) => string, tell: Tell, looked: Record<QuorumInvariant, number>) {
    this.nameOf = nameOf;
    this.tell = tell;
    this.looked = looked;
  }

  /** A member has read its disk. */
  onStarted(): void {
    this.looked.goodDisk++;
  }

  /** A member stopped by itself, or could not start, although it belongs to the cluster. `faultsHit`: what its disk ever did wrong. */
  onStopped(member: number, reason: string, faultsHit: number): void {
    this.looked.goodDisk++;
    if (faultsHit > 0) return;
    this.tell(
      'goodDisk',
      msg(
        'storage/failed-on-healthy-disk',
        "{member} can't go on, though its disk did nothing wrong: {reason}",
        { member: this.nameOf(member), reason },
      ),
      [member],
    );
  }

  /** A member knows these members: after a change at this index, or from a snapshot of it. */
  onMembers(member: number, index: number, members: readonly KnownMember[], isChange: boolean): void {
    const text = members
      .map(({ id, isLearner }) => `${this.nameOf(id)}${isLearner ? ' (learner)' : ''}`)
      .join(', ');
    const known = this.memberships.findLast((each) => each.index <= index);
    const isNew = isChange && (known === undefined || known.index < index);
    if (isNew && known === this.memberships.at(-1)) this.memberships.push({ index, text, member });
    if (isNew || known === undefined) return;
    this.looked.oneMembership++;
    if (known.text === text) return;
    const first =
      known.member === member
        ? msg('raft/before', 'before')
        : msg('raft/on-member', 'on {member}', { member: this.nameOf(known.member) });
    this.tell(
      'oneMembership',
      msg(
        'raft/member-list-differs',
        'as of entry {index} {member} knows the members {actual}; {where} they were {expected}',
        { index, member: this.nameOf(member), actual: text, where: first, expected: known.text },
      ),
      known.member === member ? [member] : [known.member, member],
    );
  }
}
