import { etcd, node, scenario, unique } from 'detcd';
import { simTest } from 'detcd/vitest';

const counting = (env: Record<string, string>) =>
  scenario({
    machines: {
      etcd: etcd({ members: 3 }),
      store: node('./store.ts', { env }),
      worker: node('./worker.ts', { count: 2, env: { ETCD: 'etcd:2379' }, mayFail: true }),
    },
    *nemesis(nemesis) {
      for (;;) {
        yield* nemesis.sleepBetween(500, 2000);
        const worker = nemesis.random.pick(nemesis.machines('worker'));
        nemesis.pause(worker); // a long garbage collection
        yield* nemesis.sleep(5000);
        nemesis.resume(worker);
      }
    },
    check: ({ logs }) => [unique(logs('stored'), 'value'), logs('stored').length > 10],
  });

simTest('a lock alone loses updates', {
  ...counting({}),
  seeds: 4,
  finds: { id: 'scenario/check', subject: 'duplicate' },
});
simTest('with a fencing token no update is lost', { ...counting({ FENCING: 'on' }), seeds: 4 });
