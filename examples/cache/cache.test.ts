import { node, redis, scenario } from 'detcd';
import { simTest } from 'detcd/vitest';

const shop = scenario({
  machines: { redis: redis({ replicas: 2, sentinels: 3 }), shop: node('./shop.ts') },
  check({ logs }) {
    const stale = logs('served').find(({ price, cached }) => cached !== price);
    return (
      stale && { message: `the stale price ${stale.cached} was served for ${stale.price}`, logs: [stale] }
    );
  },
});

simTest('the cache is fresh without faults', { ...shop, seeds: 2, nemesis: { faults: [] } });

simTest('the cache is stale after a failover', {
  ...shop,
  seeds: 5,
  *nemesis(nemesis) {
    yield* nemesis.sleep(4000);
    const [primary, ...replicas] = nemesis.machines('redis');
    nemesis.partition([primary], replicas);
    yield* nemesis.sleep(10_000);
    nemesis.crash(primary);
  },
  finds: 'scenario/check',
});
