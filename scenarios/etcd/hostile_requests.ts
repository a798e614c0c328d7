import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters } from '../workloads/registers.ts';
import { checkUndisturbed, undisturbed } from '../workloads/undisturbed.ts';
import { atEnd } from '../workloads/goals.ts';

const ordinary = undisturbed(mixedRegisters);

/** Clients 1, 4, 7 and so on are hostile. */
function isHostile(client: number): boolean {
  return client % 3 === 1;
}

export const hostileRequests: EtcdScenario = {
  name: 'hostile-requests',
  subject: subjects.auth,
  description:
    'Alongside ordinary clients, hostile ones send extreme requests: boundary integers, nested txns, binary keys and hundreds of operations. Members must respond without affecting other clients.',
  machines: {
    etcd: etcd({
      members: 3,
      // This scenario checks that ordinary requests succeed promptly, which requires etcd's default knobs and
      // no crashes.
      knobs: {},
      triggeredFaults: false,
    }),
  },
  clients: 5,
  durationMs: 15_000,
  workload: (client) => (isHostile(client.number) ? client.sleep(0) : ordinary(client)),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(50, 400);
      const client = nemesis.random.between(1, nemesis.clientCount);
      if (isHostile(client)) nemesis.sendHostile(client, nemesis.random.between(1, 20));
    }
  },
  check: checkUndisturbed,
  sometimes: {
    'a hundred hostile requests succeeded': atEnd(({ services }) => services.etcd.facts.hostileDone > 100),
    'fifty hostile requests were rejected': atEnd(({ services }) => services.etcd.facts.hostileRefused > 50),
  },
};
