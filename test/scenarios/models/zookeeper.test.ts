import { describe, expect, it } from 'vitest';
import { zookeeperScenarios } from '../../../scenarios/models/zookeeper_scenarios.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { runs } from '../../support/runs.ts';
import { runScenario } from '../../../sim/run/run.ts';

function run(name: string, seed: number, durationMs = runs(1000, 20_000)): RunInfo {
  const scenario = zookeeperScenarios.find((each) => each.name === name);
  if (scenario === undefined) throw new Error(`no nemesis ${name}`);
  return runScenario({ scenario, seed: String(seed), durationMs }).info;
}

const seeds = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);
const broken = ({ verdict }: RunInfo): string[] => verdict.violations.map(({ message }) => message);
const lost = ({ verdict }: RunInfo): string =>
  verdict.checks.find(({ status }) => status === 'not guaranteed')?.detail?.message ?? '';

describe('ZooKeeper keeps its guarantees', () => {
  it.each(['zookeeper', 'zookeeper-power', 'zookeeper-lock'])('%s', { tags: 'slow' }, (name) => {
    for (const seed of seeds(runs(1, 25))) {
      const info = run(name, seed);
      expect({ seed, broken: broken(info), lost: lost(info) }).toEqual({ seed, broken: [], lost: '' });
    }
  });
});

describe('anomalies that ZooKeeper allows are found and reported', () => {
  it.each([
    [
      'zookeeper-reads',
      /stale, which is legal: at \S+ m?s c\d read \/a as of \d+\.\d+, though \d+\.\d+ had been/,
    ],
    ['zookeeper-watches', /received one event, and at \S+ m?s read version \d+/],
    ['zookeeper-lock-herd', /^thundering herd: each of \d+ releases woke [4-7]\.\d clients/],
  ])('%s', { tags: 'slow' }, (name, pattern) => {
    expect(seeds(20).some((seed) => pattern.test(lost(run(name, seed))))).toBe(true);
  });

  it('a sync before each read prevents almost all stale reads', { tags: 'slow' }, () => {
    const stale = seeds(runs(1, 100)).filter((seed) => lost(run('zookeeper-sync-reads', seed)) !== '');
    expect(stale.length).toBeLessThanOrEqual(runs(0, 10));
  });
});
