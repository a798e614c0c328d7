import { expect, it } from 'vitest';
import { nsPerMs } from '../../../../../../core/limits.ts';
import { runs } from '../../../../../support/runs.ts';
import { type Draw, drawFrom } from '../../../../checkers/linearizability/histories.ts';
import { checkStore, type EtcdOperation, type EtcdRequest } from '../plain_history.ts';
import { TinyEtcd } from './tiny_etcd.ts';

/** One request per second, on leases of 2 s that often expire. A fifth of the requests get no response. */
function leaseHistory(draw: Draw): EtcdOperation[] {
  const store = new TinyEtcd();
  const [keys, widthMs] = [1 + draw(4), draw(3) * 2500];
  const grantedMs = new Map<string, number>();
  const operations: EtcdOperation[] = [];
  let grants = 0;
  for (let id = 0; id < 300; id++) {
    const [atMs, key, kind] = [(id + 10) * 1000, `k${draw(keys)}`, draw(10)];
    const lease = String(kind < 2 ? ++grants : Math.max(1, grants - draw(3)));
    if (kind === 2) {
      if ((grantedMs.get(lease) ?? Infinity) + 2000 < atMs) store.apply({ kind: 'leaseRevoke', lease });
      continue;
    }
    const others: EtcdRequest[] = [
      { kind: 'leaseRevoke', lease },
      { kind: 'range', key },
      { kind: 'deleteRange', key },
      { kind: 'put', key, value: `v${id}` },
    ];
    const input: EtcdRequest =
      kind < 2
        ? { kind: 'leaseGrant', lease, ttl: 2 }
        : (others[kind - 3] ?? { kind: 'put', key, value: `v${id}`, lease });
    if (kind < 2) grantedMs.set(lease, atMs);
    const stretchNs = (): number => (1 + draw(1 + widthMs)) * nsPerMs;
    const call = { id, process: id, input, callNs: atMs * nsPerMs - stretchNs(), callSequence: 0 };
    if (draw(5) > 0) {
      const outcome = { status: 'ok', output: store.apply(input) } as const;
      operations.push({ ...call, returnNs: atMs * nsPerMs + stretchNs(), returnSequence: 0, outcome });
      continue;
    }
    if (draw(5) > 1) store.apply(input);
    operations.push({ ...call, returnNs: null, returnSequence: null, outcome: { status: 'unknown' } });
  }
  return operations;
}

it('decides legal histories in which lost puts name leases that have expired', { tags: 'slow' }, () => {
  for (let seed = 1; seed <= runs(20, 200); seed++) {
    const { verdict } = checkStore(
      { operations: leaseHistory(drawFrom(seed)), watches: [] },
      { stepsMax: 200_000 },
    );
    expect(verdict, `seed ${seed}`).toBe('linearizable');
  }
});
