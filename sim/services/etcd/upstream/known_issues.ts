/**
 * The known bugs of upstream etcd's tested releases (releases.ts). causes.ts and the scripts in
 * test/external/upstream_reproductions explain them, and issue_filter.ts applies them to a run. Delete an
 * issue once all of the releases have its fix.
 *
 * A run avoids an issue's trigger if it can. A trigger excuses nothing: only a matcher does, which recognizes
 * the issue by its cause. An issue with neither fails a run like a new bug.
 *
 * The scripts that docs/reference/upstream-findings.md lists as already reported also show their bugs on
 * v3.7.5, except failed-txn and first-start. lost-rename is confirmed only on v3.6.18.
 */
import * as causes from './causes.ts';

/** The conditions that a run can avoid, each with what the run then does without. */
export const triggers = {
  earlyProgress: 'progress responses that may be older than a watch',
  lostSnapshot: 'the wait for a lost snapshot in the recovery phase',
  failingTxnRead: 'txns with a write and a read that can fail',
  unknownAlarmAction: 'alarm requests with an unknown action',
  unknownSortTarget: 'ranges with an unknown sort target',
  secondAlarmType: 'the activation of a second type of alarm',
  repeatedGrant: 'changed grants, and the check for duplicate ones, among ranges with one key',
  compactionAtZero: 'compactions to revision 0',
  emptyHash: 'the comparison of the hashes of a revision without keys',
  indexAfterSnapshot: 'the check of the applied index right after a snapshot',
  keysOnlyLease: 'the check of leases in keys-only ranges',
  missedDuplicate: 'the check for duplicate keys in nested txns and open-ended deletes',
  earlyToken: 'the check that other members accept a new token at once',
  unlistedRole: 'the check that roles from the byte 0xff on are listed',
  contestedPeerUrl: 'membership changes that could make an update fail on a duplicate peer URL',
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
  /** Whether it matches every later violation. Its run is then undecided. */
  readonly breaksAnything?: true;
}

/** A range of releases whose last one is affected too. */
const unfixed = [0, Infinity] as const;
const everywhere = { 5: unfixed, 6: unfixed, 7: unfixed };

/** The issue that loses acknowledged writes. */
export const lostRenameId = 'etcd-22498';

