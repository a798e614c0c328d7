import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const deafSteppedDown = 'a leader that could send but not receive stepped down';
const muteStayed = 'a follower that could receive but not send did not depose the leader';

export const oneWayLink: EtcdScenario = {
  name: 'one-way-link',
  subject: subjects.network,
  description:
    'Links fail in one direction: first the leader can send but not receive, then a follower can receive but not send.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 30_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(800, 2000);
      const deaf = yield* nemesis.untilLeader();
      if (deaf === 0) continue;
      nemesis.note(`n${deaf} can send but not receive`);
      nemesis.partitionOneWay(nemesis.others(deaf), [deaf]);
      if (yield* nemesis.until(() => !nemesis.believesItLeads(deaf), 5000)) nemesis.reached(deafSteppedDown);
      yield* nemesis.sleepBetween(200, 1000);
      nemesis.heal();

      const leader = yield* nemesis.untilLeader();
      if (leader === 0) continue;
      yield* nemesis.sleepBetween(800, 1500);
      const [mute = 1] = nemesis.some(1, nemesis.others(leader));
      nemesis.note(`n${mute} can receive but not send`);
      nemesis.partitionOneWay([mute], nemesis.others(mute));
      yield* nemesis.sleepBetween(2500, 4000);
      if (nemesis.leader() === leader) nemesis.reached(muteStayed);
      nemesis.heal();
    }
  },
  sometimes: { [deafSteppedDown]: 'reported', [muteStayed]: 'reported' },
};
