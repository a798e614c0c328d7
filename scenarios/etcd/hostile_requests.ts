import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { mixedRegisters } from '../workloads/registers.ts';
import { judgeUndisturbed, undisturbed } from '../workloads/undisturbed.ts';

const ordinary = undisturbed(mixedRegisters);

/** The first client, and every third after it. */
function isHostile(client: number): boolean {
  return client % 3 === 1;
}

export const hostileRequests: EtcdScenario = {
  name: 'hostile-requests',
  description:
    'Beside ordinary clients others ask for whatever the API can carry: numbers at the ends of their types, txns in txns, keys that are no text, hundreds of operations. Members answer, and nobody else notices.',
  machines: {
    etcd: etcd({
      members: 3,
      // It promises that calls do not fail, or how long they take: that rests on etcd's own bounds, and on members that stay up.
      knobs: {},
      triggeredFaults: false,
    }),
  },
  clients: 5,
  durationMs: 15_000,
  workload: (client) => (isHostile(client.number) ? client.sleep(0) : ordinary(client)),
  *nemesis(story) {
    yield* story.untilLeader();
    for (;;) {
      yield* story.sleepBetween(50, 400);
      const client = story.random.between(1, story.clientCount);
      if (isHostile(client)) story.sendHostile(client, story.random.between(1, 20));
    }
  },
  check: judgeUndisturbed,
  sometimes: [
    {
      goal: 'a hundred hostile requests were done',
      when: ({ services }) => services.etcd.facts.hostileDone > 100,
    },
    {
      goal: 'fifty hostile requests were refused',
      when: ({ services }) => services.etcd.facts.hostileRefused > 50,
    },
  ],
};