/** If a violation matches several, the first counts. */
export const knownIssues: readonly KnownIssue[] = [
  {
    id: 'etcd-18055',
    title: 'A member panics if it receives two snapshots in a short time',
    releases: everywhere,
    matches: causes.supersededSnapshot,
  },
  {
    id: 'etcd-closed-backend',
    title: 'A member panics if it checks for the root role while it installs a snapshot',
    releases: everywhere,
    matches: causes.readOfOldBackend,
  },
  {
    id: 'etcd-early-compaction',
    title: 'A member panics if an automatic compaction is due during its initial corruption check',
    releases: everywhere,
    matches: causes.compactionBeforeStart,
  },
  {
    // Reported as etcd#20426.
    id: 'etcd-early-snapshot',
    title: 'With its assertions on, a leader panics if it sends a snapshot soon after its own crash',
    releases: { 6: unfixed, 7: unfixed },
    matches: causes.snapshotBehindDatabase,
  },
  {
    // A purge does not sync the directory. POSIX allows the gap, but a journal such as ext4's prevents it.
    // The member exits with `walpb: crc mismatch`, until the segments before the gap are removed.
    id: 'etcd-purge-gap',
    title: 'A member cannot start if a power loss undoes only a part of a purge of its WAL',
    releases: everywhere,
    matches: causes.partlyUndonePurge,
  },
  {
    id: 'etcd-orphan-snapshot',
    title: 'A member cannot start after it has purged its last valid snapshot in favour of orphaned ones',
    releases: { 5: unfixed, 6: unfixed },
    matches: causes.purgedForOrphans,
  },
  {
    id: 'etcd-read-index-stall',
    title: 'Late ReadIndex responses block the Raft loop for up to 1 s each',
    releases: everywhere,
    matches: causes.lateReadStates,
  },
  {
    id: 'etcd-early-renewal',
    title: 'A leader with a slow disk does not find a new lease',
    releases: everywhere,
    matches: causes.unappliedGrant,
  },
  {
    id: 'etcd-short-renewal',
    title: 'A renewal that races with a checkpoint lasts less than its TTL',
    releases: everywhere,
    matches: causes.checkpointDuringRenewal,
  },
  {
    // It needs `LeaseCheckpoint`, like the next one. `lease-handovers` finds both on v3.6.18.
    id: 'etcd-transfer-renewal',
    title: 'A renewal during a leadership transfer lasts only as long as the last checkpoint',
    releases: everywhere,
    matches: causes.droppedClearing,
  },
  {
    id: 'etcd-revoked-renewal',
    title: 'A renewal succeeds although its lease expired while it cleared a checkpoint',
    releases: everywhere,
    matches: causes.expiryDuringRenewal,
  },
  {
    id: 'etcd-resumed-leader',
    title: 'A leader that resumes after a pause revokes leases that its successor has renewed',
    releases: everywhere,
    matches: causes.revokeAtResume,
  },
  {
    id: 'etcd-undisclosed-1',
    title: 'A known issue whose details are not published',
    releases: everywhere,
    matches: causes.undisclosed,
  },
  {
    // `whole-api` finds it. On 3.5, it also finds the next two.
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
    // Only the type that was raised last is enforced, and none once either is disarmed.
    id: 'etcd-second-alarm',
    title: 'Raising or disarming one type of alarm stops the enforcement of the other',
    releases: { 5: unfixed },
    trigger: 'secondAlarmType',
  },
  {
    // A grant is compared only with the role's first permission for that key. Found by reading the source.
    id: 'etcd-repeated-grant',
    title: 'A grant does not replace a permission if the role has another one with the same key',
    releases: everywhere,
    trigger: 'repeatedGrant',
  },
  {
    // A start does not validate the membership changes that it replays, but takes their URLs into memory.
    // `whole-api` finds it on v3.7.5.
    id: 'etcd-rejected-update',
    title: 'A member that restarts applies an update of peer URLs that the cluster has rejected',
    releases: { 7: unfixed },
    trigger: 'contestedPeerUrl',
  },
  {
    id: 'etcd-late-confirmation',
    title: 'The confirmation of a watch has a revision after its first event',
    releases: { 5: [22, Infinity], 6: [2, Infinity], 7: unfixed },
    matches: causes.writeDuringCreation,
  },
  {
    id: 'etcd-missing-prev-kv',
    title: 'The first events of a watch lack their prev_kv',
    releases: everywhere,
    matches: causes.eventBeforeOptions,
  },
  {
    id: 'etcd-18385',
    title: 'A second voter takes 7 s to join',
    releases: everywhere,
    matches: causes.blockedJoin,
  },
  {
    id: 'etcd-promotion-loop',
    title: 'A follower retries a promotion until its timeout if the leader has lost the token',
    releases: everywhere,
    matches: causes.retriedPromotion,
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
    // A design choice, which detcd's own etcd shares. A leader drops revocations during a transfer.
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
    // By the source, `CompactHashCheck` can then raise CORRUPT for a member that lags.
    id: 'etcd-empty-hash',
    title: 'The hash of a revision without keys changes with its compaction',
    releases: everywhere,
    trigger: 'emptyHash',
    matches: causes.emptyStoreMismatch,
  },
  {
    id: 'etcd-early-progress',
    title: 'Progress overtakes the events of a new watch',
    releases: everywhere,
    trigger: 'earlyProgress',
  },
  {
    id: 'etcd-18667',
    title: 'A txn whose read fails is applied by the other members',
    releases: { 5: unfixed, 6: unfixed },
    trigger: 'failingTxnRead',
  },
  {
    id: lostRenameId,
    title: 'A power loss just after a snapshot brings back the old database, with the new index',
    releases: everywhere,
    matches: causes.lostRename,
    breaksAnything: true,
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
