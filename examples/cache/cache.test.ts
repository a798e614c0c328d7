import { programs } from 'detcd/programs';
import { simTest } from 'detcd/vitest';

const shop = programs({
  redis: { members: 3 },
  machines: { shop: { program: './shop.ts' } },
  check({ notes }) {
    const stale = notes('served').find(({ price, cached }) => cached !== price);
    return (
      stale && { sentence: `the stale price ${stale.cached} was served for ${stale.price}`, about: stale }
    );
  },
});

simTest('the cache is fresh while all is well', { ...shop, seeds: 2, *story() {} });

simTest('and stale after a failover', {
  ...shop,
  seeds: 5,
  *story(story) {
    yield* story.sleep(4000);
    const [primary, ...replicas] = story.machines('redis');
    story.partition([primary], replicas);
    yield* story.sleep(10_000);
    story.crash(primary);
  },
  finds: /stale price/,
});
