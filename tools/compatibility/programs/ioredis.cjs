const Redis = require('ioredis');
const { serve } = require('./serve.cjs');

const redis = new Redis({ host: 'redis' });
serve(async () => (await redis.set('k', 'hello')) && redis.get('k'));
