/**
 * Divides the machine's cores between the `simTest`s that run at the same time. A test runner has workers of
 * its own, and knows nothing of the threads that a test starts. So each running test has an empty file in a
 * shared directory, and takes an equal share. When the other test files have finished, the last one gets all
 * cores.
 */
import { lstatSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, hostname, totalmem } from 'node:os';
import { join } from 'node:path';
import { scratchFolder } from '../host/disk_cache.ts';
import { threadId } from 'node:worker_threads';
import { ignoringErrors, isRunning } from '../files/leftovers.ts';

/** A generous estimate of the memory that a job needs. */
const jobBytes = 2 ** 30;
const refreshMs = 250;
let claimCount = 0;

/** Returns the number of runs that the machine's cores and memory allow at the same time. */
export function usableCores(): number {
  const bytes = Math.min(totalmem(), process.constrainedMemory() || Infinity);
  return Math.max(1, Math.min(availableParallelism(), Math.floor(bytes / jobBytes)));
}

/** One running test's claim. If the directory cannot be used, the test gets all cores. */
export class CoreShare {
  private readonly cores: number;
  /** Undefined if the directory cannot be used. */
  private readonly folder: string | undefined;
  private readonly name = `${process.pid}-${threadId}-${++claimCount}`;
  private known = { jobs: 1, atMs: -Infinity };

  constructor(
    cores = usableCores(),
    folder = join(scratchFolder(), `detcd-cores-${hostname()}-${process.getuid?.() ?? 0}`),
  ) {
    this.cores = cores;
    this.folder = ignoringErrors(() => {
      mkdirSync(folder, { recursive: true, mode: 0o700 });
      // The name is predictable, so another user may have put a directory or a symbolic link there.
      const stats = lstatSync(folder);
      if (!stats.isDirectory() || stats.uid !== (process.getuid?.() ?? stats.uid)) return undefined;
      writeFileSync(join(folder, this.name), '', { flag: 'wx' });
      return folder;
    });
  }

  /** The number of threads that the test may keep busy now, including its own. */
  jobs(nowMs = performance.now()): number {
    if (nowMs - this.known.atMs >= refreshMs) {
      const names = [...new Set([this.name, ...(ignoringErrors(() => this.liveClaims()) ?? [])])];
      const rank = names.filter((name) => name < this.name).length;
      const jobs = Math.floor(this.cores / names.length) + Number(rank < this.cores % names.length);
      this.known = { jobs: Math.max(1, jobs), atMs: nowMs };
    }
    return this.known.jobs;
  }

  /** Gives the cores to the other tests. */
  release(): void {
    const { folder } = this;
    if (folder !== undefined) ignoringErrors(() => rmSync(join(folder, this.name)));
  }

  /** Lists the claims, and deletes those of processes that were killed. */
  private liveClaims(): string[] {
    const { folder } = this;
    if (folder === undefined) return [];
    return readdirSync(folder).filter((name) => {
      const pid = /^([1-9]\d*)-\d+-\d+$/.exec(name)?.[1];
      if (pid === undefined) return false;
      if (isRunning(Number(pid))) return true;
      rmSync(join(folder, name), { force: true });
      return false;
    });
  }
}
