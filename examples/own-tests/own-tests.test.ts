import { node, none, postgres, scenario, tests } from 'detcd';
import { simTest } from 'detcd/vitest';

const DATABASE_URL = 'postgres://postgres@db/postgres';

const shop = (BUG: string) =>
  scenario({
    machines: {
      db: postgres({ setup: './schema.sql' }),
      api: node('./shop.ts', { env: { DATABASE_URL, BUG }, ready: { port: 3000 } }),
    },
    workload: tests('./shop.e2e.ts'),
    incompleteWrites: 'fail',
  });

simTest('the books balance', {
  ...shop(''),
  seeds: 10,
  check({ logs, services: { db } }) {
    const invoiced = db.query('select order_id from invoices').map((row) => row.order_id);
    none(logs('confirmed').filter(({ id }) => !invoiced.includes(id)));
    none(
      db.query(`select * from products where supplied - stock <> (
        select coalesce(sum(quantity), 0) from orders join invoices on order_id = orders.id where product = products.id
      )`),
    );
  },
});

// These need no invariant.
simTest('an order without a transaction is left half done', {
  ...shop('no-transaction'),
  seeds: 40,
  finds: { id: 'request/atomic-writes' },
});
simTest('a swallowed error confirms an order that does not exist', {
  ...shop('swallowed-error'),
  seeds: 40,
  finds: { id: 'request/acknowledged-writes' },
});
simTest('a response before the commit lets a test read the old stock', {
  ...shop('early-response'),
  nemesis: { faults: [] },
  seeds: 40,
  finds: { id: 'tests/pass' },
});
