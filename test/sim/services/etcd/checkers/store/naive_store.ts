import { type EtcdOperation, type EtcdResponse } from '../plain_history.ts';
import { isDeepStrictEqual } from 'node:util';
import { TinyEtcd } from './tiny_etcd.ts';

/**
 * A brute-force linearizability check of the store, for tiny histories. It tries every order that respects
 * real time, with every subset of the unknown operations. `view` reduces a response to the compared fields.
 * `isEnd` is an extra condition on the final store.
 */
export function hasStoreOrder(
  history: readonly EtcdOperation[],
  view: (response: EtcdResponse) => EtcdResponse = (response) => response,
  isEnd: (store: TinyEtcd) => boolean = () => true,
): boolean {
  const store = new TinyEtcd();
  store.past = new Map([[1, []]]);
  store.events = [];
  return extend(
    history.filter(({ outcome }) => outcome.status !== 'fail'),
    store,
    view,
    isEnd,
  );
}

/**
 * Whether one member serves the request locally, so that the result may be stale. That is true of a
 * serializable range, and of a txn that contains only such ranges (etcd: isTxnSerializable).
 */
export function mayBeOld(input: EtcdOperation['input']): boolean {
  if (input.kind === 'range') return input.serializable === true;
  return input.kind === 'txn' && [...input.success, ...input.failure].every(mayBeOld);
}

function before(a: EtcdOperation, b: EtcdOperation): boolean {
  if (mayBeOld(b.input)) return false;
  if (a.outcome.status !== 'ok' || a.returnNs === null || a.returnSequence === null) return false;
  return a.returnNs < b.callNs || (a.returnNs === b.callNs && a.returnSequence < b.callSequence);
}

function extend(
  left: readonly EtcdOperation[],
  store: TinyEtcd,
  view: (response: EtcdResponse) => EtcdResponse,
  isEnd: (store: TinyEtcd) => boolean,
): boolean {
  if (left.every(({ outcome }) => outcome.status === 'unknown') && isEnd(store)) return true;
  return left.some((operation) => {
    if (left.some((other) => other !== operation && before(other, operation))) return false;
    const next = store.clone();
    const { outcome } = operation;
    const recorded = outcome.status === 'ok' ? outcome.output : undefined;
    const response = view(next.apply(operation.input, recorded));
    if (outcome.status === 'ok' && !sameResponse(outcome.output, response)) return false;
    return extend(
      left.filter((other) => other !== operation),
      next,
      view,
      isEnd,
    );
  });
}

/** Compares responses, ignoring a compaction's header and a grant's missing header. */
function sameResponse(recorded: EtcdResponse, response: EtcdResponse): boolean {
  if (recorded.kind === 'leaseGrant' && recorded.revision === undefined)
    return response.kind === recorded.kind;
  return (
    recorded.kind === response.kind && (recorded.kind === 'compact' || isDeepStrictEqual(recorded, response))
  );
}
