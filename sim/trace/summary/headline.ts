/**
 * The headline of a violation: one plain sentence that says what went wrong. The violation's own message,
 * with its operations, entries and times, follows it as a detail.
 *
 * A headline is derived when it is shown, and is never stored. It must be true of every violation that
 * selects it, so that of a broad property is broad too.
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import { describeMinorityState } from '../../faults/minority_state.ts';
import type { Violation } from '../violation.ts';

/** The parts of a violation that select its headline. A violation of a history file has no virtual time. */
export type HeadlineSource = Pick<Violation, 'id' | 'subject' | 'fields'> & { readonly atNs?: number };

/**
 * Returns the headline of a violation. `all` are the violations of its run. Returns undefined if the message
 * should lead instead, as that of the user's own check or of an uncaught error does.
 */
export function headlineOf(
  violation: HeadlineSource,
  all: readonly Violation[] = [],
): StructuredMessage | undefined {
  return (
    ofStaleRead(violation, all) ??
    ofOperation(violation) ??
    ofMajority(violation) ??
    ofSubject(violation) ??
    ofProperty(violation.id)
  );
}

/** A history cannot tell a lost write from a lagging replica, but the service's own invariant can. */
function ofStaleRead(
  { subject, fields: { key }, atNs = 0 }: HeadlineSource,
  all: readonly Violation[],
): StructuredMessage | undefined {
  if (subject?.kind !== 'staleRead' || key === undefined) return undefined;
  return all.some((other) => other.id === 'etcd/acknowledged-writes' && other.atNs <= atNs)
    ? msg(
        'headline/lost-and-stale',
        'An acknowledged write was lost, and a client saw an old value of {key}.',
        { key },
      )
    : msg('headline/stale-read', 'A client saw a stale value of {key}.', { key });
}

/** Names the kind of operation that is no longer served. */
function ofOperation({ id, fields: { kind } }: HeadlineSource): StructuredMessage | undefined {
  if (id !== 'workload/serves-again' || kind === undefined) return undefined;
  return msg('headline/kind-fails', '{kind} never recovered.', { kind });
}

/** Names the members that were left out, and their states. */
function ofMajority({
  id,
  fields: { group, minority, when },
}: HeadlineSource): StructuredMessage | undefined {
  const { minority: leftOut, state } = (when as StructuredMessage | undefined)?.fields ?? {};
  if (id === 'etcd/progress' && leftOut)
    return msg('headline/quorum-alone', 'A healthy quorum did not serve with {minority} {state}.', {
      minority: leftOut,
      state: state ?? describeMinorityState('partitioned'),
    });
  if (id !== 'failover/majority-serves' || group === undefined || minority === undefined) return undefined;
  return msg('headline/majority', 'A majority of {group} did not serve with {minority}.', {
    group,
    minority,
  });
}

