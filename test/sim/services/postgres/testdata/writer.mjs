// Inserts rows, and logs each one whose commit was acknowledged.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from './connect.mjs';

const pool = connect();
for (;;) {
  const id = randomUUID();
  try {
    // A row spans several sectors, so that a power loss can tear it.
    await pool.query(`insert into rows values ($1, repeat($2, 40))`, [id, id]);
    console.log('acknowledged', { id });
  } catch {
    // The row may or may not exist.
  }
  await sleep(Math.random() * 200);
}
