import { node, none, simTest } from 'detcd';

const seeds = Number(process.env.SEEDS ?? 0);

const counter = {
  machines: { app: node('./counter.cjs', { files: { '/data/count': '0' } }) },
  nemesis: { faults: ['kill'] },
  durationMs: 3000,
  recoveryMs: 500,
  seeds,
  check: ({ logs }) => none(logs('lost')),
};
const withoutFaults = { ...counter, nemesis: { faults: [] }, check: ({ logs }) => none(logs('saved')) };

simTest('steps', counter);
simTest('fault schedule', { ...counter, shrinkAttempts: 0 });
simTest('no steps', withoutFaults);
simTest('seed', { ...withoutFaults, shrinkAttempts: 0 });
