/**
 * What nobody may do too early. The cluster may get away with it for years, so it is looked at by itself:
 *
 *     n3 (leader)   a read comes      heartbeat 7 leaves                          confirms the read: broken. Who answered 6 may have
 *     n1                                            answers heartbeat 6           voted for another leader before the read came
 *
 * Likewise: a member stands for election before it has applied a change of the voters; votes while its leader is alive; renews leases long after
 * somebody else was elected; is done with a compaction before all is removed; builds on a log or a snapshot that a power loss could take. A client
 * counts on its lease for longer than it surely lasts, or resumes a watch at the wrong place.
 * What must happen in time is in liveness.ts.
 */
import type { WatchResponse } from '../../../core/api/watch.ts';
import { type ByteString, emptyByteString } from '../../../core/base/bytes.ts';
import type { WatchAnswer } from '../../../core/client/api.ts';
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import type { Backend } from '../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../core/storage/backend/bucket_names.ts';
import type { Lease } from '../../../core/store/lease/lease.ts';
import { decodeKey, parseRevisionKey, revisionKey } from '../../../core/store/mvcc/revision.ts';
import type { Guarantee } from '../../checkers/linearizability/report.ts';
import type { Voters } from './quorums.ts';

export const conductGuarantees = {
  appliedBeforeCampaign: {
    name: 'candidates know the voters',
    guarantee:
      'Only voters stand for election, and not before they have applied every change of the members that they know to be committed (etcd: pending configuration changes).',
  },
  upToDateVotes: {
    name: 'votes go to logs that are up to date',
    guarantee:
      'Nobody votes, or says that it would, for a candidate whose log is behind its own (Raft paper 5.4.1).',
  },
  singleChanges: {
    name: 'one change of the members at a time',
    guarantee:
      'A leader takes a change of the members into its log only when it has applied the one before (Raft thesis 4.1).',
  },
  shownEntries: {
    name: 'followers go by what was sent',
    guarantee:
      'A follower commits and acknowledges only entries that its leader has shown to be the leader’s own, and a heartbeat commits only what was acknowledged (Raft paper, figure 2).',
  },
  logFirst: {
    name: 'the log comes first',
    guarantee:
      'A member applies an entry only when its own disk holds it, and goes on with a torn log only when the torn end is cut off (etcd: issue 14370, wal.Repair).',
  },
  syncedStart: {
    name: 'a start syncs what it finds',
    guarantee:
      'A member that starts on a log applies, acknowledges and votes only after a sync of it: a killed process leaves bytes that only the page cache has (Raft thesis 3.8).',
  },
  bootableDisk: {
    name: 'what is called durable can be started from',
    guarantee:
      'When a member counts a snapshot as durable, or has stopped cleanly, a power loss would leave a disk from which it starts with that snapshot and all it has applied (Raft thesis 5.1).',
  },
  leaderStays: {
    name: 'a healthy leader stays',
    guarantee:
      'Who has just heard from its leader votes for nobody else, unless the leader itself hands over (Raft thesis 4.2.3).',
  },
  confirmedReads: {
    name: 'reads are confirmed after they came',
    guarantee:
      'A leader serves a read only when a quorum has answered it since the read came, and nobody answers it before having applied all that was committed then (Raft thesis 6.4, ReadIndex).',
  },
  uniqueProposals: {
    name: 'no two proposals have one id',
    guarantee:
      'A member gives no id to two proposals, also not after a restart: it would answer a client with the outcome of somebody else’s entry (etcd: idutil).',
  },
  leadersRenew: {
    name: 'leases are renewed by who leads',
    guarantee:
      'A leader that was deposed renews no lease once the next one may have let it run out, and one that stood still asks a quorum first (etcd: Lease API, issue 15247).',
  },
  leaseTimes: {
    name: 'leaders give leases their time',
    guarantee:
      'A leader lets no lease end before the time that its client was promised, nor later than its time to live and an election from now (etcd: Lease API).',
  },
  claimedLeases: {
    name: 'clients claim no lease too long',
    guarantee:
      'A client counts on its lease from when it asked for the renewal, not from when it heard of it.',
  },
  resumedWatches: {
    name: 'watches go on where they were',
    guarantee:
      'On a new stream a client asks for the revision after the last that its watch heard of, and never for one before its start (etcd: Watch API, resumable).',
  },
  endedWatches: {
    name: 'watches end',
    guarantee:
      'A member sends no events for a watch that it has told to be over, or on a stream that was closed (etcd: Watch API, cancel).',
  },
  handedOn: {
    name: 'clients hand on what they heard',
    guarantee:
      'Who reads a watch gets each answer that came for it, once and in order, and no other (etcd: Watch API, ordered and reliable).',
  },
  compactionRemoves: {
    name: 'compactions remove what they should',
    guarantee:
      'When a compaction is done, of each key at most one change up to its revision is left (etcd: Compact).',
  },
  duties: {
    name: 'nobody stands still without a reason',
    guarantee:
      'As long as nothing stands in the way: a quorum has a leader, a leader without one steps down, transfers end, members apply, compact and catch up, and a cluster that is well answers.',
  },
  housekeeping: {
    name: 'members keep house',
    guarantee:
      'A member that is well commits its backend, takes snapshots, and removes old entries and files within the times and counts that it was given (etcd: --backend-batch-interval, --snapshot-count, --max-wals, --max-snapshots).',
  },
} as const satisfies Record<string, Guarantee>;

