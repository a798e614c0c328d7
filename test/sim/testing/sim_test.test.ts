import { existsSync, linkSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { failuresPathOf, readFailures, seedOf, updateFailures } from '../../../sim/testing/failures_file.ts';
import { runSimTest } from '../../../sim/testing/running_test.ts';
import type { SimTestOptions } from '../../../sim/testing/options.ts';
import { simTest } from '../../../sim/api/vitest.ts';
import { callback, node, postgres, redis, type Scenario, scenario } from '../../../sim/api/library.ts';
import { loader } from '../../../cli/shared/run_selection.ts';
import { hideFailureNotices } from './quiet_notices.ts';

hideFailureNotices();

/** The seeds that were run, in order. A seed that is run twice in a row is listed once. */
const started: string[] = [];

const storedSeeds = (): Record<string, string[]> =>
  Object.fromEntries(
    [...readFailures(failuresPathOf(testPath))].map(([test, entries]) => [test, entries.map(seedOf)]),
  );

/** Fails at seeds whose last digit is 3. */
const picky = scenario({
  name: 'picky',
  durationMs: 1000,
  machines: {
    a: callback(({ random }) => {
      const seed = /picky\/(\d+)/.exec(random.path)?.[1] ?? '';
      if (started.at(-1) !== seed) started.push(seed);
      return { seed, onMessage() {} };
    }),
  },
  *nemesis() {},
  sometimes: {
    'a seven': ({ services }) => services.a[0]?.program?.seed.endsWith('7') === true,
  },
  check: ({ services }) => (services.a[0]?.program?.seed.endsWith('3') === true ? 'there was a three' : null),
});

const cwd = process.cwd();
let folder = '';
let testPath = '';
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-simtest-'));
  testPath = join(folder, 'store.test.ts');
  started.length = 0;
  process.chdir(folder);
});
afterEach(() => {
  process.chdir(cwd);
  rmSync(folder, { recursive: true });
  delete process.env['DETCD_SEED'];
});

async function failureOf(options: SimTestOptions, given: Scenario = picky): Promise<string> {
  try {
    await runSimTest(loader, 'all is well', { shrinkAttempts: 2, ...options }, given, testPath);
    return '';
  } catch (error) {
    return (error as Error).message;
  }
}

