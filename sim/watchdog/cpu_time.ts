/**
 * The CPU time of single threads. Linux reports it for each. Elsewhere the threads that are at work get equal
 * shares of the process's time.
 */
import { readFileSync, readlinkSync } from 'node:fs';

/** The unit of the times in /proc, on every architecture that Node supports (USER_HZ in proc(5)). */
const tickMs = 10;

/** Returns the kernel's id of the calling thread, or 0 if the system has no /proc. */
export function ownTaskId(): number {
  try {
    return Number(readlinkSync('/proc/thread-self').split('/').at(-1));
  } catch {
    return 0;
  }
}

/** Returns the CPU time of a thread, or undefined if it cannot be read. A pid names a main thread. */
export function taskCpuMs(task: number): number | undefined {
  if (task === 0) return undefined;
  try {
    const stat = readFileSync(`/proc/${task}/task/${task}/stat`, 'latin1');
    // The second field, a name, may have spaces. `utime` and `stime` are the 14th and 15th.
    const [user, system] = stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .slice(11, 13);
    return (Number(user) + Number(system)) * tickMs;
  } catch {
    return undefined;
  }
}

/** Returns the CPU time of all threads of this process. */
export function processCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}
