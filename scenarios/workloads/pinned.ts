/** Gives a client a single endpoint. */
import { nodeId } from '../../core/base/ids.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../sim/world/script.ts';

/** Pins client N to member N. If there are more clients than members, the count starts again. */
export function* pinToOwnMember({ etcd, number, members }: WorkloadClient): Script {
  yield* etcd.setEndpoints([nodeId(1 + ((number - 1) % members))]);
}
