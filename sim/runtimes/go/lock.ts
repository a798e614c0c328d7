/**
 * A lock between threads and processes, as a file that names its owner. It only avoids duplicate work:
 * whatever it guards must be safe without it.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';

const pollMs = 200;
/** A lock is taken over after this long in any case. Its owner may be a thread that was terminated. */
const waitMsMax = 15 * 60_000;

/**
 * Runs `work` once no other caller holds the lock at `path`. A lock whose owner has died is taken over.
 * `onWait` is called once if another process holds it.
 */
export function withLock<Result>(path: string, work: () => Result, onWait?: (pid: number) => void): Result {
  for (let waitedMs = 0; !tryLock(path); waitedMs += pollMs) {
    // Wait first, because the owner may have created the file and not yet written it.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pollMs);
    const owner = textOf(path);
    const pid = Number.parseInt(owner, 10);
    if (waitedMs >= waitMsMax || !isAlive(pid) || owner !== identityOf(pid)) rmSync(path, { force: true });
    else if (waitedMs === 0 && pid !== process.pid) onWait?.(pid);
  }
  try {
    return work();
  } finally {
    rmSync(path, { force: true });
  }
}

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/**
 * Returns a process's id and, on Linux, its start time (proc_pid_stat(5)). A new container gives its
 * processes the same ids as the last one did.
 */
function identityOf(pid: number): string {
  return `${pid} ${textOf(`/proc/${pid}/stat`).split(') ').at(-1)?.split(' ')[19] ?? ''}`;
}

function tryLock(path: string): boolean {
  try {
    writeFileSync(path, identityOf(process.pid), { flag: 'wx' });
    return true;
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false;
    throw error;
  }
}

function isAlive(pid: number): boolean {
  try {
    return pid > 0 && process.kill(pid, 0);
  } catch (error) {
    return codeOf(error) === 'EPERM';
  }
}
