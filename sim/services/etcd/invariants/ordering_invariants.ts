/**
 * Ordering invariants: actions that must not happen before their precondition holds. A violation can go
 * unnoticed by clients for years, so each is checked directly. For example:
 *
 *     n3 (leader)   receives a read   sends heartbeat 7               confirms the read
 *     n1                                                  acks heartbeat 6
 *
 * This is a violation: n1 may have voted for another leader after that ack and before the read arrived.
 *
 * Other examples:
 *
 * - A member campaigns before it has applied a membership change, or votes while its leader is alive.
 * - A deposed leader keeps renewing leases.
 * - A member relies on a log or a snapshot that a power loss could drop.
 * - A client relies on its lease for too long, or resumes a watch at the wrong revision.
 *
 * Deadlines are checked in liveness.ts.
 */
import { spreadMsOf } from '../checkers/store/lease_lives.ts';
import type { WatchResponse } from '../../../../core/api/watch.ts';
import { type ByteString, emptyByteString } from '../../../../core/base/bytes.ts';
import type { WatchUpdate } from '../../../../core/client/api.ts';
import { nsPerMs, nsPerSecond } from '../../../../core/limits.ts';
import type { Backend } from '../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import type { Lease } from '../../../../core/store/lease/lease.ts';
import { decodeKey, parseRevisionKey, revisionKey } from '../../../../core/store/mvcc/revision.ts';
import type { Voters } from './quorum_invariants.ts';
import { msg, type PendingMessage, type StructuredMessage } from '../../../base/message.ts';
import { consensusGuarantees } from '../../../checkers/consensus/guarantees.ts';
import { apiGuarantees } from '../checkers/api/check.ts';
import type { Property } from '../../../trace/violation.ts';
import type { Timing } from './timing.ts';
import { about } from '../../../trace/subject.ts';

export const orderingGuarantees = {
  appliedBeforeCampaign: {
    id: 'raft/candidate-membership',
    scope: 'consensus',
    guarantee:
      'Only voters campaign, and only after applying every membership change that they know to be committed (etcd: pending configuration changes).',
  },
  upToDateVotes: consensusGuarantees.upToDateVotes,
  singleChanges: {
    id: 'raft/single-membership-change',
    scope: 'consensus',
    guarantee:
      'A leader appends a membership change only after it has applied the previous one (Raft thesis 4.1).',
  },
  followerCommit: {
    id: 'raft/follower-commit',
    scope: 'consensus',
    guarantee:
      'A follower commits and acknowledges only entries that are known to match the leader’s log, and a heartbeat commits only entries that the follower has acknowledged (Raft paper, figure 2).',
  },
  logFirst: {
    id: 'storage/write-ahead',
    guarantee:
      'A member sends a vote or acknowledges an entry only after syncing it (Raft thesis 3.8). detcd’s own etcd also applies only synced entries, and truncates a torn log tail before it continues.',
  },
  syncedStart: {
    id: 'storage/sync-on-start',
    guarantee:
      'A member that starts on an existing log syncs it before it applies, acknowledges or votes, because a killed process can leave data that is only in the page cache (Raft thesis 3.8).',
  },
  bootableDisk: {
    id: 'storage/crash-recovery',
    guarantee:
      'Once a member considers a snapshot durable, or has stopped cleanly, it can recover that snapshot and everything it has applied after a power loss (Raft thesis 5.1).',
  },
  leaderStability: {
    id: 'raft/leader-stability',
    scope: 'consensus',
    guarantee:
      'A member that recently received a message from its leader votes for no other candidate, except in a leadership transfer (Raft thesis 4.2.3).',
  },
  confirmedReads: {
    id: 'raft/read-index',
    scope: 'consensus',
    guarantee:
      'A leader confirms a read only after a quorum has acknowledged a later heartbeat, and a member serves the read only after applying everything that was committed when it arrived (Raft thesis 6.4, ReadIndex).',
  },
  uniqueProposals: {
    id: 'etcd/unique-proposal-ids',
    guarantee:
      'A member never reuses a proposal id, even after a restart. Otherwise a client could receive the result of another request (etcd: idutil).',
  },
  leadersRenew: {
    id: 'lease/renewed-by-leader',
    scope: 'etcd:leases',
    guarantee:
      'A deposed leader renews no lease that the new leader may have expired, and a leader that was paused confirms its leadership with a quorum first (etcd: Lease API, issue 15247).',
  },
  leaseTimes: {
    id: 'lease/accurate-expiry',
    scope: 'etcd:leases',
    guarantee:
      'A leader expires a lease no earlier than the deadline given to its client, and no later than its TTL plus an election timeout from now (etcd: Lease API).',
  },
  claimedLeases: {
    id: 'client/lease-deadline',
    scope: 'etcd:leases',
    guarantee:
      "A client measures a lease's TTL from when it sent the renewal, not from when it received the response.",
  },
  resumedWatches: {
    id: 'client/watch-resumption',
    guarantee:
      "A client resumes a watch at the revision after the last one that it received, and never before the watch's start (etcd: Watch API, resumable).",
  },
  endedWatches: apiGuarantees.streams,
  watchDelivery: {
    id: 'client/watch-delivery',
    guarantee:
      'A client delivers exactly the responses that it received for a watch, once each and in order (etcd: Watch API, ordered and reliable).',
  },
  compactionRemoves: {
    id: 'etcd/compaction-completeness',
    guarantee:
      'After a compaction finishes, each key has at most one stored change at or below the compaction revision (etcd: Compact).',
  },
  liveness: {
    id: 'etcd/liveness',
    kind: 'liveness',
    guarantee:
      'While no fault blocks progress, a quorum elects a leader, a leader without a quorum steps down, transfers finish, members apply, compact and catch up, and requests get responses.',
  },
  maintenance: {
    id: 'etcd/maintenance-runs',
    kind: 'liveness',
    guarantee:
      'A healthy member commits its backend, takes snapshots and purges old entries and files within its configured limits (etcd: --backend-batch-interval, --snapshot-count, --max-wals, --max-snapshots).',
  },
} as const satisfies Record<string, Property>;

