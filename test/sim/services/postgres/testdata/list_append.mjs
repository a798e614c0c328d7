// Runs transactions that read and append to a few lists, as Jepsen's Elle does.
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from './connect.mjs';

const pool = connect();
const unique = () => randomInt(2 ** 31);

async function perform(client, step) {
  const { kind, key, value } = step;
  if (kind === 'read')
    return { ...step, value: (await client.query('select items from lists where key = $1', [key])).rows[0].items };
  await client.query('update lists set items = items || $2::integer where key = $1', [key, value]);
  return step;
}

async function transact() {
  const steps = Array.from({ length: randomInt(2, 5) }, () => {
    const key = `k${randomInt(4)}`;
    return randomInt(2) === 0 ? { kind: 'read', key, value: null } : { kind: 'append', key, value: unique() };
  });
  const [id, client, output] = [unique(), await pool.connect(), []];
  console.log('invoked', JSON.stringify({ id, steps }));
  try {
    await client.query(`begin isolation level ${process.env.ISOLATION}`);
    for (const step of steps) output.push(await perform(client, step));
    await client.query('commit');
    console.log('ended', JSON.stringify({ id, output }));
    client.release();
  } catch (error) {
    const isAborted = error.code === '40001' || error.code === '40P01';
    if (isAborted) console.log('ended', JSON.stringify({ id }));
    const isUsable = isAborted && (await client.query('rollback').catch(() => false));
    client.release(!isUsable);
  }
}

for (let i = 0; i < 2; i++)
  void (async () => {
    for (; performance.now() < 5000; await sleep(randomInt(60))) await transact().catch(() => {});
    await pool.end().catch(() => {});
  })();
