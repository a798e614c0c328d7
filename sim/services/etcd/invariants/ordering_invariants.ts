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
 * - A member relies on a log or a snapshot that a power loss could drop.
 *
 * lease_invariants.ts and client_invariants.ts check the others of `orderingGuarantees`. Deadlines are
 * checked in liveness.ts.
 */
import type { WatchResponse } from '../../../../core/api/watch.ts';
import { type ByteString, emptyByteString } from '../../../../core/base/bytes.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import type { Backend } from '../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import { decodeKey, parseRevisionKey, revisionKey } from '../../../../core/store/mvcc/revision.ts';
import type { Voters } from './quorum_invariants.ts';
import { msg, type PendingMessage, type StructuredMessage } from '../../../base/message.ts';
import type { Timing } from './timing.ts';
import { about } from '../../../trace/subject.ts';
import type { OrderingInvariant, ReportViolation } from './ordering_guarantees.ts';

/**
 * For how long after a message from its leader a follower must not vote for another member or campaign. One
 * tick is subtracted because the first tick may come right after the message, and a second one for slack.
 */
const leaderTrustedNs = ({ electionMs, heartbeatMs }: Timing): number =>
  (electionMs - 2 * heartbeatMs) * nsPerMs;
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
  /** By stream: the ids of its canceled watches, or null if the stream is closed. */
  private readonly ended = new Map<number, Set<number> | null>();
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