type OrderingInvariant = keyof typeof orderingGuarantees;
type ReportViolation = (
  invariant: OrderingInvariant,
  description: StructuredMessage,
  members: readonly number[],
) => void;

/**
 * For how long after a message from its leader a follower must not vote for another member or campaign. One
 * tick is subtracted because the first tick may come right after the message, and a second one for slack.
 */
const leaderTrustedNs = ({ electionMs, heartbeatMs }: Timing): number =>
  (electionMs - 2 * heartbeatMs) * nsPerMs;
/**
 * For how long a deposed leader may keep renewing leases. A leader without a quorum steps down within two
 * election timeouts, and the new leader extends all leases to cover that time.
 */
const deposedLeaderNs = ({ roundMs }: Timing): number => 2.5 * roundMs * nsPerMs;
/**
 * By how much a lease's deadline may exceed its TTL. A new leader extends leases by an election timeout, and
 * by more if very many would expire together.
 */
const leaseSlackMs = ({ electionMs }: Timing): number => electionMs + 2000;
/** How many pending reads are tracked. Older ones are not checked. */
const readsRemembered = 512;

/**
 * A leader's progress in its current term: the messages that it has sent, and its followers'
 * acknowledgements.
 */
interface LeaderTermState {
  term: number;
  /**
   * The context of the newest heartbeat that the leader has sent. The context identifies a ReadIndex round:
   * each linearizable read advances it, and contexts are compared as strings.
   */
  newest: ByteString;
  /**
   * The pending ReadIndex requests in order of arrival. A retried read appears twice.
   *
   * - `from` and `context` identify the request.
   * - `before` is the newest heartbeat context at the time it arrived.
   * - `voters` lists every voter configuration since it arrived.
   */
  readonly reads: {
    readonly from: number;
    readonly context: ByteString;
    readonly before: ByteString;
    readonly voters: Voters[];
  }[];
  /** By member: the newest heartbeat context that it has acknowledged. */
  readonly heartbeatAcks: Map<number, ByteString>;
  /** By member: the highest index that it has acknowledged. */
  readonly acknowledged: number[];
  /** By member: the highest index that was sent to it. */
  readonly sent: number[];
  /** The newest heartbeat context and the voters when the leader last resumed after a long pause. */
  lastPause: { readonly before: ByteString; readonly voters: Voters } | null;
}

/** The extent of a member's log, and its backend's consistent index, after it has read its disk. */
export interface RecoveredState {
  readonly snapshotIndex: number;
  readonly lastIndex: number;
  readonly consistentIndex: number;
}

export class OrderingInvariants {
  /** The most leases that a leader has had. */
  private leasesMax = 0;
  /** The log indexes of the membership changes that any member has applied. */
  readonly changes = new Set<number>();
  /** Whether a member has synced the directories of its log since it started. */
  hasSyncedNames: (member: number) => boolean = () => true;
  private readonly nameOf: (member: number) => string;
  private readonly report: ReportViolation;
  private readonly checkCounts: Record<OrderingInvariant, number>;
  private readonly leaderState: LeaderTermState[] = [];
  /**
   * By follower: the newest term in which it accepted an append, and the highest index at which its log is
   * known to match that term's leader.
   */
  private readonly matched: { readonly term: number; index: number }[] = [];
  /**
   * The pre-vote requests that a member may grant, because it had not recently heard from a leader when they
   * arrived. Each is the string `member candidate term`.
   */
  private readonly allowedPreVotes = new Set<string>();
  /**
   * The vote and pre-vote requests whose candidate had an up-to-date log. Each is the string `member
   * candidate term`.
   */
  private readonly upToDate = new Set<string>();
  /**
   * Per member: maps the id of each proposal that the member has responded to, to the proposal's log index.
   * It is kept across restarts.
   */
  private readonly proposals: Map<number, number>[] = [];
  /** By lease: the last TTL and deadline that were returned to its client. */
  private readonly leaseDeadlines = new Map<bigint, { readonly ttl: number; readonly untilNs: number }>();
  /** By stream: the ids of its canceled watches, or null if the stream is closed. */
  private readonly ended = new Map<number, Set<number> | null>();
  private newestTerm = 0;
  private newestLeader = 0;
  private electedNs = 0;
  private readonly timing: Timing;

