import { node, redis, scenario } from 'detcd';
import { simTest } from 'detcd/vitest';

const payouts = (env = {}) =>
  scenario({
    machines: { redis: redis(), shop: node('./shop.ts'), worker: node('./worker.ts', { count: 2, env }) },
    nemesis: { faults: ['pause', 'kill'], machines: ['worker'] },
    check({ services, logs }) {
      const orders = services.redis.command(['LRANGE', 'payouts', 0, -1]) as string[];
      const twice = orders.find((order, i) => orders.indexOf(order) !== i);
      const lines = logs('paid').filter(({ order }) => order === twice);
      return twice === undefined || { message: `${twice} was paid twice`, logs: lines };
    },
  });

simTest('a job is done twice', { ...payouts(), seeds: 10, finds: 'scenario/check' });

simTest('an idempotent job pays once', { ...payouts({ IDEMPOTENT: '1' }), seeds: 10 });
