/**
 * Rewrites one key's comparisons of mod revisions, so that the register checker can decide its history. A
 * revision names a write as well as its value does, but the revision of a write without a response may be
 * unknown. So no rewrite is exact, and each of the two can establish only one verdict.
 */
import type { KvOperation } from '../history/registers.ts';

/** Returns the mod revision that an operation compares, or undefined if it compares none. */
export function revisionExpected({ input }: KvOperation): number | undefined {
  // Reads the field directly because `in` is slow on this hot path.
  return input.kind === 'compareAndSwap'
    ? (input.expected as { readonly modRevision?: number }).modRevision
    : undefined;
}

function hasFailedCompare({ outcome }: KvOperation): boolean {
  return outcome.status === 'ok' && outcome.output.kind === 'compareAndSwap' && !outcome.output.succeeded;
}

function asPut(operation: KvOperation): KvOperation {
  const { input } = operation;
  if (input.kind !== 'compareAndSwap') return operation;
  return { ...operation, input: { kind: 'put', key: input.key, value: input.value } };
}

/**
 * Makes each operation compare the value that the key had at the expected revision. That is a guess, so an
 * order of the result must be verified against the original operations.
 */
export function comparingValues(operations: readonly KvOperation[]): KvOperation[] {
  const values = new Map<number | undefined, string | null>([[0, null]]);
  for (const operation of operations) {
    const { input, outcome } = operation;
    if (outcome.status !== 'ok' || hasFailedCompare(operation)) continue;
    const { output } = outcome;
    if (output.kind === 'get') values.set(output.modRevision, output.value);
    else if (input.kind === 'put' || input.kind === 'compareAndSwap')
      values.set(output.revision, input.value);
  }
  return operations.map((operation) => {
    const { input } = operation;
    const revision = revisionExpected(operation);
    if (input.kind !== 'compareAndSwap' || revision === undefined) return operation;
    const value = values.get(revision);
    if (value === undefined && !hasFailedCompare(operation)) return asPut(operation);
    // A failed compare of an unknown revision fits anywhere. So does one of the value that it did not write.
    return {
      ...operation,
      input: { ...input, expected: { value: value === undefined ? input.value : value } },
    };
  });
}

/** Drops the comparisons of revisions. If the result is not linearizable, neither are the operations. */
export function ignoringRevisions(operations: readonly KvOperation[]): KvOperation[] {
  return operations.flatMap((operation) => {
    if (revisionExpected(operation) === undefined) return [operation];
    return hasFailedCompare(operation) ? [] : [asPut(operation)];
  });
}
