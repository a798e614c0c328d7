import pg from 'pg';

/** Returns a pool that survives broken connections. */
export function connect(host = 'db') {
  const pool = new pg.Pool({ host, user: 'postgres', connectionTimeoutMillis: 1000, query_timeout: 3000 });
  return pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}));
}
