import type { KvOperation } from '../../../../sim/checkers/history/registers.ts';

/**
 * A brute-force linearizability check for tiny histories. It tries every order that respects real time, with
 * every subset of the unknown operations, against a plain map.
 */
export function hasOrder(history: readonly KvOperation[]): boolean {
  const relevant = history.filter(
    ({ outcome, input }) => outcome.status === 'ok' || (outcome.status === 'unknown' && input.kind !== 'get'),
  );
  return extend(relevant, new Map());
}

function before(a: KvOperation, b: KvOperation): boolean {
  if (a.outcome.status !== 'ok' || a.returnNs === null || a.returnSequence === null) return false;
  return a.returnNs < b.callNs || (a.returnNs === b.callNs && a.returnSequence < b.callSequence);
}

function extend(left: readonly KvOperation[], store: ReadonlyMap<string, string>): boolean {
  if (left.every(({ outcome }) => outcome.status === 'unknown')) return true;
  return left.some((operation) => {
    if (left.some((other) => other !== operation && before(other, operation))) return false;
    const next = respond(operation, store);
    return (
      next !== null &&
      extend(
        left.filter((other) => other !== operation),
        next,
      )
    );
  });
}

function respond(
  { input, outcome }: KvOperation,
  store: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> | null {
  const output = outcome.status === 'ok' ? outcome.output : null;
  const now = store.get(input.key) ?? null;
  const next = new Map(store);
  if (input.kind === 'get') return output?.kind === 'get' && output.value === now ? next : null;
  if (input.kind === 'put') return next.set(input.key, input.value);
  if (input.kind === 'delete') {
    if (output?.kind === 'delete' && output.deleted !== (now === null ? 0 : 1)) return null;
    next.delete(input.key);
    return next;
  }
  const matches = 'value' in input.expected && input.expected.value === now;
  if (output?.kind === 'compareAndSwap' && output.succeeded !== matches) return null;
  return matches ? next.set(input.key, input.value) : next;
}
