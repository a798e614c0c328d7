import type { RecipeResult } from '../../../../core/client/recipes/attempt.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import type { Cluster } from '../../../../sim/services/etcd/builtin/cluster.ts';
import type { WorkloadClient } from '../../../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../../../sim/world/script.ts';
import { runMs, simulated } from '../simulated.ts';

/** Runs each script as a client of a three-member cluster without faults, until all have finished. */
export function together(seed: string, ...scripts: ((client: WorkloadClient) => Script)[]): Cluster {
  const cluster = simulated(`recipes/${seed}`, scripts.length);
  // Wait until the cluster version is decided.
  runMs(cluster, 3000);
  scripts.forEach((script, at) => {
    const actor = cluster.clients[at];
    actor?.start(script(actor.workloadClient));
  });
  const ended = (): boolean => cluster.clients.every(({ finished }) => finished);
  cluster.run(cluster.clusterState.scheduler.nowNs + 60_000 * nsPerMs, ended);
  if (!ended()) throw new Error('the scripts did not end in a minute');
  return cluster;
}

/** Returns the result's value, or throws if it is not ok. */
export function ok<Value>(attempt: RecipeResult<Value>): Value {
  if (attempt.status !== 'ok') throw new Error(`expected ok, got ${JSON.stringify(attempt)}`);
  return attempt.value;
}
