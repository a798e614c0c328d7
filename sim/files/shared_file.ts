/**
 * Updates a file that several processes or threads may update at once, and loses none of their changes.
 *
 * A writer announces itself with an empty draft next to the file, and goes on only if it sees no other draft.
 * It then reads the file, fills its draft, and renames that over the file.
 *
 * A draft that stays too long is deleted, because its writer may have been killed. If that writer was only
 * slow, its rename fails and it starts again. So no clock or process id has to be right.
 */
import { randomInt, randomUUID } from 'node:crypto';
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { writeError } from './errors.ts';
import { ignoringErrors } from './leftovers.ts';

const pauseMsMax = 40;
const firstPatienceMs = 1000;

/**
 * Replaces the file with the text that `compute` returns. `compute` reads the file itself, and may be called
 * again. Throws UsageError if the file cannot be written.
 */
export function updateSharedFile(path: string, compute: () => string): void {
  const writing = <Result>(act: () => Result): Result => {
    try {
      return act();
    } catch (error) {
      throw writeError(`${path}: can't write there`, error);
    }
  };
  const rivals = new Rivals();
  for (;;) {
    const draft = join(dirname(path), `${basename(path)}.${randomUUID()}.tmp`);
    let others: string[];
    try {
      others = writing(() => announce(path, draft));
      if (others.length === 0) {
        const text = compute();
        if (writing(() => commit(path, draft, text))) return;
      }
    } finally {
      ignoringErrors(() => rmSync(draft));
    }
    writing(() => rivals.waitFor(others));
  }
}

/** Creates a draft, and returns those of the other writers. */
function announce(path: string, draft: string): string[] {
  const directory = dirname(path);
  mkdirSync(directory, { recursive: true });
  writeFileSync(draft, '', { flag: 'wx' });
  const prefix = `${basename(path)}.`;
  return readdirSync(directory)
    .filter((name) => name.startsWith(prefix) && /^[\da-f-]{36}\.tmp$/.test(name.slice(prefix.length)))
    .map((name) => join(directory, name))
    .filter((each) => each !== draft);
}

/** Returns false if another writer has deleted the draft. The flag `r+` does not create it again. */
function commit(path: string, draft: string, text: string): boolean {
  try {
    writeFileSync(draft, text, { flag: 'r+', flush: true });
    renameSync(draft, path);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}

/** The other drafts that one writer has met. It counts its own pauses, because a test may fake the clock. */
class Rivals {
  private readonly waitedMs = new Map<string, number>();
  private patienceMs = firstPatienceMs;

  /** Pauses for a random time, so that two writers stop meeting, and deletes the drafts that stay. */
  waitFor(drafts: readonly string[]): void {
    const pauseMs = randomInt(1, pauseMsMax);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseMs);
    for (const draft of drafts) this.waitedMs.set(draft, (this.waitedMs.get(draft) ?? 0) + pauseMs);
    const abandoned = drafts.filter((draft) => (this.waitedMs.get(draft) ?? 0) > this.patienceMs);
    for (const draft of abandoned) rmSync(draft, { force: true });
    // Slow writers must not interrupt each other forever.
    if (abandoned.length > 0) this.patienceMs *= 2;
  }
}
