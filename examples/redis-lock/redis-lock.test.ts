import { node, redis, scenario } from 'detcd';
import { simTest } from 'detcd/vitest';

const failover = (env = {}) =>
  scenario({
    machines: { redis: redis({ replicas: 2, sentinels: 3 }), worker: node('./worker.ts', { count: 2, env }) },
    *nemesis(nemesis) {
      yield* nemesis.sleep(2000);
      nemesis.partition(['redis-1', 'worker-1'], ['redis-2', 'redis-3', 'worker-2']);
      yield* nemesis.sleep(12_000);
    },
    always: {
      'one-holder': ({ logs }) =>
        logs('entered').length - logs('left').length <= 1 || {
          message: 'two workers hold the lock',
          logs: logs('entered').slice(-2),
        },
    },
  });

simTest('a failover gives the lock to two workers', { ...failover(), seeds: 3, finds: 'always/one-holder' });

simTest('a replicated lock survives the failover', { ...failover({ WAIT: '1' }), seeds: 3 });
