/**
 * Tests that detcd never confuses two unrelated bugs, even if their error messages differ only in a number
 * and in a parenthesized remark.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { run, shrink } from '../../../sim/api/library.ts';
import { detcdIn } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

const twoBugs = `import { callback } from 'detcd';

function program(machine) {
  if (machine.disk.readText('started') !== null) throw new Error('status 500 (data lost)');
  machine.disk.write('started', 'yes');
  machine.disk.sync('started', () => {});
  const startMs = machine.nowMs(); machine.after(2000, () => { if (machine.nowMs() > startMs + 2200) throw new Error('status 429 (rate limit)'); });
  return { onRequest: (_, respond) => respond('ok') };
}

export default {
  name: 'two-bugs',
  machines: { store: callback(program) },
  durationMs: 3000,
  *workload(client) {
    yield* client.sleep(100);
    yield* client.request(1, 'ping');
  },
  *nemesis(nemesis) {
    yield* nemesis.sleep(500);
    if (nemesis.random.chance(1, 2)) yield* nemesis.bounce(1, 100);
    nemesis.pause(3);
  },
};`;

it('swarm puts them in two groups', { tags: 'long' }, () => {
  const { out } = detcdIn(
    project({ 'two_bugs.mjs': twoBugs }),
    'swarm',
    './two_bugs.mjs',
    '--seeds',
    '8',
    '--jobs',
    '1',
  );
  for (const part of ['2 causes', 'two_bugs.mjs:4', 'data lost', 'two_bugs.mjs:7', 'rate limit'])
    expect(out).toContain(part);
});

it('swarm shows both if they are strings that one check returns', { tags: 'long' }, () => {
  // A process that throws would be reported first, as the root cause.
  const strings = twoBugs
    .replaceAll('throw new', 'void new')
    .replace('durationMs', "check: ({ summary }) => (summary.crashes > 0 ? 'lost' : 'late'), durationMs");
  const { out } = detcdIn(project({ 's.mjs': strings }), 'swarm', './s.mjs', '--seeds', '8', '--jobs', '1');
  expect(out).toMatch(/lost .*\s+also: late|late .*\s+also: lost/);
});

it('shrink keeps the one that it started from', { tags: 'slow' }, () => {
  const failed = run(join(project({ 'two_bugs.mjs': twoBugs }), 'two_bugs.mjs'), { seed: 2 });
  const dataLoss = {
    location: { file: 'two_bugs.mjs', line: 4 },
    fields: { text: 'status 500 (data lost)' },
  };
  expect(failed.violations[0]).toMatchObject(dataLoss);
  expect(shrink(failed).violations[0]).toMatchObject(dataLoss);
});

it('so does `detcd shrink`, with the fault that causes it', { tags: 'long' }, () => {
  const { out, code } = detcdIn(
    project({ 'two_bugs.mjs': twoBugs }),
    'shrink',
    './two_bugs.mjs',
    '--seed',
    '2',
    '--jobs',
    '2',
    '--json',
  );
  expect(code).toBe(0);
  const { violation, after } = JSON.parse(out) as { violation: object; after: { faults: number } };
  expect(violation).toMatchObject({ location: { file: 'two_bugs.mjs', line: 4 } });
  expect(after.faults).toBeGreaterThan(0);
});

/**
 * A project whose `main.cjs` hits one bug after a restart, and another after 2 s in every run. It has no
 * baseline, which would show only the second.
 */
function restartedProgram(main: string, files: Readonly<Record<string, string>> = {}): string {
  const folder = project({
    's.mjs': `import { node } from 'detcd';
export default {
  name: 'two-bugs', durationMs: 3000, recoveryMs: 100, rejectsVacuousPass: false,
  machines: { w: node('./main.cjs', { restart: 'never' }) },
  *nemesis(n) { yield* n.sleep(500); if (n.random.chance(1, 2)) yield* n.bounce(1, 100); },
};`,
    'main.cjs': `const fs = require('node:fs'); const restarted = fs.existsSync('/data/a');
fs.writeFileSync('/data/a', 'x'); for (const path of ['/data/a', '/data']) fs.fsyncSync(fs.openSync(path, 'r'));
${main}`,
  });
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return folder;
}

const throwers = {
  'store/index.cjs': "module.exports = () => { throw new Error('data lost'); };",
  'limiter/index.cjs': "module.exports = () => { throw new Error('rate limit'); };",
};
const callThrowers = `if (restarted) setTimeout(require('./store/index.cjs'), 1);
setTimeout(require('./limiter/index.cjs'), 2000);`;

it.each([
  {
    name: 'an error factory behind a helper',
    main: `const errorOf = (text) => new Error(text);
function must(holds, text) { if (!holds) throw errorOf(text); }
setTimeout(() => must(!restarted, 'data lost'), 1);
setTimeout(() => must(false, 'rate limit'), 2000);`,
    files: {},
    report: /2 causes/,
  },
  { name: 'files with one base name', main: callThrowers, files: throwers, report: /store\/index\.cjs:1/ },
  {
    name: 'equal paths in two packages',
    main: callThrowers,
    files: { ...throwers, 'store/package.json': '{"name":"a"}', 'limiter/package.json': '{"name":"b"}' },
    report: /2 causes/,
  },
  {
    name: 'rejections without a stack',
    main: "if (restarted) setTimeout(() => Promise.reject('data lost'), 1); setTimeout(() => Promise.reject('rate limit'), 2000);",
    files: {},
    report: /also: /,
  },
])('swarm shows both, and shrink keeps the first: $name', { tags: 'long' }, ({ main, files, report }) => {
  const folder = restartedProgram(main, files);
  const { out } = detcdIn(folder, 'swarm', './s.mjs', '--seeds', '4', '--jobs', '1');
  for (const part of [report, /data lost/, /rate limit/]) expect(out).toMatch(part);
  const shrunk = detcdIn(folder, 'shrink', './s.mjs', '--seed', '2', '--jobs', '1', '--json');
  const { violation } = JSON.parse(shrunk.out) as { violation: object };
  expect(violation).toMatchObject({ fields: { text: expect.stringContaining('data lost') } });
  expect(JSON.stringify(violation)).not.toContain(basename(folder));
});
