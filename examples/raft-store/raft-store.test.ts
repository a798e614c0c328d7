import { go, hasGo, nodeWorkload, scenario } from 'detcd';
import { registerModel } from 'detcd/checkers';
import { simTest } from 'detcd/vitest';
import { describe } from 'vitest';

const store = (...flags: string[]) =>
  scenario({
    machines: {
      store: go('.', { count: 3, args: ({ names }) => [`-members=${names.join(',')}`, ...flags] }),
    },
    failover: { store: true },
    workload: nodeWorkload('./clients.ts'),
    model: registerModel(''),
    recoveryMs: 1000,
  });

// The first test that runs also compiles the program.
const limits = { timeoutMs: 900_000 };

// The fast path has a bug of its own, which also breaks linearizability: see divergence.test.ts.
describe.skipIf(!hasGo())('a store on hashicorp/raft (needs Go)', () => {
  simTest('a leader serves stale reads', {
    ...store('-fast-path=false'),
    ...limits,
    seeds: 50,
    finds: 'history/linearizability',
  });
  simTest('with a barrier, reads are linearizable', {
    ...store('-barrier', '-fast-path=false'),
    ...limits,
    seeds: 3,
  });
});
