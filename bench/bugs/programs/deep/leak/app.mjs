// Places one order after another, each in a transaction.
import { setTimeout as sleep } from 'node:timers/promises';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Pool } from 'pg';

const pool = new Pool({
  connectionString: 'postgres://postgres@db/postgres',
  connectionTimeoutMillis: 3000,
  query_timeout: 3000,
});
pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}));

const order = (client) =>
  drizzle({ client }).transaction((tx) => tx.execute(sql`insert into orders default values`));

async function orderOnOwnClient() {
  const client = await pool.connect();
  try {
    await order(client);
    client.release();
  } catch (error) {
    client.release(error);
    throw error;
  }
}

for (;;) {
  try {
    await (process.env.FIXED === '1' ? orderOnOwnClient() : order(pool));
    console.log('ok');
  } catch (error) {
    const isExhausted = pool.totalCount - pool.idleCount === pool.options.max;
    console.log(isExhausted ? 'exhausted' : 'failed', error.message.split('\n')[0]);
  }
  await sleep(300);
}
