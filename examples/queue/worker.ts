// Pays out each order from a BullMQ queue. A worker that pauses or dies loses the lock on its job, and another
// worker runs the job again. With IDEMPOTENT=1 the second run has no effect.
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from 'bullmq';
import { Redis } from 'ioredis';

const ledger = new Redis({ host: 'redis' });
const payOnce = `if redis.call('SADD', KEYS[2], ARGV[1]) == 1 then redis.call('RPUSH', KEYS[1], ARGV[1]) end`;

async function pay(order: string) {
  await sleep(300);
  if (process.env.IDEMPOTENT === '1') await ledger.eval(payOnce, 2, 'payouts', 'paid', order);
  else await ledger.rpush('payouts', order);
  console.log('paid', { order });
}

const options = { connection: { host: 'redis' }, lockDuration: 1000, stalledInterval: 500 };
new Worker('payouts', (job) => pay(job.data.order), options).on('error', (error) =>
  console.log(error.message),
);
