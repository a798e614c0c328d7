import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

const keptLeading = 'a leader kept leading while the links corrupted messages';

export const corruptLinks: EtcdScenario = {
  name: 'corrupt-links',
  subject: subjects.network,
  description:
    'Bits flip in messages between members, and between clients and members. Checksums must catch them and reset the connection, so that no corrupt data is delivered.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 20_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    const clients = Array.from({ length: nemesis.clientCount }, (_, i) => nemesis.endpointOfClient(i + 1));
    yield* nemesis.untilLeader();
    for (;;) {
      const leader = nemesis.leader();
      const corruptPer10k = nemesis.random.pick([50, 200, 600]);
      nemesis.link(nemesis.members, nemesis.members, {
        corruptPer10k,
        delayMeanMs: nemesis.random.between(1, 15),
      });
      if (nemesis.random.chance(1, 2)) {
        nemesis.link(clients, nemesis.members, { corruptPer10k });
        nemesis.link(nemesis.members, clients, { corruptPer10k });
      }
      yield* nemesis.sleepBetween(1000, 3000);
      if (leader !== 0 && nemesis.leader() === leader) nemesis.reached(keptLeading);
      nemesis.link([...nemesis.members, ...clients], [...nemesis.members, ...clients], {});
      yield* nemesis.sleepBetween(200, 1000);
    }
  },
  sometimes: {
    [keptLeading]: 'reported',
    'a message with a flipped bit was rejected': atEnd(
      ({ services }) => services.etcd.facts.corruptFrames > 0,
    ),
    'a connection reset dropped messages in flight': atEnd(
      ({ services }) => services.etcd.facts.resetDrops > 0,
    ),
  },
};
