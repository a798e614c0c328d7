/** A cluster that a test drives directly, with `cluster.run` and `cluster.injector.apply`. */
import type { BugId } from '../../../../core/bugs.ts';
import { openRun, type Run } from '../../../../sim/run/run.ts';
import type { Cluster } from '../../../../sim/services/etcd/builtin/cluster.ts';
import type { Workload } from '../../../../sim/services/etcd/workload/scenario.ts';
import { clusterOf, type EtcdOptions, type EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { earlyEtcd } from './early_etcd.ts';

interface ClusterOptions extends EtcdOptions {
  readonly seed: string;
  readonly clients: number;
  /** The clients' workload. If omitted, the clients stay idle until the test starts a script on them. */
  readonly workload?: Workload;
  readonly bugs?: readonly BugId[];
}

/** A cluster and the run that it belongs to. */
export interface OpenCluster {
  readonly cluster: Cluster;
  /**
   * The run that contains the cluster. It has no fixed duration for faults, so `finish` and `close` begin the
   * recovery phase at the current time.
   */
  readonly run: Run;
}

/** Opens a run without a nemesis. The time is 0, and the members are about to boot. */
export function openCluster({ seed, clients, workload, bugs = [], ...options }: ClusterOptions): OpenCluster {
  const scenario: EtcdScenario = {
    name: 'manual',
    description: 'The test injects the faults.',
    machines: { etcd: earlyEtcd(options) },
    clients,
    durationMs: 0,
    ...(workload && { workload }),
    sometimes: {},
  };
  const run = openRun({ scenario, seed, bugs, faultSchedule: [] });
  return { cluster: clusterOf(run), run };
}
