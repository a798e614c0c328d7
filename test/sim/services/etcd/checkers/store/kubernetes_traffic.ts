/** Generates histories with the shape of Kubernetes' traffic to etcd. */
import type { Draw } from '../../../../checkers/linearizability/histories.ts';
import type { EtcdOperation, EtcdRequest, EtcdResponse } from '../plain_history.ts';
import { recordRequests } from './real_store.ts';
import { TinyEtcd } from './tiny_etcd.ts';

export interface TrafficShape {
  readonly operations: number;
  /** The number of objects that exist at a time, roughly. A deleted object's name is never used again. */
  readonly objects: number;
  /** The percentage of requests that list objects. */
  readonly lists: number;
}

const [prefix, prefixEnd] = ['/registry/pods/', '/registry/pods0'];

/**
 * Twenty clients get and list objects, and create, update and delete them with txns that compare the mod
 * revision. Of the writes, 2 % get no response: they take effect in time, late or never.
 */
export function kubernetesHistory({ operations, objects, lists }: TrafficShape, draw: Draw): EtcdOperation[] {
  const store = new TinyEtcd();
  let fresh = 0;
  const next = (): EtcdRequest => {
    const names = [...store.pairs.keys()];
    const kind = draw(100);
    if (kind < lists) return { kind: 'range', key: prefix, rangeEnd: prefixEnd, limit: 10 };
    const isCreate = names.length === 0 || (kind >= 90 && names.length < objects);
    const key = isCreate ? `${prefix}${draw(1000)}-${fresh++}` : (names[draw(names.length)] as string);
    if (!isCreate && kind < 30) return { kind: 'range', key };
    const operand = store.pairs.get(key)?.modRevision ?? 0;
    return {
      kind: 'txn',
      compares: [{ target: 'mod', result: 'equal', key, operand }],
      success: [
        !isCreate && kind >= 90 ? { kind: 'deleteRange', key } : { kind: 'put', key, value: `v${fresh++}` },
      ],
      failure: isCreate ? [] : [{ kind: 'range', key }],
    };
  };
  const history: EtcdOperation[] = [];
  const traffic = {
    operations,
    clients: 20,
    next,
    isLost: ({ kind }: EtcdRequest) => kind === 'txn' && draw(100) < 2,
  };
  recordRequests(traffic, draw, (operation) => (history[operation.id - 1] = operation), store);
  return history;
}

/**
 * Makes a get in the last quarter repeat the pair of an earlier one, which had been overwritten before its
 * call. The header has the earlier revision too if `hasOldHeader`. Returns the history and that get's id.
 */
export function withStaleRead(history: readonly EtcdOperation[], hasOldHeader: boolean) {
  type Range = EtcdResponse & { kind: 'range'; revision: number };
  const first = new Map<string, Range>();
  for (const [at, operation] of history.entries()) {
    const { input, outcome } = operation;
    if (input.kind !== 'range' || input.rangeEnd !== undefined || outcome.status !== 'ok') continue;
    const now = outcome.output as Range;
    if (now.kvs.length === 0) continue;
    const old = first.get(input.key) ?? now;
    first.set(input.key, old);
    if (at < 0.75 * history.length || (now.kvs[0]?.modRevision ?? 0) < old.revision + 50) continue;
    const output = hasOldHeader ? old : { ...old, revision: now.revision };
    return {
      stale: operation.id,
      history: history.with(at, { ...operation, outcome: { status: 'ok', output } }),
    };
  }
  throw new Error('no get follows an overwritten one');
}
