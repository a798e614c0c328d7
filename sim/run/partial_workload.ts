/** Runs a part of a client's workload, which is how the shrinker removes operations. */
import type { KeptOperations } from '../trace/run_info.ts';
import type { Script, ScriptWait } from '../world/script.ts';

/**
 * The key that every run writes at its end to check availability. Later operations are not part of the
 * workload.
 */
export const finalKey = 'detcd-final';

const refused = { status: 'fail', message: 'left out of this run', error: null } as const;

/**
 * After this many sleeps without an operation the script is probably polling, so its sleeps are no longer
 * skipped.
 */
const skippedSleepsMax = 10_000;

/**
 * Wraps a client script so that only the given operations run. The script draws the same random values, and
 * each kept range starts at its original time, so removing one operation does not move the others.
 */
export function* limitOperations(
  script: Script,
  operations: readonly KeptOperations[],
  nowNs: () => number,
): Script {
  let number = 0;
  let rangeIndex = 0;
  let sleeps = 0;
  let step = operations.length === 0 ? null : script.next();
  while (step !== null && step.done !== true) {
    const wait = step.value;
    const range = operations[rangeIndex];
    let result: unknown = refused;
    if (!isOperation(wait)) {
      const skips = wait.kind === 'sleep' && number + 1 < (range?.first ?? 0) && ++sleeps < skippedSleepsMax;
      result = skips ? undefined : yield wait;
    } else if (range === undefined) return;
    else if (++number >= range.first) {
      if (number === range.first && range.atNs > nowNs()) yield { kind: 'sleep', ns: range.atNs - nowNs() };
      if (number === range.last) rangeIndex++;
      result = yield wait;
    } else sleeps = 0;
    // The script also receives the result of the last kept operation.
    step = script.next(result);
  }
}

function isOperation({ kind }: ScriptWait): boolean {
  return kind === 'call' || kind === 'request' || kind === 'operation';
}
