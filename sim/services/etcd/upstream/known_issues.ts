/**
 * The known bugs of upstream etcd, by release. docs/reference/upstream-findings.md describes them, and
 * issue_filter.ts applies them to a run.
 *
 * A bug that makes members diverge spoils the rest of a run, so it has a trigger that runs avoid. Any other
 * is only recognized. Each range of releases comes from the source of the first release that has the fix.
 */
import { nsPerSecond } from '../../../../core/limits.ts';
import type { Violation } from '../../../trace/violation.ts';
import type { CallHistory, RecordedWatch } from '../clients/call_history.ts';
import type { EtcdViolation } from '../checkers/etcd_checks.ts';
import { startRevisionOf } from '../checkers/history/etcd_history.ts';
import type { RunFacts } from '../workload/scenario.ts';

/** The conditions that a run can avoid, each with what the run then does without. */
export const triggers = {
  stall: 'preemptions and sleeping failpoints',
  soleVoterCrash: 'crashes of the only voter',
  diskStall: 'disk stalls',
  flood: 'floods of proposals',
  smallCatchUp: 'the setting catchUpEntries, and thus snapshots from the leader',
  smallCompactionBatch: 'the setting compactionBatchLimit',
  defragmentation: 'defragmentations',
  progressRequest: 'progress requests',
  earlyProgress: 'progress responses that may be older than a watch',
  failingTxnRead: 'txns with a write and a read that can fail',
  uncheckedRequest: 'the requests of users for leases, alarms and compactions',
  uncheckedTxn: 'txns of users that nest txns, or put with a lease or prev_kv',
  openWatch: 'the open ends of the ranges that users watch',
  compactionAtZero: 'compactions to revision 0',
  indexAfterSnapshot: 'the check of the applied index right after a snapshot',
  keysOnlyLease: 'the check of leases in keys-only ranges',
} as const;

/** A key of `triggers`. */
export type IssueTrigger = keyof typeof triggers;

/** The part of a run that tells one bug from another. */
export interface RunEvidence {
  readonly history: CallHistory;
  readonly facts: RunFacts;
  /** The kinds of the faults that were injected. */
  readonly faults: ReadonlySet<string>;
  /** The names of the members' settings and knobs. */
  readonly settings: ReadonlySet<string>;
  /** Whether the segments of some member's WAL are not numbered consecutively. */
  readonly hasWalGap: boolean;
  /** The times at which a new member started as one of two voters. */
  readonly secondVoterStartsNs: readonly number[];
  /** The periods in which some member waited for the response to a snapshot. */
  readonly snapshotWaits: readonly { readonly fromNs: number; readonly toNs: number }[];
  /** The times at which a leader failed to revoke an expired lease. */
  readonly failedRevokesNs: readonly number[];
  /** The events that some member's defragmentation overlapped with. */
  readonly duringDefragmentation: ReadonlySet<'crash' | 'snapshot'>;
}

/** A bug of upstream etcd. */
export interface KnownIssue {
  /** The value of `--bug`. It has the number of etcd's issue, if there is one. */
  readonly id: `etcd-${string}`;
  readonly title: string;
  /** By minor version: the first patch release that has the bug, and the first that has the fix. */
  readonly releases: Readonly<Record<number, readonly [first: number, fixed: number]>>;
  /** The bug needs this condition. */
  readonly trigger?: IssueTrigger;
  /** Whether it makes members diverge, after which almost any property can be violated (default false). */
  readonly diverges?: true;
  /** Whether a member exits, and so keeps the cluster from recovering (default false). */
  readonly panics?: true;
  /** Whether a violation is a symptom of the bug, in a run that had its trigger. */
  matches(violation: Violation, run: RunEvidence): boolean;
}

/** A range of releases whose last one is affected too. */
const unfixed = [0, Infinity] as const;
const everywhere = { 5: unfixed, 6: unfixed, 7: unfixed };

/**
 * Whether a violation can follow from members that have different data. The history of a user's program has
 * some of the same properties, but other operations.
 */
function isDivergence({ id, operations: [first] }: Violation, { history }: RunEvidence): boolean {
  return (
    /^(?:(?:history|store|session|watch|lease|auth)\/|etcd\/(?:hash-kv|convergence|txn-atomicity)$)/.test(
      id,
    ) &&
    (first === undefined || [...history.calls, ...history.authCalls].some((call) => call.id === first))
  );
}

