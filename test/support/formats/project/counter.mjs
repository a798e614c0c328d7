import { node, none, scenario } from 'detcd';

export default scenario({
  machines: { app: node('./counter.cjs', { files: { '/data/count': '0' } }) },
  nemesis: { faults: ['kill'] },
  durationMs: 3000,
  recoveryMs: 500,
  check: ({ logs }) => none(logs('lost')),
});