  constructor(
    nameOf: (member: number) => string,
    report: ReportViolation,
    checkCounts: Record<OrderingInvariant, number>,
    timing: Timing,
  ) {
    this.timing = timing;
    this.nameOf = nameOf;
    this.report = report;
    this.checkCounts = checkCounts;
  }

  /**
   * Called when a member campaigns. `unapplied` is the index of a committed membership change that it has not
   * applied, or 0.
   */
  onCampaign(member: number, term: number, unapplied: number): void {
    this.checkCounts.appliedBeforeCampaign++;
    if (unapplied === 0) return;
    const description = msg(
      'raft/campaign-before-apply',
      '{member} campaigns (term {term}) before applying the committed membership change at entry {index}',
      { member: this.nameOf(member), term, index: unapplied },
    );
    this.report('appliedBeforeCampaign', description, [member]);
  }

  /** Called when a member campaigns although its own configuration does not list it as a voter. */
  onCampaignOfNonVoter(member: number): void {
    this.report(
      'appliedBeforeCampaign',
      about('improperVote').msg('raft/non-voter-campaign', '{member} campaigns, but is not a voter', {
        member: this.nameOf(member),
      }),
      [member],
    );
  }

  /**
   * Called when a leader appends a membership change at `index`. `before` is the index of the previous change
   * in its log, or 0.
   */
  onChange(leader: number, index: number, before: number, appliedIndex: number): void {
    this.checkCounts.singleChanges++;
    if (before <= appliedIndex) return;
    const description = msg(
      'raft/overlapping-changes',
      '{leader} appends a membership change as entry {index} before applying the one at entry {before}',
      { leader: this.nameOf(leader), index, before },
    );
    this.report('singleChanges', description, [leader]);
  }

  /**
   * Called when a leader drops a proposed membership change by appending an empty entry instead. `isNeeded`
   * is whether another change may have been pending, which justifies the drop. A client would see a needless
   * drop only as a timeout.
   */
  onChangeDropped(leader: number, index: number, isNeeded: boolean): void {
    this.checkCounts.singleChanges++;
    if (isNeeded) return;
    const description = msg(
      'raft/change-dropped',
      '{leader} drops a membership change at entry {index}, although no other change is pending',
      { leader: this.nameOf(leader), index },
    );
    this.report('singleChanges', description, [leader]);
  }

  /** Called when a follower acknowledges the leader's log up to `index`. */
  onAppendResponse(leader: number, term: number, from: number, index: number): void {
    const { acknowledged } = this.leaderStateOf(leader, term);
    acknowledged[from] = Math.max(acknowledged[from] ?? 0, index);
  }

  onAppendSent(leader: number, term: number, to: number, index: number): void {
    const { sent } = this.leaderStateOf(leader, term);
    sent[to] = Math.max(sent[to] ?? 0, index);
  }

  /**
   * Called when a leader appends entries from `index` on to its own log. Checks that it has already sent them
   * to every follower that has all earlier entries. A deadline could not detect a missing send, because the
   * next heartbeat makes the leader send the entries anyway.
   */
  onLeaderAppend(leader: number, term: number, index: number, voters: readonly number[]): void {
    const { acknowledged, sent } = this.leaderStateOf(leader, term);
    for (const to of voters)
      if (acknowledged[to] === index - 1 && (sent[to] ?? 0) < index)
        this.report(
          'liveness',
          about('withheldEntry').msg(
            'raft/entry-withheld',
            '{leader} did not send entry {index} to {to}, which has all earlier entries',
            {
              leader: this.nameOf(leader),
              index,
              to: this.nameOf(to),
            },
          ),
          [leader],
        );
  }

  /**
   * Called when a leader has accepted a request to transfer leadership to `target`. Checks that the transfer
   * has started. `transferee` is the member that the leader is actually transferring to.
   */
  onTransfer(leader: number, target: number, transferee: number): void {
    if (target !== leader && target !== transferee)
      this.report(
        'liveness',
        about('mishandledTransfer').msg(
          'raft/transfer-not-started',
          '{leader} accepted a leadership transfer to {target}, but did not start it',
          {
            leader: this.nameOf(leader),
            target: this.nameOf(target),
          },
        ),
        [leader],
      );
  }

  /**
   * Called when a leader whose log ends at `index` sends MsgTimeoutNow. Checks that the receiver has
   * acknowledged the whole log (Raft thesis 3.10).
   */
  onTimeoutNow(leader: number, term: number, to: number, index: number): void {
    this.checkCounts.leaderStability++;
    if ((this.leaderStateOf(leader, term).acknowledged[to] ?? 0) < index)
      this.report(
        'leaderStability',
        about('mishandledTransfer').msg(
          'raft/transfer-to-lagging-member',
          '{leader} transfers leadership to {to}, which lacks entry {index}',
          {
            leader: this.nameOf(leader),
            to: this.nameOf(to),
            index,
          },
        ),
        [leader],
      );
  }

  /**
   * Checks a heartbeat's commit index. A heartbeat has no log matching check, so it may only commit entries
   * that the follower acknowledged in this term.
   */
  onCommitSent(leader: number, term: number, to: number, commitIndex: number): void {
    this.checkCounts.followerCommit++;
    const index = this.leaderStateOf(leader, term).acknowledged[to] ?? 0;
    if (commitIndex <= index) return;
    const description = msg(
      'raft/commit-beyond-match',
      '{leader} sends commit index {commitIndex} to {to}, which has acknowledged only up to {index} in term {term}',
      { leader: this.nameOf(leader), to: this.nameOf(to), commitIndex, term, index },
    );
    this.report('followerCommit', description, [leader]);
  }

