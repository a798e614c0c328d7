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
import type { Voters } from './quorum_invariants.ts';
import { msg, type PendingMessage, type StructuredMessage } from '../../base/message.ts';
import type { Property } from '../../trace/violation.ts';

export const conductGuarantees = {
  appliedBeforeCampaign: {
    id: 'raft/candidate-membership',
    guarantee:
      'Only voters stand for election, and not before they have applied every change of the members that they know to be committed (etcd: pending configuration changes).',
  },
  upToDateVotes: {
    id: 'raft/election-restriction',
    guarantee:
      'Nobody votes, or says that it would, for a candidate whose log is behind its own (Raft paper 5.4.1).',
  },
  singleChanges: {
    id: 'raft/single-membership-change',
    guarantee:
      'A leader takes a change of the members into its log only when it has applied the one before (Raft thesis 4.1).',
  },
  shownEntries: {
    id: 'raft/follower-commit',
    guarantee:
      'A follower commits and acknowledges only entries that its leader has shown to be the leader’s own, and a heartbeat commits only what was acknowledged (Raft paper, figure 2).',
  },
  logFirst: {
    id: 'storage/write-ahead',
    guarantee:
      'A member applies an entry only when its own disk holds it, and goes on with a torn log only when the torn end is cut off (etcd: issue 14370, wal.Repair).',
  },
  syncedStart: {
    id: 'storage/sync-on-start',
    guarantee:
      'A member that starts on a log applies, acknowledges and votes only after a sync of it: a killed process leaves bytes that only the page cache has (Raft thesis 3.8).',
  },
  bootableDisk: {
    id: 'storage/crash-recovery',
    guarantee:
      'When a member counts a snapshot as durable, or has stopped cleanly, a power loss would leave a disk from which it starts with that snapshot and all it has applied (Raft thesis 5.1).',
  },
  leaderStays: {
    id: 'raft/leader-stability',
    guarantee:
      'Who has just heard from its leader votes for nobody else, unless the leader itself hands over (Raft thesis 4.2.3).',
  },
  confirmedReads: {
    id: 'raft/read-index',
    guarantee:
      'A leader serves a read only when a quorum has answered it since the read came, and nobody answers it before having applied all that was committed then (Raft thesis 6.4, ReadIndex).',
  },
  uniqueProposals: {
    id: 'etcd/unique-proposal-ids',
    guarantee:
      'A member gives no id to two proposals, also not after a restart: it would answer a client with the outcome of somebody else’s entry (etcd: idutil).',
  },
  leadersRenew: {
    id: 'lease/renewed-by-leader',
    guarantee:
      'A leader that was deposed renews no lease once the next one may have let it run out, and one that stood still asks a quorum first (etcd: Lease API, issue 15247).',
  },
  leaseTimes: {
    id: 'lease/accurate-expiry',
    guarantee:
      'A leader lets no lease end before the time that its client was promised, nor later than its time to live and an election from now (etcd: Lease API).',
  },
  claimedLeases: {
    id: 'client/lease-deadline',
    guarantee:
      'A client counts on its lease from when it asked for the renewal, not from when it heard of it.',
  },
  resumedWatches: {
    id: 'client/watch-resumption',
    guarantee:
      'On a new stream a client asks for the revision after the last that its watch heard of, and never for one before its start (etcd: Watch API, resumable).',
  },
  endedWatches: {
    id: 'watch/cancellation',
    guarantee:
      'A member sends no events for a watch that it has told to be over, or on a stream that was closed (etcd: Watch API, cancel).',
  },
  handedOn: {
    id: 'client/watch-delivery',
    guarantee:
      'Who reads a watch gets each answer that came for it, once and in order, and no other (etcd: Watch API, ordered and reliable).',
  },
  compactionRemoves: {
    id: 'etcd/compaction-completeness',
    guarantee:
      'When a compaction is done, of each key at most one change up to its revision is left (etcd: Compact).',
  },
  duties: {
    id: 'etcd/liveness',
    guarantee:
      'As long as nothing stands in the way: a quorum has a leader, a leader without one steps down, transfers end, members apply, compact and catch up, and a cluster that is well answers.',
  },
  housekeeping: {
    id: 'etcd/maintenance-runs',
    guarantee:
      'A member that is well commits its backend, takes snapshots, and removes old entries and files within the times and counts that it was given (etcd: --backend-batch-interval, --snapshot-count, --max-wals, --max-snapshots).',
  },
} as const satisfies Record<string, Property>;

