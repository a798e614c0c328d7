// A service with Postgres that survives every fault, unless BUG names one of the bugs below.
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';

const { BUG } = process.env;
const timeouts = { connectionTimeoutMillis: 2000, query_timeout: 3000, keepAlive: true, keepAliveInitialDelayMillis: 5000 };
const settings = { host: 'db', user: 'postgres', ...(BUG !== 'no-timeout' && timeouts) };

async function connect() {
  for (;;) {
    const db = BUG === 'no-reconnect' ? new pg.Client(settings) : new pg.Pool({ ...settings, max: 4 });
    if (BUG !== 'no-error-handler') db.on('error', (error) => console.error(`connection lost: ${error.message}`));
    try {
      if (db instanceof pg.Client) await db.connect();
      await db.query('select 1');
      return db;
    } catch (error) {
      console.error(`waiting for the database: ${error.message}`);
      db.end().catch(() => undefined);
      await sleep(500);
    }
  }
}

const db = await connect();

async function handle(request) {
  const [, id] = /^\/v1\/notes(?:\/(\d+))?(?:\?|$)/.exec(request.url) ?? [];
  const one = async (status, sql, values) => {
    const [row] = (await db.query(sql, values)).rows;
    return row === undefined ? [404, {}] : [status, row];
  };
  if (request.method === 'POST')
    return one(201, 'insert into notes (text) values ($1) returning *', [(await json(request)).text]);
  if (id === undefined) return [200, (await db.query('select * from notes order by id desc limit 3')).rows];
  if (request.method === 'DELETE') return one(200, 'delete from notes where id = $1 returning id', [id]);
  return one(200, 'select * from notes where id = $1', [id]);
}

createServer(async (request, response) => {
  const [status, body] = await handle(request).catch((error) => [503, { error: error.message }]);
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
}).listen(3000);
