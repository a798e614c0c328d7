import { httpStub, node, postgres, scenario } from 'detcd';
import { simTest } from 'detcd/vitest';

const shop = (env: Record<string, string>) =>
  scenario({
    machines: {
      db: postgres({ setup: './schema.sql' }),
      warehouse: httpStub({ handle: ({ data }, _, log) => log('shipped', { order: data.order }) }),
      shop: node('./shop.ts', { env: { DATABASE_URL: 'postgres://postgres@db/postgres', ...env } }),
    },
    primary: 'shop',
    clients: 1,
    *workload(client) {
      for (;;) {
        yield* client.fetch('http://shop/orders', { method: 'POST' });
        yield* client.sleep(500);
      }
    },
    check({ services, logs }) {
      const shipped = new Set(logs('shipped').map(({ order }) => order));
      const orders = services.db.query<{ id: number }>('select id from orders order by id');
      return orders.map(({ id }) => shipped.has(id) || `order ${id} was never shipped`);
    },
  });

simTest('a dual write loses an order', { ...shop({}), seeds: 20, finds: 'scenario/check' });
simTest('an outbox does not', { ...shop({ OUTBOX: 'on' }), seeds: 10 });
