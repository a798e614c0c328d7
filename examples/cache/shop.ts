// Writes each new price to Redis and waits for the OK. A failover loses writes that were not yet replicated.
import { setTimeout as sleep } from 'node:timers/promises';
import Redis from 'ioredis';

const sentinels = [1, 2, 3].map((number) => ({ host: `redis-${number}`, port: 26379 }));
const cache = new Redis({ sentinels, name: 'mymaster' }).on('error', (error) => console.log(error.message));

for (let price = 1; ; price++) {
  await cache.set('price', price);
  for (let visitor = 0; visitor < 5; visitor++) {
    await sleep(200);
    console.log('served', { price, cached: Number(await cache.get('price')) });
  }
}
