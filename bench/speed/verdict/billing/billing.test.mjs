import { etcd, node, unique } from 'detcd';
import { simTest } from 'detcd/vitest';

const billing = (program, faults) => ({
  machines: {
    etcd: etcd({ members: 3 }),
    worker: node(program, { count: 3, env: { ETCD: 'etcd:2379' } }),
  },
  nemesis: { faults, machines: ['worker'] },
  durationMs: 5000,
  recoveryMs: 3000,
  check: ({ logs }) => unique(logs('charged'), 'invoice'),
});

simTest('an invoice is charged once', {
  ...billing('./worker.mjs', ['kill', 'pause', 'partition']),
  seeds: 12,
});
simTest('an invoice is charged twice', { ...billing('./buggy_worker.mjs', ['partition']), seeds: 50 });
