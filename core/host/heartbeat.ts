/** Reports the progress of work that blocks its thread, such as a build. Another thread does the printing. */
import { Worker } from 'node:worker_threads';
import { escapeForTerminal } from './printing.ts';

/** The time until the first line, and between the later ones. */
const seconds = { quiet: 3, interval: 30 };

/** It writes to the descriptor, because a worker's `process.stderr` goes through its blocked parent. */
const printerSource = `
  const { text, seconds, done } = require('node:worker_threads').workerData;
  let [wait, total] = [seconds.quiet, 0];
  for (; Atomics.wait(done, 0, 0, 1000 * wait) === 'timed-out'; wait = seconds.interval)
    require('node:fs').writeSync(2, 'detcd: still ' + text + ' (' + (total += wait) + ' s)\\n');`;

/** Of nested calls, only the outermost prints. */
let isActive = false;

/** Calls `work`, and prints `detcd: still ACTIVITY (3 s)` to stderr if it is slow, and rarely again. */
export function withHeartbeat<Result>(activity: string, work: () => Result): Result {
  if (isActive) return work();
  const done = new Int32Array(new SharedArrayBuffer(4));
  const workerData = { text: escapeForTerminal(activity), seconds, done };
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
