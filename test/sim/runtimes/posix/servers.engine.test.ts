/** The real servers on the kernel: determinism, memory and the limit of the stack. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { postgres, run } from '../../../../sim/api/library.ts';
import { binaryOf, engines as javaScriptEngines } from '../../../../tools/js_engines.ts';
import { canUseEngine } from '../../../support/engines.ts';
import { hasOracle } from '../../../support/oracle.ts';

interface Measurement {
  readonly digest: string;
  readonly failures: readonly string[];
  readonly rss?: number;
  readonly heapUsed?: number;
}

const mebibyte = 2 ** 20;

/** Runs these seeds in a new process without any flag. */
function measure(seeds: readonly number[], node = process.execPath): Measurement[] {
  const script = join(import.meta.dirname, 'testdata', 'measure.mjs');
  const output = execFileSync(node, [script, ...seeds.map(String)], { encoding: 'utf8' });
  return output
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Measurement);
}

describe.runIf(canUseEngine('postgres') && canUseEngine('valkey'))('PostgreSQL and Valkey', () => {
  it('give one digest in 20 runs of a seed, whatever ran in between', () => {
    const seeds = Array.from({ length: 24 }, (_, index) => (index % 6 === 5 ? 100 + index : 1));
    const digests = measure(seeds).map(({ digest }) => digest);
    expect(digests.filter((digest) => digest === digests[0])).toHaveLength(20);
    expect(new Set(digests).size).toBe(5);
  });

  it.for(javaScriptEngines.filter(({ name }) => name.startsWith('Node')))(
    'give the same digests on $name',
    (engine, { skip }) => {
      const binary = binaryOf(engine);
      skip(!hasOracle(engine.name, binary !== null, 'it is installed if npm reaches a registry that has it'));
      expect(measure([1, 2, 1], binary ?? '')).toEqual(measure([1, 2, 1]));
    },
  );

  it('neither fail nor use more and more memory in 200 seeds', () => {
    const runs = measure(Array.from({ length: 200 }, (_, index) => index + 1));
    expect(runs.flatMap(({ failures }) => failures)).toEqual([]);
    const growth = (field: 'rss' | 'heapUsed'): number =>
      Number(runs[199]?.[field]) - Number(runs[99]?.[field]);
    // One leaked instance for each run would add gigabytes.
    expect(growth('rss')).toBeLessThan(100 * mebibyte);
    expect(growth('heapUsed')).toBeLessThan(10 * mebibyte);
  });

  it('report an endless recursion as an error before V8 runs out of stack', () => {
    const statements = [
      'select in_sql()',
      'select in_plpgsql()',
      `select repeat('[', 100000)::jsonb`,
      `select ${'1+'.repeat(20_000)}1`,
    ];
    const { violations } = run({
      machines: { db: postgres({ setup: './testdata/recursion.sql' }) },
      nemesis: { faults: [] },
      durationMs: 1000,
      check({ services }) {
        for (const sql of statements)
          expect(() => services.db.query(sql)).toThrow('stack depth limit exceeded');
      },
    });
    expect(violations).toEqual([]);
  });
});
