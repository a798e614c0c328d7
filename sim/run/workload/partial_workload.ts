/** Runs a part of a client's workload, which is how the shrinker removes operations. */
import type { KeptOperations } from '../../trace/run_info.ts';
import type { Script, ScriptWait } from '../../world/script.ts';
import type { RequestResult } from './clients.ts';

/** The outcome of a removed operation of the default `Client`. */
const refused: RequestResult = { status: 'refused' };
/** The same for a service's own client. */
const failed = { status: 'fail', message: 'left out of this run', error: null } as const;

/**
 * After this many sleeps without an operation the script is probably polling, so its sleeps are no longer
 * skipped.
 */
const skippedSleepsMax = 10_000;

/** Follows a client through its operations, and decides which of them run. */
export class OperationLimit {
  private readonly kept: readonly KeptOperations[];
  private count = 0;
  private rangeIndex = 0;
  private sleeps = 0;

  constructor(kept: readonly KeptOperations[]) {
    this.kept = kept;
  }

  /**
   * Counts the next operation. Returns its earliest start time if it is kept, `removed` if it is not, and
   * `ended` if no kept operation remains.
   */
  admit(): { readonly atNs: number } | 'removed' | 'ended' {
    const range = this.kept[this.rangeIndex];
    if (range === undefined) return 'ended';
    if (++this.count < range.first) {
      this.sleeps = 0;
      return 'removed';
    }
    if (this.count === range.last) this.rangeIndex++;
    return range;
  }

  /** Counts a sleep. Returns whether to skip it, because it comes before a removed operation. */
  skipsSleep(): boolean {
    return this.count + 1 < (this.kept[this.rangeIndex]?.first ?? 0) && ++this.sleeps < skippedSleepsMax;
  }
}

/**
 * Wraps a client script so that only the given operations run. The script draws the same random values, and
 * each kept range starts at its original time, so removing one operation does not move the others.
 */
export function* limitOperations(
  script: Script,
  operations: readonly KeptOperations[],
  nowNs: () => number,
): Script {
  const limit = new OperationLimit(operations);
  let step = operations.length === 0 ? null : script.next();
  while (step !== null && step.done !== true) {
    const wait = step.value;
    const admission = isOperation(wait) ? limit.admit() : null;
    let result: unknown = wait.kind === 'operation' ? refused : failed;
    if (admission === 'ended') return;
    if (admission === null) result = wait.kind === 'sleep' && limit.skipsSleep() ? undefined : yield wait;
    else if (admission !== 'removed') {
      if (admission.atNs > nowNs()) yield { kind: 'sleep', ns: admission.atNs - nowNs() };
      result = yield wait;
    }
    // The script also receives the result of the last kept operation.
    step = script.next(result);
  }
}

/** Whether a client's script waits for an operation. */
export function isOperation({ kind }: ScriptWait): boolean {
  return kind === 'call' || kind === 'request' || kind === 'operation';
}
