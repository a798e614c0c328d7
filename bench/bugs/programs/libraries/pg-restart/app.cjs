// Bug: a client that is checked out of a pool has no error listener, so the process ends when the database goes
// down (brianc/node-postgres#3083). The pool's own listener covers only idle clients.
// Fix: give each client a listener.
const { setTimeout: sleep } = require('node:timers/promises');
const { Pool } = require('pg');

// Without keep-alive, a half-open connection would hang both versions.
const keepAlive = { keepAlive: true, keepAliveInitialDelayMillis: 1000 };
const pool = new Pool({ host: 'postgres', user: 'postgres', max: 1, ...keepAlive }).on('error', () => {});
if (process.env.FIXED === '1') pool.on('connect', (client) => client.on('error', () => {}));

void (async () => {
  for (; ; await sleep(300)) {
    const client = await pool.connect().catch(() => null);
    if (!client) continue;
    try {
      await client.query('begin');
      await sleep(200);
      await client.query('commit');
      console.log('committed');
      client.release();
    } catch (error) {
      client.release(error);
    }
  }
})();
