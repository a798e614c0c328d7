/** The subjects under which `detcd list` and the viewer list the built-in scenarios. */
import type { CompleteScenario } from '../../sim/run/scenario/scenario.ts';

/** The heading of each subject, in the order of the lists. A scenario has one as its `subject`. */
export const subjects = {
  firstRun: 'etcd: a first run',
  network: 'etcd: network faults',
  crashes: 'etcd: crashes and pauses',
  disks: 'etcd: disk faults',
  clocks: 'etcd: clock faults',
  membership: 'etcd: membership and upgrades',
  compaction: 'etcd: snapshots, compaction and quota',
  leasesAndWatches: 'etcd: leases and watches',
  auth: 'etcd: auth and hostile clients',
  recipes: 'etcd: client recipes',
  mixed: 'etcd: workloads and mixed faults',
  redis: 'Models of other systems: Redis',
  zookeeper: 'Models of other systems: ZooKeeper',
  multiraft: 'Models of other systems: Multi-Raft',
  swim: 'Models of other systems: SWIM gossip',
} as const;

/** Sorts scenarios by subject, and keeps their order within each. One without a subject counts as `mixed`. */
export function bySubject(
  scenarios: readonly CompleteScenario[],
): (CompleteScenario & { readonly subject: string })[] {
  const order: readonly string[] = Object.values(subjects);
  return scenarios
    .map((scenario) => ({ ...scenario, subject: scenario.subject ?? subjects.mixed }))
    .toSorted((a, b) => order.indexOf(a.subject) - order.indexOf(b.subject));
}
