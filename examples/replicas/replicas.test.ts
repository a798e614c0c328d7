import { node, nodeWorkload, scenario } from 'detcd';
import { registerModel } from 'detcd/checkers';
import { simTest } from 'detcd/vitest';

const store = (READS: string) =>
  scenario({
    machines: { store: node('./store.ts', { count: 3, env: { READS } }) },
    failover: { store: true },
    workload: nodeWorkload('./clients.ts'),
    model: registerModel(),
    durationMs: 10_000,
  });

simTest('quorum reads are linearizable', { ...store('quorum'), seeds: 10 });
simTest('local reads are stale', { ...store('local'), seeds: 10, finds: 'history/linearizability' });
