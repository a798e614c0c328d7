/**
 * The system calls for clocks and timers. All follow the machine's clock, with its drift, steps and freezes.
 */
import { Errno, Signal } from '../kernel/abi.ts';
import { failUnsupported, type SystemCalls } from '../kernel/executor.ts';
import type { Kernel } from '../kernel/kernel.ts';
import type { Blocking, KernelProcess } from '../kernel/process.ts';

const Clock = { realtime: 0, processCpu: 2, threadCpu: 3, realtimeCoarse: 5, last: 7 } as const;
const realTimer = 0;
/** Monotonic time counts from the machine's boot, which was a while ago. Programs take 0 for "never". */
const uptimeAtStartNs = 3_600_000_000_000;
const msPerDay = 86_400_000;

function readClock(kernel: Kernel, clock: number, at: number): number {
  const { scheduler, host, memory } = kernel;
  if (clock < 0 || clock > Clock.last) return -Errno.EINVAL;
  if (clock === Clock.processCpu || clock === Clock.threadCpu)
    memory.setTime(at, BigInt(scheduler.cpuNsOf(kernel.thread, kernel.budget)));
  else if (clock === Clock.realtime || clock === Clock.realtimeCoarse)
    memory.setTime(at, host.wallNs() + BigInt(scheduler.readClockNs() - host.nowNs()));
  else memory.setTime(at, BigInt(uptimeAtStartNs + scheduler.readClockNs()));
  return 0;
}

function* nanosleep(kernel: Kernel, durationNs: number, leftAt: number): Blocking {
  const { scheduler, memory } = kernel;
  const startNs = scheduler.nowNs;
  if ((yield* kernel.wait({ deadlineNs: scheduler.deadlineAfter(durationNs) })) === 'timeout') return 0;
  memory.view.setFloat64(leftAt, Math.max(0, startNs + durationNs - scheduler.nowNs), true);
  return -Errno.EINTR;
}

function setAlarm(kernel: Kernel, process: KernelProcess, dueNs: number, intervalNs: number): void {
  const alarm = (process.alarm = { dueNs, intervalNs });
  if (dueNs === Infinity) return;
  kernel.scheduler.setTimer(dueNs, () => {
    if (process.alarm !== alarm) return;
    process.alarm = null;
    kernel.signal(process, Signal.SIGALRM);
    if (intervalNs === 0) return;
    // The periods that were missed, as during a pause, yield one signal together.
    const periods = Math.floor((kernel.scheduler.nowNs - dueNs) / intervalNs) + 1;
    setAlarm(kernel, process, dueNs + periods * intervalNs, intervalNs);
  });
}

function setitimer(
  kernel: Kernel,
  which: number,
  delayNs: number,
  intervalNs: number,
  oldAt: number,
): number {
  const { process, memory, scheduler } = kernel;
  if (which !== realTimer) failUnsupported(kernel, 'a timer of CPU time');
  const { alarm } = process;
  memory.view.setFloat64(oldAt, alarm === null ? 0 : Math.max(1, alarm.dueNs - scheduler.nowNs), true);
  memory.view.setFloat64(oldAt + 8, alarm?.intervalNs ?? 0, true);
  if (delayNs === 0) process.alarm = null;
  else if (delayNs > 0) setAlarm(kernel, process, scheduler.deadlineAfter(delayNs), intervalNs);
  return 0;
}

/** Stores the first eight fields of a `struct tm`. */
function gmtime({ memory }: Kernel, seconds: number, at: number): number {
  const date = new Date(seconds * 1000);
  const year = date.getUTCFullYear();
  const dayOfYear = Math.floor((date.getTime() - new Date(0).setUTCFullYear(year)) / msPerDay);
  memory.setInts(at, date.getUTCSeconds(), date.getUTCMinutes(), date.getUTCHours());
  memory.setInts(at + 12, date.getUTCDate(), date.getUTCMonth(), year - 1900, date.getUTCDay(), dayOfYear);
  return 0;
}

/** The system calls of this module. */
export const clockCalls = { clock_gettime: readClock, nanosleep, setitimer, gmtime } satisfies SystemCalls;
