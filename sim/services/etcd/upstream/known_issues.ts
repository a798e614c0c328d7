/**
 * The known bugs of upstream etcd, by release. docs/reference/upstream-findings.md describes them, and
 * issue_filter.ts applies them to a run.
 *
 * A run avoids an issue's trigger if it can. A trigger excuses nothing: only a matcher does, which recognizes
 * the issue by its cause. An issue with neither fails a run like a new bug. Each range of releases comes from
 * the source of the first release that has the fix.
 */
import * as causes from './causes.ts';

/** The conditions that a run can avoid, each with what the run then does without. */
export const triggers = {
  stall: 'preemptions and sleeping failpoints',
  soleVoterCrash: 'crashes and disk errors of the only voter',
  diskStall: 'disk stalls',
  flood: 'floods of proposals',
  smallCatchUp: 'the setting catchUpEntries, and thus snapshots from the leader',
  smallCompactionBatch: 'the setting compactionBatchLimit',
  defragmentation: 'defragmentations',
  progressRequest: 'progress requests',
  earlyProgress: 'progress responses that may be older than a watch',
  negativeWatch: 'watches from a negative revision',
  futureWatch: 'what a member sends to a watch before it reaches its start',
  lostSnapshot: 'the wait for a lost snapshot in the recovery phase',
  failingTxnRead: 'txns with a write and a read that can fail',
  uncheckedRequest: 'the requests of users for leases, alarms and compactions',
  uncheckedTxn: 'txns of users that nest txns, or put with a lease or prev_kv',
  openWatch: 'the open ends of the ranges that users watch',
  unknownAlarmAction: 'alarm requests with an unknown action',
  unknownSortTarget: 'ranges with an unknown sort target',
  secondAlarmType: 'the activation of a second type of alarm',
  repeatedGrant: 'changed grants, and the check for duplicate ones, among ranges with one key',
  compactionAtZero: 'compactions to revision 0',
  indexAfterSnapshot: 'the check of the applied index right after a snapshot',
  keysOnlyLease: 'the check of leases in keys-only ranges',
  missedDuplicate: 'the check for duplicate keys in nested txns and open-ended deletes',
  earlyToken: 'the check that other members accept a new token at once',
  unlistedRole: 'the check that roles from the byte 0xff on are listed',
} as const;

/** A key of `triggers`. */
export type IssueTrigger = keyof typeof triggers;

/** A bug of upstream etcd. */
export interface KnownIssue {
  /** The value of `--bug`. It has the number of etcd's issue, if there is one. */
  readonly id: `etcd-${string}`;
  readonly title: string;
  /** By minor version: the first patch release that has the bug, and the first that has the fix. */
  readonly releases: Readonly<Record<number, readonly [first: number, fixed: number]>>;
  /** The bug needs this condition. */
  readonly trigger?: IssueTrigger;
  /** Recognizes a violation that the bug has caused. It needs a positive and a negative test. */
  readonly matches?: causes.Matcher;
}

/** A range of releases whose last one is affected too. */
const unfixed = [0, Infinity] as const;
const everywhere = { 5: unfixed, 6: unfixed, 7: unfixed };

