import { existsSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { spawnSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as tick } from 'node:timers/promises';
import * as fc from 'fast-check';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { CoreShare } from '../../../sim/pool/core_share.ts';
import { type SeedSearch, searchSeeds } from '../../../sim/pool/seed_search.ts';
import { readResults, resultsFiles } from '../../../sim/files/results_files.ts';
import { TestProgress } from '../../../sim/testing/test_progress.ts';
import { TestResults } from '../../../sim/testing/test_results.ts';
import { jobsOfEnvironment, shardOfEnvironment } from '../../../sim/testing/test_environment.ts';
import { planSearch } from '../../../sim/pool/search_plan.ts';
import { withOrigin } from '../../../sim/run/scenario/origin.ts';
import { loader } from '../../../cli/shared/run_selection.ts';
import { countRuns, type SwarmResult, swarmRuns } from '../../../sim/search/swarm.ts';
import { TestedCode } from '../../../sim/load/fingerprint.ts';
import { fingerprintsIn } from '../../../sim/search/swarm_results.ts';
import { failing, result } from '../search/swarm/results.ts';

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-seeds-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

const range = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at + 1));
const resultAt = (seed: string, fails: boolean): SwarmResult => ({
  ...(fails ? failing('s', Number(seed), 'scenario/check', 'secret') : result('s', Number(seed))),
  work: Number(seed),
});

interface Behaviour {
  readonly ticks: number;
  readonly does: 'the same' | 'dies' | 'hangs' | 'fails';
}

/**
 * Searches 30 seeds with workers that have `room` for seeds, and that behave in turn as `behaviours` says.
 */
async function search(
  bad: readonly number[],
  room: number,
  behaviours: readonly Behaviour[],
  more: Partial<SeedSearch<string>> = {},
) {
  const [here, reported] = [[] as string[], [] as string[]];
  let [open, started, isTrusted] = [0, 0, true];
  const { passes, failure } = await searchSeeds<string>({
    saved: [],
    fresh: range(30).values(),
    freshCount: 30,
    timeMs: Infinity,
    resumed: new Map(),
    workers: {
      get isUsable() {
        return isTrusted;
      },
      grow: () => undefined,
      giveUpAt: () => void (isTrusted = false),
      get hasRoom() {
        return isTrusted && open < room;
      },
      async run(seed) {
        const { ticks, does } = behaviours[started++ % behaviours.length] as Behaviour;
        open++;
        if (does === 'hangs') await new Promise(() => undefined);
        for (let left = ticks; left >= 0; left--) await tick(); // oxlint-disable-line no-await-in-loop
        open--;
        return does === 'dies' || !isTrusted
          ? null
          : resultAt(seed, does === 'fails' || bad.includes(Number(seed)));
      },
    },
    local: {
      run(seed) {
        here.push(seed);
        const outcome = resultAt(seed, bad.includes(Number(seed)));
        return outcome.passed ? { result: outcome } : { result: outcome, failure: seed };
      },
    },
    onResult: ({ seed }) => reported.push(seed),
    onRetracted: (seeds) => seeds.forEach((seed) => reported.splice(reported.indexOf(seed), 1)),
    ...more,
  });
  return { passes: passes.map(({ seed }) => seed), failure, here, reported, isTrusted };
}

