import { canary } from '../sim/search/swarm.ts';
import { etcd, type EtcdScenario } from '../sim/services/etcd/service.ts';
import { registers } from './workloads/registers.ts';

/**
 * The scenario of a swarm's canaries. With their bug, every seed breaks an invariant and the history: the
 * member acknowledges writes that never reach its disk, and stays down until the final reads.
 */
export const canaryScenario: EtcdScenario = {
  name: canary.scenario,
  description: 'The disk of the only member stalls, and then the member loses power.',
  machines: { etcd: etcd({ members: 1 }) },
  clients: 2,
  durationMs: 3000,
  workload: registers({ keys: 8, pauseMeanMs: 20, get: 20, put: 80, compareAndSwap: 0, delete: 0 }),
  *nemesis(nemesis) {
    const leader = yield* nemesis.untilLeader();
    yield* nemesis.sleep(300);
    nemesis.stallDisk(leader);
    yield* nemesis.sleep(500);
    nemesis.crash(leader, 'drop');
  },
};
