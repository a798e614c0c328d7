/**
 * The last step of the recovery phase for detcd's own etcd: all members must reach the same state, and every
 * watch must receive its events. It reads the members' memory.
 */
import type { Member } from '../../../../core/server/member.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import type { RecordedWatch } from '../clients/call_history.ts';
import { firstKeyOf, inRange } from '../checkers/history/etcd_history.ts';
import type { Cluster } from './cluster.ts';
import { unreadableIn } from '../invariants/ordering_invariants.ts';
import { type CatchUpGoal, describeSilentWatch, receivedRevision } from '../cluster/recovery.ts';
import type { RecoveryScript } from '../../../run/recovery/goals.ts';
import { waitAtMost } from '../../../run/recovery/steps.ts';

/** Waits for the members to converge. Returns null if they do, and otherwise the difference. */
export function* converge(cluster: Cluster, catchUp: CatchUpGoal): RecoveryScript<StructuredMessage | null> {
  const difference = (): StructuredMessage | null =>
    cluster.disagreement(cluster.copies.lostMembers()) ?? laggingWatchers(cluster);
  yield catchUp({ isMet: () => difference() === null }, () => watchLag(cluster));
  const diverged = difference() ?? differentHashes(cluster) ?? (yield* silentWatch(cluster, catchUp));
  if (diverged === null) auditAll(cluster);
  return diverged;
}

interface RunningMember {
  readonly number: number;
  readonly member: Member;
}

function runningMembers({ processes, members }: Cluster): RunningMember[] {
  return processes.flatMap(({ number, member }) =>
    member === null || !members.includes(number) ? [] : [{ number, member }],
  );
}

function auditAll(cluster: Cluster): void {
  const { audit } = cluster.clusterState.invariants;
  for (const { member, disk, config, tokenHolders } of cluster.processes) {
    if (member === null || disk.faultsHit > 0 || !cluster.members.includes(config.id)) continue;
    audit.checkAll(member, config, tokenHolders);
    audit.checkLog(config.id, disk);
  }
  cluster.traceViolations();
}

/**
 * Returns null if every watcher on every member has caught up (etcd: Watch API, reliable). Otherwise names
 * the member whose watchers lag.
 */
export function laggingWatchers(cluster: Cluster): StructuredMessage | null {
  for (const { number, member } of runningMembers(cluster)) {
    const watches = member.state?.watches;
    const count = watches === undefined ? 0 : watches.unsyncedCount + watches.victimCount;
    if (count > 0)
      return msg(
        'convergence/lagging-watchers',
        '{watchers} of {member} did not catch up to the latest revision',
        {
          member: `n${number}`,
          watchers:
            count === 1
              ? msg('convergence/one-watcher', 'a watcher')
              : msg('convergence/watchers', '{count} watchers', { count }),
        },
      );
  }
  return null;
}

/** Counts the revisions that watchers are behind. With some knobs, they catch up by only one per second. */
function watchLag({ processes }: Cluster): number {
  let behind = 0;
  for (const { member } of processes)
    for (const { state, minRevision } of member?.state?.watches.watchers() ?? [])
      if (state !== 'synced') behind += Math.max(1, (member?.store?.currentRevision ?? 0) + 2 - minRevision);
  return behind;
}

/** How often to poll whether all watches have received their events. */
const watchPollMs = 100;

/**
 * Waits for every open watch to receive the last change in its range (etcd: Watch API, reliable). Returns
 * null if all do so in time. Otherwise returns a message that names a watch that did not.
 */
function* silentWatch(cluster: Cluster, catchUp: CatchUpGoal): RecoveryScript<StructuredMessage | null> {
  const silent = (): RecordedWatch | undefined =>
    cluster.clients
      .flatMap(({ openWatches }) => openWatches)
      .find((watch) => missingRevision(cluster, watch) > 0);
  let watch = silent();
  function* probe(): RecoveryScript<void> {
    yield waitAtMost(watchPollMs);
    watch = silent();
  }
  yield catchUp({ isMet: () => watch === undefined, probe }, () => watchLag(cluster));
  return watch === undefined ? null : describeSilentWatch(watch, missingRevision(cluster, watch));
}

/**
 * Returns the last revision at which the watch should have received an event but did not, or 0 if it has
 * missed none.
 */
function missingRevision(cluster: Cluster, watch: RecordedWatch): number {
  const store = runningMembers(cluster)[0]?.member.store;
  const received = receivedRevision(watch);
  if (store === null || store === undefined || received === null) return 0;
  const { request } = watch;
  const from = firstKeyOf(request);
  const { range_end, filters = [] } = request;
  let missing = 0;
  store.visitChanges(
    Math.max(received + 1, store.compactRevision, 1),
    store.currentRevision + 1,
    (change) => {
      const isWanted = !filters.includes(change.tombstone ? 'NODELETE' : 'NOPUT');
      if (isWanted && inRange(change.kv.key, from, range_end)) missing = change.revision.main;
      return true;
    },
  );
  return missing;
}

/**
 * Returns null if all members have the same HashKV and no compaction removed readable data. Otherwise
 * describes the problem. Unlike the state digest, which tracks applied entries, this hashes the stored bytes.
 */
export function differentHashes(cluster: Cluster): StructuredMessage | null {
  const { invariants } = cluster.clusterState;
  const { local } = invariants;
  const known = invariants.violations.length;
  for (const { number, member } of runningMembers(cluster)) {
    const { store } = member;
    if (store === null) continue;
    const planned = local.plannedRevisions(number).map((revision) => store.hashKv(revision));
    local.onCompaction(number, true, [...planned, store.hashKv()]);
    const revision = store.finishedCompactRevision;
    if (member.state !== null)
      invariants.ordering.onCompacted(number, revision, unreadableIn(member.state.backend, revision));
  }
  return invariants.violations[known]?.description ?? null;
}
