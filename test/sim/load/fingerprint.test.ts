/** The fingerprint of the tested code, and the verdicts that depend on it. */
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { loader } from '../../../cli/shared/run_selection.ts';
import { readTestModules } from '../../../sim/load/test_modules.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { node } from '../../../sim/runtimes/node/node.ts';
import { nodeWorkload } from '../../../sim/runtimes/node/workload.ts';
import { runSimTest } from '../../../sim/testing/running_test.ts';
import { FingerprintUnion } from '../../../sim/trace/fingerprint.ts';
import { detcdIn } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

const quiet = { nemesis: { faults: [] }, durationMs: 1000, recoveryMs: 0 };
const files = {
  'a.test.mjs': "import { limit } from './limits.js';",
  'limits.ts': "export * from 'bounds';",
  'node_modules/bounds/package.json': '{"version":"1.0.0"}',
  'app.cjs': `const fs = require('fs');
console.log(require('dep'), fs.readFileSync('data.txt', 'utf8'), fs.readdirSync('sql'), fs.existsSync('.env'));
setInterval(() => {}, 100);`,
  'node_modules/dep/index.js': 'module.exports = 1',
  'clients.mjs': 'export default async () => {};',
  'data.txt': '1',
  'sql/1.sql': '',
};

function load(folder: string, { app = {}, clients = {} } = {}) {
  const machines = { app: node(join(folder, 'app.cjs'), { env: app }) };
  const workload = nodeWorkload(join(folder, 'clients.mjs'), { env: clients });
  return loader.loadObject({ ...quiet, machines, workload }, join(folder, 'a.test.mjs'));
}

const fingerprintOf = (...args: Parameters<typeof load>) =>
  runScenario({ scenario: load(...args), seed: '1' }).info.fingerprint ?? {};

describe('a fingerprint', () => {
  it('is the same in another directory, and with cached modules', { tags: 'slow' }, () => {
    const [one, other] = [project(files), join(project({}), 'deeper')];
    cpSync(one, other, { recursive: true });
    const first = fingerprintOf(one);
    expect(JSON.stringify(fingerprintOf(one))).toBe(JSON.stringify(first));
    expect(fingerprintOf(other)).toEqual(first);
  });

  it('tells the listing of a directory from a lookup with a final slash', () => {
    const app = `require('dep/'); require('fs').readdirSync('node_modules/dep');`;
    const fingerprint = fingerprintOf(project({ ...files, 'app.cjs': app }));
    expect(new FingerprintUnion([fingerprint]).conflicts).toEqual([]);
  });

  it('is the same through a link to the project', () => {
    const [folder, link] = [project(files), join(project({}), 'link')];
    symlinkSync(folder, link, 'junction');
    expect(fingerprintOf(link)).toEqual(fingerprintOf(folder));
  });

  it.each([
    ['app.cjs', 'app.cjs'],
    ['node_modules/dep/index.js', 'node_modules/dep/index.js'],
    ['clients.mjs', 'clients.mjs'],
    ['data.txt', 'data.txt'],
    ['.env', '.env'],
    ['sql/2.sql', 'sql/'],
    ['limits.ts', 'limits.ts'],
    ['node_modules/bounds/package.json', 'node_modules/bounds/package.json'],
    ['unrelated.txt', []],
  ])('after a write to %s differs in %j', { tags: 'slow' }, (path, names) => {
    const folder = project(files);
    const before = fingerprintOf(folder);
    writeFileSync(join(folder, path), `${Reflect.get(files, path) ?? ''} `);
    expect(load(folder).origin.code.changesSince(before)).toEqual([names].flat());
    expect(new FingerprintUnion([before, fingerprintOf(folder)]).conflicts).toEqual([names].flat());
  });

  it.each([
    ["export type { A }\nexport * from './b.js'", ['b.js']],
    ["// We import type checks here.\nimport './b.js'", ['b.js']],
    ["import './$c.js'", ['$c.js']],
    ["import type { A } from './b.js'; import type B from './b.js'; export type * as C from './b.js'", []],
  ])('of the scenario file %j covers %j', (text, names) => {
    const folder = project({ ...files, 'a.test.mjs': text, 'b.js': '', '$c.js': '' });
    const { fingerprint } = load(folder).origin.code;
    expect(['b.js', '$c.js'].filter((name) => name in fingerprint)).toEqual(names);
  });

  it("covers the environments of machines and clients, and detcd's build", () => {
    const folder = project(files);
    const { code } = load(folder, { app: { A: '1' }, clients: { A: '1' } }).origin;
    const changed = code.changesSince({ ...fingerprintOf(folder), '<detcd>': '0' });
    expect(changed).toEqual(['<detcd>', '<options> the scenario', '<options> machines.app']);
  });

  it('ignores the fields of a service that only word its reports', () => {
    const folder = project(files);
    const app = node(join(folder, 'app.cjs'));
    const withFields = (fields: object) =>
      loader.loadObject({ ...quiet, machines: { app: { ...app, ...fields } } }, join(folder, 'a.test.mjs'))
        .origin.code;
    const before = withFields({}).fingerprint;
    expect(withFields({ bugsHint: 'See the manual.' }).changesSince(before)).toEqual([]);
    expect(withFields({ members: 2 }).changesSince(before)).toEqual(['<options> machines.app']);
  });

  it('ignores a new directory of stored failures', () => {
    const folder = project({ ...files, 'app.cjs': "require('fs').readdirSync('.')" });
    const before = fingerprintOf(folder);
    mkdirSync(join(folder, 'testdata'));
    expect(new FingerprintUnion([before, fingerprintOf(folder)]).conflicts).toEqual([]);
  });

  it('ignores the output that a program sees in the working directory', () => {
    const folder = project({ ...files, 'app.cjs': "require('fs').readdirSync('.')", 'out.log': '' });
    const cwd = vi.spyOn(process, 'cwd').mockReturnValue(folder);
    onTestFinished(() => cwd.mockRestore());
    const before = fingerprintOf(folder);
    mkdirSync(join(folder, 'runs'));
    for (const name of ['out.log', 'junit.xml']) writeFileSync(join(folder, name), 'text');
    expect(new FingerprintUnion([before, fingerprintOf(folder)]).conflicts).toEqual([]);
  });
});

