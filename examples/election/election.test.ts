import { etcd, node, unique } from 'detcd';
import { simTest } from 'detcd/vitest';

simTest('an invoice is charged once', {
  machines: {
    etcd: etcd({ members: 3 }),
    biller: node('./biller.ts', { count: 3, env: { ETCD: 'etcd:2379' }, mayFail: true }),
  },
  seeds: 50,
  check: ({ logs }) => unique(logs('charged'), 'invoice'),
  finds: { id: 'scenario/check', subject: 'duplicate' }, // A known bug: remove this line to see it.
});
