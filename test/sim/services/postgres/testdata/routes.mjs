// Routes with and without incomplete writes. The pool is small, so that requests wait for each other.
import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';

const pool = new pg.Pool({ host: 'db', user: 'postgres', max: 2, connectionTimeoutMillis: 1000, query_timeout: 1000 });
pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}));

const insert = (db, table, id) => db.query(`insert into ${table} values ($1)`, [id]);

async function transaction(work, end = 'commit') {
  const client = await pool.connect();
  try {
    await client.query('begin');
    await work(client);
    await client.query(end);
    client.release();
  } catch (error) {
    client.release(error);
    throw error;
  }
}

async function insertBoth(db, id) {
  await insert(db, 'orders', id);
  console.log('between');
  await insert(db, 'payments', id);
}

const routes = {
  '/health': () => pool.query('select 1'),
  '/single': (id) => insert(pool, 'orders', id),
  '/atomic': (id) => transaction((db) => insertBoth(db, id)),
  '/dry-run': (id) => transaction((db) => insertBoth(db, id), 'rollback'),
  '/idempotent': () => insert(pool, 'orders', 'same').catch((error) => error.code === '23505' || Promise.reject(error)),
  '/no-op': () => pool.query("update orders set id = 'b' where id = 'a'"),
  async '/retry'(id) {
    const attempt = () => pool.query('insert into orders values ($1) on conflict do nothing', [id]);
    await attempt().catch(() => sleep(500).then(attempt));
  },
  async '/optional-read'(id) {
    await insert(pool, 'orders', id);
    await pool.query('select count(*) from payments').catch(() => {});
  },
  async '/compensated'(id) {
    await insert(pool, 'orders', id);
    await insert(pool, 'payments', null).catch(() => pool.query('delete from orders where id = $1', [id]));
    throw new Error('declined');
  },

  '/split': (id) => insertBoth(pool, id),
  '/swallowed': (id) => insert(pool, 'orders', id).catch(() => {}),
  '/aborted': (id) => transaction((db) => insert(db, 'orders', id).then(() => db.query('select 1/0').catch(() => {}))),
  '/early': (id, response) =>
    transaction(async (db) => {
      await insertBoth(db, id);
      response.end();
      console.log('responded');
    }),
};

createServer((request, response) => {
  request.resume().on('end', async () => {
    await routes[request.url](randomUUID(), response).catch(() => (response.statusCode = 500));
    response.end();
  });
}).listen(3000);
