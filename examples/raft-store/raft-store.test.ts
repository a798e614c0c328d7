import { go, hasGo, nodeWorkload, scenario } from 'detcd';
import { registerModel } from 'detcd/checkers';
import { simTest } from 'detcd/vitest';
import { describe } from 'vitest';

const store = (...flags: string[]) =>
  scenario({
    machines: { store: go('.', { count: 3, args: ({ names }) => [`-members=${names}`, ...flags] }) },
    workload: nodeWorkload('./clients.ts'),
    model: registerModel(''),
    // A leader steps down when its lease of 500 ms ends. With a frozen clock it does not notice that.
    *nemesis(nemesis) {
      yield* nemesis.sleep(3000);
      for (const member of nemesis.members) {
        nemesis.partition([member], nemesis.peers(member));
        nemesis.freezeClock(member);
        yield* nemesis.sleep(5000);
        nemesis.thawClock(member);
        nemesis.heal();
        yield* nemesis.sleep(500);
      }
    },
    recoveryMs: 1000,
  });

// The first test that runs also compiles the program.
const limits = { seeds: 3, timeoutMs: 900_000 };

describe.skipIf(!hasGo())('a store on hashicorp/raft (needs Go)', () => {
  simTest('a deposed leader serves stale reads', {
    ...store(),
    ...limits,
    finds: 'history/linearizability',
  });
  simTest('with a barrier, reads are linearizable', { ...store('-barrier'), ...limits });
});
