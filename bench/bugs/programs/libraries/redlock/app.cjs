// Bug: redlock's acquire() can return a lock that has already expired (mike-marcacci/node-redlock#169).
// Fix: check the lock's expiration before using it.
const { setTimeout: sleep } = require('node:timers/promises');
const Redis = require('ioredis');
const { default: Redlock } = require('redlock');

const locks = new Redlock([new Redis({ host: 'redis' }).on('error', () => {})], { retryCount: 30 });

async function work() {
  const lock = await locks.acquire(['job'], 1000);
  const leftMs = lock.expiration - Date.now();
  if (leftMs > 0 || process.env.FIXED !== '1') {
    console.log(leftMs > 0 ? 'ok' : 'wrong', { leftMs });
    await sleep(800);
  }
  await lock.release();
}

void (async () => {
  for (; ; await sleep(300)) await work().catch(() => {});
})();
