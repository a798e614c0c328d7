// The faults are those of the SWIM model's scenarios `swim-slow` and `swim-split`.
import { go, hasGo, scenario } from 'detcd';
import { simTest } from 'detcd/vitest';
import { describe, expect } from 'vitest';

const count = 5;
const cluster = (...flags: string[]) => ({
  peer: go('.', { count, args: ({ names }) => [...flags, ...names] }),
});

const slowMember = scenario({
  machines: cluster(),
  durationMs: 30_000,
  *nemesis(nemesis) {
    // Each pause is shorter than the minimum suspicion timeout of 4 s.
    for (const member of nemesis.members) {
      yield* nemesis.sleep(3000);
      nemesis.pause(member);
      yield* nemesis.sleep(2500);
      nemesis.resume(member);
    }
  },
  check({ logs }) {
    expect(logs().some(({ text }) => text.includes('Refuting a suspect message'))).toBe(true);
    expect(logs('dead')).toEqual([]);
  },
});

const partition = (lengthMs: number, ...flags: string[]) =>
  scenario({
    machines: cluster(...flags),
    durationMs: 5000 + lengthMs,
    *nemesis(nemesis) {
      yield* nemesis.sleep(5000);
      nemesis.partition(['peer-1', 'peer-2'], ['peer-3', 'peer-4', 'peer-5']);
      yield* nemesis.sleep(lengthMs);
    },
    eventually: {
      whole: {
        withinMs: 90_000,
        holds: ({ logs }) =>
          logs('members')
            .slice(-count)
            .every((line) => line.count === count),
      },
    },
    sometimes: { 'a running member is declared dead': ({ logs }) => logs('dead').length > 0 },
  });

// The first test that runs also compiles the program.
const limits = { seeds: 3, timeoutMs: 900_000 };

describe.skipIf(!hasGo())('hashicorp/memberlist (needs Go)', () => {
  simTest('a slow member is suspected, and refutes in time', { ...slowMember, ...limits });
  simTest('the cluster merges after a short partition', { ...partition(15_000), ...limits });
  // memberlist stops gossiping to a dead member after 30 s, and never contacts it again.
  simTest('it stays split after a long one', { ...partition(90_000), ...limits, finds: 'eventually/whole' });
  simTest('it merges if its members rejoin', { ...partition(90_000, '-rejoin'), ...limits });
});
