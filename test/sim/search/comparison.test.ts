import { describe, expect, it } from 'vitest';
import { steadyWrites } from '../../../scenarios/api.ts';
import { run, scenario } from '../../../sim/api/library.ts';
import { tabulateMetrics } from '../../../sim/trace/summary/comparison.ts';
import { RandomStream } from '../../../sim/world/random.ts';

type Metrics = Readonly<Record<string, number>>;

function rowsOf(...variants: readonly (readonly Metrics[])[]) {
  const runs = variants.flatMap((own, at) =>
    own.map((metrics, seed) => ({ scenario: `v${at}`, seed: String(seed), metrics })),
  );
  return tabulateMetrics(
    runs,
    variants.map((_, at) => `v${at}`),
  ).rows;
}

const repeated = (count: number, metrics: Metrics): Metrics[] => Array<Metrics>(count).fill(metrics);

// The limits are those of a table of the sign test, at 5% for both sides.
it.each([
  [5, 0, 0, 'tooFewSeeds'],
  [6, 0, 0, 'higher'],
  [5, 15, 0, 'lower'],
  [6, 14, 0, 'noise'],
  [61, 39, 0, 'higher'],
  [60, 40, 0, 'noise'],
  [0, 0, 20, 'same'],
  [5, 0, 95, 'noise'],
  [6, 0, 94, 'higher'],
  [2550, 2450, 0, 'noise'],
  [2600, 2400, 0, 'higher'],
])('%i higher, %i lower and %i ties: %s', (higher, lower, ties, finding) => {
  const values = [...repeated(higher, { a: 1 }), ...repeated(lower, { a: -1 }), ...repeated(ties, { a: 0 })];
  expect(rowsOf(repeated(values.length, { a: 0 }), values)[1]?.difference).toMatchObject({
    higher,
    lower,
    finding,
  });
});

it('shares the level among metrics and variants', () => {
  const [low, high] = [repeated(7, { a: 0, b: 0 }), repeated(7, { a: 1, b: 1 })];
  expect(rowsOf(low, high)[1]?.difference?.finding).toBe('higher');
  expect(rowsOf(low, high, high)[1]?.difference?.finding).toBe('tooFewSeeds');
});

it('pairs by seed, and gives the interval of the median', () => {
  const values = Array.from({ length: 20 }, (_, at) => ({ a: at + 1 }));
  expect(rowsOf(values, [{}, ...values.slice(1)])).toMatchObject([
    { median: 10.5, interval: [6, 15], min: 1, max: 20 },
    { runs: 19, difference: { pairs: 19, finding: 'same' } },
  ]);
});

describe('on runs of etcd that lose their leader', { tags: 'long' }, () => {
  const poolOf = (size: number, timeoutMs: number): Metrics[] => {
    const killed = scenario({
      seedPrefix: String(timeoutMs),
      durationMs: 6000,
      clients: 2,
      workload: steadyWrites({ timeoutMs }),
      *nemesis(nemesis) {
        yield* nemesis.sleep(2500);
        nemesis.kill(yield* nemesis.untilLeader());
      },
    });
    return Array.from({ length: size }, (_, seed) => run(killed, { seed }).summary.metrics ?? {});
  };

  it('keeps its level on other seeds of one scenario, and finds a longer timeout', () => {
    const [pool, patient] = [poolOf(200, 300), poolOf(60, 1800)];
    const random = new RandomStream('splits');
    const shareOf = (trial: () => boolean): number =>
      Array.from({ length: 2000 }, trial).filter(Boolean).length / 2000;
    for (const [variants, seeds] of [
      [2, 5],
      [2, 9],
      [2, 20],
      [2, 50],
      [4, 20],
      [4, 50],
    ] as const) {
      const falsePositives = shareOf(() => {
        const shuffled = random.shuffle(pool);
        const parts = Array.from({ length: variants }, (_, at) =>
          shuffled.slice(at * seeds, (at + 1) * seeds),
        );
        return rowsOf(...parts).some(({ difference }) =>
          ['higher', 'lower'].includes(difference?.finding ?? ''),
        );
      });
      expect(falsePositives).toBeLessThanOrEqual(0.05);
    }
    const power = shareOf(() =>
      rowsOf(random.shuffle(pool).slice(0, 20), random.shuffle(patient).slice(0, 20)).some(
        ({ metric, difference }) => metric === 'longestOutageMs' && difference?.finding === 'higher',
      ),
    );
    expect(power).toBeGreaterThan(0.8);
  });
});
