import { errors } from '../../core/api/errors.ts';
import { bytes } from '../../core/client/keys.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import { subjects } from '../listing/subjects.ts';
import { atEnd } from '../workloads/goals.ts';
import { clientLogs, hasLogged } from '../workloads/client_logs.ts';

const retentionMs = 2000;
/**
 * The time within which an old revision must be compacted once faults have stopped. It is several retention
 * periods, because a restarted member first records the current revision and waits a full period before it
 * compacts.
 */
const dueMs = 5 * retentionMs;

/**
 * Writes a key twice, then keeps reading the first write's revision until it is compacted. The scenario must
 * have no client that writes continuously: its writes would trigger later compactions, which would hide a
 * compaction that was skipped.
 */
function* probeRetention(client: WorkloadClient): Script {
  const { etcd } = client;
  const key = bytes(`c${client.number}`);
  for (let count = 1; !client.over; count++) {
    yield* client.sleep(client.random.between(50, 500));
    const calledNs = yield* etcd.now();
    const first = yield* etcd.put(key, bytes(`${count}a`));
    const second = yield* etcd.put(key, bytes(`${count}b`));
    if (first.status === 'ok' && second.status === 'ok')
      yield* untilCompacted(client, first.response.header.revision, calledNs);
  }
}

function* untilCompacted(client: WorkloadClient, revision: number, calledNs: number): Script {
  const { etcd } = client;
  const pauseMs = 100;
  for (let quietMs = 0; quietMs < dueMs; yield* client.sleep(pauseMs)) {
    const got = yield* etcd.get(bytes(`c${client.number}`), { revision });
    if (client.over) quietMs += pauseMs;
    if (got.status !== 'ok' && got.message === errors.compacted.message) {
      const keptMs = Math.floor(((yield* etcd.now()) - calledNs) / nsPerMs);
      return client.log(keptMs < retentionMs ? 'wrong' : 'compacted', { revision, keptMs });
    }
  }
  client.log('wrong', { revision });
}

interface Retention {
  readonly revision: number;
  /** How long the revision stayed readable. Absent if it was never compacted. */
  readonly keptMs?: number;
}

function describe({ revision, keptMs }: Retention): StructuredMessage {
  return keptMs === undefined
    ? msg('retention/never-compacted', 'revision {revision} was never compacted', { revision })
    : msg('retention/compacted-early', 'revision {revision} was compacted after only {keptMs} ms', {
        revision,
        keptMs,
      });
}

export const autoCompaction: EtcdScenario = {
  name: 'auto-compaction',
  subject: subjects.compaction,
  description:
    'The leader automatically compacts history older than 2 s, during partitions, leadership transfers and crashes. Every old revision must be compacted, and none too early.',
  machines: { etcd: etcd({ members: 3, autoCompaction: { mode: 'periodic', ms: retentionMs } }) },
  clients: 2,
  durationMs: 30_000,
  windDownMs: 3 * dueMs,
  workload: probeRetention,
  *nemesis(nemesis) {
    for (;;) {
      yield* nemesis.sleepBetween(500, 3000);
      const leader = yield* nemesis.untilLeader();
      if (leader === 0) continue;
      const member = nemesis.random.pick(nemesis.members);
      if (nemesis.random.chance(1, 4)) yield* nemesis.bounce(member, nemesis.random.between(50, 1000));
      nemesis.isolate(member);
      // While a transfer to an unreachable member is pending, the leader drops all proposals.
      nemesis.sendAdmin('moveLeader', member, leader);
      yield* nemesis.sleepBetween(200, 1500);
      nemesis.heal();
    }
  },
  check: (observed) => [
    {
      id: 'etcd/history-retention',
      guarantee:
        'A revision stays readable for the retention period, and is compacted once a newer revision is that old (etcd: --auto-compaction-retention).',
      detail: msg('retention/checked', '{revisions} revisions', { revisions: clientLogs(observed).length }),
      violations: clientLogs(observed, 'wrong').map(({ data, ns }) => ({
        ...describe(data as Retention),
        atNs: ns,
      })),
    },
  ],
  sometimes: { 'a revision was compacted automatically': atEnd(hasLogged('compacted')) },
};
