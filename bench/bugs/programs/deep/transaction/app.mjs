// Two tellers share a connection. Each transfer books a debit and a credit in one transaction.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

const { default: postgres } = await import(process.env.FIXED === '1' ? 'postgres-fixed' : 'postgres-buggy');
const sql = postgres('postgres://postgres@db/postgres', { max: 1 });

async function transfer(tx) {
  const id = randomUUID();
  await tx`insert into bookings values (${id}, -1)`;
  // This stands for a call to another service.
  await sleep(200);
  await tx`insert into bookings values (${id}, 1)`;
}

async function teller() {
  for (;;) {
    try {
      await sql.begin(transfer);
      console.log('ok');
    } catch (error) {
      console.log('failed', error.message);
    }
    await sleep(Math.random() * 1000);
  }
}

await Promise.all([teller(), teller()]);
