// The database has reached its quota. Is it enough to compact and to disarm the alarm?
import { etcd, scenario } from 'detcd';
import { steadyWrites } from 'detcd/etcd';

export default ({ defragment = true }) =>
  scenario({
    machines: { etcd: etcd({ flags: '--quota-backend-bytes=1000000' }) },
    clients: 3,
    durationMs: 15_000,
    workload: steadyWrites({ valueBytes: 2000 }),
    *nemesis(nemesis) {
      yield* nemesis.sleep(12_000); // old revisions fill the quota
      yield* nemesis.compact();
      if (defragment) for (const member of nemesis.members) yield* nemesis.defragment(member);
      yield* nemesis.disarmAlarms();
    },
    check: ({ history }) =>
      history({ kind: 'put', fromMs: 14_500 }).some(({ status }) => status === 'ok') || 'writes never resume',
    metrics: ({ measure }) => ({
      // These times include the boot, which takes 1 to 2 s and precedes the script.
      availabilityBefore: measure({ fromMs: 11_000, toMs: 12_000 }).availability,
      availabilityAfter: measure({ fromMs: 14_500 }).availability,
    }),
  });
