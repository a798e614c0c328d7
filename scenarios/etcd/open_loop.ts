import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { turnedAwayTopic } from '../workloads/traffic.ts';
import { atEnd } from '../workloads/goals.ts';
import { hasLogged } from '../workloads/client_logs.ts';

const shed = 'operations were shed because too many queued up during a disk stall';
const backlogCleared = 'the cluster cleared its backlog and kept up again';

export const openLoop: EtcdScenario = {
  name: 'open-loop',
  subject: subjects.mixed,
  description:
    'Operations arrive at their own rate, regardless of responses. The leader’s disk stalls and others are slow, and the cluster must clear the backlog when they recover.',
  machines: { etcd: etcd({ members: 3, needs: ['diskStall'] }) },
  clients: 8,
  durationMs: 25_000,
  workload: registers({
    ...mixedRegisters,
    keys: 12,
    keyChoice: { kind: 'zipfian' },
    loop: 'open',
    pauseMeanMs: 40,
    waitingMax: 24,
  }),
  *nemesis(nemesis) {
    for (;;) {
      const leader = yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(500, 2500);
      if (leader === 0 || !nemesis.stallDisk(leader)) continue;
      const slow = nemesis.some(nemesis.majority - 1, nemesis.others(leader));
      for (const member of slow) nemesis.slowDisk(member, { syncMinMs: 50, syncMeanMs: 600 });
      yield* nemesis.sleepBetween(500, 4000);
      nemesis.releaseDisk(leader);
      for (const member of slow) nemesis.slowDisk(member, usualDisk);
      const next = yield* nemesis.untilLeader();
      const before = nemesis.commitIndex(next);
      // The goal requires this many commits within 3 s, which shows that the cluster is working through a
      // backlog of requests.
      const many = nemesis.clientCount * 50;
      if (yield* nemesis.until(() => nemesis.commitIndex(next) > before + many, 3000))
        nemesis.reached(backlogCleared);
    }
  },
  sometimes: {
    [shed]: atEnd(hasLogged(turnedAwayTopic)),
    [backlogCleared]: 'reported',
  },
};