/** Whether a member ended with this error. The text is etcd's own. */
const isPanic = ({ messageId, fields: { text } }: Violation, error: RegExp): boolean =>
  messageId === 'etcd/panic' && typeof text === 'string' && error.test(text);

/** Returns the id of a violation's watch, and the revision that was wrong or missing. */
const dataOf = (violation: Violation): { readonly watch?: number; readonly revision?: number } =>
  (violation as EtcdViolation).data ?? {};

const watchOf = (violation: Violation, { history }: RunEvidence): RecordedWatch | undefined =>
  history.watches.find(({ id }) => id === dataOf(violation).watch);

/** Returns the kinds of the requests that a violation cites, in its order. */
const requestsOf = ({ operations }: Violation, { history }: RunEvidence): (string | undefined)[] =>
  operations.map((cited) => history.calls.find(({ id }) => id === cited)?.request.kind);

/** Whether a watch has missed an event, whose revision relates like this to that of some compaction. */
function isMissed(
  violation: Violation,
  run: RunEvidence,
  relates: (revision: number, compacted: number) => boolean,
): boolean {
  const revision = Number(dataOf(violation).revision ?? violation.fields['revision']);
  return (
    /\/(?:skipped-change|early-progress|partial-revision|wrong-event|silent-watch)$/.test(
      violation.messageId,
    ) &&
    violation.id !== 'watch/bookmarkable' &&
    run.history.calls.some(
      ({ request, outcome }) =>
        request.kind === 'compact' &&
        outcome?.status !== 'fail' &&
        relates(revision, request.compact.revision),
    )
  );
}

const lacksSnapshotFile = /^failed to recover v3 backend from snapshot: failed to find/;

/** Whether a renewal or a request for a lease's TTL has not found a lease that exists. */
const missesLease = (violation: Violation, run: RunEvidence): boolean =>
  violation.id === 'lease/no-early-expiry' &&
  /^lease_(?:keep_alive|time_to_live)$/.test(requestsOf(violation, run)[1] ?? '');

const isAt = (revision: number, compacted: number): boolean => revision === compacted;