  /** Called when a follower receives an append that matches its log and ends at `index`. */
  onAppendMatched(member: number, term: number, index: number): void {
    const matched = this.matched[member];
    if (matched === undefined || matched.term < term) this.matched[member] = { term, index };
    else if (matched.term === term) matched.index = Math.max(matched.index, index);
  }

  /**
   * Called when a follower's commit index advances. `confirmedIndex` is the highest commit index that a
   * leader has sent it for matching entries.
   */
  onFollowerCommit(member: number, commitIndex: number, confirmedIndex: number): void {
    this.checkCounts.followerCommit++;
    if (commitIndex <= confirmedIndex) return;
    const description = msg(
      'raft/commit-beyond-leader',
      '{member} advanced its commit index to {commitIndex}, but the leader only confirmed {confirmedIndex}',
      { member: this.nameOf(member), commitIndex, confirmedIndex },
    );
    this.report('followerCommit', description, [member]);
  }

  /**
   * Called when a member acknowledges an entry beyond its commit index. Checks that the leader of this term
   * has sent it that entry.
   */
  onAcknowledged(member: number, term: number, index: number): void {
    const matched = this.matched[member];
    this.checkCounts.followerCommit++;
    if (matched?.term !== term || index <= matched.index) return;
    this.report(
      'followerCommit',
      msg(
        'raft/unsent-entry-acknowledged',
        '{member} acknowledges entry {index}, but the leader of term {term} has only sent it entries up to {sentIndex}',
        { member: this.nameOf(member), index, term, sentIndex: matched.index },
      ),
      [member],
    );
  }

  /** Called when a member acknowledges its log up to `index`, unless a later leader may have replaced it. */
  onAcknowledgementSent(member: number, index: number, isDurable: boolean): void {
    this.checkCounts.logFirst++;
    if (isDurable) return;
    const description = msg(
      'storage/acknowledge-before-sync',
      '{member} acknowledges entry {index} before it is durable in its own log',
      { member: this.nameOf(member), index },
    );
    this.report('logFirst', description, [member]);
  }

  /** Called when a member grants a vote, or requests votes and thereby votes for itself. */
  onVoteSent(member: number, term: number, isDurable: boolean): void {
    this.checkCounts.logFirst++;
    if (isDurable) return;
    const description = msg(
      'storage/vote-before-sync',
      '{member} votes in term {term} before that vote is durable in its own log',
      {
        member: this.nameOf(member),
        term,
      },
    );
    this.report('logFirst', description, [member]);
  }

  onApply(member: number, index: number, isDurable: boolean): void {
    this.checkCounts.logFirst++;
    if (!isDurable)
      this.report(
        'logFirst',
        about('etcd:applyBeforeSync').msg(
          'storage/apply-before-sync',
          '{member} applies entry {index} before it is durable in its own log',
          { member: this.nameOf(member), index },
        ),
        [member],
      );
  }

  /**
   * Called when a starting member repairs its log. It found `tornBytes` after the last complete record and
   * truncated the log by `cutBytes`, which must cover them all.
   */
  onRepaired(member: number, tornBytes: number, cutBytes: number): void {
    this.checkCounts.logFirst++;
    if (cutBytes < tornBytes)
      this.report(
        'logFirst',
        msg('storage/torn-tail-kept', '{member} leaves {bytes} torn bytes at the end of its log', {
          member: this.nameOf(member),
          bytes: tornBytes - cutBytes,
        }),
        [member],
      );
  }

  /**
   * Called when a member first relies on the log that it found at startup. Checks that it has synced the log
   * and its directories first.
   */
  onLogUsed(member: number, does: StructuredMessage, isSynced: boolean): void {
    this.checkCounts.syncedStart++;
    if (isSynced && this.hasSyncedNames(member)) return;
    const description = msg(
      'storage/unsynced-log-used',
      '{member} {action} before syncing the log that it found at startup',
      { member: this.nameOf(member), action: does },
    );
    this.report('syncedStart', description, [member]);
  }

  /**
   * Called when a member renames a file. Checks that the file was synced first, because otherwise the new
   * name can become durable before the data does (Pillai et al. 2014).
   */
  onRename(member: number, path: string, isUnsynced: boolean): void {
    this.checkCounts.bootableDisk++;
    if (isUnsynced)
      this.report(
        'bootableDisk',
        msg('storage/rename-before-sync', '{member} renames a file to {path} before syncing it', {
          member: this.nameOf(member),
          path,
        }),
        [member],
      );
  }

