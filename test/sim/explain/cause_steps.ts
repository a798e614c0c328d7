/**
 * The step at which each injected bug takes effect in its script. A test requires that step in the bug's
 * explanation. The code that explains a run must not read this record.
 */
import type { BugId } from '../../../core/bugs.ts';

/** A step of an explanation. */
export interface CauseStep {
  /** The machine that acts. For a message, that is the sender. */
  readonly actor: string;
  /** The id of the step's label, or of a message that is nested in it. */
  readonly messageId: string;
  /** Some of that message's fields, as they are rendered. */
  readonly fields: Readonly<Record<string, string | number>>;
}

const step = (actor: string, name: string, fields: CauseStep['fields'] = {}): CauseStep => ({
  actor,
  messageId: `etcd-step/${name}`,
  fields,
});

/** A Raft message, which is labelled with its type and contents. */
const message = (actor: string, text: string): CauseStep => ({
  actor,
  messageId: 'verbatim',
  fields: { text },
});

/** By bug, the step that causes its violation. Null for a synthetic bug, which has no script. */
export const causeSteps: Readonly<Record<BugId, CauseStep | null>> = {
  'index-before-data': step('n2', 'commits-database', { applied: 12, consistentIndex: 17 }),
  'defrag-forgets-index': step('n3', 'commits-database', { applied: 11, consistentIndex: 8 }),
  'index-of-old-backend': step('n2', 'installs-old-index', { index: 109, consistentIndex: 52 }),
  'txn-reads-skipped': step('n3', 'changes', { revision: 5, made: 'put b = x' }),
  'partial-txn': step('n1', 'changes', { revision: 3, made: 'put a = txn, put b = txn' }),
  'defrag-races-snapshot': step('n3', 'renames', { file: 'snap/db.tmp.0', target: 'snap/db' }),
  'snapshot-released-early': step('n3', 'removes', { file: 'snap/7c.snap.db' }),
  'quota-refuses-at-apply': step('n2', 'error', { error: 'mvcc: database space exceeded' }),
  'promotion-not-saved': step('n3', 'recovers-other', { found: 'n1, n2, n3, n4 (learner)' }),
  'deletes-hidden-from-readers': step('n1', 'entry-with', { command: 'revoke lease 140737489600166' }),
  'emptied-buffer-returns': step('n1', 'entry-with', { command: 'grant lease 140737490111454 for 60 s' }),
  'log-cut-at-any-damage': step('n3', 'cuts-synced', { index: 45, last: 6 }),
  'torn-tail-is-fatal': step('n2', 'writes', { from: 17_800, fate: 'never synced' }),
  'log-chain-per-file': step('n1', 'reads-back', { index: 11, term: 2 }),
  'rename-not-synced': step('n2', 'renames', { target: 'wal' }),
  'log-reopens-at-start': step('n2', 'writes-over', { from: 0 }),
  'meta-before-data': step('n3', 'writes-meta-first'),
  'page-freed-early': step('n2', 'writes-live-pages', { reused: '2, 3' }),
  'watch-progress-overtakes': step('n1', 'reports-progress', { revision: 5 }),
  'watch-back-in-time': step('n2', 'watcher-at', { condition: 'has to catch up', next: 2 }),
  'watch-skips-starved': step('n1', 'watcher-moves', { before: 2, next: 175 }),
  'compaction-forgets-revision': step('n1', 'recovers-other', {
    found: 'revision 3',
    expected: 'revision 5',
  }),
  'compaction-drops-tombstone': step('n1', 'compacted-away', { compacted: 3, revision: 3 }),
  'restart-forgets-tombstone': step('n1', 'loads-without', { revision: 6, key: 'a' }),
  'watch-future-rewound': step('n2', 'watcher-moves', { before: 10_000, next: 22 }),
  'watch-negative-start': step('n1', 'watcher-at', { next: -1 }),
  'watch-starts-late': null,
  'watch-splits-revision': null,
  'deposed-leader-revokes': step('n2', 'lease-forwards'),
  'renews-before-apply': step('n1', 'lease-unapplied', { applied: 10, index: 12 }),
  'renews-dead-lease': step('n3', 'lease-renews', { dueNs: '11.101 s' }),
  'checkpoints-end': step('n1', 'lease-checkpoint', { seconds: 10 }),
  'revokes-in-map-order': step('n2', 'changes', { made: 'delete b, delete a' }),
  'revokes-last-of-batch': step('n1', 'lease-others', { due: 6 }),
  'auth-applied-twice': step('n3', 'commits-database', { applied: 18, consistentIndex: 17 }),
  'permissions-not-reloaded': step('n3', 'error', { error: 'permission denied' }),
  'tokens-off-after-snapshot': step('n2', 'installs-auth'),
  'open-end-as-single-key': step('n1', 'allows-watch', { keys: 'ann.. (no end)' }),
  'txn-half-checked': step('n1', 'changes', { made: 'put bob = x' }),
  'commit-earlier-term': step('n2', 'commits-earlier', { term: 6, index: 32, entryTerm: 2 }),
  'respond-before-fsync': step('n2', 'acknowledges-early', { index: 4 }),
  'self-counted-at-append': step('n1', 'commits-unwritten', { index: 4 }),
  'hardstate-before-snapshot-record': step('n1', 'writes', { commit: 136, from: 6360 }),
  'page-counts-as-all': step('n2', 'status', { commit: 73, applied: 22 }),
  'heartbeat-commit-unclipped': message('n2', 'MsgHeartbeat (term 2, commit 26)'),
  'snapshot-left-by-ack-only': step('n1', 'awaits-snapshot', { member: 'n2' }),
  'local-reads': step('n1', 'no-read-index'),
  'read-before-commit': step('n3', 'confirms-early', { commit: 18, term: 3 }),
  'read-context-by-bytes': step('n3', 'sent-before-read'),
  'lease-reads': step('n2', 'no-heartbeats'),
  'lease-without-check-quorum': step('n2', 'no-heartbeats'),
  'singleton-reads-early': step('n1', 'confirms-early', { commit: 30, term: 3 }),
  'lock-without-recheck': step('n3', 'changes', { made: 'delete lock/80000018dd1e' }),
  'silent-to-lower-leader': step('n1', 'no-response', { term: 3 }),
  'silent-to-lower-prevote': step('n1', 'no-response', { term: 6 }),
  'two-pending-conf-changes': step('n1', 'appends-second-change', { pending: 'entry 46 (add n4)' }),
  'new-leader-forgets-conf-change': step('n1', 'appends-second-change', { pending: 'entry 44 (add n4)' }),
  'ack-before-conf-change': step('n2', 'acknowledges-unapplied', { entry: 'entry 18 (remove n3)' }),
  'learner-refuses-vote': step('n3', 'rejects', { role: 'learner' }),
  'removal-commits-nothing': step('n1', 'uncommitted', { copies: 'synced on all' }),
  'message-to-another-member': step('n5', 'misaddressed', { member: 'n2' }),
};
