import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { failpointSites } from '../../../../core/server/config.ts';
import { catalogue, findScenario } from '../../../../scenarios/catalogue.ts';
import { executeRun } from '../../../../sim/pool/execute_run.ts';
import type { SwarmResult } from '../../../../sim/search/swarm.ts';
import { detcdIn } from '../../../cli/run_here.ts';
import { runs } from '../../../support/runs.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

const settings = { members: 3, clients: 2, durationMs: 1000, bugs: [] } as const;
const total = runs(60, 1000);

function run(number: number): SwarmResult {
  const scenario = catalogue[number % catalogue.length];
  if (scenario === undefined) throw new Error('the catalogue is empty');
  const seed = String(1 + Math.floor(number / catalogue.length));
  return executeRun({ scenario: scenario.name, seed, canary: false }, scenario, settings).result;
}

function heapBytes(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

describe('a result', () => {
  it('reports which failpoints were armed and which fired', () => {
    const scenario = findScenario('compaction-storm');
    if (scenario === undefined) throw new Error('the catalogue lacks compaction-storm');
    const made = executeRun({ scenario: scenario.name, seed: '1', canary: false }, scenario, {
      bugs: [],
    }).result;
    const counts = Object.entries(made.failpoints ?? {});
    expect(counts.length).toBeGreaterThan(0);
    expect(counts.some(([, count]) => count > 0)).toBe(true);
    for (const [site] of counts) expect(failpointSites).toContain(site);
  });
});

describe(`${total} runs in one process`, () => {
  it('do not leak: the heap stays flat, and repeating the first runs gives the same digests', () => {
    const first = Array.from({ length: catalogue.length }, (_, number) => run(number));
    const before = heapBytes();
    for (let number = catalogue.length; number < total; number++) run(number);
    // JIT code and type feedback take a little memory. A leaked run would take megabytes.
    expect(heapBytes() - before).toBeLessThan(8 * 2 ** 20);
    const again = Array.from({ length: catalogue.length }, (_, number) => run(number));
    expect(again.map(({ digest }) => digest)).toEqual(first.map(({ digest }) => digest));
    expect(new Set(again.map(({ digest }) => digest)).size).toBe(catalogue.length);
  });

  it.each([1, 4, 7].map((part) => Math.floor((catalogue.length * part) / 8)))(
    'and run %i is the same as in a process of its own',
    (number) => {
      const { scenario, seed, digest } = run(number);
      const sizes = ['--members', '3', '--clients', '2', '--duration', '1s', '--no-out', '--json'];
      const { out } = detcdIn('.', 'run', scenario, '--seed', seed, ...sizes);
      expect((JSON.parse(out) as { readonly digest: string }).digest).toBe(digest);
    },
  );
});