describe('simTest', () => {
  simTest('is a test of vitest', { seeds: 2, goals: false }, picky);

  simTest('takes the scenario and the options in one object', {
    ...picky,
    seeds: 3,
    finds: 'scenario/check',
  });

  it('with `finds`, passes only on the violation that is sought', { tags: 'slow' }, async () => {
    expect(await failureOf({ seeds: 3, finds: ({ fields }) => fields['text'] === 'there was a three' })).toBe(
      '',
    );
    expect(await failureOf({ seeds: 2, finds: 'scenario/check' })).toBe(
      'none of 2 seeds found scenario/check',
    );
    expect(await failureOf({ seeds: 3, finds: 'always/other' })).toMatch(/there was a three[^]*report +runs/);
    expect(() => simTest('x', { ...picky, seeds: 1, find: 'a' } as never)).toThrow('Did you mean finds?');
  });

  it(
    'gives each failing test its own timeline, even if the names and seeds are equal',
    { tags: 'slow' },
    async () => {
      const messages = [await failureOf({ seeds: 3 }), await failureOf({ seeds: 3 })];
      const [first, second] = messages.map((message) => /report +(.*)/.exec(message)?.[1]);
      expect(first).toContain('runs/store.test.ts/all-is-well-3');
      expect(second).not.toBe(first);
    },
  );

  it('is inconclusive if its check read nothing, unless a single seed is being reproduced', async () => {
    const rare: Scenario = {
      machines: { a: callback(({ log }) => (log('started'), {})) },
      durationMs: 1000,
      nemesis: { faults: [] },
      eventually: { starts: ({ logs }) => logs('started').length > 0 },
      check: ({ logs }) => logs('failover').length < 2,
    };
    expect(await failureOf({ seeds: 2 }, rare)).toContain('inconclusive after 2 seeds');
    process.env['DETCD_SEED'] = '1';
    expect(await failureOf({ seeds: 2 }, rare)).toBe('');
  });

  it('detects state that leaks from one run into the next', async () => {
    let boots = 0;
    const leaky = callback(({ log }) => {
      log(`boot ${boots++}`);
      return {};
    });
    expect(await failureOf({ seeds: 1 }, { machines: { leaky } })).toContain('Nondeterminism detected');
  });

  it('detects state that only the check leaks, even if the failing seed repeats itself', async () => {
    let runs = 0;
    const message = await failureOf({ seeds: 5 }, { ...picky, check: () => ++runs < 4 });
    expect(message).toContain('two runs of seed 1 diverge');
    expect(message).toContain('state outside the program');
  });

  it('runs new seeds, and leaves no file behind when all is well', async () => {
    expect(await failureOf({ seeds: 3, from: 4, goals: false })).toBe('');
    expect(started).toEqual(['4', '5', '6']);
    expect(existsSync(failuresPathOf(testPath))).toBe(false);
  });

  it('fails when it has no seed to run', { tags: 'slow' }, async () => {
    expect(await failureOf({ seeds: 0 })).toContain('there is nothing to run: `seeds` is 0');
    await failureOf({ seeds: 1, from: 3 });
    expect(await failureOf({ seeds: 0 })).toContain('there was a three');
  });

  it('stops at the first failure, prints how to reproduce it, and saves the seed', async () => {
    const message = await failureOf({ seeds: 10 });
    expect(started).toEqual(['1', '2', '3', '1', '3']);
    expect(message).toMatch(/^seed 3: there was a three \(scenario\/check/);
    expect(message).toMatch(
      /reproduce .*DETCD_SEED='?3\b.* npx vitest run .*store\.test\.ts -t .all is well/,
    );
    expect(message).not.toContain('npx detcd run');
    expect(failuresPathOf(testPath)).toBe(join(folder, 'testdata', 'store.seeds.json'));
    expect(storedSeeds()).toEqual({ 'all is well': ['3'] });
  });

  it(
    'runs the stored seeds first, keeps the other entries, and adds a seed once',
    { tags: 'slow' },
    async () => {
      mkdirSync(join(folder, 'testdata'));
      writeFileSync(failuresPathOf(testPath), JSON.stringify({ other: ['1'], 'all is well': ['8', '5'] }));
      await failureOf({ seeds: 9, from: 5, goals: false });
      // The search for a stored race takes seeds from a million on.
      expect(started.filter((seed) => Number(seed) < 1e6).slice(0, 5)).toEqual(['8', '5', '6', '7', '9']);
      expect(started).toContain('13');
      const stored = { other: ['1'], 'all is well': ['8', '5', '13'] };
      expect(storedSeeds()).toEqual(stored);
      started.length = 0;
      writeFileSync(failuresPathOf(testPath), JSON.stringify({ 'all is well': ['13'] }));
      const again = await failureOf({ seeds: 9, from: 5 });
      expect(again).toContain('seed 13: ');
      expect(started).toEqual(['13']);
      expect(storedSeeds()).toEqual({ 'all is well': ['13'] });
    },
  );

  it('runs only DETCD_SEED if that is set', async () => {
    process.env['DETCD_SEED'] = '42';
    expect(await failureOf({ seeds: 100 })).toBe('');
    expect(started).toEqual(['42']);
  });

  it('runs all seeds if DETCD_SEED is empty', async () => {
    process.env['DETCD_SEED'] = '';
    expect(await failureOf({ seeds: 3 })).toMatch(/^seed 3: /);
  });

  it('rejects a DETCD_SEED that the file of failures could not hold', async () => {
    process.env['DETCD_SEED'] = '3,4';
    expect(await failureOf({ seeds: 1 })).toContain(
      'DETCD_SEED: expected a whole number, or a single fault such as 1f7, got "3,4"',
    );
    expect(existsSync(failuresPathOf(testPath))).toBe(false);
  });

  it('does not store a seed that has failed with a usage error', { tags: 'slow' }, async () => {
    writeFileSync(join(folder, 'a.mjs'), `import 'missing-package';`);
    const machines = { a: node(join(folder, 'a.mjs')) };
    const message = await failureOf({ seeds: 1 }, { ...picky, machines, sometimes: {}, check: () => null });
    expect(message).toContain('missing-package');
    expect([message.includes('stored:'), existsSync(failuresPathOf(testPath))]).toEqual([false, false]);
  });

  it.each([
    ['postgres', postgres],
    ['valkey', redis],
  ])('reports a missing %s engine before its first seed', async (engine, database) => {
    vi.stubEnv('DETCD_CACHE_DIR', folder);
    onTestFinished(() => void vi.unstubAllEnvs());
    const message = await failureOf(
      { seeds: 2 },
      { ...picky, machines: { ...picky.machines, db: database() } },
    );
    expect(message).toMatch(new RegExp(`^The ${engine} engine is not installed`));
    expect(started).toEqual([]);
  });

  it.each(['testdata', 'runs'])('reports a failure although it cannot write to %s', async (name) => {
    writeFileSync(join(folder, name), '');
    expect(await failureOf({ seeds: 3 })).toMatch(
      /^seed 3: there was a three[^]*can't\s+write\s+there[^]*reproduce .*DETCD_SEED='?3\b/,
    );
  });

  it('demands that some seed reaches each goal', { tags: 'slow' }, async () => {
    expect(await failureOf({ seeds: 2, goals: true })).toMatch(
      / never reached this goal in 2 runs: a seven$/,
    );
    expect(await failureOf({ seeds: 2, from: 6, goals: true })).toBe('');
    expect(await failureOf({ seeds: 9, from: 14, goals: true })).toBe('');
  });

  it('finds an injected bug, and names it', { tags: 'slow' }, async () => {
    const powerFailure = findScenario('power-failure') as Scenario;
    const sizes = { members: 3, clients: 3, durationMs: 8000 };
    const message = await failureOf(
      { seeds: 5, bugs: ['respond-before-fsync'], shrinkAttempts: 0, ...sizes },
      powerFailure,
    );
    expect(message).toMatch(/injected +respond-before-fsync\n/);
  });

  it('reports a run that throws', async () => {
    const throws: Scenario = {
      ...picky,
      *nemesis(nemesis) {
        yield* nemesis.sleep(1);
        throw new Error('a bug in the nemesis');
      },
    };
    expect(await failureOf({ seeds: 1 }, throws)).toContain('a bug in the nemesis');
  });

  it('rejects an invalid file of failures, scenario or option', async () => {
    mkdirSync(join(folder, 'testdata'));
    writeFileSync(failuresPathOf(testPath), '{"all is well": [7]}');
    expect(await failureOf({ seeds: 1 })).toMatch(
      /store\.seeds\.json: expected .*all is well.* to be a string of digits, found 7/,
    );
    writeFileSync(failuresPathOf(testPath), '{');
    expect(await failureOf({ seeds: 1 })).toMatch(/store\.seeds\.json(?::\d+)?: expected JSON/);
    expect(() => simTest('x', { seeds: 1 }, { ...picky, clients: -1 })).toThrow(/expected `clients`/);
    expect(() => simTest('x', { seeds: 1.5 }, picky)).toThrow(/expected `seeds` to be a whole number/);
    expect(() => simTest('x', { seeds: 1, timeoutMs: 0 }, picky)).toThrow(
      /expected `timeoutMs` to be a number from 1, or Infinity/,
    );
  });
});

describe('the file of failures', () => {
  it('is never overwritten in place, where a failed write would lose its entries', () => {
    const [path, link] = [failuresPathOf(testPath), join(folder, 'link.json')];
    updateFailures(path, 'a', () => ['1']);
    linkSync(path, link);
    updateFailures(path, 'a', () => ['2']);
    expect([path, link].map((each) => readFailures(each).get('a'))).toEqual([['2'], ['1']]);
  });

  it('keeps a string that looks like an empty object', () => {
    const steps = [{ until: { machine: 'a', kind: 'log', text: 'got {  }' } }] as const;
    const entries = [{ violation: 'scenario/check', seed: '1', steps }];
    updateFailures(failuresPathOf(testPath), 'a', () => entries);
    expect(readFailures(failuresPathOf(testPath)).get('a')).toEqual(entries);
  });
});
