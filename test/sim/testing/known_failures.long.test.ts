/** Tests known failures through the test runners and the commands, and the runners' own reports. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { detcdIn } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

/** The program fails at its second start in most seeds, and at its third in a few. */
const files = {
  'package.json': '{ "name": "two-bugs", "version": "1.0.0", "type": "module" }',
  'app.cjs': `const fs = require('node:fs');
fs.appendFileSync('/data/starts', 'x');
const starts = fs.readFileSync('/data/starts').length;
if (starts === 2) throw new RangeError('status 500');
if (starts === 4) throw new RangeError('status 429');
setInterval(() => {}, 1000);`,
  'app.mjs': `import { node } from 'detcd';
export default {
  name: 'app', machines: { app: node('./app.cjs') }, durationMs: 6000, recoveryMs: 100,
  *nemesis(n) {
    do { yield* n.sleep(500); n.kill(1); n.restart(1); yield* n.sleep(2000); } while (n.random.chance(1, 3));
  },
};`,
  'known.json': '[]',
};
const testOf = (from: string, entries: string): string => `import { simTest } from '${from}';
import app from './app.mjs';
simTest('starts', { seeds: 12, shrinkAttempts: 2, knownFailures: [${entries}] }, app);`;

function node(cwd: string, ...args: string[]) {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('VITEST')));
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd,
    encoding: 'utf8',
    env: { ...env, NO_COLOR: '1' },
  });
  return { code: status, out: stdout + stderr };
}
const entryIn = (text: string): string => /\{ "reason": "not fixed yet".*/.exec(text)?.[0] ?? '';

it('a test reports the second bug once the first is known, and then counts both', () => {
  const folder = project(files);
  const runWith = (...entries: string[]) => {
    writeFileSync(join(folder, 'app.test.mjs'), testOf('detcd', entries.join()));
    return node(folder, 'app.test.mjs');
  };
  const entryAfter = ({ out }: { out: string }): string => {
    expect(entryIn(out)).toBe('');
    vi.stubEnv('DETCD_SEED', /DETCD_SEED=(\d+)/.exec(out)?.[1]);
    const entry = entryIn(node(folder, 'app.test.mjs').out);
    vi.unstubAllEnvs();
    return entry;
  };
  const first = entryAfter(runWith());
  expect(first).toContain('status 500');
  const second = runWith(first);
  expect(second).toMatchObject({
    code: 1,
    out: expect.stringMatching(/seed \d+: [^]*status 429[^]*\(process\/no-failure/),
  });
  const both = runWith(first, entryAfter(second), "{ id: 'always/gone', reason: 'old' }");
  // The only property has held in no run.
  expect(both).toMatchObject({ code: 1, out: expect.stringContaining('inconclusive after 12 seeds') });
  for (const line of [
    'known failure in 12 of 12 runs',
    'did not occur in 12 runs: always/gone: old',
    'every run had a known failure',
  ])
    expect(both.out).toContain(line);
  const swarm = detcdIn(folder, 'swarm', './app.test.mjs', '--seeds=4', '--jobs=1');
  expect(swarm).toMatchObject({ code: 3, out: expect.stringContaining('known failure in 4 of 4 runs') });
});

it("a swarm's entry has the consequences that its seed needs", () => {
  const folder = project({
    ...files,
    'checked.mjs': `import app from './app.mjs';
export default { ...app, check: ({ logs }) => logs('started').length === logs('ready').length };`,
    'app.cjs': `console.log('started');\n${files['app.cjs']}\nconsole.log('ready');`,
  });
  const { out } = detcdIn(folder, 'swarm', './checked.mjs', '--seeds=1', '--jobs=1', '--verbose');
  expect(JSON.parse(entryIn(out))).toMatchObject({ consequences: ['scenario/check'] });
  writeFileSync(join(folder, 'known.json'), `[${entryIn(out)}]`);
  expect(detcdIn(folder, 'run', './checked.mjs', '--seed=1', '--known-failures=known.json').code).toBe(0);
});

it('a swarm counts known failures across shards, and prints commands that apply them', () => {
  const folder = project(files);
  const swarm = (...flags: string[]) =>
    detcdIn(folder, 'swarm', './app.mjs', '--jobs=1', '--known-failures=known.json', ...flags);
  writeFileSync(
    join(folder, 'known.json'),
    `[${entryIn(swarm('--seeds=1', '--out=first', '--verbose').out)}]`,
  );
  expect(swarm('--seeds=2', '--out=first', '--resume')).toMatchObject({
    code: 2,
    err: expect.stringContaining('knownFailures'),
  });
  for (const shard of ['1/2', '2/2']) swarm('--seeds=12', '--out=parts', `--shard=${shard}`);
  const report = JSON.parse(detcdIn(folder, 'show', 'parts', '--json').out) as {
    failures: [{ runs: [{ reproduce: string }] }];
  };
  expect(report).toMatchObject({
    knownFailures: [{ runs: 12 }],
    failures: [{ fields: { text: 'status 429' } }],
  });
  const again = detcdIn(folder, ...report.failures[0].runs[0].reproduce.split(' ').slice(2), '--json');
  expect(JSON.parse(again.out)).toMatchObject({
    verdict: { violations: [{ fields: { text: 'status 429' } }] },
  });
});

it('the fleet opens a failure only for the new bug', () => {
  const entry = { reason: 'ticket 1', id: 'process/no-failure', fields: { text: 'status 500' } };
  const folder = project({ ...files, 'known.json': JSON.stringify([entry]) });
  const submitted = detcdIn(
    folder,
    'fleet',
    'submit',
    './app.mjs',
    '--seeds=12',
    '--known-failures=known.json',
  );
  expect(submitted.code, submitted.err).toBe(0);
  detcdIn(folder, 'fleet', 'work', '--jobs=1', '--shrink-attempts=1');
  expect(JSON.parse(detcdIn(folder, 'fleet', 'report', '--json').out)).toMatchObject({
    campaigns: [{ knownFailures: [{ entry, runs: 12 }] }],
    failures: [
      {
        message: expect.stringContaining('status 429'),
        entry: expect.stringContaining('status 429'),
        reproduce: expect.stringContaining('--known-failures known.json'),
      },
    ],
  });
});

it("vitest's JSON and JUnit reports have the seed, the violation and the report", () => {
  const folder = project({ ...files, 'app.test.mjs': testOf('detcd/vitest', '') });
  const reporters = ['json', 'junit'].flatMap((name) => [
    `--reporter=${name}`,
    `--outputFile.${name}=${name}.out`,
  ]);
  const { out } = node(folder, 'node_modules/vitest/vitest.mjs', 'run', '--reporter=default', ...reporters);
  for (const name of ['json.out', 'junit.out'])
    expect(readFileSync(join(folder, name), 'utf8')).toMatch(
      /seed 1: [^]*\(process\/no-failure[^]*starts-1\/report\.html/,
    );
  expect(existsSync(join(folder, 'runs/app.test.mjs/starts-1/report.html'))).toBe(true);
  expect(out.match(/report\.html/g)).toHaveLength(1);
  // The program's frames are part of the message. The stack has the line that threw, and then the test.
  expect(out.match(/❯ .*:\d+:\d+/g)).toEqual(['❯ app.cjs:4:1', '❯ app.test.mjs:3:1']);
});
