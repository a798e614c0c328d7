/**
 * The advisory byte-range locks of fcntl(2). They belong to a process, not to a descriptor, and live only in
 * the kernel's memory. A new lock replaces whatever its owner held in that range:
 *
 *     held       [0, 10) read
 *     request    [4, 6) write
 *     result     [0, 4) read, [4, 6) write, [6, 10) read
 */

/**
 * A lock on the bytes from `start` up to `end`, which may be Infinity. As a request, `unlock` releases them.
 */
export interface RecordLock {
  /** Any number of processes may hold a `read` lock. A `write` lock excludes all others. */
  readonly type: 'read' | 'write' | 'unlock';
  /** The offset of the first byte. */
  readonly start: number;
  /** The offset after the last byte. */
  readonly end: number;
}

/** The locks on one file. */
export class RecordLocks {
  private held: (RecordLock & { readonly owner: object })[] = [];

  /** Returns another owner's lock that rules out the request, or null. */
  findConflict(owner: object, { type, start, end }: RecordLock): RecordLock | null {
    if (type === 'unlock') return null;
    const found = this.held.find(
      (lock) =>
        lock.owner !== owner &&
        lock.start < end &&
        start < lock.end &&
        (type === 'write' || lock.type === 'write'),
    );
    return found === undefined ? null : { type: found.type, start: found.start, end: found.end };
  }

  /** Applies the request unless it conflicts. Returns whether it did. */
  set(owner: object, request: RecordLock): boolean {
    if (this.findConflict(owner, request) !== null) return false;
    this.held = this.held.flatMap((lock) => {
      if (lock.owner !== owner) return lock;
      const before = { ...lock, end: Math.min(lock.end, request.start) };
      const after = { ...lock, start: Math.max(lock.start, request.end) };
      return [before, after].filter(({ start, end }) => start < end);
    });
    if (request.type !== 'unlock') this.held.push({ ...request, owner });
    return true;
  }

  /** Releases all locks of an owner. */
  release(owner: object): void {
    this.held = this.held.filter((lock) => lock.owner !== owner);
  }
}