it.each([{}, { singleFaults: 10 }])(
  'a test with %j is inconclusive after an edit to its program',
  async (more) => {
    const program = "require('fs').writeFileSync('a', ''); setInterval(() => {}, 100);";
    const folder = project({ 'app.cjs': program });
    let runs = 0;
    const check = (): void => {
      if (++runs === 3) writeFileSync(join(folder, 'app.cjs'), `${program} `);
    };
    const scenario = { ...quiet, machines: { app: node(join(folder, 'app.cjs')) }, check };
    const test = runSimTest(
      loader,
      'edited',
      { seeds: 50, jobs: 1, ...more },
      scenario,
      join(folder, 'a.test.mjs'),
    );
    await expect(test).rejects.toThrow(/^inconclusive .*\s+run\/same-code: .* app\.cjs changed/);
    expect(runs).toBeLessThan(10);
  },
);

describe('workers get no bundle', () => {
  // vitest has flags of its own.
  beforeEach(() => {
    const { execArgv } = process;
    process.execArgv = [];
    return () => void (process.execArgv = execArgv);
  });

  it('of a test file that was edited after it was loaded', { tags: 'slow' }, () => {
    const folder = project({ 'a.test.mjs': "import './limits.mjs';", 'limits.mjs': '' });
    const modules = readTestModules(join(folder, 'a.test.mjs'));
    writeFileSync(join(folder, 'limits.mjs'), ' ');
    expect(() => modules.bundle()).toThrow('limits.mjs has changed since it was loaded');
  });

  it('under Jest, unless the test has `file`', { tags: 'slow' }, () => {
    const path = join(project({ 'a.test.mjs': '' }), 'a.test.mjs');
    expect(() => readTestModules(path, { isJestWithoutFile: true }).bundle()).toThrow(/^Jest's .*`file`/);
    expect(() => readTestModules(path).bundle()).not.toThrow();
  });

  it.each(['--conditions=strict', '--import=/hooked.mjs', '--require=/changing.cjs'])('with `%s`', (flag) => {
    const folder = project({
      'a.test.mjs': "import './limits.cjs';",
      'limits.cjs': '',
      'hooked.mjs': "register('./x.mjs')",
      'changing.cjs': "require('./limits.cjs').floor = 0;",
    });
    process.execArgv = [flag.replace('/', `${folder}/`)];
    expect(() => readTestModules(join(folder, 'a.test.mjs')).bundle()).toThrow("Node's `--");
  });
});

const scenarioFile = `import { node } from 'detcd';
import { description } from './names.mjs';
export default { machines: { app: node('./app.cjs') }, description, ...${JSON.stringify(quiet)} };`;
const swarmFiles = { ...files, 's.mjs': scenarioFile, 'names.mjs': "export const description = 'one';" };

it('a scenario file is evaluated again after an edit to one of its imports', { tags: 'long' }, () => {
  const folder = project(swarmFiles);
  expect(loader.load(join(folder, 's.mjs')).description).toBe('one');
  writeFileSync(join(folder, 'names.mjs'), "export const description = 'two';");
  expect(loader.load(join(folder, 's.mjs')).description).toBe('two');
});

it('a replay on changed code says that the violation did not recur', { tags: 'long' }, () => {
  const folder = project({
    'app.mjs': `throw new Error('broken');`,
    's.mjs': `import { node } from 'detcd'; export default { machines: { app: node('./app.mjs') }, durationMs: 100 };`,
  });
  detcdIn(folder, 'run', './s.mjs', '--out=a');
  writeFileSync(join(folder, 'app.mjs'), `console.log('fixed');`);
  expect(detcdIn(folder, 'replay', 'a', '--scenario=s.mjs').out).toContain(
    'process/no-failure did not recur',
  );
});

it('resuming, merging and replaying name the dependency that has changed', { tags: 'long' }, () => {
  const folder = project(swarmFiles);
  const swarm = (...flags: string[]) => detcdIn(folder, 'swarm', './s.mjs', '--seeds=2', '--out=a', ...flags);
  const name = expect.stringContaining('node_modules/dep/index.js');
  swarm('--shard=1/2');
  detcdIn(folder, 'run', './s.mjs', '--out=b');
  expect(swarm('--shard=1/2', '--resume').code).toBe(0);
  writeFileSync(join(folder, 'node_modules/dep/index.js'), 'module.exports = 2');
  expect(swarm('--shard=1/2', '--resume')).toMatchObject({ code: 2, err: name });
  expect(swarm('--shard=2/2').code).toBe(0);
  expect(detcdIn(folder, 'show', 'a')).toMatchObject({ code: 3, out: name });
  const { out } = detcdIn(folder, 'replay', 'b', '--scenario=s.mjs', '--json');
  expect(JSON.parse(out)).toMatchObject({ same: false, changed: ['node_modules/dep/index.js'] });
});