/** If a violation matches several, the first counts. */
export const knownIssues: readonly KnownIssue[] = [
  {
    id: 'etcd-18055',
    title: 'A member panics if it receives two snapshots in a short time',
    releases: everywhere,
    matches: causes.supersededSnapshot,
  },
  {
    id: 'etcd-14110',
    title: 'A member panics if a client abandons a read-only txn',
    releases: { 5: [0, 5] },
    matches: causes.canceledTxn,
  },
  {
    id: 'etcd-14382',
    title: 'A member cannot restart after a snapshot that follows requests for the alarms',
    releases: { 5: [3, 5] },
    trigger: 'flood',
  },
  {
    id: 'etcd-22340',
    title: 'A power loss removes the file of a received snapshot',
    releases: { 5: [0, 35], 6: [0, 15], 7: [0, 2] },
    matches: causes.unsyncedSnapshot,
  },
  {
    id: 'etcd-purge-gap',
    title: 'A member cannot start if a power loss undoes only a part of a purge of its WAL',
    releases: everywhere,
    matches: causes.partlyUndonePurge,
  },
  {
    id: 'etcd-early-renewal',
    title: 'A leader with a slow disk does not find a new lease',
    releases: everywhere,
    matches: causes.unappliedGrant({ needsBacklog: true }),
  },
  {
    id: 'etcd-short-renewal',
    title: 'A renewal that races with a checkpoint lasts less than its TTL',
    releases: everywhere,
    matches: causes.checkpointDuringRenewal,
  },
  {
    id: 'etcd-revoked-renewal',
    title: 'A renewal succeeds although its lease expired while it cleared a checkpoint',
    releases: everywhere,
    matches: causes.expiryDuringRenewal,
  },
  {
    id: 'etcd-13675',
    title: 'A leader renews a lease before it has applied the grant',
    releases: { 5: [0, 3] },
    matches: causes.unappliedGrant({ needsBacklog: false }),
  },
  {
    id: 'etcd-15247',
    title: 'A deposed leader whose disk has stalled revokes leases',
    releases: { 5: [0, 13] },
    trigger: 'diskStall',
    // A slow sync or a sleeping failpoint can stall it too.
    matches: causes.revokeByStalledLeader,
  },
  {
    id: 'etcd-lease-permissions',
    title: 'Requests for leases, alarms, compactions and the member list need no permission',
    releases: { 5: [0, 28], 6: [0, 9] },
    trigger: 'uncheckedRequest',
    matches: causes.openRpc,
  },
  {
    id: 'etcd-txn-permissions',
    title: 'Parts of a txn are not checked for permissions (CVE-2026-33343 and its sequel)',
    releases: { 5: [0, 30], 6: [0, 11] },
    trigger: 'uncheckedTxn',
  },
  {
    id: 'etcd-watch-permissions',
    title: 'A watch without an end is checked only for its first key (GHSA-xg4h-6gfc-h4m8)',
    releases: { 5: [0, 33], 6: [0, 14], 7: [0, 1] },
    trigger: 'openWatch',
  },
  {
    id: 'etcd-alarm-action',
    title: 'An alarm request with an unknown action crashes the member',
    releases: everywhere,
    trigger: 'unknownAlarmAction',
  },
  {
    id: 'etcd-sort-target',
    title: 'A range with an unknown sort target crashes the member',
    releases: { 5: unfixed },
    trigger: 'unknownSortTarget',
  },
  {
    id: 'etcd-second-alarm',
    title: 'Raising or disarming one type of alarm stops the enforcement of the other',
    releases: { 5: unfixed },
    trigger: 'secondAlarmType',
  },
  {
    id: 'etcd-repeated-grant',
    title: 'A grant does not replace a permission if the role has another one with the same key',
    releases: everywhere,
    trigger: 'repeatedGrant',
  },
  {
    id: 'etcd-20709',
    title: 'A watch from a negative revision is accepted, and makes others miss events',
    releases: { 5: [0, 24], 6: [0, 6] },
    trigger: 'negativeWatch',
  },
  {
    id: 'etcd-late-confirmation',
    title: 'The confirmation of a watch has a revision after its first event',
    releases: { 5: [22, Infinity], 6: [2, Infinity], 7: unfixed },
    matches: causes.writeDuringCreation,
  },
  {
    id: 'etcd-18385',
    title: 'A second voter takes 7 s to join',
    releases: everywhere,
    matches: causes.blockedJoin,
  },
  {
    id: 'etcd-needless-cancel',
    title: 'A snapshot cancels an idle watch that has missed nothing',
    releases: everywhere,
    matches: causes.snapshotUnderIdleWatch,
  },
  {
    id: 'etcd-22209',
    title: 'A keys-only range omits leases',
    releases: { 7: unfixed },
    trigger: 'keysOnlyLease',
  },
  {
    id: 'etcd-16380',
    title: 'A txn can write a key twice, through a nested txn or an open-ended delete',
    releases: everywhere,
    trigger: 'missedDuplicate',
  },
  {
    id: 'etcd-early-token',
    title: 'A member that has not applied a sign-in yet rejects its token',
    releases: everywhere,
    trigger: 'earlyToken',
  },
  {
    id: 'etcd-unlisted-role',
    title: 'A role whose name starts with the byte 0xff is not listed',
    releases: everywhere,
    trigger: 'unlistedRole',
  },
  {
    id: 'etcd-stale-applied-index',
    title: 'A snapshot does not advance the applied index',
    releases: everywhere,
    trigger: 'indexAfterSnapshot',
  },
  {
    id: 'etcd-lost-snapshot',
    title: 'A follower that loses power while it receives a snapshot is left behind for 30 s',
    releases: everywhere,
    trigger: 'lostSnapshot',
  },
  {
    id: 'etcd-slow-revoke',
    title: 'A failed revocation of an expired lease is retried only after 7 s',
    releases: everywhere,
    matches: causes.droppedRevoke,
  },
  {
    id: 'etcd-zero-compaction',
    title: 'A compaction to revision 0 freezes the hash',
    releases: { 5: [5, Infinity], 6: unfixed, 7: unfixed },
    trigger: 'compactionAtZero',
  },
  {
    id: 'etcd-15220',
    title: 'A progress notification overtakes events',
    releases: { 5: [0, 8] },
    trigger: 'progressRequest',
  },
  {
    id: 'etcd-early-progress',
    title: 'Progress overtakes the events of a new watch',
    releases: everywhere,
    trigger: 'earlyProgress',
  },
  {
    id: 'etcd-18089',
    title: 'A watch misses a delete at the compacted revision',
    releases: { 5: [0, 16] },
    matches: causes.compactedTombstone,
  },
  {
    id: 'etcd-19179',
    title: 'A watch misses a delete at the compacted revision after a restart',
    releases: { 5: [0, 18] },
    trigger: 'smallCompactionBatch',
  },
  {
    id: 'etcd-17529',
    title: 'A slow watch misses compacted events',
    releases: { 5: [0, 13] },
    matches: causes.overtakenWatch,
  },
  {
    id: 'etcd-15271',
    title: 'A watch goes back in time after a snapshot',
    releases: { 5: [0, 8] },
    trigger: 'smallCatchUp',
  },
  {
    id: 'etcd-20221',
    title: 'A watch on a future revision receives earlier events or progress',
    releases: { 5: [0, 22], 6: [0, 2] },
    trigger: 'futureWatch',
    matches: causes.snapshotsUnderFutureWatch,
  },
  {
    id: 'etcd-18667',
    title: 'A txn whose read fails is applied by the other members',
    releases: { 5: unfixed, 6: unfixed },
    trigger: 'failingTxnRead',
  },
  {
    id: 'etcd-14571',
    title: 'A member denies permitted requests after a snapshot',
    releases: { 5: [5, 6] },
    trigger: 'smallCatchUp',
  },
  {
    id: 'etcd-14685',
    title: 'A crash during a defragmentation applies entries twice',
    releases: { 5: [0, 6] },
    trigger: 'defragmentation',
  },
  {
    id: 'etcd-20271',
    title: 'A defragmentation replaces the database of a snapshot',
    releases: { 5: [0, 23], 6: [0, 5] },
    trigger: 'defragmentation',
  },
  {
    id: 'etcd-17780',
    title: 'A crash during a compaction lowers the revision',
    releases: { 5: [0, 14] },
    trigger: 'smallCompactionBatch',
  },
  {
    id: 'etcd-14370',
    title: 'A single member loses an acknowledged write in a crash',
    releases: { 5: [0, 5] },
    trigger: 'soleVoterCrash',
  },
  {
    id: 'etcd-13766',
    title: 'A member skips an entry after a crash',
    releases: { 5: [0, 3] },
    trigger: 'stall',
  },
  {
    id: 'etcd-20418',
    title: 'A paused leader serves a stale read',
    releases: { 5: [0, 28], 6: [0, 9] },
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
