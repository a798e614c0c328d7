import { bytes, prefixRange } from '../../core/client/keys.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { etcdMixes, etcdTraffic } from '../workloads/etcd_traffic.ts';
import { mixedRegisters } from '../workloads/registers.ts';
import { checkUndisturbed, undisturbed } from '../workloads/undisturbed.ts';
import { atEnd } from '../workloads/goals.ts';
import { hasLogged } from '../workloads/client_logs.ts';

const clients = 10;
const vanished = 'a client vanished with a request in flight, a lease and a watch';
const leftBehind = 'left/';

/**
 * The workloads, indexed by client number modulo 3: ordinary clients (0), clients that the nemesis kills in
 * the middle of a request (1), and clients that the nemesis stops from reading responses (2). The last client
 * runs `watchCleanup` instead.
 */
const workloads: readonly Workload[] = [
  undisturbed(mixedRegisters),
  leaveOpen,
  etcdTraffic({ mix: etcdMixes.EtcdPut, pauseMeanMs: 20 }),
];

/** Keeps a lease alive, opens a watch, and keeps writing a key attached to the lease. */
function* leaveOpen(client: WorkloadClient): Script {
  const { etcd, number } = client;
  let granted = yield* etcd.leaseGrant(2);
  // Grants fail until a leader is elected.
  while (granted.status !== 'ok') {
    yield* client.sleep(100);
    granted = yield* etcd.leaseGrant(2);
  }
  const { ID: lease, TTL } = granted.response;
  yield* etcd.keepAlive(lease, TTL);
  yield* etcd.watch(prefixRange(bytes(leftBehind)));
  for (let count = 1; ; count++) {
    yield* etcd.put(bytes(`${leftBehind}c${number}`), bytes(String(count)), { lease });
    yield* client.sleep(20);
  }
}

/** Logs each key that is deleted because its client's lease expired. */
function* watchCleanup(client: WorkloadClient): Script {
  const watch = yield* client.etcd.watch(prefixRange(bytes(leftBehind)));
  for (;;) {
    const response = yield* watch.next(10_000);
    if (response?.kind !== 'events') continue;
    for (const { type, kv } of response.events)
      if (type === 'DELETE') client.log('inherited', { key: kv.key });
  }
}

export const badClients: EtcdScenario = {
  name: 'bad-clients',
  subject: subjects.auth,
  description:
    'Some clients send requests but never read the responses. Others vanish with a request in flight, a lease and a watch. Members must clean up without affecting other clients.',
  machines: {
    etcd: etcd({
      members: 3,
      // This scenario checks that requests succeed promptly, which requires etcd's default knobs and no
      // crashes.
      knobs: {},
      triggeredFaults: false,
    }),
  },
  clients,
  durationMs: 15_000,
  workload: (client) =>
    client.number === clients ? watchCleanup(client) : (workloads[client.number % 3] as Workload)(client),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (let client = 2; client <= nemesis.clientCount; client += 3) {
      nemesis.call(client, { kind: 'watch', key: '', prefix: true });
      yield* nemesis.sleepBetween(10, 1000);
      nemesis.deafClient(client);
    }
    yield* nemesis.sleep(1000);
    for (let client = 1; client < clients && client <= nemesis.clientCount; client += 3) {
      yield* nemesis.sleepBetween(100, 2500);
      if (yield* nemesis.until(() => nemesis.vanish(client), 1000)) nemesis.reached(vanished);
    }
  },
  check: checkUndisturbed,
  sometimes: {
    [vanished]: 'reported',
    'a key was deleted when a vanished client’s lease expired': atEnd(hasLogged('inherited')),
    'a request timed out on a client that had stopped reading': atEnd(
      ({ services }) => services.etcd.facts.unknownOperations > 0,
    ),
  },
};