type ConductInvariant = keyof typeof conductGuarantees;
type Tell = (invariant: ConductInvariant, sentence: string, members: readonly number[]) => void;

/** A follower trusts its leader for ten ticks of 100 ms; the first may come at once, and the answer is a little older than the vote. */
const leaderTrustedNs = 800 * nsPerMs;
/** Within two election timeouts a leader that nobody hears finds that out; the next one lets leases run longer meanwhile. */
const deposedLeaderNs = 2500 * nsPerMs;
/** A new leader adds an election's timeout, and more where a thousand leases would end together. */
const leaseSlackMs = 3000;
/** Older ones are not judged. */
const readsRemembered = 512;

/** What a leader was asked to confirm in its term, and who has answered what. */
interface Confirmations {
  term: number;
  /** The newest number that a heartbeat had. Each read gives heartbeats a new one, and they compare as texts do. */
  newest: ByteString;
  /** Reads in the order in which they came: who passed each on, what he calls it, the newest number before, and all who have been the voters since. He may ask again. */
  readonly asked: {
    readonly from: number;
    readonly context: ByteString;
    readonly before: ByteString;
    readonly voters: Voters[];
  }[];
  /** By member: the newest number that it has answered. */
  readonly answered: Map<number, ByteString>;
  /** By member: the last entry that it has acknowledged. */
  readonly acknowledged: number[];
  /** By member: the last entry that it was sent. */
  readonly sent: number[];
  /** When it last went on after a standstill: the newest number before, and who voted. */
  standstill: { readonly before: ByteString; readonly voters: Voters } | null;
}

/** Where a member's log begins and ends, and how far its backend is, when it has read its disk. */
export interface Start {
  readonly snapshotIndex: number;
  readonly lastIndex: number;
  readonly consistentIndex: number;
}

export class Conduct {
  /** Log indexes of the changes of the members that somebody has applied. */
  readonly changes = new Set<number>();
  private readonly nameOf: (member: number) => string;
  private readonly tell: Tell;
  private readonly looked: Record<ConductInvariant, number>;
  private readonly confirmations: Confirmations[] = [];
  /** By follower: the last entry that the leader of the newest term has sent or named to it. */
  private readonly shown: { readonly term: number; index: number }[] = [];
  /** Who was asked by whom about which term, at a time when it had no leader to keep. */
  private readonly mayAgree = new Set<string>();
  /** The same, by a log that was not behind its own. */
  private readonly upToDate = new Set<string>();
  /** By member, over all its starts: the entries for which it has answered, by the ids of their proposals. */
  private readonly proposals: Map<number, number>[] = [];
  /** By lease: what its client was last promised. */
  private readonly promised = new Map<bigint, { readonly ttl: number; readonly untilNs: number }>();
  /** By stream: the ids of its watches that are over; null: it is closed. */
  private readonly ended = new Map<number, Set<number> | null>();
  private newestTerm = 0;
  private newestLeader = 0;
  private electedNs = 0;

  constructor(nameOf: (member: number) => string, tell: Tell, looked: Record<ConductInvariant, number>) {
    this.nameOf = nameOf;
    this.tell = tell;
    this.looked = looked;
  }

