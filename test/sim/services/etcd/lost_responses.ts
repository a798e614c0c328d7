import { bytes, prefixRange } from '../../../../core/client/keys.ts';
import { etcd } from '../../../../sim/api/library.ts';
import type { EtcdScenario } from '../../../../sim/services/etcd/service.ts';

/** Without the commit order, the store check cannot decide this scenario's history. */
export const lostResponses: EtcdScenario = {
  name: 'lost-responses',
  description:
    'Clients create and delete keys without getting a response. Later, one reads and watches them.',
  machines: { etcd: etcd({ members: 1, triggeredFaults: false }) },
  clients: 4,
  durationMs: 16_000,
  *workload(client) {
    const key = () => bytes(`k${client.random.below(4)}`);
    yield* client.sleep(2000);
    for (let n = 0; n < 25; n++) {
      yield* client.etcd.txn(
        {
          compare: [{ key: key(), target: 'VERSION', result: 'EQUAL', version: 0 }],
          success: [{ kind: 'put', put: { key: key(), value: bytes(`${client.number}.${n}`) } }],
          failure: [{ kind: 'delete_range', delete_range: { key: key() } }],
        },
        { timeoutMs: 100 },
      );
      yield* client.sleep(50);
    }
    if (client.number > 1) return;
    yield* client.sleep(8000);
    for (let k = 0; k < 4; k++) yield* client.get(`k${k}`);
    yield* client.etcd.watch({ ...prefixRange(bytes('k')), start_revision: 2 });
    yield* client.sleep(1000);
  },
  *nemesis(nemesis) {
    yield* nemesis.sleep(2200);
    nemesis.partitionOneWay(nemesis.members, nemesis.clientEndpoints);
    yield* nemesis.sleep(4000);
    nemesis.heal();
  },
};