type ConductInvariant = keyof typeof conductGuarantees;
type Tell = (invariant: ConductInvariant, description: StructuredMessage, members: readonly number[]) => void;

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
    const description = msg(
      'raft/campaign-before-apply',
      '{member} stands for election after term {term}, but has not applied the change of the members at entry {index}, which is committed',
      { member: this.nameOf(member), term, index: unapplied },
    );
    this.tell('appliedBeforeCampaign', description, [member]);
  }

  /** It stands for election, and by its own configuration is a learner or no member. */
  onCampaignOfNonVoter(member: number): void {
    this.tell(
      'appliedBeforeCampaign',
      msg('raft/non-voter-campaign', '{member} stands for election, and is no voter', {
        member: this.nameOf(member),
      }),
      [member],
    );
  }

  /** A leader appends a change of the members at `index`. `before`: the last one in its log; 0: none. */
  onChange(leader: number, index: number, before: number, appliedIndex: number): void {
    this.looked.singleChanges++;
    if (before <= appliedIndex) return;
    const description = msg(
      'raft/overlapping-changes',
      '{leader} takes a change of the members as entry {index}, and has not applied the one at entry {before}',
      { leader: this.nameOf(leader), index, before },
    );
    this.tell('singleChanges', description, [leader]);
  }

  /** A leader has put an empty entry in the place of a change of the members. Its client hears only that its time is over. */
  onChangeDropped(leader: number, index: number, isNeeded: boolean): void {
    this.looked.singleChanges++;
    if (isNeeded) return;
    const description = msg(
      'raft/change-dropped',
      '{leader} drops a change of the members at entry {index}, and none is under way',
      { leader: this.nameOf(leader), index },
    );
    this.tell('singleChanges', description, [leader]);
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
          msg('raft/entry-withheld', '{leader} keeps entry {index} from {to}, which has all before it', {
            leader: this.nameOf(leader),
            index,
            to: this.nameOf(to),
          }),
          [leader],
        );
  }

  /** A leader has taken a request to hand over to `target`. */
  onTransfer(leader: number, target: number, transferee: number): void {
    if (target !== leader && target !== transferee)
      this.tell(
        'duties',
        msg('raft/transfer-not-started', '{leader} is to hand over to {target}, and does not begin', {
          leader: this.nameOf(leader),
          target: this.nameOf(target),
        }),
        [leader],
      );
  }

  /** A leader whose log ends at `index` tells another to stand for election (Raft thesis 3.10). */
  onHandOver(leader: number, term: number, to: number, index: number): void {
    this.looked.leaderStays++;
    if ((this.confirmationsOf(leader, term).acknowledged[to] ?? 0) < index)
      this.tell(
        'leaderStays',
        msg('raft/transfer-to-lagging-member', '{leader} hands over to {to}, which lacks entry {index}', {
          leader: this.nameOf(leader),
          to: this.nameOf(to),
          index,
        }),
        [leader],
      );
  }

  /** A heartbeat names no entry that the follower could compare, and what it acknowledged in another term may be gone. */
  onCommitTold(leader: number, term: number, to: number, commitIndex: number): void {
    this.looked.shownEntries++;
    const index = this.confirmationsOf(leader, term).acknowledged[to] ?? 0;
    if (commitIndex <= index) return;
    const description = msg(
      'raft/commit-beyond-match',
      '{leader} tells {to} to commit entry {commitIndex}, and in term {term} that has acknowledged none beyond {index}',
      { leader: this.nameOf(leader), to: this.nameOf(to), commitIndex, term, index },
    );
    this.tell('shownEntries', description, [leader]);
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
    const description = msg(
      'raft/commit-beyond-leader',
      '{member} commits entry {commitIndex}, and was told so of none beyond {confirmedIndex}',
      { member: this.nameOf(member), commitIndex, confirmedIndex: toldIndex },
    );
    this.tell('shownEntries', description, [member]);
  }

  /** It acknowledges an entry that it does not know to be committed. */
  onAcknowledged(member: number, term: number, index: number): void {
    const shown = this.shown[member];
    this.looked.shownEntries++;
    if (shown?.term !== term || index <= shown.index) return;
    this.tell(
      'shownEntries',
      msg(
        'raft/unsent-entry-acknowledged',
        '{member} acknowledges entry {index}, and the leader of term {term} has sent it none beyond {sentIndex}',
        { member: this.nameOf(member), index, term, sentIndex: shown.index },
      ),
      [member],
    );
  }

  onApply(member: number, index: number, isDurable: boolean): void {
    this.looked.logFirst++;
    if (!isDurable)
      this.tell(
        'logFirst',
        msg(
          'storage/apply-before-sync',
          '{member} applies entry {index}, which its own log could still lose',
          { member: this.nameOf(member), index },
        ),
        [member],
      );
  }

  /** A start found `tornBytes` behind the log's last whole record, and has made the log `cutBytes` shorter. */
  onRepaired(member: number, tornBytes: number, cutBytes: number): void {
    this.looked.logFirst++;
    if (cutBytes < tornBytes)
      this.tell(
        'logFirst',
        msg('storage/torn-tail-kept', '{member} leaves {bytes} torn bytes at the end of its log', {
          member: this.nameOf(member),
          bytes: tornBytes - cutBytes,
        }),
        [member],
      );
  }

  /** A member that started on a log does something that rests on it. */
  onRelied(member: number, does: StructuredMessage, isSynced: boolean): void {
    this.looked.syncedStart++;
    if (isSynced) return;
    const description = msg(
      'storage/unsynced-log-used',
      '{member} {action} before it has synced the log that it found at its start',
      { member: this.nameOf(member), action: does },
    );
    this.tell('syncedStart', description, [member]);
  }

  /** A name may reach the platter before the bytes that were written earlier (Pillai et al. 2014). */
  onNamed(member: number, path: string, isUnsynced: boolean): void {
    this.looked.bootableDisk++;
    if (isUnsynced)
      this.tell(
        'bootableDisk',
        msg('storage/rename-before-sync', '{member} gives {path} its name before it is synced', {
          member: this.nameOf(member),
          path,
        }),
        [member],
      );
  }

  /** `found`: what a start finds on a copy of its disk after a power loss, or why there is none. */
  onRehearsed(member: number, did: StructuredMessage, owed: Start, found: Start | string): void {
    this.looked.bootableDisk++;
    const tell = (what: PendingMessage<'member' | 'action'>): void => {
      const description = what({ member: this.nameOf(member), action: did });
      this.tell('bootableDisk', description, [member]);
    };
    if (typeof found === 'string')
      tell((context) =>
        msg(
          'storage/recovery-fails',
          '{member} {action}, but after a power loss it could not start: {error}',
          { ...context, error: found },
        ),
      );
    else if (found.snapshotIndex < owed.snapshotIndex)
      tell((context) =>
        msg(
          'storage/recovery-loses-snapshot',
          '{member} {action}, but after a power loss it would start from entry {snapshotIndex}, not {expected}',
          { ...context, snapshotIndex: found.snapshotIndex, expected: owed.snapshotIndex },
        ),
      );
    else if (found.lastIndex < owed.lastIndex)
      tell((context) =>
        msg(
          'storage/recovery-loses-entries',
          '{member} {action}, but after a power loss its log would end at entry {lastIndex}, and it has applied {appliedIndex}',
          { ...context, lastIndex: found.lastIndex, appliedIndex: owed.lastIndex },
        ),
      );
    else if (found.consistentIndex < owed.consistentIndex)
      tell((context) =>
        msg(
          'storage/recovery-loses-backend',
          '{member} {action}, but after a power loss its backend would hold entry {consistentIndex}, not {expected}',
          { ...context, consistentIndex: found.consistentIndex, expected: owed.consistentIndex },
        ),
      );
  }

  /** A member voted, and not because its leader hands over. `heardNs`: how long ago its leader said something to it; Infinity: it knew none. */
  onVote(member: number, term: number, candidate: number, heardNs: number): void {
    this.looked.leaderStays++;
    if (heardNs >= leaderTrustedNs) return;
    const description = msg(
      'raft/disruptive-vote',
      '{member} votes for {candidate} in term {term}, {elapsedMs} ms after it heard from its leader',
      {
        member: this.nameOf(member),
        candidate: this.nameOf(candidate),
        term,
        elapsedMs: Math.round(heardNs / nsPerMs),
      },
    );
    this.tell('leaderStays', description, [member]);
  }

  /** A member is asked for a vote or pre-vote by one whose log is at least as up to date as its own. */
  onUpToDate(member: number, candidate: number, term: number): void {
    this.upToDate.add(`${member} ${candidate} ${term}`);
  }

  /** It gives that. One such vote elects nobody, so leader completeness seldom tells. */
  onAgreed(member: number, candidate: number, term: number): void {
    this.looked.upToDateVotes++;
    if (this.upToDate.has(`${member} ${candidate} ${term}`)) return;
    const description = msg(
      'raft/vote-for-stale-log',
      '{member} is for {candidate} in term {term}, whose log is behind its own',
      { member: this.nameOf(member), candidate: this.nameOf(candidate), term },
    );
    this.tell('upToDateVotes', description, [member]);
  }

  /** A member stands for election by itself. `heardNs` as above; `isUnasked`: it has raised its term without the pre-vote that it owes. */
  onTimeout(member: number, heardNs: number, isUnasked: boolean): void {
    this.looked.leaderStays++;
    if (heardNs >= leaderTrustedNs && !isUnasked) return;
    const how = isUnasked
      ? msg('raft/without-pre-vote', 'without a pre-vote')
      : msg('raft/soon-after-heartbeat', '{elapsedMs} ms after it heard from its leader', {
          elapsedMs: Math.round(heardNs / nsPerMs),
        });
    this.tell(
      'leaderStays',
      msg('raft/disruptive-campaign', '{member} stands for election {how}', {
        member: this.nameOf(member),
        how,
      }),
      [member],
    );
  }

  /** A member is asked whether it would vote. `heardNs` as above. */
  onPreVoteAsked(member: number, candidate: number, term: number, heardNs: number): void {
    if (heardNs >= leaderTrustedNs) this.mayAgree.add(`${member} ${candidate} ${term}`);
  }

  /** It says that it would. That waits for its disk, so what counts is how things were when it was asked. */
  onPreVote(member: number, candidate: number, term: number): void {
    this.looked.leaderStays++;
    if (this.mayAgree.has(`${member} ${candidate} ${term}`)) return;
    const description = msg(
      'raft/disruptive-pre-vote',
      '{member} would vote for {candidate} in term {term}, though it has just heard from its leader',
      { member: this.nameOf(member), candidate: this.nameOf(candidate), term },
    );
    this.tell('leaderStays', description, [member]);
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
    const description = msg(
      'etcd/renewal-by-deposed-leader',
      '{member} renewed a lease as the leader of term {term}; {newestLeader} was elected in term {newestTerm} {elapsedMs} ms before',
      {
        member: this.nameOf(member),
        term,
        newestLeader: this.nameOf(this.newestLeader),
        newestTerm: this.newestTerm,
        elapsedMs: Math.round(sinceNs / nsPerMs),
      },
    );
    this.tell('leadersRenew', description, [member]);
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
    const description = msg(
      'etcd/renewal-after-pause',
      '{leader} renewed a lease after it stood still, and has not heard from {missing} since',
      { leader: this.nameOf(leader), missing: silent.map((each) => this.nameOf(each)) },
    );
    this.tell('leadersRenew', description, [leader]);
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
          msg(
            'etcd/lease-deadline-early',
            '{leader} lets lease {lease} end {earlyMs} ms before what was promised',
            { leader: this.nameOf(leader), lease: String(id), earlyMs: Math.round(earlyMs) },
          ),
          [leader],
        );
      else if (lateMs > leaseSlackMs)
        this.tell(
          'leaseTimes',
          msg(
            'etcd/lease-deadline-late',
            '{leader} lets lease {lease} end {lateMs} ms beyond its time to live',
            { leader: this.nameOf(leader), lease: String(id), lateMs: Math.round(lateMs) },
          ),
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
      this.tell(
        'endedWatches',
        msg('etcd/events-after-cancel', '{member} sends events for watch {watch}, which is over', {
          member: this.nameOf(member),
          watch: id,
        }),
        [member],
      );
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
    const description = msg(
      'client/wrong-resume-revision',
      '{client} resumes watch {watch} at revision {revision}, and what it needs next is {nextRevision}',
      { client: this.nameOf(client), watch, revision, nextRevision },
    );
    this.tell('resumedWatches', description, []);
  }

  /** A client asks a member for a watch. */
  onWatchAsked(client: number, isOpen: boolean): void {
    this.looked.resumedWatches++;
    if (!isOpen)
      this.tell(
        'resumedWatches',
        msg('client/resumed-closed-watch', '{client} resumes a watch that is over', {
          client: this.nameOf(client),
        }),
        [],
      );
  }

  /** What a script gets of a watch, and what is next of all that came for it. */
  onHanded(client: number, watch: number, answer: WatchAnswer | null, owed: WatchAnswer | null): void {
    this.looked.handedOn++;
    if (answerKey(answer) === answerKey(owed)) return;
    const [given, next] = [answerText(answer), answerText(owed)];
    const description = msg(
      'client/wrong-watch-response',
      '{client} reads {given} from watch {watch}, and what came next is {next}',
      { client: this.nameOf(client), given, watch, next },
    );
    this.tell('handedOn', description, []);
  }

  /** `untilNs`: how long a client counts on its lease; `renewedUntilNs`: how long it surely lasts. */
  onClaim(client: number, lease: bigint, untilNs: number, renewedUntilNs: number): void {
    this.looked.claimedLeases++;
    if (untilNs <= renewedUntilNs) return;
    const description = msg(
      'client/lease-overestimated',
      '{client} counts on lease {lease} for {excessMs} ms longer than it surely lasts',
      {
        client: this.nameOf(client),
        lease: String(lease),
        excessMs: Math.ceil((untilNs - renewedUntilNs) / nsPerMs),
      },
    );
    this.tell('claimedLeases', description, []);
  }

  /** It has saved a snapshot, and no follower needs the entry at `index`. */
  onEntryKept(member: number, index: number, snapshotIndex: number): void {
    const description = msg(
      'maintenance/log-not-compacted',
      '{member} keeps entry {index} in memory after its snapshot at entry {snapshotIndex}',
      { member: this.nameOf(member), index, snapshotIndex },
    );
    this.tell('housekeeping', description, [member]);
  }

  /** `left`: changes that are still stored, and that no read can reach since the compaction at `revision`. */
  onCompacted(member: number, revision: number, left: number): void {
    this.looked.compactionRemoves++;
    if (left === 0) return;
    const description = msg(
      'storage/compaction-incomplete',
      '{member} is done with the compaction at revision {revision}, and still stores {left} of the changes that it removes',
      { member: this.nameOf(member), revision, left },
    );
    this.tell('compactionRemoves', description, [member]);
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
      msg('etcd/duplicate-proposal-id', '{member} has proposed entries {before} and {index} under one id', {
        member: this.nameOf(member),
        before,
        index,
      }),
      [member],
    );
  }

  /** A linearizable read is answered. Clients can tell only if one of them had heard of the entry, and it was of these keys. */
  onRead(member: number, appliedIndex: number, committedIndex: number): void {
    this.looked.confirmedReads++;
    if (appliedIndex >= committedIndex) return;
    const description = msg(
      'raft/read-before-apply',
      '{member} answers a read at entry {appliedIndex}, and entry {committedIndex} was committed when it came',
      { member: this.nameOf(member), appliedIndex, committedIndex },
    );
    this.tell('confirmedReads', description, [member]);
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
    const description = msg(
      'raft/read-without-quorum',
      '{leader} confirms a read of {to}, and since it came nothing was heard from {missing}',
      { leader: this.nameOf(leader), to: this.nameOf(to), missing: names },
    );
    this.tell('confirmedReads', description, [leader]);
  }
}

/** Equal for watch responses that cover the same revisions. */
function answerKey(answer: WatchAnswer | null): string | null {
  if (answer === null) return null;
  if (answer.kind === 'canceled') return answer.kind;
  if (answer.kind === 'compacted') return `compacted/${answer.compactRevision}`;
  if (answer.kind !== 'events') return `progress/${answer.revision}`;
  return `events/${answer.events.length}/${answer.events.at(-1)?.kv.mod_revision}`;
}

function answerText(answer: WatchAnswer | null): StructuredMessage {
  if (answer === null) return msg('client/watch-nothing', 'nothing');
  if (answer.kind === 'canceled') return msg('client/watch-canceled', 'its end');
  if (answer.kind === 'compacted')
    return msg('client/watch-compacted', 'the compaction at revision {compactRevision}', {
      compactRevision: answer.compactRevision,
    });
  if (answer.kind !== 'events')
    return msg('client/watch-progress', 'progress to revision {revision}', { revision: answer.revision });
  return msg('client/watch-events', '{events} events up to revision {revision}', {
    events: answer.events.length,
    revision: answer.events.at(-1)?.kv.mod_revision ?? null,
  });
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
