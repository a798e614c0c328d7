/**
 * The distributions of runs' metrics, and the differences between the variants of a comparison.
 *
 * Each variant is compared with the first, seed by seed, by the sign test. If two variants behave alike, then
 * "higher" and "lower" are tosses of a fair coin, whatever the distribution. Ties count as neither. The test
 * is exact for any number of seeds. Each test gets an equal share of the level (Bonferroni), so the level
 * holds for the whole table:
 *
 *     8 metrics, 2 variants     each test has 0.05 / 8 = 0.006
 *     higher in 8 of 8 seeds    2 / 2^8 = 0.008     too few seeds for any finding
 *     higher in 9 of 9 seeds    2 / 2^9 = 0.004     higher
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { VerdictFacts } from './notes.ts';
import { formatShare, servedMetric } from './service_text.ts';

/** The probability, at most, that noise makes a table report any difference. */
const level = 0.05;

/** A median with its confidence interval, which is null if there are too few values. */
export interface MedianEstimate {
  readonly median: number;
  readonly interval: readonly [number, number] | null;
}

/** A variant's values minus the baseline's, on the seeds for which both have one. */
export interface MetricDifference extends MedianEstimate {
  readonly pairs: number;
  readonly higher: number;
  readonly lower: number;
  readonly finding: 'higher' | 'lower' | 'same' | 'noise' | 'tooFewSeeds';
}

/** The distribution of one metric in one scenario or variant. Its interval has the whole level to itself. */
export interface MetricRow extends MedianEstimate {
  readonly metric: string;
  readonly scenario: string;
  /** The number of runs that have a value. */
  readonly runs: number;
  readonly min: number;
  readonly max: number;
  /** Absent outside a comparison, for the baseline, and if no seed has both values. */
  readonly difference?: MetricDifference;
}

/** The metrics of a swarm or a comparison. It is plain JSON. */
export interface MetricTable {
  readonly level: number;
  /** Ordered by metric, and then by scenario. */
  readonly rows: readonly MetricRow[];
}

type MeasuredRun = Pick<VerdictFacts, 'scenario' | 'seed' | 'metrics'>;

/** Tabulates the runs' metrics. `variants` has the scenarios of a comparison, with the baseline first. */
export function tabulateMetrics(runs: readonly MeasuredRun[], variants: readonly string[] = []): MetricTable {
  const byScenario = Map.groupBy(runs, ({ scenario }) => scenario);
  const runsOf = (scenario = ''): readonly MeasuredRun[] => byScenario.get(scenario) ?? [];
  const names = [...new Set(runs.flatMap(({ metrics = {} }) => Object.keys(metrics)))];
  const [baseline, ...others] = variants;
  const levelOfTest = level / (names.length * others.length);
  const rowOf = (metric: string, scenario: string): MetricRow[] => {
    const values = sorted(runsOf(scenario).flatMap(({ metrics }) => metrics?.[metric] ?? []));
    if (values.length === 0) return [];
    const range = { runs: values.length, min: values[0] as number, max: values.at(-1) as number };
    const row = { metric, scenario, ...range, ...estimateMedian(values, level) };
    const deltas = others.includes(scenario) ? subtract(runsOf(scenario), runsOf(baseline), metric) : [];
    return [deltas.length === 0 ? row : { ...row, difference: signTest(deltas, levelOfTest) }];
  };
  const scenarios = [...new Set([...variants, ...byScenario.keys()])];
  return { level, rows: names.flatMap((metric) => scenarios.flatMap((each) => rowOf(metric, each))) };
}

/** Returns the fewest seeds with which a table can show a difference: all of them must then agree. */
export function seedsNeeded(metrics: number, variants: number): number {
  let seeds = 1;
  while (criticalCount(seeds, level / (metrics * (variants - 1))) < 0) seeds++;
  return seeds;
}

/** Whether the sign test has found a difference in this row. */
export function isClear({ difference }: MetricRow): boolean {
  return difference?.finding === 'higher' || difference?.finding === 'lower';
}