  /**
   * Checks a crash recovery test. `found` is the state recovered from a copy of the disk after a power loss,
   * or the boot error.
   */
  onCrashRecoveryTest(
    member: number,
    did: StructuredMessage,
    expected: RecoveredState,
    found: RecoveredState | string,
  ): void {
    this.checkCounts.bootableDisk++;
    const report = (what: PendingMessage<'member' | 'action'>): void => {
      const description = what({ member: this.nameOf(member), action: did });
      this.report('bootableDisk', description, [member]);
    };
    if (typeof found === 'string')
      report((context) =>
        msg(
          'storage/recovery-fails',
          '{member} {action}, but after a power loss it could not start: {error}',
          { ...context, error: found },
        ),
      );
    else if (found.snapshotIndex < expected.snapshotIndex)
      report((context) =>
        msg(
          'storage/recovery-loses-snapshot',
          '{member} {action}, but after a power loss it would start from entry {snapshotIndex}, not {expected}',
          { ...context, snapshotIndex: found.snapshotIndex, expected: expected.snapshotIndex },
        ),
      );
    else if (found.lastIndex < expected.lastIndex)
      report((context) =>
        msg(
          'storage/recovery-loses-entries',
          '{member} {action}, but after a power loss its log would end at entry {lastIndex}, although it has applied {appliedIndex}',
          { ...context, lastIndex: found.lastIndex, appliedIndex: expected.lastIndex },
        ),
      );
    else if (found.consistentIndex < expected.consistentIndex)
      report((context) =>
        msg(
          'storage/recovery-loses-backend',
          '{member} {action}, but after a power loss its backend would hold entry {consistentIndex}, not {expected}',
          { ...context, consistentIndex: found.consistentIndex, expected: expected.consistentIndex },
        ),
      );
  }

  /**
   * Called when a crash recovery test finds another entry in the log than the one that the member applied.
   */
  onRecoveredOtherEntry(member: number, action: StructuredMessage, index: number): void {
    const description = msg(
      'storage/recovery-replaces-entry',
      '{member} {action}, but after a power loss its entry {index} would not be the one that it has applied',
      { member: this.nameOf(member), action, index },
    );
    this.report('bootableDisk', description, [member]);
  }

  /**
   * Called when a member votes outside a leadership transfer. `silenceNs` is the time since its leader's last
   * message, or Infinity if it had no leader.
   */
  onVote(member: number, term: number, candidate: number, silenceNs: number): void {
    this.checkCounts.leaderStability++;
    if (silenceNs >= leaderTrustedNs(this.timing)) return;
    const description = about('improperVote').msg(
      'raft/disruptive-vote',
      '{member} votes for {candidate} in term {term}, only {elapsedMs} ms after a message from its leader',
      {
        member: this.nameOf(member),
        candidate: this.nameOf(candidate),
        term,
        elapsedMs: Math.round(silenceNs / nsPerMs),
      },
    );
    this.report('leaderStability', description, [member]);
  }

  /**
   * Called when a member receives a vote or pre-vote request from a candidate whose log is at least as up to
   * date as its own.
   */
  onUpToDate(member: number, candidate: number, term: number): void {
    this.upToDate.add(`${member} ${candidate} ${term}`);
  }

  /**
   * Called when a member grants a vote or pre-vote. Checks that the candidate's log was up to date. One wrong
   * vote rarely elects a leader, so the Leader Completeness check alone would seldom catch it.
   */
  onVoteOrPreVoteGranted(member: number, candidate: number, term: number): void {
    this.checkCounts.upToDateVotes++;
    if (this.upToDate.has(`${member} ${candidate} ${term}`)) return;
    const description = about('improperVote').msg(
      'raft/vote-for-stale-log',
      '{member} grants a vote or pre-vote in term {term} to {candidate}, whose log is behind its own',
      { member: this.nameOf(member), candidate: this.nameOf(candidate), term },
    );
    this.report('upToDateVotes', description, [member]);
  }

  /**
   * Called when a member campaigns after an election timeout. `silenceNs` is the time since its leader's last
   * message, or Infinity if it had no leader. `skippedPreVote` is true if it raised its term without a
   * required pre-vote.
   */
  onTimeout(member: number, silenceNs: number, skippedPreVote: boolean): void {
    this.checkCounts.leaderStability++;
    if (silenceNs >= leaderTrustedNs(this.timing) && !skippedPreVote) return;
    const how = skippedPreVote
      ? msg('raft/without-pre-vote', 'without a pre-vote')
      : msg('raft/soon-after-heartbeat', 'only {elapsedMs} ms after a message from its leader', {
          elapsedMs: Math.round(silenceNs / nsPerMs),
        });
    this.report(
      'leaderStability',
      msg('raft/disruptive-campaign', '{member} campaigns {how}', {
        member: this.nameOf(member),
        how,
      }),
      [member],
    );
  }

  /**
   * Called when a member receives a pre-vote request. `silenceNs` is the time since its leader's last
   * message, or Infinity if it had no leader.
   */
  onPreVoteRequest(member: number, candidate: number, term: number, silenceNs: number): void {
    if (silenceNs >= leaderTrustedNs(this.timing)) this.allowedPreVotes.add(`${member} ${candidate} ${term}`);
  }

  /**
   * Called when a member grants a pre-vote. Checks that it had not recently heard from a leader. The response
   * can be delayed by a disk sync, so the check uses the member's state when the request arrived.
   */
  onPreVote(member: number, candidate: number, term: number): void {
    this.checkCounts.leaderStability++;
    if (this.allowedPreVotes.has(`${member} ${candidate} ${term}`)) return;
    const description = about('improperVote').msg(
      'raft/disruptive-pre-vote',
      '{member} grants a pre-vote to {candidate} in term {term}, although it recently received a message from its leader',
      { member: this.nameOf(member), candidate: this.nameOf(candidate), term },
    );
    this.report('leaderStability', description, [member]);
  }

