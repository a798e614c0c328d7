import type { ClientRequest } from '../../core/api/rpcs.ts';
import { nodeId } from '../../core/base/ids.ts';
import { bytes, endOfKeys, prefixRange } from '../../core/client/keys.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { checkSpaceAlarm, noSpace } from '../workloads/space.ts';
import { atEnd } from '../workloads/goals.ts';
import { sometimesInTxn } from '../workloads/related_requests.ts';
import { hasLogged } from '../workloads/client_logs.ts';

const prefix = 'big/';

const quotaWindDownMs = 20_000;

/** The first client frees space when the quota is reached. The others fill the database. */
const quotaLoad: Workload = (client) => (client.number === 1 ? makeRoom(client) : fill(client));

function* fill(client: WorkloadClient): Script {
  const { etcd, random } = client;
  let refused = false;
  for (let count = 1; !client.over; count++) {
    yield* client.sleep(random.between(10, 60));
    const key = bytes(`${prefix}c${client.number}.${random.below(20)}`);
    const value = bytes(`${client.number}.${count}.${'x'.repeat(4000)}`);
    const put = yield* etcd.call(sometimesInTxn(random, { kind: 'put', put: { key, value } }));
    if (put.status === 'ok') {
      if (refused) client.log('room', {});
      refused = false;
      continue;
    }
    if (put.message !== noSpace) continue;
    refused = true;
    client.log('full', {});
    if (random.chance(1, 4)) yield* etcd.leaseGrant(1);
    // Reads and deletes still work when the database is full.
    const got = yield* etcd.get(key);
    const deleted = yield* etcd.delete(key);
    if (got.status === 'ok' && deleted.status === 'ok') client.log('deleted', {});
    yield* client.sleep(200);
  }
}

/**
 * Whenever a NOSPACE alarm is active, follows an operator's procedure to free space: delete, compact,
 * defragment every member, and disarm the alarm.
 */
function* makeRoom(client: WorkloadClient): Script {
  const { etcd } = client;
  for (let quiet = 0; ;) {
    yield* client.sleep(500);
    const listed = yield* etcd.call({ kind: 'alarm', alarm: { action: 'GET' } });
    const alarms =
      listed.status === 'ok' && listed.response.kind === 'alarm' ? listed.response.alarm.alarms : null;
    if (alarms !== null && alarms.length > 0) client.log('alarm', {});
    if (alarms === null || (alarms.length === 0 && !client.over)) continue;
    if (!(yield* empty(client))) continue;
    for (const { memberID, alarm } of alarms) {
      const disarm: ClientRequest = { kind: 'alarm', alarm: { action: 'DEACTIVATE', memberID, alarm } };
      yield* etcd.call(disarm);
    }
    // Stop only after five checks in a row without an alarm, because a lagging member may still apply a write
    // that exceeds the quota and raise an alarm late.
    quiet = client.over && alarms.length === 0 ? quiet + 1 : 0;
    if (quiet === 5) return;
  }
}

function* empty({ etcd, members }: WorkloadClient): Script<boolean> {
  const deleted = yield* etcd.call({ kind: 'delete_range', delete_range: prefixRange(bytes(prefix)) });
  if (deleted.status !== 'ok') return false;
  const now = yield* etcd.get(endOfKeys, { count_only: true });
  if (now.status !== 'ok') return false;
  // This fails harmlessly if there is no new revision since the last compaction.
  yield* etcd.compact(now.response.header.revision, true);
  for (let member = 1; member <= members; member++) {
    yield* etcd.defragment(nodeId(member));
  }
  return true;
}

export const quota: EtcdScenario = {
  name: 'quota',
  subject: subjects.compaction,
  description:
    'Writers fill the members’ databases to their quotas. An operator then deletes, compacts, defragments and disarms the alarm, while members crash.',
  machines: {
    etcd: etcd({
      members: 3,
      needs: ['defragment'],
      quotaBytes: 700 * 1024,
      snapshotCount: 200,
      catchUpEntries: 20,
    }),
  },
  clients: 4,
  durationMs: 20_000,
  workload: quotaLoad,
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(1000, 4000);
      const member = nemesis.random.pick(nemesis.members);
      if (nemesis.random.chance(1, 3)) {
        const site = nemesis.random.pick([
          'defragBeforeCopy',
          'defragBeforeRename',
          'beforeCommit',
          'afterCommit',
        ] as const);
        nemesis.failpoint(member, site, nemesis.random.below(2));
        yield* nemesis.until(() => !nemesis.isUp(member), 1500);
      } else nemesis.crash(member);
      yield* nemesis.sleepBetween(50, 1000);
      nemesis.restart(member);
    }
  },
  windDownMs: quotaWindDownMs,
  check: checkSpaceAlarm,
  sometimes: {
    'the database was full': atEnd(hasLogged('full')),
    'a full database still served reads and deletes': atEnd(hasLogged('deleted')),
    'a write succeeded after the alarm was disarmed': atEnd(hasLogged('room')),
  },
};
