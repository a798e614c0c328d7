// Adds a payout job for each new order.
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue } from 'bullmq';

const queue = new Queue('payouts', { connection: { host: 'redis' } });

for (let number = 1; ; number++) {
  await queue.add('pay', { order: `order-${number}` });
  await sleep(400);
}
