/** The rules that only a search can apply give one verdict through its entry points, and on a resumed search. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { callback, type Scenario, search } from '../../../sim/api/library.ts';
import { detcdIn } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

const base: Scenario = {
  machines: { app: callback(() => ({}), { count: 1 }) },
  durationMs: 200,
  recoveryMs: 100,
  nemesis: (nemesis) => nemesis.bounce('app', 10),
};

describe('search()', { tags: 'slow' }, () => {
  it('returns its plan and results as plain data', async () => {
    const found = await search(base, { seeds: 2, from: 5 });
    expect(found).toMatchObject({
      passed: true,
      verdict: { outcome: 'passed', reasons: [] },
      plan: { storedSeeds: [], singleFaults: [], from: 5, seeds: 2 },
      results: [{ seed: '5' }, { seed: '6' }],
      failures: [],
    });
    expect(JSON.parse(JSON.stringify(found))).toEqual(found);
  });

  it('ends at the first failure', async () => {
    const { results, failures, verdict } = await search({ ...base, check: () => 'wrong' }, { seeds: 5 });
    expect([results.length, verdict.outcome]).toEqual([1, 'failed']);
    expect(failures).toMatchObject([{ seed: '1', violations: [{ id: 'scenario/check' }] }]);
  });

  it.each([
    [{ seeds: 9 }, 'passed'],
    [{ seeds: 10 }, 'failed'],
    [{ seeds: 10, timeMs: 600_000 }, 'failed'],
    [{ seeds: 10, goals: false }, 'passed'],
    [{ seeds: 1, goals: true }, 'failed'],
  ])('with %j and a goal that no seed reaches, is %s', async (options, outcome) => {
    const { verdict } = await search({ ...base, sometimes: { never: () => false } }, options);
    expect(verdict.outcome).toBe(outcome);
  });

  it('rejects an option of simTest alone', async () => {
    await expect(search(base, { finds: 'a' } as object)).rejects.toThrow(/search\(\) options.*finds/s);
  });
});

/** A scenario's source, whose program logs `logged`. */
const sourceOf = (top: string, logged: string, more = ''): string => `
  import { readFileSync } from 'node:fs';
  import { callback, simTest } from 'detcd';
  ${top}
  const scenario = {
    machines: { app: callback(({ log }) => (log(String(${logged})), {}), { count: 1 }) },
    durationMs: 200, recoveryMs: 100, nemesis: (nemesis) => nemesis.bounce('app', 10), ${more}
  };`;

function nodeIn(folder: string, file: string, variables: Record<string, string> = {}) {
  const env = { ...process.env, VITEST: undefined, ...variables };
  const { status, stdout, stderr } = spawnSync(process.execPath, [file], {
    cwd: folder,
    env,
    encoding: 'utf8',
  });
  return { code: status, text: stdout + stderr };
}

describe('a swarm', { tags: 'slow' }, () => {
  const swarm = (folder: string, ...args: string[]) =>
    detcdIn(folder, 'swarm', '--jobs=1', '--out=out', ...args);

  it('refuses to resume after a change of a data file that no run shows, or of Node', () => {
    const source = sourceOf("readFileSync('limit.txt');", '1');
    const folder = project({ 'a.mjs': `${source} export default scenario;`, 'limit.txt': '1' });
    const resume = () => swarm(folder, './a.mjs', '--seeds=2', '--resume');
    expect(swarm(folder, './a.mjs', '--seeds=1').code).toBe(0);
    expect(resume().code).toBe(0);
    writeFileSync(join(folder, 'limit.txt'), '2');
    expect(resume()).toMatchObject({ code: 2, err: expect.stringContaining('has changed: limit.txt') });
    writeFileSync(join(folder, 'limit.txt'), '1');
    const path = join(folder, 'out', 'results.jsonl');
    writeFileSync(path, readFileSync(path, 'utf8').replaceAll(`"${process.version}"`, '"v26.0.0"'));
    expect(resume()).toMatchObject({ code: 2, err: expect.stringContaining('Node was v26.0.0') });
  });

  it("tries a test's stored failures, unless it is given a range of seeds", () => {
    const more = `check: ({ logs }) => logs('1').length < 2,
      *nemesis(nemesis) {
        yield* nemesis.sleep(50);
        if (BOUNCES) yield* nemesis.bounce('app', 10);
        else nemesis.pause('app');
      },`;
    const source = sourceOf('const { BOUNCES } = process.env;', '1', more);
    const folder = project({ 'a.test.mjs': `${source} simTest('a', { from: 77, seeds: 1 }, scenario);` });
    expect(nodeIn(folder, 'a.test.mjs', { BOUNCES: '1' }).code).toBe(1);
    expect(swarm(folder, 'a.test.mjs', '--seeds=1')).toMatchObject({
      code: 1,
      out: expect.stringMatching(/1 of 2 seeds[^]*npx detcd swarm a.test.mjs --seeds 1/),
    });
    expect(swarm(folder, 'a.test.mjs', '--seeds=1', '--from=1', '--out=range').code).toBe(0);
  });
});

it('a test starts over after a change of a data file or of a variable', { tags: 'slow' }, () => {
  const top = "readFileSync('limit.txt'); const { WORD } = process.env;";
  const source = sourceOf(top, '1', "check: () => WORD !== 'bad',");
  const folder = project({
    'a.test.mjs': `${source} simTest('a', { seeds: 2 }, scenario);`,
    'limit.txt': '1',
  });
  const resume = (WORD = 'good') =>
    nodeIn(folder, 'a.test.mjs', { DETCD_SHARD: '1/2', DETCD_RESUME: '1', WORD });
  expect(resume().code).toBe(0);
  expect(resume().text).toContain('1 of them from an earlier run');
  writeFileSync(join(folder, 'limit.txt'), '2');
  expect(resume().text).toMatch(/starting over, because .*limit\.txt/);
  expect(resume('bad')).toMatchObject({
    code: 1,
    text: expect.stringContaining('seed 1 of a runs differently'),
  });
});