describe('the search for a failing seed', () => {
  const behaviour = fc.record({
    ticks: fc.nat(6),
    does: fc.constantFrom('the same', 'the same', 'the same', 'the same', 'dies', 'hangs', 'fails'),
  });
  const bugs = fc.array(fc.integer({ min: 1, max: 30 }), { maxLength: 5 });

  it('reports a failure that it has found when the time is up, although earlier seeds have no result', async () => {
    let nowMs = 0;
    vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
    const run = (seed: string) => {
      if (Number(seed) <= 2) return { result: resultAt(seed, false) };
      nowMs = 2000;
      return { result: resultAt(seed, true), failure: seed };
    };
    const { failure } = await search([], 1, [{ ticks: 0, does: 'hangs' }], {
      timeoutMs: 1000,
      local: { run },
    });
    expect(failure).toBe('4');
  });

  // Seed N costs N, so ten seeds cost 55.
  it.each([
    [{ work: 55, seedsMin: 1 }, 10],
    [{ work: 56, seedsMin: 1 }, 11],
    [{ work: 1, seedsMin: 6 }, 6],
  ])('with the budget %j ends at seed %i, however the workers behave', (budget, last) =>
    fc.assert(
      fc.property(bugs, fc.nat(9), fc.array(behaviour, { minLength: 1 }), async (bad, room, behaviours) => {
        const { passes, failure } = await search(bad, room, behaviours, { budget });
        const first = Math.min(last + 1, ...bad);
        expect([passes, failure]).toEqual([range(first - 1), first > last ? undefined : String(first)]);
      }),
    ),
  );

  it('finds the first one, however the workers behave', { tags: 'slow' }, () => {
    return fc.assert(
      fc.property(bugs, fc.nat(9), fc.array(behaviour, { minLength: 1 }), async (bad, room, behaviours) => {
        const decided = new Set<string>();
        const onDecided = (seed: string): void => void decided.add(seed);
        const { passes, failure, here, reported } = await search(bad, room, behaviours, { onDecided });
        const first = Math.min(31, ...bad);
        expect([passes, failure]).toEqual([range(first - 1), first === 31 ? undefined : String(first)]);
        expect([...decided]).toEqual(range(Math.min(first, 30)));
        expect(new Set(here).size).toBe(here.length);
        expect(new Set(reported).size).toBe(reported.length);
        expect(reported).toEqual(expect.arrayContaining(passes));
      }),
      { numRuns: 300 },
    );
  });

  it('leaves most seeds to workers that keep up', async () => {
    const { here } = await search([], 6, [{ ticks: 0, does: 'the same' }]);
    expect(here.length).toBeLessThan(10);
  });

  it('repeats the passes of workers that have failed a good seed', async () => {
    const [same, fails] = [{ ticks: 0, does: 'the same' } as const, { ticks: 0, does: 'fails' } as const];
    const { here, isTrusted } = await search([], 2, [same, same, same, fails]);
    expect([here.length, isTrusted]).toEqual([30, false]);
  });

  it('retracts those passes, and reports their seeds again', async () => {
    const [same, fails] = [{ ticks: 0, does: 'the same' } as const, { ticks: 0, does: 'fails' } as const];
    const retracted: string[] = [];
    const onRetracted = (seeds: ReadonlySet<string>): void => void retracted.push(...seeds);
    const { reported } = await search([], 2, [same, same, same, fails], { onRetracted });
    expect(retracted.length).toBeGreaterThan(0);
    expect(reported.toSorted()).toEqual([...range(30), ...retracted].toSorted());
  });

  it('skips the seeds that have passed in an earlier run', async () => {
    const resumed = new Map(
      range(30).flatMap((seed) => (seed === '7' ? [] : [[seed, resultAt(seed, false)] as const])),
    );
    const { passes, here } = await search([], 0, [], { resumed });
    expect([passes, here]).toEqual([range(30), ['7']]);
  });

  it('skips single faults, but not the first seed, if there is no time', async () => {
    const { here } = await search([], 0, [], { fresh: ['1f1', '1f2', '1', '2'].values(), timeMs: 0 });
    expect(here).toEqual(['1f1', '1']);
  });

  it('runs the saved seeds in its own thread, and one new seed even if there is no time', async () => {
    const { passes, here } = await search([], 4, [{ ticks: 0, does: 'the same' }], {
      saved: ['70', '60'],
      timeMs: 0,
    });
    expect([passes, here]).toEqual([
      ['70', '60', '1'],
      ['70', '60', '1'],
    ]);
  });
});

describe('the seeds of a test', () => {
  function seedsOf(
    number: number,
    count: number,
    known: string[],
    firstSeed: number,
    runs: number,
  ): string[] {
    const plan = {
      scenarios: ['s'],
      stored: { s: known },
      firstSeed,
      runs,
      shard: { number, count },
      canaryEvery: 0,
    };
    const seeds = [...swarmRuns(plan)].map(({ seed }) => seed);
    expect(countRuns(plan)).toBe(seeds.length);
    return seeds;
  }

  it('are divided among the shards, and each runs once', async () => {
    const saved = fc.uniqueArray(fc.nat(30).map(String), { maxLength: 5 });
    await fc.assert(
      fc.property(
        saved,
        fc.nat(5),
        fc.nat(20),
        fc.integer({ min: 1, max: 6 }),
        (known, from, count, shards) => {
          const parts = range(shards).flatMap((number) =>
            seedsOf(Number(number), shards, known, from, count),
          );
          const all = new Set([...known, ...range(count).map((each) => String(Number(each) - 1 + from))]);
          expect([new Set(parts), parts.length]).toEqual([all, all.size]);
        },
      ),
    );
  });

  it('are refused if a variable is invalid', () => {
    vi.stubEnv('DETCD_SHARD', '3/2');
    expect(shardOfEnvironment).toThrow(/^DETCD_SHARD: expected I\/N/);
    vi.stubEnv('DETCD_JOBS', 'all');
    expect(jobsOfEnvironment).toThrow(/^DETCD_JOBS: expected a whole number/);
  });
});

it('running tests share the cores, and get back those of a test that has ended or was killed', () => {
  const folder = temporaryFolder();
  writeFileSync(join(folder, `${spawnSync(process.execPath, ['--version']).pid}-0-1`), '');
  const shares = range(3).map(() => new CoreShare(8, folder));
  expect(shares.map((share) => share.jobs(0)).toSorted((a, b) => a - b)).toEqual([2, 3, 3]);
  for (const share of shares.splice(1)) share.release();
  expect(shares[0]?.jobs(1000)).toBe(8);
  expect(readdirSync(folder)).toHaveLength(1);
  expect(new CoreShare(1, folder).jobs()).toBe(1);
});

