// Measures a Node process from the inside, for `measure`, which preloads this file. A thread writes the
// process's CPU time and peak memory to descriptor 3, even while the main thread is busy.
import { writeSync } from 'node:fs';
import { isMainThread, Worker, workerData } from 'node:worker_threads';

function report() {
  const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage();
  writeSync(3, `${(userCPUTime + systemCPUTime) / 1e6} ${maxRSS / 1024}\n`);
}

if (isMainThread) {
  new Worker(new URL(import.meta.url), { workerData: 'meter', execArgv: [] }).unref();
  process.on('exit', report);
} else if (workerData === 'meter') setInterval(report, 100);
