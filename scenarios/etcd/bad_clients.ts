import { bytes, prefixRange } from '../../core/client/keys.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { etcdMixes, etcdTraffic } from '../workloads/etcd_traffic.ts';
import { mixedRegisters } from '../workloads/registers.ts';
import { judgeUndisturbed, undisturbed } from '../workloads/undisturbed.ts';

const clients = 10;
const vanished = 'a client vanished with a call under way, a lease and a watch';
const leftBehind = 'left/';

/** Every third client vanishes, every third reads nothing, and the others are ordinary. The last one sees what is left behind. */
const workloads: readonly Workload[] = [
  undisturbed(mixedRegisters),
  leaveOpen,
  etcdTraffic({ mix: etcdMixes.EtcdPut, pauseMeanMs: 20 }),
];

/** Holds a key by a lease that it renews, watches, and asks all the time. */
function* leaveOpen(client: WorkloadClient): Script {
  const { etcd, number } = client;
  let granted = yield* etcd.leaseGrant(2);
  // Before there is a leader nobody grants any.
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

/** Notes each key that went with the lease of its client. */
function* inherit(client: WorkloadClient): Script {
  const watch = yield* client.etcd.watch(prefixRange(bytes(leftBehind)));
  for (;;) {
    const answer = yield* watch.next(10_000);
    if (answer?.kind !== 'events') continue;
    for (const { type, kv } of answer.events) if (type === 'DELETE') client.note('inherited', kv.key);
  }
}

export const badClients: EtcdScenario = {
  name: 'bad-clients',
  description:
    'Some clients ask and ask and never read an answer; others vanish with a call under way, a lease that they kept and a watch that they read. Members clean up behind them, and nobody else notices.',
  machines: {
    etcd: etcd({
      members: 3,
      // It promises that calls do not fail, or how long they take: that rests on etcd's own bounds, and on members that stay up.
      knobs: {},
      triggeredFaults: false,
    }),
  },
  clients,
  durationMs: 15_000,
  workload: (client) =>
    client.number === clients ? inherit(client) : (workloads[client.number % 3] as Workload)(client),
  *nemesis(story) {
    yield* story.untilLeader();
    for (let client = 2; client <= story.clientCount; client += 3) {
      story.call(client, { kind: 'watch', key: '', prefix: true });
      yield* story.sleepBetween(10, 1000);
      story.deafClient(client);
    }
    yield* story.sleep(1000);
    for (let client = 1; client < clients && client <= story.clientCount; client += 3) {
      yield* story.sleepBetween(100, 2500);
      if (yield* story.until(() => story.vanish(client), 1000)) story.reached(vanished);
    }
  },
  check: judgeUndisturbed,
  sometimes: [
    { goal: vanished },
    {
      goal: 'a key went with the lease of a client that had vanished',
      when: ({ notes }) => notes.some(({ topic }) => topic === 'inherited'),
    },
    {
      goal: 'a client that reads nothing gave up on an answer',
      when: ({ services }) => services.etcd.facts.unknownOperations > 0,
    },
  ],
};
