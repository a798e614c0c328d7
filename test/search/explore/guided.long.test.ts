import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { crashStorm } from '../../../scenarios/etcd/crash_storm.ts';
import { runScenario, type RunRequest } from '../../../sim/run/run.ts';
import { coverageOf, exploreGuided, mutateSchedule } from '../../../sim/search/guided.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import { alwaysFailing } from '../shrink/tiny.ts';
import { builtInFaults } from '../../../sim/services/etcd/faults/index.ts';
import { etcdLanes } from '../../viz/lanes.ts';

const request: RunRequest = { scenario: crashStorm, seed: '1', members: 3, clients: 1, durationMs: 2500 };
const short = { ...request, faultSchedule: [], durationMs: 1500 };
const calm = runScenario(short);
const stormy = runScenario({ ...request, durationMs: 5000 });

describe("a run's coverage", () => {
  it('grows with faults, and is deterministic', () => {
    const [little, much] = [coverageOf(calm), coverageOf(stormy)];
    expect(little.size).toBeGreaterThan(3);
    expect(much.size).toBeGreaterThan(2 * little.size);
    expect(coverageOf(calm)).toEqual(little);
    // A longer run without faults adds few states, because absolute terms and indexes are not part of a
    // state.
    expect(coverageOf(runScenario({ ...short, durationMs: 3000 })).size).toBeLessThan(little.size + 6);
  });
});

describe('a mutated fault schedule', () => {
  it('is valid, sorted and deterministic', () => {
    const world = { members: [1, 2, 3], endNs: 5_000_000_000 };
    const list = stormy.info.faultSchedule;
    fc.assert(
      fc.property(fc.nat(), (seed) => {
        const change = () => mutateSchedule(list, list.slice(3), world, new RandomStream(`mutate/${seed}`));
        const next = change();
        builtInFaults.parseSchedule(next, etcdLanes(3, 1));
        const times = next.map(({ atNs }) => atNs);
        expect(times).toEqual([...times].sort((a, b) => a - b));
        for (const atNs of times) expect(atNs).toBeLessThanOrEqual(world.endNs);
        expect(change()).toEqual(next);
      }),
    );
    const changes = Array.from({ length: 20 }, (_, i) =>
      mutateSchedule(list, list, world, new RandomStream(`m/${i}`)),
    );
    expect(new Set(changes.map((each) => JSON.stringify(each))).size).toBeGreaterThan(15);
  });
});

describe('a guided search', () => {
  it('mutates its corpus, keeps runs that reach new states, and is deterministic', () => {
    const search = () =>
      exploreGuided(request, { seed: 's', guided: true, shouldContinue: (runs) => runs < 10 });
    const found = search();
    expect(found.runs).toBe(10);
    expect(found.mutants).toBeGreaterThan(1);
    expect(found.mutants).toBeLessThan(9);
    expect(found.corpus.reduce((sum, { newStates }) => sum + newStates, 0)).toBe(found.states);
    expect(search()).toEqual(found);
    const [first] = found.corpus;
    const again = runScenario({
      ...request,
      seed: first?.seed ?? '',
      faultSchedule: first?.faultSchedule ?? [],
    });
    expect(coverageOf(again).size).toBe(first?.newStates);
  });

  it('runs only new seeds when guidance is off', () => {
    const found = exploreGuided(request, { seed: 's', guided: false, shouldContinue: (runs) => runs < 3 });
    expect(found).toMatchObject({ runs: 3, mutants: 0 });
    expect(new Set(found.corpus.map(({ seed }) => seed)).size).toBe(found.corpus.length);
  });

  it('reports violations', () => {
    const found = exploreGuided(
      { scenario: alwaysFailing, seed: '1' },
      { seed: '1', guided: true, shouldContinue: (runs) => runs < 1 },
    );
    expect([...found.failures.keys()]).toEqual(['never three verbatim']);
  });
});
