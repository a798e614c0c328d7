import { describe, expect, it } from 'vitest';
import { swarmOptions } from '../../../../cli/commands/swarm.ts';
import { catalogue } from '../../../../scenarios/catalogue.ts';
import { swarmRound } from '../../../../scenarios/swarm_round.ts';
import { swarmWeights } from '../../../../scenarios/swarm_weights.ts';
import { planSearch } from '../../../../sim/pool/search_plan.ts';
import { whyNotOnUpstream } from '../../../../sim/services/etcd/service.ts';
import {
  canary,
  fullLengthEvery,
  shortDurationMs,
  type SwarmPlan,
  swarmRuns,
} from '../../../../sim/search/swarm.ts';

const plan: SwarmPlan = {
  scenarios: ['a', 'b', 'c'],
  firstSeed: 5,
  runs: 7,
  shard: { number: 1, count: 1 },
  canaryEvery: 0,
};

const names = (changed: Partial<SwarmPlan>): string[] =>
  [...swarmRuns({ ...plan, ...changed })].map(
    (run) => `${run.canary ? 'canary ' : ''}${run.scenario}/${run.seed}`,
  );

describe('a plan', () => {
  it('runs every scenario with one seed before moving to the next seed', () => {
    expect(names({})).toEqual(['a/5', 'b/5', 'c/5', 'a/6', 'b/6', 'c/6', 'a/7']);
  });

  it('gives a scenario one seed for each time that it is listed', () => {
    expect(names({ scenarios: ['a', 'b', 'a'] })).toEqual(['a/5', 'b/5', 'a/6', 'a/7', 'b/6', 'a/8', 'a/9']);
  });

  it.each([2, 3, 5, 8])('is divided among %i shards: nothing is lost, nothing is run twice', (count) => {
    const runs = 60;
    const canaryEvery = 20;
    const shards = Array.from({ length: count }, (_, i) =>
      names({ runs, canaryEvery, shard: { number: i + 1, count } }),
    );
    expect(shards.flat().sort((x, y) => (x < y ? -1 : 1))).toEqual(
      names({ runs, canaryEvery }).sort((x, y) => (x < y ? -1 : 1)),
    );
    for (const shard of shards) expect(shard.length).toBeLessThanOrEqual(Math.ceil(runs / count) + 4);
  });

  it('gives every shard every scenario, even where their numbers have a common divisor', () => {
    for (const number of [1, 2, 3]) {
      const own = names({ runs: 90, shard: { number, count: 3 } });
      expect(new Set(own.map((name) => name[0]))).toEqual(new Set(['a', 'b', 'c']));
    }
  });

  it('mixes canaries in, the first one early, each with a seed of its own', () => {
    const all = names({ runs: 100, canaryEvery: 20 });
    const canaries = all.filter((name) => name.startsWith('canary'));
    expect(all.indexOf(canaries[0] ?? '')).toBe(10);
    expect(canaries).toHaveLength(5);
    expect(new Set(canaries).size).toBe(5);
    expect(canaries[0]).toContain(canary.scenario);
    expect(all.length).toBe(105);
  });

  it('can be unbounded', () => {
    const runs = swarmRuns({ ...plan, runs: Infinity });
    let last = '';
    for (let i = 0; i < 3000; i++) last = (runs.next().value as { seed: string }).seed;
    expect(last).toBe(String(5 + 999));
  });
});

it('gives every third seed a full run, whichever seed comes first', () => {
  const runs = [...swarmRuns({ ...plan, scenarios: ['a', 'a', 'a'], hasShortRuns: true, canaryEvery: 2 })];
  expect(runs.flatMap((run) => (run.isShort ? [run.seed] : []))).toEqual(['5', '7', '8', '10', '11']);
  expect([30_000, 20_000, 500].map(shortDurationMs)).toEqual([10_000, 7000, 500]);
});

it('gives every scenario a full run in each round after the first', () => {
  const runs = swarmRuns({ ...plan, scenarios: ['a', 'b', 'a'], firstSeed: 1, runs: 9, hasShortRuns: true });
  const full = [...runs].flatMap(({ scenario, seed, isShort }) => (isShort ? [] : scenario + seed));
  expect(full).toEqual(['b2', 'a4', 'b3', 'a6']);
});

describe('the default swarm', { tags: 'slow' }, () => {
  const isWholeApi = ({ scenario }: { scenario: string }): boolean => scenario.startsWith('whole-api');

  const planned = () => {
    const options = swarmOptions([], { jobs: 1, out: 'unused', canary: false });
    return planSearch(options.subjects, options);
  };

  it('gives each scenario its weight in runs, and reaches all of them early', () => {
    const runs = [...swarmRuns(planned().plan)];
    const byScenario = Map.groupBy(runs, ({ scenario }) => scenario);
    for (const [name, weight] of swarmWeights) expect(byScenario.get(name), name).toHaveLength(weight);
    expect(new Set(runs.slice(0, 150).map(({ scenario }) => scenario)).size).toBe(catalogue.length);
  });

  it('can check the goals of every scenario no later than with equal weights', () => {
    const { plan: defaultPlan, session } = planned();
    const goalRuns = Math.max(...Object.values(session.goalRuns));
    const runs = [...swarmRuns({ ...defaultPlan, runs: goalRuns * catalogue.length })];
    const fullRunsOf = (name: string) =>
      runs.filter(({ scenario, isShort }) => scenario === name && !isShort);
    const late = catalogue.filter(({ name }) => fullRunsOf(name).length * fullLengthEvery < goalRuns);
    expect(late.map(({ name }) => name)).toEqual([]);
  });

  it('on upstream etcd, gives the whole API the first runs and every second one after them', () => {
    const applicable = catalogue.filter((scenario) => whyNotOnUpstream(scenario) === null);
    const scenarios = swarmRound(
      applicable.map(({ name }) => name),
      true,
    );
    const runs = [...swarmRuns({ ...plan, scenarios, firstSeed: 1, runs: 200, hasShortRuns: true })];
    expect(
      runs.slice(0, 9).map(({ scenario, isShort }) => `${scenario} ${isShort ? 'short' : 'full'}`),
    ).toEqual([
      ...['short', 'short', 'full', 'short', 'short'].map((length) => `whole-api-alone ${length}`),
      'whole-api short',
      'whole-api short',
      'whole-api-alone full',
      'snapshot-storm short',
    ]);
    expect(runs.slice(7, 107).every((run, at) => isWholeApi(run) === (at % 2 === 0))).toBe(true);
    expect(new Set(runs.map(({ scenario }) => scenario))).toEqual(
      new Set(applicable.map(({ name }) => name)),
    );
  });
});
