import { simTest, unique } from 'detcd/vitest';

simTest('an invoice is charged once', {
  etcd: { members: 3 },
  machines: { biller: { program: './biller.ts', count: 3, env: { ETCD: 'etcd:2379' }, mayFail: true } },
  seeds: 50,
  check: ({ notes }) => unique(notes('charged').map((note) => note.invoice)),
  finds: /came twice/, // It is not. Take this line out to see why.
});
