// Issues ticket numbers. At READ COMMITTED, a transaction does not keep others from changing what it has read.
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 2000 });
// Without these listeners, a broken connection ends the process.
pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}));

async function issueTicket(): Promise<void> {
  const client = await pool.connect();
  try {
    await client.query('begin');
    const { rows } = await client.query(`select n from counter ${process.env.LOCK ?? ''}`);
    const ticket = rows[0].n + 1;
    await client.query('update counter set n = $1', [ticket]);
    await client.query('commit');
    console.log('issued', { ticket });
    client.release();
  } catch (error) {
    client.release(true);
    throw error;
  }
}

for (;;) {
  await sleep(Math.random() * 1000);
  await issueTicket().catch((error) => console.log('failed', error.message));
}
