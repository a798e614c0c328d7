// Bug: an ioredis subscriber never writes, so it does not notice that the server lost power until TCP
// keep-alive does (redis/ioredis#1451). Meanwhile it misses every message.
// Fix: ping, and reconnect if there is no response.
const Redis = require('ioredis');

const isFixed = process.env.FIXED === '1';
const timeouts = { socketTimeout: 2000, connectTimeout: 2000, retryStrategy: () => 300 };
const redis = new Redis({ host: 'redis', ...(isFixed && timeouts) }).on('error', () => {});

if (process.argv[2] === 'publisher') setInterval(() => redis.publish('news', 'x').catch(() => {}), 500);
else {
  redis
    .on('message', () => console.log('ok'))
    .subscribe('news')
    .catch(() => process.exit(1));
  if (isFixed) setInterval(() => redis.ping().catch(() => {}), 1000);
  // Another bug: ioredis can lose a subscription for good if a reset interrupts its renewal after a reconnect.
  if (isFixed) redis.on('ready', () => redis.subscribe('news').catch(() => {}));
}
