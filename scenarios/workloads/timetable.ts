import { nsPerMs } from '../../core/limits.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../sim/world/script.ts';

/** Sleeps until `ms` after the start of the run. A script itself starts only when the cluster is ready. */
export function* untilMs(actor: WorkloadClient | Nemesis, ms: number): Script {
  const nowNs = 'etcd' in actor ? yield* actor.etcd.now() : actor.nowNs;
  if (ms * nsPerMs > nowNs) yield* actor.sleep(ms - nowNs / nsPerMs);
}
