import { node, none, simTest } from 'detcd';

simTest('the count survives', {
  machines: { app: node('./counter.cjs', { files: { '/data/count': '0' } }) },
  nemesis: { faults: ['kill'] },
  durationMs: 3000,
  recoveryMs: 500,
  seeds: 40,
  check: ({ logs }) => none(logs('lost')),
});