  /** `unapplied`: the log index of a committed change of the members that it has not applied; 0: there is none. */
  onCampaign(member: number, term: number, unapplied: number): void {
    this.looked.appliedBeforeCampaign++;
    if (unapplied === 0) return;
    const sentence = `${this.nameOf(member)} stands for election after term ${term}, but has not applied the change of the members at entry ${unapplied}, which is committed`;
    this.tell('appliedBeforeCampaign', sentence, [member]);
  }

  /** It stands for election, and by its own configuration is a learner or no member. */
  onCampaignOfNonVoter(member: number): void {
    this.tell('appliedBeforeCampaign', `${this.nameOf(member)} stands for election, and is no voter`, [
      member,
    ]);
  }

  /** A leader appends a change of the members at `index`. `before`: the last one in its log; 0: none. */
  onChange(leader: number, index: number, before: number, appliedIndex: number): void {
    this.looked.singleChanges++;
    if (before <= appliedIndex) return;
    const sentence = `${this.nameOf(leader)} takes a change of the members as entry ${index}, and has not applied the one at entry ${before}`;
    this.tell('singleChanges', sentence, [leader]);
  }

  /** A leader has put an empty entry in the place of a change of the members. Its client hears only that its time is over. */
  onChangeDropped(leader: number, index: number, isNeeded: boolean): void {
    this.looked.singleChanges++;
    if (isNeeded) return;
    const sentence = `${this.nameOf(leader)} drops a change of the members at entry ${index}, and none is under way`;
    this.tell('singleChanges', sentence, [leader]);
  }

  /** A leader hears that a follower holds its log up to `index`. */
  onAppendAnswer(leader: number, term: number, from: number, index: number): void {
    const { acknowledged } = this.confirmationsOf(leader, term);
    acknowledged[from] = Math.max(acknowledged[from] ?? 0, index);
  }

  onAppendSent(leader: number, term: number, to: number, index: number): void {
    const { sent } = this.confirmationsOf(leader, term);
    sent[to] = Math.max(sent[to] ?? 0, index);
  }

  /** A leader writes entries from `index` on. Who has all before them was sent them by now: heartbeats would hide that it was not. */
  onLeaderAppend(leader: number, term: number, index: number, voters: readonly number[]): void {
    const { acknowledged, sent } = this.confirmationsOf(leader, term);
    for (const to of voters)
      if (acknowledged[to] === index - 1 && (sent[to] ?? 0) < index)
        this.tell(
          'duties',
          `${this.nameOf(leader)} keeps entry ${index} from ${this.nameOf(to)}, which has all before it`,
          [leader],
        );
  }

  /** A leader has taken a request to hand over to `target`. */
  onTransfer(leader: number, target: number, transferee: number): void {
    if (target !== leader && target !== transferee)
      this.tell(
        'duties',
        `${this.nameOf(leader)} is to hand over to ${this.nameOf(target)}, and does not begin`,
        [leader],
      );
  }

  /** A leader whose log ends at `index` tells another to stand for election (Raft thesis 3.10). */
  onHandOver(leader: number, term: number, to: number, index: number): void {
    this.looked.leaderStays++;
    if ((this.confirmationsOf(leader, term).acknowledged[to] ?? 0) < index)
      this.tell(
        'leaderStays',
        `${this.nameOf(leader)} hands over to ${this.nameOf(to)}, which lacks entry ${index}`,
        [leader],
      );
  }

  /** A heartbeat names no entry that the follower could compare, and what it acknowledged in another term may be gone. */
  onCommitTold(leader: number, term: number, to: number, commitIndex: number): void {
    this.looked.shownEntries++;
    const index = this.confirmationsOf(leader, term).acknowledged[to] ?? 0;
    if (commitIndex <= index) return;
    const sentence = `${this.nameOf(leader)} tells ${this.nameOf(to)} to commit entry ${commitIndex}, and in term ${term} that has acknowledged none beyond ${index}`;
    this.tell('shownEntries', sentence, [leader]);
  }

  /** An append that ends at entry `index` has come to a follower. */
  onShown(member: number, term: number, index: number): void {
    const shown = this.shown[member];
    if (shown === undefined || shown.term < term) this.shown[member] = { term, index };
    else if (shown.term === term) shown.index = Math.max(shown.index, index);
  }

