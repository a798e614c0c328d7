// Runs a task under a Redis lock. Replication is asynchronous, so after a failover the new primary may not
// know of a lock that the old one granted. With WAIT=1 the lock counts only once a majority of the three
// servers has it.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';

const sentinels = [1, 2, 3].map((number) => ({ host: `redis-${number}`, port: 26379 }));
const options = { sentinels, name: 'mymaster', connectTimeout: 500, socketTimeout: 1000 };
const redis = new Redis({ ...options, autoResendUnfulfilledCommands: false, commandTimeout: 1000 });
redis.on('error', (error) => console.log(error.message));

const release = `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end`;

async function acquire(owner: string): Promise<boolean> {
  const granted = redis.set('lock', owner, 'PX', 3000, 'NX');
  // WAIT covers the earlier writes of its own connection, so both commands are sent together.
  const replicas = process.env.WAIT === '1' ? redis.wait(1, 200) : 1;
  const [reply, copies] = await Promise.all([granted, replicas]);
  return reply === 'OK' && copies >= 1;
}

for (;;) {
  const owner = randomUUID();
  if (await acquire(owner).catch(() => false)) {
    console.log('entered', { owner });
    await sleep(500);
    console.log('left', { owner });
    await redis.eval(release, 1, 'lock', owner).catch(() => {});
  }
  await sleep(100 + Math.random() * 100);
}
