/** Reports the progress of work that blocks its thread, such as a build. Another thread does the printing. */
import { Worker } from 'node:worker_threads';
import { escapeForTerminal } from './printing.ts';

const intervalSeconds = 3;

/** It writes to the descriptor, because a worker's `process.stderr` goes through its blocked parent. */
const printerSource = `
  const { text, intervalSeconds, done } = require('node:worker_threads').workerData;
  for (let count = 1; Atomics.wait(done, 0, 0, 1000 * intervalSeconds) === 'timed-out'; count++)
    require('node:fs').writeSync(2, 'detcd: still ' + text + ' (' + count * intervalSeconds + ' s)\\n');`;

/** Of nested calls, only the outermost prints. */
let isActive = false;

/** Calls `work`, and prints `detcd: still ACTIVITY (6 s)` to stderr every few seconds until it ends. */
export function withHeartbeat<Result>(activity: string, work: () => Result): Result {
  if (isActive) return work();
  const done = new Int32Array(new SharedArrayBuffer(4));
  const workerData = { text: escapeForTerminal(activity), intervalSeconds, done };
  // Without flags and variables, the thread does not load the user's preloads.
  const printer = new Worker(printerSource, { eval: true, workerData, execArgv: [], env: {} });
  // A closed stderr must not fail the work.
  printer.on('error', () => undefined).unref();
  isActive = true;
  try {
    return work();
  } finally {
    isActive = false;
    Atomics.store(done, 0, 1);
    Atomics.notify(done, 0);
  }
}
