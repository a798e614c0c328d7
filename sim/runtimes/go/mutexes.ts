/**
 * Finds the call of `Lock` that last acquired each mutex, which Go does not record. The start of a call is a
 * preemption point, so the simulator sees it. It does not see the return, but the call is then gone from its
 * goroutine's stack. If several calls have returned since the last look, their order is unknown, and none is
 * reported. `TryLock` is not seen at all. Goroutines and mutexes are identified by their addresses.
 */
import type { Site } from './symbols.ts';

export interface LockCall {
  readonly mutex: number;
  readonly goroutine: number;
  /** Unlike its address, a goroutine's id is never reused. */
  readonly goroutineId: number;
  readonly site: Site | null;
}

/** The mutexes of one process. */
export class Mutexes {
  /** By mutex: the calls that had not returned at the last look. */
  private readonly pending = new Map<number, LockCall[]>();
  private readonly acquiredBy = new Map<number, LockCall | undefined>();
  /** By goroutine: the call that its last preemption point started, if any. */
  private readonly lastCalls = new Map<number, LockCall | undefined>();
  private readonly isPending: (call: LockCall) => boolean;

  constructor(isPending: (call: LockCall) => boolean) {
    this.isPending = isPending;
  }

  /** Takes a goroutine's preemption point, and the call that starts there, if any. */
  onPoint(goroutine: number, call: LockCall | undefined): void {
    const previous = this.lastCalls.get(goroutine);
    if (previous !== undefined) this.update(previous.mutex);
    this.lastCalls.set(goroutine, call);
    if (call !== undefined) this.update(call.mutex).push(call);
  }

  /** Returns the last call that has acquired a mutex, if that is known. */
  lastLockOf(mutex: number): LockCall | undefined {
    this.update(mutex);
    return this.acquiredBy.get(mutex);
  }

  /** Looks which calls on a mutex have returned. Returns the list of the others. */
  private update(mutex: number): LockCall[] {
    const pending: LockCall[] = [];
    const returned: LockCall[] = [];
    for (const call of this.pending.get(mutex) ?? []) (this.isPending(call) ? pending : returned).push(call);
    if (returned.length > 0) this.acquiredBy.set(mutex, returned.length === 1 ? returned[0] : undefined);
    this.pending.set(mutex, pending);
    return pending;
  }
}
