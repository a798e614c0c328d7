// Writes to the primary and reads from a replica. That works until the replica lags.
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';

const connect = (host: string) =>
  new pg.Pool({ host, user: 'postgres', connectionTimeoutMillis: 2000 }).on('error', () => {});
const [primary, replica] = [connect('db'), connect('db-replica')];

/** Returns the replica if it has applied everything that the primary has written so far. */
async function upToDate(): Promise<pg.Pool> {
  const written = await primary.query('select pg_current_wal_lsn() as lsn');
  const { rows } = await replica.query('select pg_last_wal_replay_lsn() >= $1 as ok', [written.rows[0].lsn]);
  return rows[0].ok ? replica : primary;
}

async function publish(title: string): Promise<void> {
  const { rows } = await primary.query('insert into posts (title) values ($1) returning id', [title]);
  await sleep(100); // The browser follows a redirect to the new post.
  const reader = process.env.CHECK_LAG ? await upToDate() : replica;
  const { rowCount } = await reader.query('select title from posts where id = $1', [rows[0].id]);
  console.log('shown', { post: rows[0].id, found: rowCount === 1 });
}

for (;;) {
  await publish('Hello').catch((error) => console.log('failed', error.message));
  await sleep(500);
}