  /** The commit index of who does not lead has moved. `toldIndex`: the highest that a leader has told it for entries that it was shown. */
  onCommitLearnt(member: number, commitIndex: number, toldIndex: number): void {
    this.looked.shownEntries++;
    if (commitIndex <= toldIndex) return;
    const sentence = `${this.nameOf(member)} commits entry ${commitIndex}, and was told so of none beyond ${toldIndex}`;
    this.tell('shownEntries', sentence, [member]);
  }

  /** It acknowledges an entry that it does not know to be committed. */
  onAcknowledged(member: number, term: number, index: number): void {
    const shown = this.shown[member];
    this.looked.shownEntries++;
    if (shown?.term !== term || index <= shown.index) return;
    this.tell(
      'shownEntries',
      `${this.nameOf(member)} acknowledges entry ${index}, and the leader of term ${term} has sent it none beyond ${shown.index}`,
      [member],
    );
  }

  onApply(member: number, index: number, isDurable: boolean): void {
    this.looked.logFirst++;
    if (!isDurable)
      this.tell(
        'logFirst',
        `${this.nameOf(member)} applies entry ${index}, which its own log could still lose`,
        [member],
      );
  }

  /** A start found `tornBytes` behind the log's last whole record, and has made the log `cutBytes` shorter. */
  onRepaired(member: number, tornBytes: number, cutBytes: number): void {
    this.looked.logFirst++;
    if (cutBytes < tornBytes)
      this.tell(
        'logFirst',
        `${this.nameOf(member)} leaves ${tornBytes - cutBytes} torn bytes at the end of its log`,
        [member],
      );
  }

  /** A member that started on a log does something that rests on it. */
  onRelied(member: number, does: string, isSynced: boolean): void {
    this.looked.syncedStart++;
    if (isSynced) return;
    const sentence = `${this.nameOf(member)} ${does} before it has synced the log that it found at its start`;
    this.tell('syncedStart', sentence, [member]);
  }

  /** A name may reach the platter before the bytes that were written earlier (Pillai et al. 2014). */
  onNamed(member: number, path: string, isUnsynced: boolean): void {
    this.looked.bootableDisk++;
    if (isUnsynced)
      this.tell('bootableDisk', `${this.nameOf(member)} gives ${path} its name before it is synced`, [
        member,
      ]);
  }

  /** `found`: what a start finds on a copy of its disk after a power loss, or why there is none. */
  onRehearsed(member: number, did: string, owed: Start, found: Start | string): void {
    this.looked.bootableDisk++;
    const tell = (what: string): void => {
      const sentence = `${this.nameOf(member)} ${did}, but after a power loss ${what}`;
      this.tell('bootableDisk', sentence, [member]);
    };
    if (typeof found === 'string') tell(`it could not start: ${found}`);
    else if (found.snapshotIndex < owed.snapshotIndex)
      tell(`it would start from entry ${found.snapshotIndex}, not ${owed.snapshotIndex}`);
    else if (found.lastIndex < owed.lastIndex)
      tell(`its log would end at entry ${found.lastIndex}, and it has applied ${owed.lastIndex}`);
    else if (found.consistentIndex < owed.consistentIndex)
      tell(`its backend would hold entry ${found.consistentIndex}, not ${owed.consistentIndex}`);
  }

  /** A member voted, and not because its leader hands over. `heardNs`: how long ago its leader said something to it; Infinity: it knew none. */
  onVote(member: number, term: number, candidate: number, heardNs: number): void {
    this.looked.leaderStays++;
    if (heardNs >= leaderTrustedNs) return;
    const sentence = `${this.nameOf(member)} votes for ${this.nameOf(candidate)} in term ${term}, ${Math.round(heardNs / nsPerMs)} ms after it heard from its leader`;
    this.tell('leaderStays', sentence, [member]);
  }

  /** A member is asked for a vote or pre-vote by one whose log is at least as up to date as its own. */
  onUpToDate(member: number, candidate: number, term: number): void {
    this.upToDate.add(`${member} ${candidate} ${term}`);
  }

  /** It gives that. One such vote elects nobody, so leader completeness seldom tells. */
  onAgreed(member: number, candidate: number, term: number): void {
    this.looked.upToDateVotes++;
    if (this.upToDate.has(`${member} ${candidate} ${term}`)) return;
    const sentence = `${this.nameOf(member)} is for ${this.nameOf(candidate)} in term ${term}, whose log is behind its own`;
    this.tell('upToDateVotes', sentence, [member]);
  }