  onLeader(member: number, term: number, nowNs: number): void {
    if (term <= this.newestTerm) return;
    this.newestTerm = term;
    this.newestLeader = member;
    this.electedNs = nowNs;
  }

  /**
   * Called when a member that considers itself the leader renews a lease. The TTL counts from the request, so
   * a pause that only delays the response does no harm.
   */
  onRenewal(member: number, term: number, arrivedNs: number): void {
    this.checkCounts.leadersRenew++;
    const sinceNs = arrivedNs - this.electedNs;
    if (term >= this.newestTerm || sinceNs < deposedLeaderNs(this.timing)) return;
    const description = msg(
      'etcd/renewal-by-deposed-leader',
      '{member} renewed a lease as the leader of term {term}, but {newestLeader} was elected in term {newestTerm} {elapsedMs} ms earlier',
      {
        member: this.nameOf(member),
        term,
        newestLeader: this.nameOf(this.newestLeader),
        newestTerm: this.newestTerm,
        elapsedMs: Math.round(sinceNs / nsPerMs),
      },
    );
    this.report('leadersRenew', description, [member]);
  }

  /** Called when a leader resumes after a pause of at least an election timeout. */
  onLeaderResumed(leader: number, term: number, voters: Voters): void {
    const leaderState = this.leaderStateOf(leader, term);
    leaderState.lastPause = { before: leaderState.newest, voters };
  }

  /**
   * Called when a leader renews a lease without first confirming its leadership. If the leader was paused,
   * checks that a quorum has acknowledged a heartbeat sent after the pause. Responses that were queued during
   * the pause do not prove that it is still the leader.
   */
  onRenewedAtOnce(leader: number, term: number, voters: Voters): void {
    const { lastPause, heartbeatAcks } = this.leaderStateOf(leader, term);
    // Skip the check if the leader was never paused, or if the voters have changed since the pause, which
    // leaves the required quorum unknown.
    if (lastPause?.voters !== voters) return;
    const silent = missingAcks(leader, voters, heartbeatAcks, lastPause.before);
    if (silent.length === 0) return;
    const description = msg(
      'etcd/renewal-after-pause',
      '{leader} renewed a lease after a pause, without a fresh heartbeat response from {missing}',
      { leader: this.nameOf(leader), missing: silent.map((each) => this.nameOf(each)) },
    );
    this.report('leadersRenew', description, [leader]);
  }

  /**
   * Records the TTL that a member returned for a lease request that arrived at `arrivedNs`. A deposed
   * leader's responses are ignored, because the new leader does not know about them.
   */
  onLeaseResponse(
    term: number,
    { ID, TTL: ttl }: { readonly ID: bigint; readonly TTL: number },
    arrivedNs: number,
  ): void {
    if (term >= this.newestTerm) this.leaseDeadlines.set(ID, { ttl, untilNs: arrivedNs + ttl * nsPerSecond });
  }

  /**
   * Checks that a leader would expire each lease neither too early nor too late. Call it only while all
   * clocks are accurate.
   */
  onLeaseTimes(
    leader: number,
    term: number,
    leases: readonly Pick<Lease, 'id' | 'ttl' | 'remainingTtl' | 'expiryMs'>[],
    nowNs: number,
  ): void {
    this.leasesMax = Math.max(this.leasesMax, leases.length);
    if (term < this.newestTerm) return;
    this.checkCounts.leaseTimes++;
    for (const { id, ttl, remainingTtl, expiryMs } of leases) {
      const deadline = this.leaseDeadlines.get(id);
      // If the lease has a checkpointed remaining TTL, a new leader would use it, so the lease could end that
      // early.
      const endMs = remainingTtl > 0 ? Math.min(expiryMs, nowNs / nsPerMs + remainingTtl * 1000) : expiryMs;
      // Compare with the deadline given to the client only if the TTL is the same. A different TTL means that
      // the lease id was granted again.
      const earlyMs = deadline?.ttl === ttl ? deadline.untilNs / nsPerMs - endMs : 0;
      const lateMs = expiryMs - (nowNs / nsPerMs + ttl * 1000);
      if (earlyMs >= 1)
        this.report(
          'leaseTimes',
          msg(
            'etcd/lease-deadline-early',
            '{leader} would expire lease {lease} {earlyMs} ms before the deadline given to its client',
            { leader: this.nameOf(leader), lease: String(id), earlyMs: Math.round(earlyMs) },
          ),
          [leader],
        );
      else if (lateMs > leaseSlackMs(this.timing) + spreadMsOf(this.leasesMax))
        this.report(
          'leaseTimes',
          msg(
            'etcd/lease-deadline-late',
            '{leader} would expire lease {lease} {lateMs} ms later than its TTL allows',
            { leader: this.nameOf(leader), lease: String(id), lateMs: Math.round(lateMs) },
          ),
          [leader],
        );
    }
  }