/** Whether all of a comparison's `variants` have these rows' metric, and none differs clearly in it. */
export function isSettled(rows: readonly MetricRow[], variants: number): boolean {
  return rows.length === variants && !rows.some(isClear);
}

/** States the median share of the requests that each variant served, unless none has that metric. */
export function describeServedShares(rows: readonly MetricRow[]): StructuredMessage | undefined {
  const shares = rows
    .filter(({ metric }) => metric === servedMetric)
    .map(({ scenario, median }) =>
      msg('served/variant', '{share} with {scenario}', { share: formatShare(median), scenario }),
    );
  return shares.length === 0 ? undefined : msg('served/variants', 'Requests served: {shares}', { shares });
}

/**
 * Returns the row that answers a comparison, unless nothing was compared. That is the largest clear
 * difference in the longest outage, or else in the first metric that has one. Without any, it is the least
 * decided row.
 */
export function answerOf(rows: readonly MetricRow[]): Required<MetricRow> | undefined {
  const compared = rows.filter((row): row is Required<MetricRow> => row.difference !== undefined);
  const clear = compared.filter(isClear);
  const first = clear.find(({ metric }) => metric === 'longestOutageMs') ?? clear[0];
  if (first !== undefined)
    return clear
      .filter(({ metric }) => metric === first.metric)
      .reduce((a, b) => (Math.abs(b.difference.median) > Math.abs(a.difference.median) ? b : a));
  const having = (finding: MetricDifference['finding']) =>
    compared.find(({ difference }) => difference.finding === finding);
  return having('noise') ?? having('tooFewSeeds') ?? compared[0];
}

const sorted = (values: readonly number[]): number[] => values.toSorted((a, b) => a - b);

function subtract(runs: readonly MeasuredRun[], baseline: readonly MeasuredRun[], metric: string): number[] {
  const bySeed = new Map(baseline.map(({ seed, metrics }) => [seed, metrics?.[metric]]));
  return runs
    .map(({ seed, metrics }) => (metrics?.[metric] ?? NaN) - (bySeed.get(seed) ?? NaN))
    .filter(Number.isFinite);
}

function signTest(deltas: readonly number[], alpha: number): MetricDifference {
  const higher = deltas.filter((delta) => delta > 0).length;
  const lower = deltas.filter((delta) => delta < 0).length;
  const counts = { ...estimateMedian(sorted(deltas), alpha), pairs: deltas.length, higher, lower };
  if (higher + lower === 0) return { ...counts, finding: 'same' };
  if (counts.interval === null) return { ...counts, finding: 'tooFewSeeds' };
  if (Math.min(higher, lower) > criticalCount(higher + lower, alpha)) return { ...counts, finding: 'noise' };
  return { ...counts, finding: higher > lower ? 'higher' : 'lower' };
}

/** Each of the sorted values falls below the true median like a coin, so few of them rarely do. */
function estimateMedian(values: readonly number[], alpha: number): MedianEstimate {
  const at = (index: number): number => values.at(index) as number;
  const outside = criticalCount(values.length, alpha);
  return {
    median: (at((values.length - 1) >> 1) + at(values.length >> 1)) / 2,
    interval: outside < 0 ? null : [at(outside), at(-1 - outside)],
  };
}

/** Returns the largest k for which "at most k heads or k tails" has at most this probability, or -1. */
function criticalCount(tosses: number, probability: number): number {
  // The binomial weights are relative to the middle one, because 2^tosses may overflow.
  const weights = new Float64Array(tosses + 1);
  let weight = 1;
  for (let heads = tosses >> 1; heads >= 0; heads--) {
    weights[heads] = weights[tosses - heads] = weight;
    weight *= heads / (tosses - heads + 1);
  }
  const tailMax = (probability / 2) * weights.reduce((sum, each) => sum + each);
  let tail = 0;
  return weights.findIndex((each) => (tail += each) > tailMax) - 1;
}
