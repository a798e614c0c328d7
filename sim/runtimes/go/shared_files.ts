/** The advisory lock of a file (flock(2)), which the Go processes of a machine share. */
import type { ProcessHost } from '../../run/machines/process.ts';

interface LockRequest {
  /** The open file description. */
  readonly owner: object;
  readonly isExclusive: boolean;
}

/** One inode. */
export class SharedFile {
  private holders: LockRequest[] = [];
  private waiters: (LockRequest & { readonly onGranted: () => void })[] = [];

  /**
   * Takes the lock and returns true, if no other owner's lock conflicts. As on Linux, the owner first loses a
   * lock of the other kind.
   */
  tryLock(request: LockRequest): boolean {
    const held = this.holders.find(({ owner }) => owner === request.owner);
    if (held?.isExclusive === request.isExclusive) return true;
    this.holders = this.holders.filter((each) => each !== held);
    const isGranted = this.grant(request);
    this.wake();
    return isGranted;
  }

  /** Calls back once the owner has been given the lock. */
  awaitLock(request: LockRequest, onGranted: () => void): void {
    this.waiters.push({ ...request, onGranted });
  }

  /** Releases the owner's lock, or cancels its wait. */
  unlock(owner: object): void {
    this.holders = this.holders.filter((each) => each.owner !== owner);
    this.waiters = this.waiters.filter((each) => each.owner !== owner);
    this.wake();
  }

  private grant(request: LockRequest): boolean {
    const isFree = this.holders.every(({ isExclusive }) => !isExclusive && !request.isExclusive);
    if (isFree) this.holders.push(request);
    return isFree;
  }

  private wake(): void {
    for (const waiter of this.waiters.splice(0)) {
      if (this.grant(waiter)) waiter.onGranted();
      else this.waiters.push(waiter);
    }
  }
}

const filesByMachine = new WeakMap<object, Map<number, SharedFile>>();

/** Returns the shared state of the inode with this number. */
export function sharedFileOf({ machine }: ProcessHost, ino: number): SharedFile {
  const files = filesByMachine.getOrInsertComputed(machine, () => new Map());
  return files.getOrInsertComputed(ino, () => new SharedFile());
}
