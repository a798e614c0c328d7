/** The headings under which `detcd list` shows the built-in scenarios. */

/** Each heading with the pattern of its scenarios' names. The first match wins. */
const groups: readonly (readonly [heading: string, names: RegExp])[] = [
  ['etcd: a first run', /^leader-failover$/],
  ['Redis model', /^redis-/],
  ['ZooKeeper model', /^zookeeper/],
  ['Multi-Raft model', /^multiraft-/],
  ['SWIM gossip model', /^swim-/],
  ['etcd: client recipes', /^recipe-/],
  ['etcd: leases and watches', /lease|watch|slow-readers/],
  ['etcd: disk faults', /disk|fsync|bit-rot|lying/],
  ['etcd: clock faults', /clock/],
  ['etcd: crashes and pauses', /crash|power|pause|restart|failpoint|leader-hunt|hung-leader/],
  ['etcd: network faults', /partition|link|network|isolated|alone|swizzle|split-vote|message/],
  ['etcd: membership and upgrades', /membership|changes|machines|upgrade|transfer|operators/],
  ['etcd: snapshots, compaction and quota', /compaction|defrag|quota|cleaning-up|lagging|way-back|snapshot/],
  ['etcd: auth and hostile clients', /auth|hostile|bad-clients/],
];

/**
 * Returns the heading under which a built-in scenario is listed. A scenario that matches no pattern gets a
 * default heading, so a new one needs no entry here.
 */
export function groupOf(name: string): string {
  return groups.find(([, names]) => names.test(name))?.[0] ?? 'etcd: workloads and mixed faults';
}
