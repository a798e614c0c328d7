import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { etcdMixes, etcdTraffic } from '../workloads/etcd_traffic.ts';

const moved = 'leadership was transferred on request';
const tooLong = 'a transfer timed out, and the old leader kept leading';
const during = 'a leader crashed during a transfer';

export const leaderTransfer: EtcdScenario = {
  name: 'leader-transfer',
  subject: subjects.membership,
  description:
    'Leadership is transferred repeatedly, including to partitioned or paused members and while the leader crashes.',
  machines: { etcd: etcd({ members: 5, membersMin: 2 }) },
  clients: 4,
  durationMs: 30_000,
  workload: etcdTraffic({ mix: etcdMixes.EtcdPutDeleteLease }),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(50, 1500);
      const leader = yield* nemesis.untilLeader();
      if (leader === 0) continue;
      const target = nemesis.random.pick(nemesis.others(leader));
      const fault = nemesis.random.below(4);
      if (fault === 0) nemesis.partition([target], nemesis.others(target));
      if (fault === 1) nemesis.pause(target);
      if (fault === 2) nemesis.failpoint(leader, 'raftBeforeLeaderSend', nemesis.random.below(10));
      const result = yield* nemesis.admin('moveLeader', target, leader);
      if (result === 'ok') nemesis.reached(moved);
      if (result.includes('took too long') && nemesis.leader() === leader) nemesis.reached(tooLong);
      if (fault === 2 && !nemesis.isUp(leader)) nemesis.reached(during);
      nemesis.heal();
      nemesis.resume(target);
      for (const member of nemesis.members) nemesis.restart(member);
    }
  },
  sometimes: { [moved]: 'reported', [tooLong]: 'reported', [during]: 'reported' },
};