/** If a violation matches several, the first counts. */
export const knownIssues: readonly KnownIssue[] = [
  {
    id: 'etcd-18055',
    title: 'A member panics if it receives two snapshots in a short time',
    releases: everywhere,
    panics: true,
    matches: (violation) => isPanic(violation, /^failed to open snapshot backend: failed to find database/),
  },
  {
    id: 'etcd-14382',
    title: 'A member cannot restart after a snapshot that follows requests for the alarms',
    releases: { 5: [3, 5] },
    trigger: 'flood',
    panics: true,
    matches: (violation) => isPanic(violation, lacksSnapshotFile),
  },
  {
    id: 'etcd-22340',
    title: 'A power loss removes the file of a received snapshot',
    releases: { 5: [0, 35], 6: [0, 15], 7: [0, 2] },
    panics: true,
    matches: (violation, { facts }) => facts.crashes > 0 && isPanic(violation, lacksSnapshotFile),
  },
  {
    id: 'etcd-purge-gap',
    title: 'A member cannot start if a power loss undoes only a part of a purge of its WAL',
    releases: everywhere,
    panics: true,
    matches: (violation, { hasWalGap }) => hasWalGap && isPanic(violation, /crc mismatch$/),
  },
  {
    id: 'etcd-early-renewal',
    title: 'A leader with a slow disk does not find a new lease',
    releases: everywhere,
    matches: (violation, run) => run.settings.has('messageBytesMax') && missesLease(violation, run),
  },
  {
    id: 'etcd-short-renewal',
    title: 'A renewal that races with a checkpoint lasts less than its TTL',
    releases: everywhere,
    matches: ({ id }, { settings }) =>
      /^lease\/(?:renewal-holds|holder-keeps-lease)$/.test(id) && settings.has('leaseCheckpointMs'),
  },
  {
    id: 'etcd-13675',
    title: 'A leader renews a lease before it has applied the grant',
    releases: { 5: [0, 3] },
    matches: missesLease,
  },
  {
    id: 'etcd-15247',
    title: 'A deposed leader whose disk has stalled revokes leases',
    releases: { 5: [0, 13] },
    trigger: 'diskStall',
    matches: ({ id }) => id.startsWith('lease/'),
  },
  {
    id: 'etcd-lease-permissions',
    title: 'Requests for leases, alarms and compactions are not checked for permissions',
    releases: { 5: [0, 28], 6: [0, 9] },
    trigger: 'uncheckedRequest',
    matches: ({ id }) => id.startsWith('auth/'),
  },
  {
    id: 'etcd-txn-permissions',
    title: 'Parts of a txn are not checked for permissions (CVE-2026-33343 and its sequel)',
    releases: { 5: [0, 30], 6: [0, 11] },
    trigger: 'uncheckedTxn',
    matches: ({ id }) => id.startsWith('auth/'),
  },
  {
    id: 'etcd-watch-permissions',
    title: 'A watch without an end is checked only for its first key (GHSA-xg4h-6gfc-h4m8)',
    releases: { 5: [0, 33], 6: [0, 14], 7: [0, 1] },
    trigger: 'openWatch',
    matches: ({ id }) => id.startsWith('auth/'),
  },
  {
    id: 'etcd-20709',
    title: 'A watch from a negative revision is accepted',
    releases: { 5: [0, 24], 6: [0, 6] },
    matches: (violation, run) => (watchOf(violation, run)?.request.start_revision ?? 0) < 0,
  },
  {
    id: 'etcd-late-confirmation',
    title: 'The confirmation of a watch has a revision after its first event',
    releases: { 5: [22, Infinity], 6: [2, Infinity], 7: unfixed },
    matches(violation, run) {
      const watch = violation.messageId === 'watch/before-start' ? watchOf(violation, run) : undefined;
      return watch !== undefined && startRevisionOf(watch.request) === 0;
    },
  },
  {
    id: 'etcd-18385',
    title: 'A second voter takes 7 s to join',
    releases: everywhere,
    // The first member steps down meanwhile. So an election of up to 4 s follows, and then the last request.
    matches: ({ id, atNs }, { secondVoterStartsNs }) =>
      id === 'etcd/prompt-responses' &&
      secondVoterStartsNs.some((startNs) => Math.abs(atNs - startNs) < 13 * nsPerSecond),
  },
  {
    id: 'etcd-needless-cancel',
    title: 'A snapshot cancels an idle watch that has missed nothing',
    releases: everywhere,
    matches: ({ messageId }, { facts }) =>
      messageId === 'watch/needless-cancel' && facts.snapshotsInstalled > 0,
  },
  {
    id: 'etcd-22209',
    title: 'A keys-only range omits leases',
    releases: { 7: unfixed },
    trigger: 'keysOnlyLease',
    matches: ({ id }) => id === 'store/linearizability',
  },
  {
    id: 'etcd-stale-applied-index',
    title: 'A snapshot does not advance the applied index',
    releases: everywhere,
    trigger: 'indexAfterSnapshot',
    matches: ({ id }) => id === 'etcd/convergence',
  },
  {
    id: 'etcd-lost-snapshot',
    title: 'A follower that loses power while it receives a snapshot is left behind for 30 s',
    releases: everywhere,
    matches: ({ id, atNs }, { snapshotWaits, facts }) =>
      /^etcd\/(?:progress|convergence)$/.test(id) &&
      facts.crashes > 0 &&
      snapshotWaits.some(
        ({ fromNs, toNs }) =>
          Math.min(toNs, atNs) - fromNs > 10 * nsPerSecond && atNs - toNs < 30 * nsPerSecond,
      ),
  },
  {
    id: 'etcd-slow-revoke',
    title: 'A failed revocation of an expired lease is retried only after 7 s',
    releases: everywhere,
    // A failpoint may delay the retry's apply by a few more seconds.
    matches: ({ id, atNs }, { failedRevokesNs }) =>
      id === 'lease/holder-sees-expiry' &&
      failedRevokesNs.some((failedNs) => failedNs < atNs && atNs - failedNs < 11 * nsPerSecond),
  },
  {
    id: 'etcd-zero-compaction',
    title: 'A compaction to revision 0 freezes the hash',
    releases: { 5: [5, Infinity], 6: unfixed, 7: unfixed },
    trigger: 'compactionAtZero',
    matches: ({ id }) => id === 'etcd/progress',
  },
  {
    id: 'etcd-15220',
    title: 'A progress notification overtakes events',
    releases: { 5: [0, 8] },
    trigger: 'progressRequest',
    matches: ({ messageId }) => /^watch\/(?:early-progress|event-after-progress)$/.test(messageId),
  },
  {
    id: 'etcd-early-progress',
    title: 'Progress overtakes the events of a new watch',
    releases: everywhere,
    trigger: 'earlyProgress',
    matches: ({ messageId }) => messageId === 'watch/early-progress',
  },
  {
    id: 'etcd-18089',
    title: 'A watch misses a delete at the compacted revision',
    releases: { 5: [0, 16] },
    matches: (violation, run) => isMissed(violation, run, isAt),
  },
  {
    id: 'etcd-19179',
    title: 'A watch misses a delete at the compacted revision after a restart',
    releases: { 5: [0, 18] },
    trigger: 'smallCompactionBatch',
    matches: (violation, run) => run.facts.crashes > 0 && isMissed(violation, run, isAt),
  },
  {
    id: 'etcd-17529',
    title: 'A slow watch misses compacted events',
    releases: { 5: [0, 13] },
    matches: (violation, run) => isMissed(violation, run, (revision, compacted) => revision < compacted),
  },
  {
    id: 'etcd-15271',
    title: 'A watch goes back in time after a snapshot',
    releases: { 5: [0, 8] },
    trigger: 'smallCatchUp',
    matches: (violation, run) =>
      run.facts.snapshotsInstalled > 0 &&
      /^watch\/(?:ordered|unique)$/.test(violation.id) &&
      watchOf(violation, run)?.isResumed !== true,
  },
  {
    id: 'etcd-20221',
    title: 'A watch on a future revision receives earlier events or progress',
    releases: { 5: [0, 22], 6: [0, 2] },
    // A watch that resumes on a lagging member is on a future revision there.
    matches: ({ id, messageId }) =>
      /^(?:watch\/(?:start-revision|ordered|unique)|client\/watch-resumption)$/.test(id) ||
      /^watch\/(?:progress-regressed|event-after-progress)$/.test(messageId),
  },
  {
    id: 'etcd-18667',
    title: 'A txn whose read fails is applied by the other members',
    releases: { 5: unfixed, 6: unfixed },
    trigger: 'failingTxnRead',
    diverges: true,
    matches: isDivergence,
  },
  {
    id: 'etcd-14571',
    title: 'A member denies permitted requests after a snapshot',
    releases: { 5: [5, 6] },
    trigger: 'smallCatchUp',
    diverges: true,
    matches: (violation, run) =>
      run.facts.snapshotsInstalled > 0 &&
      run.history.authCalls.some(({ request }) => request.kind === 'auth_enable') &&
      isDivergence(violation, run),
  },
  {
    id: 'etcd-14685',
    title: 'A crash during a defragmentation applies entries twice',
    releases: { 5: [0, 6] },
    trigger: 'defragmentation',
    diverges: true,
    matches: (violation, run) => run.duringDefragmentation.has('crash') && isDivergence(violation, run),
  },
  {
    id: 'etcd-20271',
    title: 'A defragmentation replaces the database of a snapshot',
    releases: { 5: [0, 23], 6: [0, 5] },
    trigger: 'defragmentation',
    diverges: true,
    panics: true,
    matches: (violation, run) =>
      run.duringDefragmentation.has('snapshot') &&
      (violation.id === 'etcd/no-panic' || isDivergence(violation, run)),
  },
  {
    id: 'etcd-17780',
    title: 'A crash during a compaction lowers the revision',
    releases: { 5: [0, 14] },
    trigger: 'smallCompactionBatch',
    diverges: true,
    matches: (violation, run) => run.facts.crashes > 0 && isDivergence(violation, run),
  },
  {
    id: 'etcd-14370',
    title: 'A single member loses an acknowledged write in a crash',
    releases: { 5: [0, 5] },
    trigger: 'soleVoterCrash',
    diverges: true,
    matches: isDivergence,
  },
  {
    id: 'etcd-13766',
    title: 'A member skips an entry after a crash',
    releases: { 5: [0, 3] },
    trigger: 'stall',
    diverges: true,
    matches: (violation, run) => run.facts.crashes > 0 && isDivergence(violation, run),
  },
  {
    id: 'etcd-20418',
    title: 'A paused leader serves a stale read',
    releases: { 5: [0, 28], 6: [0, 9] },
    matches: (violation, run) =>
      /^(?:history|store)\//.test(violation.id) &&
      run.faults.has('pause') &&
      requestsOf(violation, run)[0] === 'range',
  },
];

const newestMinor = 7;

/** Whether a release has the bug. A minor version after the newest is like its last release. */
export function affects(
  { releases }: KnownIssue,
  { minor, patch }: { minor: number; patch: number },
): boolean {
  const [first = 0, fixed = 0] = releases[Math.min(minor, newestMinor)] ?? [];
  return minor > newestMinor ? fixed === Infinity : patch >= first && patch < fixed;
}
