import { etcd, node, unique } from 'detcd';
import { simTest } from 'detcd/vitest';

simTest('an invoice is charged once', {
  machines: {
    etcd: etcd({ members: 3 }),
    worker: node('./worker.mjs', { count: 3, env: { ETCD: 'etcd:2379' } }),
  },
  nemesis: { faults: ['kill', 'pause', 'partition'], machines: ['worker'] },
  durationMs: 5000,
  recoveryMs: 3000,
  seeds: Number(process.env.SEEDS ?? 200),
  check: ({ logs }) => unique(logs('charged'), 'invoice'),
});
