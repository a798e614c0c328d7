import { nodeWorkload, redis, scenario } from 'detcd';
import { registerModel } from 'detcd/checkers';
import { simTest } from 'detcd/vitest';

const register = scenario({
  machines: { redis: redis({ replicas: 2, sentinels: 3 }) },
  workload: nodeWorkload('./clients.ts'),
  clients: 2,
  model: registerModel(),
});

simTest('without faults, Redis is linearizable', { ...register, nemesis: { faults: [] }, seeds: 2 });

simTest('a partitioned primary acknowledges writes that the failover loses', {
  ...register,
  *nemesis(nemesis) {
    yield* nemesis.sleep(2000);
    nemesis.partition(['redis-1', 'c1'], ['redis-2', 'redis-3', 'c2']);
    yield* nemesis.sleep(10_000);
    nemesis.heal();
  },
  seeds: 3,
  finds: 'history/linearizability',
});
