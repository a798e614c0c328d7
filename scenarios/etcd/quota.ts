import type { ClientRequest } from '../../core/api/rpcs.ts';
import { nodeId } from '../../core/base/ids.ts';
import { bytes, endOfKeys, prefixRange } from '../../core/client/keys.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { judgeAlarms, noSpace } from '../workloads/space.ts';
import { noted } from '../workloads/traffic.ts';

const prefix = 'big/';

const quotaWindDownMs = 20_000;

/** The first client makes room when there is none; the others write until there is none. */
const quotaLoad: Workload = (client) => (client.number === 1 ? makeRoom(client) : fill(client));

function* fill(client: WorkloadClient): Script {
  const { etcd, random } = client;
  let refused = false;
  for (let count = 1; !client.over; count++) {
    yield* client.sleep(random.between(10, 60));
    const key = bytes(`${prefix}c${client.number}.${random.below(20)}`);
    const put = yield* etcd.put(key, bytes(`${client.number}.${count}.${'x'.repeat(4000)}`));
    if (put.status === 'ok') {
      if (refused) client.note('room', {});
      refused = false;
      continue;
    }
    if (put.message !== noSpace) continue;
    refused = true;
    client.note('full', {});
    // What does not grow goes on: reading and deleting.
    const got = yield* etcd.get(key);
    const deleted = yield* etcd.delete(key);
    if (got.status === 'ok' && deleted.status === 'ok') client.note('deleted', {});
    yield* client.sleep(200);
  }
}

/** What a person does: deletes, compacts, defragments every member, and disarms the alarm. */
function* makeRoom(client: WorkloadClient): Script {
  const { etcd } = client;
  for (let quiet = 0; ;) {
    yield* client.sleep(500);
    const listed = yield* etcd.call({ kind: 'alarm', alarm: { action: 'GET' } });
    const alarms =
      listed.status === 'ok' && listed.response.kind === 'alarm' ? listed.response.alarm.alarms : null;
    if (alarms !== null && alarms.length > 0) client.note('alarm', {});
    if (alarms === null || (alarms.length === 0 && !client.over)) continue;
    if (!(yield* empty(client))) continue;
    for (const { memberID, alarm } of alarms) {
      const disarm: ClientRequest = { kind: 'alarm', alarm: { action: 'DEACTIVATE', memberID, alarm } };
      yield* etcd.call(disarm);
    }
    // A member that lags may still apply what does not fit, and raise its alarm.
    quiet = client.over && alarms.length === 0 ? quiet + 1 : 0;
    if (quiet === 5) return;
  }
}

function* empty({ etcd, members }: WorkloadClient): Script<boolean> {
  const deleted = yield* etcd.call({ kind: 'delete_range', delete_range: prefixRange(bytes(prefix)) });
  if (deleted.status !== 'ok') return false;
  const now = yield* etcd.get(endOfKeys, { count_only: true });
  if (now.status !== 'ok') return false;
  // Refused if nothing is new since the last time.
  yield* etcd.compact(now.response.header.revision, true);
  for (let member = 1; member <= members; member++) {
    yield* etcd.defragment(nodeId(member));
  }
  return true;
}

export const quota: EtcdScenario = {
  name: 'quota',
  description:
    'Writers fill the database until the quota stops them; then somebody deletes, compacts, defragments and disarms the alarm, while members crash.',
  machines: { etcd: etcd({ members: 3, quotaBytes: 700 * 1024, snapshotCount: 200, catchUpEntries: 20 }) },
  clients: 4,
  durationMs: 20_000,
  workload: quotaLoad,
  *nemesis(story) {
    yield* story.untilLeader();
    for (;;) {
      yield* story.sleepBetween(1000, 4000);
      const member = story.random.pick(story.members);
      if (story.random.chance(1, 3)) {
        const site = story.random.pick([
          'defragBeforeCopy',
          'defragBeforeRename',
          'beforeCommit',
          'afterCommit',
        ] as const);
        story.failpoint(member, site, story.random.below(2));
        yield* story.until(() => !story.isUp(member), 1500);
      } else story.crash(member);
      yield* story.sleepBetween(50, 1000);
      story.restart(member);
    }
  },
  windDownMs: quotaWindDownMs,
  check: judgeAlarms,
  sometimes: [
    noted('the database was full', 'full'),
    noted('a full database still answered and deleted', 'deleted'),
    noted('a write succeeded after the alarm was disarmed', 'room'),
  ],
};
