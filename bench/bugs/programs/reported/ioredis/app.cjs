// Bug: without its ready check, ioredis 5.9.2 can take a closed connection for ready, and then stops
// reconnecting (redis/ioredis#2099).
// Fix: upgrade to 6.0.0.
const { setTimeout: sleep } = require('node:timers/promises');
const Redis = process.env.FIXED === '1' ? require('ioredis-fixed') : require('ioredis-buggy');

const client = new Redis({ host: 'redis', enableReadyCheck: false, socketTimeout: 10_000 })
  .on('ready', () => console.log('ready'))
  .on('reconnecting', () => console.log('reconnecting'))
  .on('error', () => {});

async function poll() {
  for (; ; await sleep(500))
    await client.get('settings').then(
      () => console.log('ok'),
      () => console.log('failed'),
    );
}

void poll();
