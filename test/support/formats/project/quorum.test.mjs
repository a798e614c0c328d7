import { etcd, simTest } from 'detcd';
import { steadyWrites } from 'detcd/etcd';

// One follower gets the higher term, and the other the longer log. The bug keeps the two from electing a
// leader, which shows only if the recovery phase leaves the old leader out.
const split = {
  machines: { etcd: etcd({ members: 3 }) },
  bugs: ['silent-to-lower-prevote'],
  clients: 1,
  durationMs: 8000,
  workload: steadyWrites(),
  seeds: Number(process.env.SEEDS ?? 0),
  *nemesis(nemesis) {
    const leader = yield* nemesis.untilLeader();
    const [ahead, behind] = nemesis.followers();
    yield* nemesis.sleep(500);
    nemesis.partitionOneWay([ahead], [leader]);
    nemesis.partitionOneWay([ahead], [behind], ['MsgVote']);
    nemesis.partitionOneWay([behind], [ahead], ['MsgPreVote', 'MsgVote']);
    nemesis.pause(leader);
    yield* nemesis.sleep(5000);
    nemesis.resume(leader);
  },
};

simTest('steps', split);
simTest('fault schedule', { ...split, shrinkAttempts: 0 });
