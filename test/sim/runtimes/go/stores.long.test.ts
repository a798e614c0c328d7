/** Runs embedded stores from the Go module proxy through power losses. */
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { go } from '../../../../sim/runtimes/go/go.ts';
import { runs } from '../../../support/runs.ts';
import { hasGo, simulated } from './support.ts';

const folder = fileURLToPath(new URL('testdata/stores', import.meta.url));

/** Returns the number of acknowledged writes that each start has missed, and the run's violations. */
function runWithPowerLoss(args: readonly string[], seed: number) {
  const { state, violations } = simulated(
    {
      machines: { app: go(folder, { args }) },
      durationMs: 1500,
      *nemesis(nemesis) {
        for (let i = 0; i < 2; i++) {
          yield* nemesis.sleepBetween(100, 600);
          nemesis.crash('app', nemesis.random.pick(['drop', 'tear']));
          nemesis.restart('app');
        }
      },
    },
    { seed: String(seed) },
  );
  const stored = state.logs('stored');
  const lost = state.logs('recovered').map(({ atMs, count }) => {
    const acknowledged = Number(stored.findLast((each) => each.atMs < atMs)?.['count'] ?? 0);
    return Math.max(0, acknowledged - Number(count));
  });
  return { seed, lost: Math.max(...lost), violations, hasRecovered: Number(stored.at(-1)?.atMs) > 1400 };
}

describe.runIf(hasGo).each(['badger', 'pebble'])('%s', (store) => {
  it('keeps every synced write', () => {
    const results = Array.from({ length: runs(3, 100) }, (_, i) => runWithPowerLoss([store, 'sync'], i + 1));
    const failures = results.filter(
      (each) => each.lost > 0 || each.violations.length > 0 || !each.hasRecovered,
    );
    expect(failures).toEqual([]);
  });

  it('loses writes if it does not sync', () => {
    expect([1, 2, 3].some((seed) => runWithPowerLoss([store, 'nosync'], seed).lost > 0)).toBe(true);
  });
});