  onWatchResponse(
    member: number,
    stream: number,
    { watch_id: id, created, canceled, events }: WatchResponse,
  ): void {
    const ended = this.ended.getOrInsertComputed(stream, () => new Set());
    this.checkCounts.endedWatches++;
    if (events.length > 0 && ended?.has(id) !== false)
      this.report(
        'endedWatches',
        msg('etcd/events-after-cancel', '{member} sends events for the canceled watch {watch}', {
          member: this.nameOf(member),
          watch: id,
        }),
        [member],
      );
    if (created) ended?.delete(id);
    else if (canceled) ended?.add(id);
  }

  /** Called when the member learns that a stream is closed. */
  onStreamClosed(stream: number): void {
    this.ended.set(stream, null);
  }

  /**
   * Called when a client resumes a watch at `revision` on a new stream. Checks that this is `nextRevision`,
   * the first revision that the watch has not received yet.
   */
  onResumed(client: number, watch: number, revision: number, nextRevision: number): void {
    this.checkCounts.resumedWatches++;
    if (revision === nextRevision) return;
    const description = msg(
      'client/wrong-resume-revision',
      '{client} resumes watch {watch} at revision {revision} instead of {nextRevision}',
      { client: this.nameOf(client), watch, revision, nextRevision },
    );
    this.report('resumedWatches', description, []);
  }

  /**
   * Called when a client sends a request to create or resume a watch. Checks that the watch has not been
   * canceled.
   */
  onWatchRequested(client: number, isOpen: boolean): void {
    this.checkCounts.resumedWatches++;
    if (!isOpen)
      this.report(
        'resumedWatches',
        msg('client/resumed-closed-watch', '{client} resumes a canceled watch', {
          client: this.nameOf(client),
        }),
        [],
      );
  }

  /** Checks that what a script reads from a watch is the next response that the client received for it. */
  onWatchRead(
    client: number,
    watch: number,
    response: WatchUpdate | null,
    expected: WatchUpdate | null,
  ): void {
    this.checkCounts.watchDelivery++;
    if (responseKey(response) === responseKey(expected)) return;
    const [given, next] = [formatWatchUpdate(response), formatWatchUpdate(expected)];
    const description = msg(
      'client/wrong-watch-response',
      '{client} reads {given} from watch {watch}, but the next response was {next}',
      { client: this.nameOf(client), given, watch, next },
    );
    this.report('watchDelivery', description, []);
  }

  /**
   * Checks a client's lease deadline, `untilNs`, against the deadline that its renewals guarantee,
   * `renewedUntilNs`.
   */
  onClaim(client: number, lease: bigint, untilNs: number, renewedUntilNs: number): void {
    this.checkCounts.claimedLeases++;
    if (untilNs <= renewedUntilNs) return;
    const description = msg(
      'client/lease-overestimated',
      '{client} relies on lease {lease} for {excessMs} ms longer than its renewals guarantee',
      {
        client: this.nameOf(client),
        lease: String(lease),
        excessMs: Math.ceil((untilNs - renewedUntilNs) / nsPerMs),
      },
    );
    this.report('claimedLeases', description, []);
  }

  /**
   * Called when a member has saved a snapshot but still keeps the entry at `index`, which no follower needs.
   */
  onEntryKept(member: number, index: number, snapshotIndex: number): void {
    const description = msg(
      'maintenance/log-not-compacted',
      '{member} keeps entry {index} in memory after its snapshot at entry {snapshotIndex}',
      { member: this.nameOf(member), index, snapshotIndex },
    );
    this.report('maintenance', description, [member]);
  }

  /**
   * Called when the compaction at `revision` finishes. `left` counts the stored changes that no read can
   * reach.
   */
  onCompacted(member: number, revision: number, left: number): void {
    this.checkCounts.compactionRemoves++;
    if (left === 0) return;
    const description = msg(
      'storage/compaction-incomplete',
      '{member} finished the compaction at revision {revision}, but still stores {left} of the changes that it should have removed',
      { member: this.nameOf(member), revision, left },
    );
    this.report('compactionRemoves', description, [member]);
  }

  /** Called when a member responds to the proposal `id`, which is the entry at `index`. */
  onProposalDone(member: number, id: number, index: number): void {
    this.checkCounts.uniqueProposals++;
    const known = (this.proposals[member] ??= new Map());
    const before = known.get(id) ?? index;
    known.set(id, index);
    if (before === index) return;
    this.report(
      'uniqueProposals',
      msg('etcd/duplicate-proposal-id', '{member} proposed entries {before} and {index} with the same id', {
        member: this.nameOf(member),
        before,
        index,
      }),
      [member],
    );
  }

  /**
   * Called when a member serves a linearizable read. Checks that it has applied `committedIndex`, the highest
   * index committed when the read arrived. The history checkers would catch such a stale read only if a
   * client had already seen the missing write.
   */
  onRead(member: number, appliedIndex: number, committedIndex: number): void {
    this.checkCounts.confirmedReads++;
    if (appliedIndex >= committedIndex) return;
    const description = msg(
      'raft/read-before-apply',
      '{member} serves a read at applied index {appliedIndex}, but entry {committedIndex} was committed when the read arrived',
      { member: this.nameOf(member), appliedIndex, committedIndex },
    );
    this.report('confirmedReads', description, [member]);
  }

  // --- Checking ReadIndex requests that followers forward to the leader

