/** The entry point of the `HashThreads` workers. */
import { parentPort } from 'node:worker_threads';
import { doHashTask, type NumberedResult, type NumberedTask } from './hash_task.ts';

parentPort?.on('message', ({ id, task }: NumberedTask) => {
  const done: NumberedResult = { id, result: doHashTask(task) };
  // oxlint-disable-next-line unicorn/require-post-message-target-origin
  parentPort?.postMessage(done);
});