  /** A member stands for election by itself. `heardNs` as above; `isUnasked`: it has raised its term without the pre-vote that it owes. */
  onTimeout(member: number, heardNs: number, isUnasked: boolean): void {
    this.looked.leaderStays++;
    if (heardNs >= leaderTrustedNs && !isUnasked) return;
    const how = isUnasked
      ? 'without a pre-vote'
      : `${Math.round(heardNs / nsPerMs)} ms after it heard from its leader`;
    this.tell('leaderStays', `${this.nameOf(member)} stands for election ${how}`, [member]);
  }

  /** A member is asked whether it would vote. `heardNs` as above. */
  onPreVoteAsked(member: number, candidate: number, term: number, heardNs: number): void {
    if (heardNs >= leaderTrustedNs) this.mayAgree.add(`${member} ${candidate} ${term}`);
  }

  /** It says that it would. That waits for its disk, so what counts is how things were when it was asked. */
  onPreVote(member: number, candidate: number, term: number): void {
    this.looked.leaderStays++;
    if (this.mayAgree.has(`${member} ${candidate} ${term}`)) return;
    const sentence = `${this.nameOf(member)} would vote for ${this.nameOf(candidate)} in term ${term}, though it has just heard from its leader`;
    this.tell('leaderStays', sentence, [member]);
  }

  onLeader(member: number, term: number, nowNs: number): void {
    if (term <= this.newestTerm) return;
    this.newestTerm = term;
    this.newestLeader = member;
    this.electedNs = nowNs;
  }

  /** A member that takes itself for the leader renewed a lease. */
  onRenewal(member: number, term: number, nowNs: number): void {
    this.looked.leadersRenew++;
    const sinceNs = nowNs - this.electedNs;
    if (term >= this.newestTerm || sinceNs < deposedLeaderNs) return;
    const sentence = `${this.nameOf(member)} renewed a lease as the leader of term ${term}; ${this.nameOf(this.newestLeader)} was elected in term ${this.newestTerm} ${Math.round(sinceNs / nsPerMs)} ms before`;
    this.tell('leadersRenew', sentence, [member]);
  }

  /** A leader goes on after it stood still for an election timeout or longer. */
  onStandstill(leader: number, term: number, voters: Voters): void {
    const confirmations = this.confirmationsOf(leader, term);
    confirmations.standstill = { before: confirmations.newest, voters };
  }

  /** It renewed a lease as soon as it was asked. Answers that waited for it while it stood still prove nothing. */
  onRenewedAtOnce(leader: number, term: number, voters: Voters): void {
    const { standstill, answered } = this.confirmationsOf(leader, term);
    // After a change of the members it is not known whose answers it needed.
    if (standstill?.voters !== voters) return;
    const silent = unheard(leader, voters, answered, standstill.before);
    if (silent.length === 0) return;
    const sentence = `${this.nameOf(leader)} renewed a lease after it stood still, and has not heard from ${silent.map((each) => this.nameOf(each)).join(', ')} since`;
    this.tell('leadersRenew', sentence, [leader]);
  }

  /** A member of this term says that a lease lasts, to a request that came then. A deposed leader's word the next one can't know. */
  onLeasePromised(
    term: number,
    { ID, TTL: ttl }: { readonly ID: bigint; readonly TTL: number },
    cameNs: number,
  ): void {
    if (term >= this.newestTerm) this.promised.set(ID, { ttl, untilNs: cameNs + ttl * nsPerSecond });
  }

  /** A leader measures the time of these leases. No clock of the run has ever been wrong. */
  onLeaseTimes(
    leader: number,
    term: number,
    leases: readonly Pick<Lease, 'id' | 'ttl' | 'remainingTtl' | 'expiryMs'>[],
    nowNs: number,
  ): void {
    if (term < this.newestTerm) return;
    this.looked.leaseTimes++;
    for (const { id, ttl, remainingTtl, expiryMs } of leases) {
      const promise = this.promised.get(id);
      // The next leader would go by the checkpoint.
      const endMs = remainingTtl > 0 ? Math.min(expiryMs, nowNs / nsPerMs + remainingTtl * 1000) : expiryMs;
      // With another time to live it was granted anew.
      const earlyMs = promise?.ttl === ttl ? promise.untilNs / nsPerMs - endMs : 0;
      const lateMs = expiryMs - (nowNs / nsPerMs + ttl * 1000);
      if (earlyMs >= 1)
        this.tell(
          'leaseTimes',
          `${this.nameOf(leader)} lets lease ${id} end ${Math.round(earlyMs)} ms before what was promised`,
          [leader],
        );
      else if (lateMs > leaseSlackMs)
        this.tell(
          'leaseTimes',
          `${this.nameOf(leader)} lets lease ${id} end ${Math.round(lateMs)} ms beyond its time to live`,
          [leader],
        );
    }
  }

