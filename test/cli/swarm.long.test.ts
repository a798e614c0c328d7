import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { readResults } from '../../sim/files/results_files.ts';
import { installIn, writeJavaScript, writeTypeScript } from '../sim/search/swarm/my_scenario.ts';
import { detcdHere, detcdIn, type CliResult } from './run_here.ts';

let folder = '';
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-swarm-'));
  installIn(folder);
});
afterAll(() => rmSync(folder, { recursive: true }));

const short = ['--members', '3', '--clients', '2', '--duration', '2s'];
const swarm = (...args: string[]): CliResult => detcdIn(folder, 'swarm', ...args);
const resultsIn = (out: string) => readResults(join(folder, out, 'results.jsonl'));

describe('detcd swarm', () => {
  it('runs consecutive seeds in one thread with the same digests as in fresh processes', () => {
    const ran = swarm('crash-storm', 'calm-days', '--seeds', '6', '--from', '7', '--jobs', '1', ...short);
    expect(ran.err).toBe('');
    expect(ran.code).toBe(0);
    expect(ran.out).toContain('PASSED  2 scenarios: no violation in 6 runs');
    const { results } = resultsIn('runs/swarm');
    expect(results.map(({ scenario, seed }) => `${scenario} ${seed}`).slice(0, 3)).toEqual([
      'crash-storm 7',
      'calm-days 7',
      'crash-storm 8',
    ]);
    for (const { scenario, seed, digest } of results.slice(-1)) {
      const fresh = detcdIn(folder, 'run', scenario, '--seed', seed, ...short, '--no-out', '--json').out;
      expect((JSON.parse(fresh) as { digest: string }).digest).toBe(digest);
    }
  });

  it('starts the catalogue with short runs, and explains and reproduces their failures', () => {
    const flags = ['--seeds', '3', '--jobs', '1', '--bug', 'heartbeat-commit-unclipped', '--json'];
    expect(JSON.parse(swarm(...flags, '--out', 'short').out)).toHaveProperty('explanation');
    swarm('--seeds', '1', '--from', '3', '--out', 'full');
    const durations = (out: string) => resultsIn(out).results.map(({ durationMs }) => durationMs);
    expect([durations('short'), durations('full')]).toEqual([[4000, 4000, 14_000], [10_000]]);
  });

  it('resumes where it stopped, and rejects different settings', () => {
    const again = (...more: string[]): CliResult =>
      swarm('calm-days', '--jobs', '1', '--out', 'resumed', ...short, ...more);
    expect(again('--seeds', '3').code).toBe(0);
    const file = join(folder, 'resumed', 'results.jsonl');
    appendFileSync(file, '{"kind":"run","scen');
    const refused = again('--seeds', '5');
    expect(refused.code).toBe(2);
    expect(refused.err).toContain('already has the results of 3 runs. Continue with --resume');
    const { out, code } = again('--seeds', '5', '--resume', '--json');
    expect(code).toBe(0);
    expect(JSON.parse(out)).toMatchObject({ runs: 5, passed: true });
    const { sessions, results } = resultsIn('resumed');
    expect(sessions).toHaveLength(2);
    expect(results.map(({ seed }) => Number(seed)).toSorted((a, b) => a - b)).toEqual([1, 2, 3, 4, 5]);
    const other = again('--seeds', '5', '--resume', '--bug', 'respond-before-fsync');
    expect(other.code).toBe(2);
    expect(other.err).toMatch(/--resume: .*results\.jsonl, because bugs was \[\], but now it is \["respond/);
  });

  it('fails, groups the failures, and prints commands that reproduce them', () => {
    const args = [
      'power-failure',
      '--seeds',
      '2',
      '--jobs',
      '1',
      '--bug',
      'respond-before-fsync',
      '--out',
      'red',
    ];
    const ran = swarm(...args, '--duration', '8s', '--members', '3');
    expect(ran.code).toBe(1);
    expect(ran.out).toMatch(
      /^FAILED {2}power-failure: \d of 2 seeds, .*\(injected: respond-before-fsync\)\n {2}\dx {2}[A-Z][^]*\n {2}report {5}red.results\.html\n$/,
    );
    const again = /npx detcd (run power-failure --seed .*)/.exec(ran.out)?.[1] ?? '';
    expect(detcdIn(folder, ...again.split(' '), '--no-out').code).toBe(1);
    const first = swarm(...args, '--stop-on-failure', '--out', 'first', '--duration', '8s');
    expect(first.code).toBe(1);
    expect(resultsIn('first').results.filter(({ passed }) => !passed)).toHaveLength(1);
  });

  it('finds the canary, and does not count it as a run', () => {
    const ran = swarm(
      'calm-days',
      '--seeds',
      '10',
      '--canary',
      '--out',
      'canary',
      '--goal-runs',
      '0',
      ...short,
    );
    expect(ran.out).toContain('The canary, respond-before-fsync, was found in 1 of 1 run');
    expect(ran.code).toBe(0);
    expect(resultsIn('canary').results).toHaveLength(11);
  });

  it("runs a user's scenarios, and counts an error of a nemesis as a usage error, as `run` does", () => {
    writeTypeScript(folder);
    writeJavaScript(folder, 'throws', "yield* nemesis.sleep(10); throw new Error('oh 12');");
    const ran = swarm('./my-own.ts', 'throws.mjs', '--seeds', '4', '--jobs', '2', '--out', 'own', '--json');
    expect(ran.err).toBe('');
    expect(ran.code).toBe(2);
    const { failures, scenarios, runs } = JSON.parse(ran.out) as {
      runs: number;
      scenarios: { scenario: string; failedRuns: number }[];
      failures: { details: { message: string }[]; runs: { reproduce: string }[] }[];
    };
    expect(runs).toBe(4);
    expect(scenarios.map(({ scenario, failedRuns }) => [scenario, failedRuns])).toEqual([
      ['my-own', 0],
      ['throws', 2],
    ]);
    expect(failures).toMatchObject([
      { location: { file: 'throws.mjs' }, message: expect.stringContaining('Error: oh 12') },
    ]);
    expect(failures[0]?.details[0]?.message).toMatch(/^at .*nemesis.*\(throws\.mjs:\d+:\d+\)$/);
    expect(failures[0]?.runs[0]?.reproduce).toBe('npx detcd run throws.mjs --seed 1');
  });

  it('leaves goals to `detcd show` when it is sharded', () => {
    writeJavaScript(folder, 'hopeless');
    const file = join(folder, 'hopeless.mjs');
    writeFileSync(file, readFileSync(file, 'utf8').replace('facts.leaderTerms > 0', 'false'));
    const part = (number: number): CliResult => {
      const shard = ['--shard', `${number}/2`, '--out', 'parts', '--goal-runs', '3', '--jobs', '1'];
      return swarm('./hopeless.mjs', '--seeds', '5', ...shard, '--duration', '3s');
    };
    expect(part(1).code).toBe(0);
    expect(part(2).code).toBe(0);
    const page = join(folder, 'page.html');
    const { code, out } = detcdHere('show', join(folder, 'parts'), '--json');
    expect(detcdHere('view', join(folder, 'parts'), '--html', page).code).toBe(0);
    expect(code).toBe(1);
    expect(JSON.parse(out)).toMatchObject({
      runs: 5,
      failedRuns: 0,
      passed: false,
      reasons: [{ message: 'hopeless never reached this goal in 5 runs: a leader was elected' }],
    });
    expect(readFileSync(page, 'utf8')).toContain('"name":"hopeless","status":"failed","tally":{"runs":5,');
    const one = detcdHere('show', join(folder, 'parts', 'results-2-of-2.jsonl'));
    expect(one.out).toMatch(/^PASSED {2}hopeless: no violation in 2 seeds/);
    expect(one.code).toBe(0);
  });

  it.each([
    [['nonsense'], 'there is no scenario "nonsense"'],
    [['calm-days', 'calm-days'], 'calm-days is named twice'],
    [['--seeds', '0'], '--seeds: expected a whole number from 1'],
    [['--jobs', 'x'], '--jobs: expected a whole number from 1 to 1024, got "x"'],
    [['--shard', '3/2'], '--shard: expected I/N with I from 1 to N, such as 2/8, got "3/2"'],
    [['--shard', '0/2'], '--shard: expected I/N'],
    [['--shard', 'half'], '--shard: expected I/N'],
    [['--time', 'soon'], '--time: expected a time from 1s to 24h'],
    [['--canary', '--no-canary'], '--canary and --no-canary contradict each other'],
    [['--collect', '--stop-on-failure'], "'--collect' cannot be used with option '--stop-on-failure'"],
    [['--bug', 'gremlin'], 'there is no injectable bug "gremlin"'],
    [['--seed', '3'], "unknown option '--seed'"],
  ])('rejects %j with a message and exit code 2', (args, message) => {
    const { code, out, err } = detcdHere('swarm', ...args, '--out', join(folder, 'never'));
    expect(err).toContain(message);
    expect(err).not.toMatch(/\n\s+at /);
    expect({ code, out }).toEqual({ code: 2, out: '' });
    expect(existsSync(join(folder, 'never'))).toBe(false);
  });

  it('reports why it cannot write its output', () => {
    writeFileSync(join(folder, 'in-the-way'), '');
    const { code, err } = swarm('calm-days', '--seeds', '1', '--out', 'in-the-way');
    expect(err).toMatch(/^(?:--out: can't write|in-the-way)/);
    expect(code).toBe(2);
  });
});

describe('detcd show', () => {
  it.each([
    [['missing'], "missing: can't read it: no such file or directory"],
    [['node_modules/detcd/cli'], 'or results of `detcd swarm` (*.jsonl), found none'],
    [['node_modules/detcd/package.json/x'], "can't read it"],
    [['node_modules/detcd/package.json'], 'package.json: not a detcd trace'],
  ])('rejects %j with a message and exit code 2', (args, message) => {
    const paths = args.map((path) => join(folder, path));
    const { code, err, out } = detcdHere('show', ...paths);
    expect(err).toContain(message);
    expect({ code, out }).toEqual({ code: 2, out: '' });
  });
});