  private leaderStateOf(leader: number, term: number): LeaderTermState {
    let known = this.leaderState[leader];
    if (known === undefined || known.term !== term) {
      known = {
        term,
        newest: emptyByteString,
        reads: [],
        heartbeatAcks: new Map(),
        acknowledged: [],
        sent: [],
        lastPause: null,
      };
      this.leaderState[leader] = known;
    }
    return known;
  }

  onReadRequest(leader: number, term: number, from: number, context: ByteString, voters: Voters): void {
    const { reads, newest } = this.leaderStateOf(leader, term);
    reads.push({ from, context, before: newest, voters: [voters] });
    if (reads.length > readsRemembered) reads.shift();
  }

  onHeartbeat(leader: number, term: number, number: ByteString): void {
    const leaderState = this.leaderStateOf(leader, term);
    if (number > leaderState.newest) leaderState.newest = number;
  }

  onHeartbeatResponse(leader: number, term: number, from: number, number: ByteString, voters: Voters): void {
    const { reads, heartbeatAcks } = this.leaderStateOf(leader, term);
    for (const read of reads) if (read.voters.at(-1) !== voters) read.voters.push(voters);
    if (number > (heartbeatAcks.get(from) ?? emptyByteString)) heartbeatAcks.set(from, number);
  }

  /**
   * Called when the leader sends MsgReadIndexResp. Checks that a quorum acknowledged a heartbeat that was
   * sent after the read arrived. The voters may have changed while the read was pending, so a quorum of any
   * of those configurations is accepted.
   */
  onReadConfirmed(leader: number, term: number, to: number, context: ByteString, voters: Voters): void {
    const { reads, heartbeatAcks } = this.leaderStateOf(leader, term);
    const at = reads.findIndex((read) => read.from === to && read.context === context);
    const [confirmed] = at < 0 ? [] : reads.splice(at, 1);
    if (confirmed === undefined) return;
    this.checkCounts.confirmedReads++;
    const silentOf = (each: Voters) => missingAcks(leader, each, heartbeatAcks, confirmed.before);
    const silent = silentOf(voters);
    if (silent.length === 0 || confirmed.voters.some((each) => silentOf(each).length === 0)) return;
    const names = silent.map((each) => this.nameOf(each));
    const description = msg(
      'raft/read-without-quorum',
      '{leader} confirms a read of {to} without a later heartbeat response from {missing}',
      { leader: this.nameOf(leader), to: this.nameOf(to), missing: names },
    );
    this.report('confirmedReads', description, [leader]);
  }
}

/**
 * Returns a summary of a watch response for comparing two responses. It covers the kind, the revision and the
 * number of events, but not the events' content.
 */
function responseKey(response: WatchUpdate | null): string | null {
  if (response === null) return null;
  if (response.kind === 'canceled') return response.kind;
  if (response.kind === 'compacted') return `compacted/${response.compactRevision}`;
  if (response.kind !== 'events') return `progress/${response.revision}`;
  return `events/${response.events.length}/${response.events.at(-1)?.kv.mod_revision}`;
}

function formatWatchUpdate(response: WatchUpdate | null): StructuredMessage {
  if (response === null) return msg('client/watch-nothing', 'nothing');
  if (response.kind === 'canceled') return msg('client/watch-canceled', 'a cancellation');
  if (response.kind === 'compacted')
    return msg('client/watch-compacted', 'the compaction at revision {compactRevision}', {
      compactRevision: response.compactRevision,
    });
  if (response.kind !== 'events')
    return msg('client/watch-progress', 'progress to revision {revision}', { revision: response.revision });
  return msg('client/watch-events', '{events} events up to revision {revision}', {
    events: response.events.length,
    revision: response.events.at(-1)?.kv.mod_revision ?? null,
  });
}

/**
 * Returns an empty list if a quorum has acknowledged a heartbeat whose context is newer than `before`.
 * Otherwise returns the voters that have not.
 */
function missingAcks(
  leader: number,
  { voters, outgoing }: Voters,
  heartbeatAcks: LeaderTermState['heartbeatAcks'],
  before: ByteString,
): readonly number[] {
  for (const list of [voters, outgoing]) {
    const silent = list.filter(
      (voter) => voter !== leader && (heartbeatAcks.get(voter) ?? emptyByteString) <= before,
    );
    if (list.length > 0 && silent.length * 2 >= list.length) return silent;
  }
  return [];
}

/**
 * Counts the stored changes up to `revision` that no read at or after it can reach. These are all but the
 * newest change of each key, and the newest too if it is a delete before `revision`. A watch can request
 * every change at `revision` itself, even if a txn has written one key twice.
 */
export function unreadableIn(backend: Backend, revision: number): number {
  /** By key: whether its newest change is stored before `revision`, and still readable. */
  const newest = new Map<ByteString, boolean>();
  let stored = 0;
  const view = backend.read();
  const end = revisionKey({ main: revision + 1, sub: 0 });
  view.visit(Buckets.key, emptyByteString, end, (key, value) => {
    const { revision: at, tombstone } = parseRevisionKey(key);
    newest.set(decodeKey(value), !tombstone && at.main < revision);
    if (at.main < revision) stored++;
    return true;
  });
  view.end();
  return stored - [...newest.values()].filter((isReadable) => isReadable).length;
}
