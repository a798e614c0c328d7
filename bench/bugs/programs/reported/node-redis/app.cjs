// Bug: if its socket fails during the handshake, @redis/client 5.8.3 reports that it is ready and never
// reconnects (redis/node-redis#3104).
// Fix: upgrade to 5.11.0.
const { setTimeout: sleep } = require('node:timers/promises');
const { createClient } =
  process.env.FIXED === '1' ? require('redis-client-fixed') : require('redis-client-buggy');

// The default strategy does not reconnect after a socket timeout.
const socket = { host: 'redis', socketTimeout: 10_000, reconnectStrategy: (n) => Math.min(n * 50, 2000) };
const client = createClient({ socket })
  .on('ready', () => console.log('ready'))
  .on('reconnecting', () => console.log('reconnecting'))
  .on('error', () => {});

async function poll() {
  await client.connect();
  for (; ; await sleep(500))
    await client.get('settings').then(
      () => console.log('ok'),
      () => console.log('failed'),
    );
}

void poll();
