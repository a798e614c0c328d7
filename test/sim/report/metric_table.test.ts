import { expect, it } from 'vitest';
import { comparisonLines, formatAnswer } from '../../../sim/report/metric_table.ts';
import { seedsNeeded, describeServedShares, tabulateMetrics } from '../../../sim/trace/summary/comparison.ts';
import { withServedShare } from '../../../sim/trace/summary/service_text.ts';

type Variants = Record<string, (seed: number) => Record<string, number>>;

function linesOf(variants: Variants, seeds = 10): (string | undefined)[] {
  const names = Object.keys(variants);
  const runs = Object.entries(variants).flatMap(([scenario, metricsOf]) =>
    Array.from({ length: seeds }, (_, seed) => ({ scenario, seed: String(seed), metrics: metricsOf(seed) })),
  );
  const table = tabulateMetrics(runs, names);
  return [formatAnswer(table, names), ...comparisonLines(table, names, false)];
}

const calm = (seed: number) => ({ availability: 1, longestOutageMs: 0, p99Ms: 5 + (seed % 2) });
const down = (ms: number) => (seed: number) => ({
  availability: 0.6,
  longestOutageMs: ms,
  p99Ms: 6 - (seed % 2),
});

it('opens with the longest outage, and folds the metrics without a clear difference', () => {
  expect(linesOf({ a: calm, b: down(8000) })).toEqual([
    'b raises the longest outage by 8 s, compared with a (10 of 10 seeds)',
    '                          a     b    paired difference (95%)',
    '  availability over time  100%  60%  -40 points',
    '  longest outage          none  8 s  +8 s',
    '  No clear difference in p99 latency.',
  ]);
});

it('answers with the largest difference among several variants', () => {
  expect(linesOf({ a: down(5000), b: down(6000), c: down(1000) })[0]).toBe(
    'c lowers the longest outage by 4 s, compared with a (10 of 10 seeds)',
  );
});

it('claims no difference that the seeds do not show', () => {
  const noisy = (seed: number) => calm(seed + 1);
  expect(linesOf({ a: calm, b: calm })[0]).toBe('No difference from a on any of 10 seeds');
  expect(linesOf({ a: calm, b: noisy })[0]).toBe('No clear difference from a in 10 seeds');
  expect(linesOf({ a: calm, b: down(8000) }, 3)[0]).toBe('Too few seeds (3) to tell a difference from a');
});

it('gives long names a line each', () => {
  const lines = linesOf({ ['a'.repeat(40)]: calm, ['b'.repeat(40)]: down(8000) }).slice(1);
  expect(lines.filter((line = '') => line.length > 100)).toEqual([]);
});

it('finds a difference with the seeds that `seedsNeeded` states, and with no fewer', () => {
  const seeds = seedsNeeded(3, 2);
  expect(linesOf({ a: calm, b: down(8000) }, seeds)[0]).toMatch(/^b raises/);
  expect(linesOf({ a: calm, b: down(8000) }, seeds - 1)[0]).toMatch(/^Too few seeds/);
});

it('shows the share of the requests served instead of the availability, unless the user has picked that', () => {
  const service = { attempts: 3, served: 2 };
  const runs = Object.entries({ a: 0.25, b: 0.03 }).map(([scenario, availability]) => {
    const metrics = { availability, longestOutageMs: 300, p50Ms: 1, p99Ms: 2, maxMs: 3 };
    return withServedShare({ scenario, seed: '1', service, metrics });
  });
  const table = tabulateMetrics(runs, ['a', 'b']);
  expect(describeServedShares(table.rows)?.message).toBe('Requests served: 66.6% with a, 66.6% with b');
  const lines = comparisonLines(table, ['a', 'b'], false);
  expect(lines[1]).toMatch(/^ {2}share served +66\.6% +66\.6%/);
  expect(lines.join()).not.toContain('availability');
  const picked = { service, metrics: { availability: 0.5, longestOutageMs: 300 } };
  expect(withServedShare(picked)).toEqual(picked);
});
