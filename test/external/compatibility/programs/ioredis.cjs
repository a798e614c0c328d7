const Redis = require('ioredis');
const { serve } = require('./serve.cjs');

const redis = new Redis({ sentinels: [{ host: 'redis', port: 26379 }], name: 'mymaster' });
redis.defineCommand('greet', { numberOfKeys: 1, lua: "return redis.call('SET', KEYS[1], ARGV[1])" });
serve(async () => (await redis.greet('k', 'hello')) && redis.get('k'));