describe('a test leaves the directory of the claims alone, and gets all cores,', () => {
  function expectUntouched(folder: string, path: string): void {
    const names = [`${process.pid}-99-1`, `${spawnSync(process.execPath, ['--version']).pid}-0-1`];
    for (const name of names) writeFileSync(join(folder, name), '');
    const share = new CoreShare(8, path);
    expect([share.jobs(), readdirSync(folder).toSorted()]).toEqual([8, names.toSorted()]);
  }

  it('if it is a symbolic link', () => {
    const [folder, link] = [temporaryFolder(), join(temporaryFolder(), 'link')];
    symlinkSync(folder, link, 'junction');
    expectUntouched(folder, link);
  });

  it.skipIf(process.platform === 'win32')('if another user owns it', () => {
    const user = process as { getuid(): number };
    const other = user.getuid() + 1;
    vi.spyOn(user, 'getuid').mockReturnValue(other);
    const folder = temporaryFolder();
    expectUntouched(folder, folder);
  });
});

it('a test is silent at first, and then prints one line, and rarely another', () => {
  const lines: unknown[] = [];
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => lines.push(text) > 0);
  let nowMs = 0;
  const progress = new TestProgress({ name: 'test', timeMs: Infinity }, () => nowMs);
  for (let count = 1; count <= 50; count++) {
    nowMs += 1000;
    progress.countRuns(count, 50, 2);
  }
  expect(lines).toEqual([
    'RUNS    test: 3 of 50 runs, 2 jobs\n',
    'RUNS    test: 33 of 50 runs, 2 jobs, about 17 s left\n',
  ]);
});

it('estimates no time if no seed has been added since the last line', () => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  let nowMs = 0;
  const progress = new TestProgress({ name: 'test', timeMs: Infinity }, () => nowMs);
  nowMs = 4000;
  progress.countRuns(5, 20, 1);
  nowMs = 40_000;
  expect(progress.countRuns(5, 20, 1)).toBe('5 of 20 runs, 1 job');
});

describe('the results of a test', () => {
  function open(preferred: string, { hash = 'a', count = 1, resumes = false } = {}): TestResults {
    const shard = { number: 1, count };
    const builtIn = loader.load('calm-days');
    const code = new TestedCode('.', { entries: { 'a.test.ts': hash } });
    const scenario = withOrigin({ ...builtIn, name: 's' }, { ...builtIn.origin, code });
    const subject = { scenario, address: 'a.test.ts' };
    const { session } = planSearch([subject], { settings: { bugs: [] }, seeds: 3, singleFaults: 0, shard });
    return new TestResults({ preferred, owner: [], subject, session, resumes, onChanged: () => undefined });
  }

  function written(): string {
    const directory = join(temporaryFolder(), 'test');
    const results = open(directory);
    results.add(resultAt('1', false));
    expect(existsSync(directory)).toBe(false);
    results.keep();
    results.add(resultAt('2', true));
    results.close();
    return directory;
  }

  it("are written on request, under the test's name and without the values of a violation", () => {
    const { results } = readResults(join(written(), 'results.jsonl'));
    expect(results.map(({ scenario, seed }) => `${scenario} ${seed}`)).toEqual(['s-test 1', 's-test 2']);
    expect(JSON.stringify(results)).not.toContain('secret');
  });

  it.each([true, false])('can be removed, but their fingerprint stays (written before: %s)', (isWritten) => {
    const directory = join(temporaryFolder(), 'test');
    const results = open(directory);
    for (const seed of range(2)) results.add({ ...resultAt(seed, false), fingerprint: { 'lazy.ts': 'x' } });
    if (isWritten) results.keep();
    results.remove(new Set(['1']));
    results.add(resultAt('3', false));
    results.keep();
    results.close();
    const file = readResults(join(directory, 'results.jsonl'));
    expect(file.results.map(({ seed }) => seed)).toEqual(['2', '3']);
    expect(fingerprintsIn([file]).get('s-test')?.fingerprint).toMatchObject({ 'lazy.ts': 'x' });
  });

  it.each([
    [{ resumes: true }, ['1']],
    [{ resumes: true, hash: 'b' }, []],
    [{ resumes: false }, []],
    [{ resumes: true, count: 2 }, []],
  ])('with %j, a later run keeps the seeds %j and no others', (options, seeds) => {
    const directory = written();
    const results = open(directory, options);
    results.close();
    const left = resultsFiles(directory).flatMap((path) => readResults(path).results);
    expect([results.earlier?.results.map(({ seed }) => seed) ?? [], left.map(({ seed }) => seed)]).toEqual([
      seeds,
      seeds,
    ]);
  });
});
