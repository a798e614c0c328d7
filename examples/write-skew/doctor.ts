// A doctor leaves a shift only if a colleague stays. Two doctors update different rows, so REPEATABLE READ sees
// no conflict between them.
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 2000 });
pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}));

async function leave(shift: number): Promise<void> {
  const client = await pool.connect();
  try {
    await client.query(`begin isolation level ${process.env.ISOLATION}`);
    const { rows } = await client.query('select count(*) from rota where shift = $1 and on_call', [shift]);
    if (rows[0].count > 1)
      await client.query('update rota set on_call = false where shift = $1 and doctor = $2', [
        shift,
        hostname(),
      ]);
    await client.query('commit');
    client.release();
  } catch (error) {
    client.release(true);
    throw error;
  }
}

for (;;) {
  // A shift opens at every second, and both doctors ask soon afterwards.
  await sleep(1000 - (Date.now() % 1000) + Math.random() * 100);
  await leave(new Date().getUTCSeconds()).catch((error) => console.log('failed', error.message));
}
