import { expect, it } from 'vitest';
import { callback, run } from '../../../sim/api/library.ts';

/** The program throws `first` at its first restart, and `later` at all others. Only `lock` is known. */
function restarting(first: string, later: string) {
  const app = callback((machine) => {
    const starts = Number(machine.disk.readText('starts') ?? 0);
    machine.disk.write('starts', String(starts + 1));
    if (starts > 0) throw new Error(starts === 1 ? first : later);
    return {};
  });
  return run({
    machines: { app },
    durationMs: 2000,
    *nemesis(nemesis) {
      yield* nemesis.sleep(500);
      nemesis.kill(1);
    },
    knownFailures: [{ reason: 'a stale lock', id: 'process/no-failure', fields: { text: 'lock' } }],
  });
}

it('a known crash excuses the loop in which it repeats, but no other', () => {
  expect(restarting('lock', 'lock')).toMatchObject({ violations: [], knownFailures: [{ runs: 1 }] });
  expect(restarting('lock', 'other').violations).not.toEqual([]);
});
