/** Gives a client a single endpoint. */
import { nodeId } from '../../core/base/ids.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../sim/world/script.ts';

/** Pins client N to member N. If there are more clients than members, the count starts again. */
export function* pinToOwnMember({ etcd, number, members }: WorkloadClient): Script {
  yield* etcd.setEndpoints([nodeId(1 + ((number - 1) % members))]);
}

/**
 * Runs a workload with each client pinned to its own member. With round robin, every client would soon wait
 * for a partitioned member, and a script could not tell which member serves a request.
 */
export function pinned(workload: Workload): Workload {
  return function* (client): Script {
    yield* pinToOwnMember(client);
    yield* workload(client);
  };
}
