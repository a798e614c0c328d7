const { once } = require('node:events');
const { Queue, Worker } = require('bullmq');
const { serve } = require('./serve.cjs');

const connection = { host: 'redis' };
const queue = new Queue('greetings', { connection });
serve(async () => {
  await queue.add('greet', {});
  const [, result] = await once(new Worker('greetings', async () => 'hello', { connection }), 'completed');
  return result;
});
