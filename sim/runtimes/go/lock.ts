/**
 * A lock between threads and processes, as a file that holds its owner's process id. It only avoids duplicate
 * work: whatever it guards must be safe without it.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';

const pollMs = 200;

/** Runs `work` once no other caller holds the lock at `path`. A lock whose owner has died is taken over. */
export function withLock(path: string, work: () => void): void {
  while (!tryLock(path)) {
    if (isAbandoned(path)) rmSync(path, { force: true });
    else Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pollMs);
  }
  try {
    work();
  } finally {
    rmSync(path, { force: true });
  }
}

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;

function tryLock(path: string): boolean {
  try {
    writeFileSync(path, String(process.pid), { flag: 'wx' });
    return true;
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false;
    throw error;
  }
}

function isAbandoned(path: string): boolean {
  try {
    process.kill(Number(readFileSync(path, 'utf8')), 0);
    return false;
  } catch (error) {
    return codeOf(error) === 'ESRCH';
  }
}
