/**
 * The entry point of the process of sim/pool/experiments.ts. Its argument is its limit of memory in bytes,
 * and stdin has its task. A thread runs the experiments, so this one is free to kill the process at a limit,
 * whatever a program does.
 *
 * The experiments count their work in events, which gives the same result on every computer. These limits
 * end only a replay that is stuck inside one event.
 */
import { buffer } from 'node:stream/consumers';
import { startThread } from '../../core/host/threads.ts';

const memoryBytesMax = Number(process.argv[2]);
/** A program can fill about 10 MB in this time. */
const pollMs = 5;
/** The CPU time for loading the scenario, and for a replay of the program as it is written. */
const stepCpuMsMax = 60_000;
/** Once conditions are forced, a replay gets a multiple of the slowest earlier one. */
const forced = { slownessMax: 3, cpuMsMin: 2000 };
/** A replay that is blocked uses no CPU time. Polls are counted, because the process may be suspended. */
const stepPollsMax = 120_000 / pollMs;

const { ppid } = process;
const step = { startCpuMs: 0, cpuMsMax: stepCpuMsMax, isReplay: false, polls: 0 };
let slowestCpuMs = 0;

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

// With a larger heap than the process may have, V8 does not abort first, which could write a core file.
const maxOldGenerationSizeMb = (2 * memoryBytesMax) / 2 ** 20;
startThread('experiments', {
  workerData: await buffer(process.stdin),
  resourceLimits: { maxOldGenerationSizeMb },
})
  .on('message', (next: 'replay' | 'forcing') => {
    if (step.isReplay && step.cpuMsMax === stepCpuMsMax)
      slowestCpuMs = Math.max(slowestCpuMs, cpuMs() - step.startCpuMs);
    if (next === 'forcing') step.cpuMsMax = Math.max(forced.cpuMsMin, forced.slownessMax * slowestCpuMs);
    Object.assign(step, { startCpuMs: cpuMs(), isReplay: true, polls: 0 });
  })
  .on('exit', () => process.exit());

setInterval(() => {
  const isOverLimit =
    process.memoryUsage.rss() > memoryBytesMax ||
    cpuMs() - step.startCpuMs > step.cpuMsMax ||
    ++step.polls > stepPollsMax;
  // `process.exit` would wait for a thread that is inside a native call.
  if (isOverLimit || process.ppid !== ppid) process.kill(process.pid, 'SIGKILL');
}, pollMs);
