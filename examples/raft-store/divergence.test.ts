// The default faults find hashicorp/raft#695 in the unmodified v1.7.3. main.go explains it at withoutFastPath.
import { go, hasGo, nodeWorkload, scenario } from 'detcd';
import { simTest } from 'detcd/vitest';
import { describe } from 'vitest';

const store = (...flags: string[]) =>
  scenario({
    machines: {
      store: go('.', { count: 3, args: ({ names }) => [`-members=${names.join(',')}`, ...flags] }),
    },
    failover: { store: true },
    workload: nodeWorkload('./clients.ts'),
    recoveryMs: 1000,
    check({ logs }) {
      const firstByIndex = new Map();
      for (const line of logs('applied')) {
        const first = firstByIndex.get(line.index) ?? line;
        if (first.values !== line.values)
          return { message: `the members disagree at index ${line.index}`, logs: [first, line] };
        firstByIndex.set(line.index, first);
      }
      return true;
    },
  });

// The first test that runs also compiles the program.
const limits = { timeoutMs: 900_000 };

describe.skipIf(!hasGo())('the replicas of a store on hashicorp/raft (needs Go)', () => {
  simTest('a deposed leader diverges', { ...store(), ...limits, seeds: 200, finds: 'scenario/check' });
  simTest('without the fast path for heartbeats, the members agree', {
    ...store('-fast-path=false'),
    ...limits,
    seeds: 6,
  });
});
