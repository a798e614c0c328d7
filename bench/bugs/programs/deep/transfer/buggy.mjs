// Bug: a leadership transfer waits forever for a replication goroutine that has ended. When that member leads
// again, it refuses every command (hashicorp/raft#696).
// Workaround: try at most one transfer in each term.
import { defineCase, isStuckAt } from '../../shared.ts';
import { hashChain } from '../raft/cluster.mjs';

export const isExpected = isStuckAt('transferring');
export const variant = defineCase(import.meta.url, (_, isFixed) => ({
  ...hashChain(isFixed, ['-successor=next']),
  recoverWithinMs: 60_000,
}));
export default variant(false);

/** Transfers to an unreachable successor queue up, and then the leader is deposed. */
export function* script(nemesis) {
  nemesis.extendFaults(65_000);
  const leader = yield* nemesis.untilLeader();
  const { members } = nemesis;
  nemesis.isolate(members[(members.indexOf(leader) + 1) % members.length]);
  // The backoff of the replication grows longer than the time between two transfers.
  yield* nemesis.sleep(30_000);
  nemesis.isolate(leader);
  yield* nemesis.sleep(2000);
  nemesis.heal();
}
