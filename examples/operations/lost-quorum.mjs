// Two of three members are gone for good. What does each way back lose?
import { etcd, scenario } from 'detcd';
import { roles, steadyWrites } from 'detcd/etcd';

function* watcher(client) {
  const watch = yield* client.etcd.watch({ key: 'key2' });
  while ((yield* watch.next(60_000))?.kind === 'events');
}

export default ({ way = 'force' }) =>
  scenario({
    machines: { etcd: etcd({ members: 3 }) },
    durationMs: 15_000,
    workload: roles([{ clients: 1, workload: watcher }], steadyWrites()),
    *nemesis(nemesis) {
      yield* nemesis.sleep(4000);
      yield* nemesis.saveSnapshot();
      yield* nemesis.sleep(3000);
      for (const member of ['n2', 'n3']) nemesis.crash(member);
      yield* nemesis.sleep(2000);
      if (way === 'force') yield* nemesis.forceNewCluster('n1');
      else yield* nemesis.restoreSnapshot({ bumpRevision: way === 'bump' ? 1e6 : 0 });
    },
    metrics({ services }) {
      const [{ lostWrites, staleWatchers }] = services.etcd.restores;
      return { lostWrites: lostWrites.length, staleWatchers: staleWatchers.length };
    },
  });
