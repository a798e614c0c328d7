// Writes a Node process's CPU time and peak memory to descriptor 3, ten times a second while its main thread
// is idle, and at its exit. `measure` preloads this file. It is JavaScript, because Node's type stripper would add
// its own time and memory to each thread of the measured process.
import { writeSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';

function report() {
  const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage();
  writeSync(3, `${(userCPUTime + systemCPUTime) / 1e6} ${maxRSS / 1024}\n`);
}

if (isMainThread) {
  setInterval(report, 100).unref();
  process.on('exit', report);
}
