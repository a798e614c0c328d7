// Stores an order and tells the warehouse. No transaction spans both, so a crash can separate them.
import { setTimeout as sleep } from 'node:timers/promises';
import express from 'express';
import pg from 'pg';

const pool = new pg.Pool({
  connectionString: process.env.DATABASE_URL,
  connectionTimeoutMillis: 2000,
  query_timeout: 2000,
});
pool.on('error', () => {});

async function ship(order: number): Promise<void> {
  const request = { method: 'POST', body: JSON.stringify({ order }), signal: AbortSignal.timeout(2000) };
  const response = await fetch('http://warehouse/shipments', request);
  if (!response.ok) throw new Error(await response.text());
}

async function placeWithDualWrite(): Promise<void> {
  const { rows } = await pool.query('insert into orders default values returning id');
  await ship(rows[0].id);
}

/** The message is committed together with the order. */
async function placeWithOutbox(): Promise<void> {
  await pool.query(
    'with placed as (insert into orders default values returning id) insert into outbox select id from placed',
  );
}

/** Sends each message at least once. The warehouse must ignore an order that it already has. */
async function relay(): Promise<void> {
  const { rows } = await pool.query('select order_id from outbox order by order_id');
  for (const { order_id: order } of rows) {
    await ship(order);
    await pool.query('delete from outbox where order_id = $1', [order]);
  }
}

express()
  .post('/orders', async (_, response) => {
    await (process.env.OUTBOX ? placeWithOutbox() : placeWithDualWrite());
    response.sendStatus(201);
  })
  .listen(80);

while (process.env.OUTBOX) {
  await relay().catch((error) => console.log('relay failed', error.message));
  await sleep(500);
}
