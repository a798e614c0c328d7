import { go, hasGo, nodeWorkload, scenario } from 'detcd';
import { registerModel } from 'detcd/checkers';
import { simTest } from 'detcd/vitest';
import { describe } from 'vitest';

const store = (...flags: string[]) =>
  scenario({
    machines: { store: go('.', { count: 3, args: ({ names }) => [`-members=${names}`, ...flags] }) },
    workload: nodeWorkload('./clients.ts'),
    model: registerModel(''),
    // Each pause is long enough for the other members to elect a new leader and accept writes.
    *nemesis(nemesis) {
      yield* nemesis.sleep(3000);
      for (const member of nemesis.members) {
        nemesis.pause(member);
        yield* nemesis.sleep(5000);
        nemesis.resume(member);
        yield* nemesis.sleep(500);
      }
    },
    recoveryMs: 1000,
  });

describe.skipIf(!hasGo())('a store on hashicorp/raft (needs Go)', () => {
  simTest('a deposed leader serves stale reads', {
    ...store(),
    seeds: 10,
    finds: 'history/linearizability',
  });
  simTest('with a barrier, reads are linearizable', { ...store('-barrier'), seeds: 10 });
  simTest('also under random faults', { ...store('-barrier'), nemesis: {}, seeds: 5 });
});