  onWatchAnswer(
    member: number,
    stream: number,
    { watch_id: id, created, canceled, events }: WatchResponse,
  ): void {
    if (!this.ended.has(stream)) this.ended.set(stream, new Set());
    const ended = this.ended.get(stream);
    this.looked.endedWatches++;
    if (events.length > 0 && ended?.has(id) !== false)
      this.tell('endedWatches', `${this.nameOf(member)} sends events for watch ${id}, which is over`, [
        member,
      ]);
    if (created) ended?.delete(id);
    else if (canceled) ended?.add(id);
  }

  /** The member has heard that. */
  onStreamClosed(stream: number): void {
    this.ended.set(stream, null);
  }

  /** A client asks a new stream for a watch's events from `revision` on. */
  onResumed(client: number, watch: number, revision: number, nextRevision: number): void {
    this.looked.resumedWatches++;
    if (revision === nextRevision) return;
    const sentence = `${this.nameOf(client)} resumes watch ${watch} at revision ${revision}, and what it needs next is ${nextRevision}`;
    this.tell('resumedWatches', sentence, []);
  }

  /** A client asks a member for a watch. */
  onWatchAsked(client: number, isOpen: boolean): void {
    this.looked.resumedWatches++;
    if (!isOpen) this.tell('resumedWatches', `${this.nameOf(client)} resumes a watch that is over`, []);
  }

  /** What a script gets of a watch, and what is next of all that came for it. */
  onHanded(client: number, watch: number, answer: WatchAnswer | null, owed: WatchAnswer | null): void {
    this.looked.handedOn++;
    const [given, next] = [answerText(answer), answerText(owed)];
    if (given === next) return;
    const sentence = `${this.nameOf(client)} reads ${given} from watch ${watch}, and what came next is ${next}`;
    this.tell('handedOn', sentence, []);
  }

  /** `untilNs`: how long a client counts on its lease; `renewedUntilNs`: how long it surely lasts. */
  onClaim(client: number, lease: bigint, untilNs: number, renewedUntilNs: number): void {
    this.looked.claimedLeases++;
    if (untilNs <= renewedUntilNs) return;
    const sentence = `${this.nameOf(client)} counts on lease ${lease} for ${Math.ceil((untilNs - renewedUntilNs) / nsPerMs)} ms longer than it surely lasts`;
    this.tell('claimedLeases', sentence, []);
  }

  /** It has saved a snapshot, and no follower needs the entry at `index`. */
  onEntryKept(member: number, index: number, snapshotIndex: number): void {
    const sentence = `${this.nameOf(member)} keeps entry ${index} in memory after its snapshot at entry ${snapshotIndex}`;
    this.tell('housekeeping', sentence, [member]);
  }

  /** `left`: changes that are still stored, and that no read can reach since the compaction at `revision`. */
  onCompacted(member: number, revision: number, left: number): void {
    this.looked.compactionRemoves++;
    if (left === 0) return;
    const sentence = `${this.nameOf(member)} is done with the compaction at revision ${revision}, and still stores ${left} of the changes that it removes`;
    this.tell('compactionRemoves', sentence, [member]);
  }

  /** It has answered for the entry at `index`, which it knew by this id. */
  onProposalDone(member: number, id: number, index: number): void {
    this.looked.uniqueProposals++;
    const known = (this.proposals[member] ??= new Map());
    const before = known.get(id) ?? index;
    known.set(id, index);
    if (before === index) return;
    this.tell(
      'uniqueProposals',
      `${this.nameOf(member)} has proposed entries ${before} and ${index} under one id`,
      [member],
    );
  }