/** The subjects that allow a more specific headline than their property. */
function ofSubject({ subject }: HeadlineSource): StructuredMessage | undefined {
  switch (subject?.kind) {
    case 'futureRead':
      return msg('headline/future-read', 'A client saw a value before it was written.');
    case 'readOfFailedWrite':
      return msg('headline/failed-write', 'A write took effect although it had been refused.');
    case 'unwrittenValue':
      return msg('headline/unwritten-value', 'A client saw a value that was never written.');
    case 'missedWrite':
      return msg('headline/missed-value', 'An operation did not see an acknowledged write.');
    case 'duplicateRevision':
      return msg('headline/duplicate-revision', 'Two writes got the same revision.');
    case 'regressedRevision':
      return msg('headline/revision-regressed', 'The store’s revision went backwards.');
    case 'lostUpdate':
      return msg('headline/lost-update', 'An update was lost: two transactions overwrote the same value.');
    case 'abortedRead':
      return msg('headline/aborted-read', 'A transaction read a write of a failed transaction.');
    case 'lostElement':
      return msg('headline/element-lost', 'An element that was in a set was lost.');
    case 'lostItem':
      return msg('headline/item-lost', 'An item was accepted but never delivered.');
    case 'itemTakenTwice':
      return msg('headline/taken-twice', 'A queue delivered an item twice.');
    case 'doubleVote':
      return msg('headline/two-votes', 'A member voted twice in the same term.');
    case 'lostVote':
      return msg('headline/vote-lost', 'A member forgot its vote or its term in a restart.');
    case 'lostEntry':
      return msg('headline/entry-lost', 'A member lost an entry that it had acknowledged.');
    case 'lostElectingVote':
      return msg('headline/votes-lost', 'A vote that had elected a leader was lost in a restart.');
    case 'lostCommittedEntry':
      return msg('headline/committed-entry-lost', 'A committed entry was lost in a restart.');
    case 'removedCommittedEntry':
      return msg('headline/committed-entry-removed', 'A member removed a committed entry from its log.');
    case 'regressedTerm':
      return msg('headline/term-decreased', 'A member went back to an earlier term.');
    case 'overwrittenLeaderEntry':
      return msg('headline/leader-overwrote', 'A leader changed an entry of its own log.');
    case 'overwritableCommit':
      return msg(
        'headline/rival-can-win',
        'An entry was committed although a later leader could overwrite it.',
      );
    case 'uncommittedSnapshot':
      return msg('headline/uncommitted-snapshot', 'A snapshot includes entries that are not committed.');
    case 'differentCommits':
      return msg(
        'headline/committed-entry-differs',
        'Different entries were committed at the same log index.',
      );
    case 'differentAppliedEntries':
      return msg('headline/applied-entry-differs', 'Different entries were applied at the same log index.');
    case 'returnedMember':
      return msg('headline/removed-member-returned', 'A removed member returned to the cluster.');
    case 'differentFinalStates':
      return msg('headline/state-differs', 'Two members ended up with different data.');
    case 'differentStates':
      return msg(
        'headline/applied-state-differs',
        'Two members applied the same entries but reached different states.',
      );
    case 'wrongStateAfterRestart':
      return msg('headline/restart-state-differs', 'A member came back from a restart with a wrong state.');
    case 'differentHashes':
      return msg('headline/hashes-differ', 'Two members have different hashes of the same revision.');
    case 'noLeader':
      return msg('headline/no-leader', 'A healthy quorum elected no leader.');
    case 'stuckFollower':
      return msg('headline/commit-stuck', 'A member stopped catching up with its leader.');
    case 'skippedEvent':
      return msg('headline/skipped-change', 'A watcher missed an event.');
    case 'phantomEvent':
      return msg('headline/phantom-event', 'A watcher received an event that never happened.');
    default:
      return undefined;
  }
}

