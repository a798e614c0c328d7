import { type EtcdOperation, type EtcdResponse } from '../plain_history.ts';
import { isDeepStrictEqual } from 'node:util';
import { TinyEtcd } from './tiny_etcd.ts';

/**
 * The definition, word for word: is there an order of the operations, with any of the unknown ones left out, that respects
 * real time and that the store answers as the history says? Tries them all; for histories of a few operations.
 * `view` is what answers tell; `isEnd`: what else is asked of the store behind the last of them.
 */
export function hasStoreOrder(
  history: readonly EtcdOperation[],
  view: (answer: EtcdResponse) => EtcdResponse = (answer) => answer,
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

/** The member that is asked answers by itself; so it does a txn that has nothing else in it, or nothing at all (etcd: isTxnSerializable). */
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
  view: (answer: EtcdResponse) => EtcdResponse,
  isEnd: (store: TinyEtcd) => boolean,
): boolean {
  if (left.every(({ outcome }) => outcome.status === 'unknown') && isEnd(store)) return true;
  return left.some((operation) => {
    if (left.some((other) => other !== operation && before(other, operation))) return false;
    const next = store.clone();
    const { outcome } = operation;
    const told = outcome.status === 'ok' ? outcome.output : undefined;
    const answer = view(next.apply(operation.input, told));
    if (outcome.status === 'ok' && !sameAnswer(outcome.output, answer)) return false;
    return extend(
      left.filter((other) => other !== operation),
      next,
      view,
      isEnd,
    );
  });
}

/** A compaction's header says nothing, and a grant's may be missing. */
function sameAnswer(told: EtcdResponse, answer: EtcdResponse): boolean {
  if (told.kind === 'leaseGrant' && told.revision === undefined) return answer.kind === told.kind;
  return told.kind === answer.kind && (told.kind === 'compact' || isDeepStrictEqual(told, answer));
}