  /** A linearizable read is answered. Clients can tell only if one of them had heard of the entry, and it was of these keys. */
  onRead(member: number, appliedIndex: number, committedIndex: number): void {
    this.looked.confirmedReads++;
    if (appliedIndex >= committedIndex) return;
    const sentence = `${this.nameOf(member)} answers a read at entry ${appliedIndex}, and entry ${committedIndex} was committed when it came`;
    this.tell('confirmedReads', sentence, [member]);
  }

  // --- reads that others pass on to the leader

  private confirmationsOf(leader: number, term: number): Confirmations {
    let known = this.confirmations[leader];
    if (known === undefined || known.term !== term) {
      known = {
        term,
        newest: emptyByteString,
        asked: [],
        answered: new Map(),
        acknowledged: [],
        sent: [],
        standstill: null,
      };
      this.confirmations[leader] = known;
    }
    return known;
  }

  onReadAsked(leader: number, term: number, from: number, context: ByteString, voters: Voters): void {
    const { asked, newest } = this.confirmationsOf(leader, term);
    asked.push({ from, context, before: newest, voters: [voters] });
    if (asked.length > readsRemembered) asked.shift();
  }

  onHeartbeat(leader: number, term: number, number: ByteString): void {
    const confirmations = this.confirmationsOf(leader, term);
    if (number > confirmations.newest) confirmations.newest = number;
  }

  onHeartbeatAnswer(leader: number, term: number, from: number, number: ByteString, voters: Voters): void {
    const { asked, answered } = this.confirmationsOf(leader, term);
    for (const read of asked) if (read.voters.at(-1) !== voters) read.voters.push(voters);
    if (number > (answered.get(from) ?? emptyByteString)) answered.set(from, number);
  }

  /** The leader tells the one who passed it on that the read may be served. That waits for the disk, and the voters may change meanwhile. */
  onReadConfirmed(leader: number, term: number, to: number, context: ByteString, voters: Voters): void {
    const { asked, answered } = this.confirmationsOf(leader, term);
    const at = asked.findIndex((read) => read.from === to && read.context === context);
    const [confirmed] = at < 0 ? [] : asked.splice(at, 1);
    if (confirmed === undefined) return;
    this.looked.confirmedReads++;
    const silentOf = (each: Voters) => unheard(leader, each, answered, confirmed.before);
    const silent = silentOf(voters);
    if (silent.length === 0 || confirmed.voters.some((each) => silentOf(each).length === 0)) return;
    const names = silent.map((each) => this.nameOf(each));
    const sentence = `${this.nameOf(leader)} confirms a read of ${this.nameOf(to)}, and since it came nothing was heard from ${names.join(', ')}`;
    this.tell('confirmedReads', sentence, [leader]);
  }
}

function answerText(answer: WatchAnswer | null): string {
  if (answer === null) return 'nothing';
  if (answer.kind === 'canceled') return 'its end';
  if (answer.kind === 'compacted') return `the compaction at revision ${answer.compactRevision}`;
  if (answer.kind !== 'events') return `progress to revision ${answer.revision}`;
  return `${answer.events.length} events up to revision ${answer.events.at(-1)?.kv.mod_revision}`;
}

/** Nobody if a quorum has answered a heartbeat newer than `before`; else the voters that have not. */
function unheard(
  leader: number,
  { voters, outgoing }: Voters,
  answered: Confirmations['answered'],
  before: ByteString,
): readonly number[] {
  for (const list of [voters, outgoing]) {
    const silent = list.filter(
      (voter) => voter !== leader && (answered.get(voter) ?? emptyByteString) <= before,
    );
    if (list.length > 0 && silent.length * 2 >= list.length) return silent;
  }
  return [];
}

/** Stored changes up to a revision that no read from it on can find: all but the newest of each key, and that one, too, if it is an older delete. */
export function unreadableIn(backend: Backend, revision: number): number {
  /** Per key, whether its newest change is a delete that nobody can ask for any more. */
  const newest = new Map<ByteString, boolean>();
  let stored = 0;
  const view = backend.read();
  const end = revisionKey({ main: revision + 1, sub: 0 });
  view.visit(Buckets.key, emptyByteString, end, (key, value) => {
    const { revision: at, tombstone } = parseRevisionKey(key);
    newest.set(decodeKey(value), tombstone && at.main < revision);
    stored++;
    return true;
  });
  view.end();
  return stored - [...newest.values()].filter((isGone) => !isGone).length;
}