function ofProperty(id: string): StructuredMessage | undefined {
  switch (id) {
    // Histories
    case 'history/linearizability':
      return msg(
        'headline/not-linearizable',
        'A response contradicts the other operations: the history is not linearizable.',
      );
    case 'v2/linearizability':
      return msg(
        'headline/store-not-linearizable',
        'The responses do not fit one order of the operations on the store.',
      );
    case 'history/revisions':
      return msg('headline/revisions', 'The revisions in the responses contradict each other.');
    case 'history/sequential-consistency':
      return msg('headline/not-sequential', 'The responses fit no order that all clients agree on.');
    case 'history/isolation':
    case 'multiraft/serializability':
      return msg('headline/isolation', 'Transactions show an anomaly that their isolation level forbids.');
    case 'zookeeper/monotonic-reads':
      return msg('headline/monotonic-reads', 'A client read an older state than it had already seen.');
    // Objects
    case 'object/log':
      return msg('headline/log', 'The clients of a log disagree about its messages.');
    case 'object/watch':
      return msg('headline/watchers', 'The watchers of a key did not see one sequence of values.');
    case 'object/no-long-fork':
      return msg('headline/long-fork', 'Two readers saw the same writes in opposite orders.');
    case 'object/sequential':
    case 'object/comments':
      return msg('headline/write-order', 'A read saw a later write but missed an earlier one.');
    case 'object/echo':
      return msg('headline/echo', 'A response did not echo its request.');
    case 'object/set':
      return msg('headline/set', 'A set does not hold exactly the elements that were added.');
    case 'object/unique-ids':
      return msg('headline/unique-ids', 'An id was issued twice.');
    case 'object/counter-bounds':
    case 'object/eventual-counter':
      return msg('headline/counter', 'A counter does not match the sum of its adds.');
    case 'object/bank':
    case 'object/bank-total':
    case 'stm/balance-conservation':
    case 'multiraft/balance-conservation':
      return msg('headline/balances', 'A read of the accounts showed impossible balances.');
    case 'object/total-queue':
    case 'queue/fifo':
    case 'queue/exactly-once':
      return msg('headline/queue', 'A queue lost, repeated, invented or reordered an item.');
    case 'queue/priority-order':
      return msg('headline/priority', 'A queue handed out an item before a more urgent one.');
    // Raft
    case 'raft/election-safety':
      return msg('headline/two-leaders', 'Two members became leader in the same term.');
    case 'raft/log-matching':
      return msg('headline/log-matching', 'Two logs have the same entry but disagree up to it.');
    case 'raft/leader-completeness':
      return msg('headline/leader-completeness', 'A new leader lacks a committed entry.');
    case 'raft/state-machine-safety':
      return msg('headline/state-machine-safety', 'The replicated state diverged at the same log index.');
    case 'raft/durable-state':
      return msg('headline/durable-state', 'A member forgot what it had acknowledged.');
    case 'raft/commit-quorum':
      return msg('headline/commit-quorum', 'An entry was committed before a quorum had it on disk.');
    case 'raft/election-quorum':
      return msg('headline/election-quorum', 'A member became leader without the votes of a quorum.');
    case 'raft/one-vote':
      return msg('headline/two-votes', 'A member voted twice in the same term.');
    case 'raft/candidate-membership':
      return msg(
        'headline/candidate-membership',
        'A member campaigned although the membership did not allow it.',
      );
    case 'raft/election-restriction':
      return msg(
        'headline/election-restriction',
        'A member voted for a candidate whose log is behind its own.',
      );
    case 'raft/single-membership-change':
      return msg(
        'headline/single-membership-change',
        'A leader broke the rule of one membership change at a time.',
      );
    case 'raft/follower-commit':
      return msg(
        'headline/follower-commit',
        'Entries that may differ from the leader’s log were treated as matching it.',
      );
    case 'raft/leader-stability':
      return msg('headline/leader-stability', 'A member disrupted the leadership without a valid reason.');
    case 'raft/read-index':
      return msg(
        'headline/read-index',
        'A linearizable read went ahead without proof that it was up to date.',
      );
    case 'raft/membership-agreement':
      return msg('headline/membership-agreement', 'The members disagree about who belongs to the cluster.');
    case 'membership/linearizability':
      return msg('headline/membership-order', 'The member lists contradict the membership changes.');
    // Storage
    case 'storage/write-ahead':
      return msg(
        'headline/write-ahead',
        'A member relied on a vote or an entry that was not safely on its disk.',
      );
    case 'storage/sync-on-start':
      return msg('headline/sync-on-start', 'A restarted member used its log before syncing it.');
    case 'storage/crash-recovery':
      return msg('headline/crash-recovery', 'A member could not recover its state if it lost power now.');
    case 'storage/healthy-disk':
      return msg('headline/healthy-disk', 'A member failed although its disk had no fault.');
    // etcd
    case 'etcd/acknowledged-writes':
    case 'redis/acknowledged-writes':
      return msg('headline/write-lost', 'An acknowledged write was lost.');
    case 'etcd/no-panic':
      return msg('headline/panic', 'A member panicked.');
    case 'etcd/progress':
      return msg('headline/progress', 'The cluster did not recover after the faults were healed.');
    case 'etcd/convergence':
      return msg('headline/convergence', 'The cluster did not converge after the faults were healed.');
    case 'etcd/liveness':
      return msg('headline/liveness', 'Work in the cluster got stuck although no fault blocked it.');
    case 'etcd/memory-matches-backend':
      return msg('headline/memory-matches-backend', 'A member’s memory or backend is inconsistent.');
    case 'etcd/consistent-index':
      return msg('headline/consistent-index', 'A backend recorded a wrong index as applied.');
    case 'etcd/compaction-preserves-reads':
      return msg('headline/compaction-preserves-reads', 'A compaction changed data that it had to keep.');
    case 'etcd/compaction-completeness':
      return msg('headline/compaction-completeness', 'A finished compaction left old revisions behind.');
    case 'etcd/history-retention':
      return msg(
        'headline/history-retention',
        'The history was not compacted according to its retention period.',
      );
    case 'etcd/hash-kv':
      return msg('headline/hash-kv', 'A member reported a wrong hash of its store.');
    case 'etcd/bounded-queues':
      return msg('headline/bounded-queues', 'A member exceeded the limit of a queue or a timeout.');
    case 'etcd/unique-proposal-ids':
      return msg('headline/unique-proposal-ids', 'A member used a proposal id twice.');
    case 'etcd/maintenance-runs':
      return msg('headline/maintenance-runs', 'A member’s background maintenance is overdue.');
    case 'etcd/justified-rejections':
      return msg(
        'headline/justified-rejections',
        'A member rejected a valid request, or accepted an invalid one.',
      );
    case 'etcd/accurate-status':
      return msg('headline/accurate-status', 'A member reported a status that does not match its state.');
    case 'etcd/txn-atomicity':
    case 'config/atomic-updates':
      return msg('headline/txn-atomicity', 'A client saw only a part of a transaction.');
    case 'etcd/space-alarm':
      return msg('headline/space-alarm', 'The space quota did not raise its alarm correctly.');
    case 'etcd/client-isolation':
      return msg('headline/client-isolation', 'A well-behaved client was not served in time.');
    case 'api/responsiveness':
    case 'etcd/prompt-responses':
      return msg('headline/prompt-responses', 'A healthy cluster did not respond to a request in time.');
    case 'api/membership':
      return msg('headline/api-membership', 'A response contradicts the requested membership changes.');
    case 'api/alarms':
      return msg('headline/api-alarms', 'A response contradicts the quota or the alarms.');
    case 'api/lease-listings':
      return msg('headline/api-leases', 'A member reported a lease or its keys wrongly.');
    case 'api/permissions':
    case 'auth/linearizability':
    case 'auth/permissions-enforced':
      return msg('headline/permissions', 'A response contradicts the users’ permissions.');
    // Leases
    case 'lease/no-early-expiry':
      return msg('headline/early-expiry', 'A lease expired before its time to live had passed.');
    case 'lease/renewal-holds':
    case 'lease/holder-keeps-lease':
      return msg('headline/renewal-holds', 'A lease was lost although it had been renewed in time.');
    case 'lease/eventual-expiry':
    case 'lease/holder-sees-expiry':
      return msg('headline/late-expiry', 'A lease that was not renewed did not expire in time.');
    case 'lease/renewed-by-leader':
      return msg(
        'headline/renewed-by-leader',
        'A member renewed a lease without being sure that it was the leader.',
      );
    case 'lease/accurate-expiry':
      return msg('headline/accurate-expiry', 'A leader set a wrong deadline for a lease.');
    case 'client/lease-deadline':
      return msg('headline/client-lease', 'A client misjudged how long its lease would last.');
    // Watches
    case 'watch/filter':
    case 'v2-watch/filter':
      return msg('headline/watch-filter', 'A watcher received an event that it had not asked for.');
    case 'watch/start-revision':
    case 'v2-watch/start-index':
      return msg('headline/watch-start', 'A watcher received an event or progress from before its start.');
    case 'watch/ordered':
    case 'v2-watch/ordered':
      return msg('headline/watch-order', 'A watcher received events out of order.');
    case 'watch/unique':
      return msg('headline/watch-unique', 'A watcher received an event twice.');
    case 'watch/atomic':
      return msg('headline/watch-atomic', 'A watcher received only a part of a revision at once.');
    case 'watch/bookmarkable':
      return msg('headline/watch-progress', 'A watcher received a false progress notification.');
    case 'watch/resumable':
      return msg('headline/watch-resumable', 'A watch did not start with the change that it had asked for.');
    case 'watch/reliable':
    case 'v2-watch/reliable':
    case 'v2-watch/truthful':
      return msg('headline/watch-reliable', 'A watcher’s events do not match the changes of the store.');
    case 'watch/is-create':
      return msg('headline/watch-create', 'A watch event is wrong about whether it created its key.');
    case 'watch/prev-kv':
      return msg('headline/watch-previous', 'A watch event has a wrong previous value.');
    case 'watch/cancellation':
      return msg('headline/watch-cancellation', 'A watch stream did not do what its client requested.');
    case 'v2-watch/history-window':
      return msg('headline/watch-window', 'A watcher was misinformed about whether its events still exist.');
    case 'v2-watch/expiry':
      return msg('headline/node-expiry', 'A node expired although it was not due.');
    case 'client/watch-resumption':
      return msg('headline/client-resumption', 'A client resumed a watch incorrectly.');
    case 'client/watch-delivery':
      return msg(
        'headline/client-delivery',
        'A client did not deliver the watch responses that it had received.',
      );
    case 'client/safe-retries':
      return msg('headline/client-retries', 'A client mishandled a failed attempt of a request.');
    // Recipes
    case 'lock/single-holder':
    case 'zookeeper/mutual-exclusion':
      return msg('headline/lock', 'A lock did not keep its holders apart.');
    case 'lock/fencing':
      return msg('headline/fencing', 'A resource accepted a stale fencing token.');
    case 'election/single-leader':
      return msg('headline/election', 'An election did not yield one leader at a time.');
    case 'election/observer-order':
      return msg('headline/observer-order', 'An observer saw the leaders or their values out of order.');
    case 'barrier/enter-together':
    case 'barrier/leave-together':
    case 'barrier/blocks-while-held':
      return msg('headline/barrier', 'A client passed a barrier too early.');
    case 'discovery/timely-removal':
      return msg('headline/discovery', 'An instance left the service list too early or too late.');
    case 'stm/serializability':
      return msg('headline/stm', 'Transactions on the same keys interfered with each other.');
    case 'config/convergence':
    case 'metadata/agreement':
    case 'mirror/consistent-copy':
    case 'mirror/convergence':
      return msg('headline/copy', 'A copy of the keys did not follow its source.');
    case 'metadata/correct-owner':
      return msg('headline/mixed-revisions', 'A response mixed data from different revisions.');
    case 'recipe/no-watch-gap':
      return msg('headline/watch-gap', 'A client’s watch did not start right after its read.');
    case 'namespace/isolation':
      return msg('headline/namespace', 'A client saw a key outside its namespace.');
    // Recovery
    case 'multiraft/transactions-finish':
      return msg(
        'headline/transactions-finish',
        'A transaction never finished after the faults were healed.',
      );
    case 'zookeeper/lock-progress':
      return msg('headline/lock-progress', 'A lock was never released.');
    case 'postgres/recovers':
    case 'redis/recovers':
      return msg('headline/server-recovers', 'A server did not come back after the faults were healed.');
    case 'http/no-hang':
      return msg('headline/request-hangs', 'A request still hung after the faults were healed.');
    default:
      return undefined;
  }
}
