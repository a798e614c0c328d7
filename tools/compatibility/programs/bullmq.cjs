const { once } = require('node:events');
const { Queue, Worker } = require('bullmq');
const { serve } = require('./serve.cjs');

const connection = { host: 'redis-1' };
const queue = new Queue('greetings', { connection });
const worker = new Worker('greetings', async () => 'hello', { connection });
serve(async () => {
  const [[, result]] = await Promise.all([once(worker, 'completed'), queue.add('greet', {})]);
  return result;
});
