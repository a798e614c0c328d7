import { go, hasGo, nodeWorkload, scenario } from 'detcd';
import { registerModel } from 'detcd/checkers';
import { simTest } from 'detcd/vitest';
import { describe } from 'vitest';

const store = (...flags: string[]) =>
  scenario({
    machines: { store: go('.', { count: 3, args: ({ names }) => [`-members=${names}`, ...flags] }) },
    workload: nodeWorkload('./clients.ts'),
    model: registerModel(''),
  });

describe.skipIf(!hasGo())('a store on hashicorp/raft (needs Go)', () => {
  simTest('a leader that trusts its own state serves stale reads', {
    ...store(),
    seeds: 20,
    finds: 'history/linearizability',
  });
  simTest('with a barrier, reads are linearizable', { ...store('-barrier'), seeds: 20 });
});
