/** A scenario is identified by its origin, and not by its name. */
import { join } from 'node:path';
import { compileFunction } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { loader } from '../../../cli/shared/run_selection.ts';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { callback, etcd, node, replay, run } from '../../../sim/api/library.ts';
import { readRunFile } from '../../../sim/files/run_files.ts';
import { ScenarioLoader } from '../../../sim/load/loader.ts';
import { callerOf } from '../../../sim/load/user_code.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { isBuiltIn } from '../../../sim/run/scenario/origin.ts';
import { framesOf } from '../../../sim/run/world/location.ts';
import { detcdHere, detcdIn } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

const idle = `import { callback } from 'detcd';
  export default { machines: { a: callback(() => ({})) }, durationMs: 1000, *nemesis() {} };`;

describe('a scenario with the name of a built-in one', () => {
  it('runs from its file, and its trace is never replayed on the built-in one', { tags: 'slow' }, () => {
    const folder = project({
      'rolling-upgrade.mjs': `import { etcd } from 'detcd';
        export default { machines: { etcd: etcd() }, durationMs: 1000 };`,
    });
    const ran = detcdIn(folder, 'run', './rolling-upgrade.mjs', '--out', 'out', '--verbose');
    expect(ran).toMatchObject({ code: 0, out: expect.stringContaining('A simulation of etcd.') });
    expect(ran.out).toContain('npx detcd run ./rolling-upgrade.mjs');
    expect(detcdHere('replay', join(folder, 'out'))).toMatchObject({
      code: 2,
      err: expect.stringContaining('name that file with --scenario'),
    });
  });

  it('is recorded as custom if it was passed as an object', () => {
    const scenario = {
      name: 'calm-days',
      machines: { a: callback(() => ({})) },
      durationMs: 1000,
      *nemesis() {},
    };
    const { trace } = run(scenario).save(project({}));
    expect(readRunFile(trace).info.options.source).toEqual({ file: 'loader.test.ts' });
    expect(() => replay(trace)).toThrow('custom scenario');
    expect(replay(trace, scenario).differences).toEqual([]);
  });

  it("does not replace the scenario of a swarm's canary", { tags: 'long' }, () => {
    const folder = project({ 'swarm-canary.mjs': idle });
    const { out } = detcdIn(folder, 'swarm', './swarm-canary.mjs', '--seeds', '10', '--canary', '--json');
    expect(JSON.parse(out).canary).toMatchObject({ runs: 1, found: 1 });
  });

  it('shares no results with the built-in one', { tags: 'long' }, () => {
    const folder = project({ 'calm-days.mjs': idle });
    const swarm = (name: string, ...flags: string[]) =>
      detcdIn(folder, 'swarm', name, '--seeds=2', '--duration=1s', '--jobs=1', ...flags);
    swarm('calm-days', '--out=a', '--shard=1/2');
    swarm('./calm-days.mjs', '--out=a', '--shard=2/2');
    const changed = { code: 2, err: expect.stringContaining('because calm-days has changed') };
    expect(swarm('./calm-days.mjs', '--out=a', '--shard=1/2', '--resume')).toMatchObject(changed);
    expect(swarm('calm-days', '--out=a', '--shard=2/2', '--resume')).toMatchObject(changed);
    expect(detcdIn(folder, 'show', 'a')).toMatchObject({
      code: 2,
      err: expect.stringContaining('Report them separately'),
    });
  });

  it('cannot share a swarm with the built-in one', { tags: 'slow' }, () => {
    const path = join(project({ 'calm-days.mjs': idle }), 'calm-days.mjs');
    expect(detcdIn('.', 'swarm', 'calm-days', path)).toMatchObject({
      code: 2,
      err: expect.stringContaining('both have the name calm-days'),
    });
  });
});

it('a built-in scenario stays built in as an object, but a modified copy does not', () => {
  const builtIn = findScenario('calm-days');
  expect(isBuiltIn(loader.loadObject(builtIn, 'a.test.ts'))).toBe(true);
  expect(loader.loadObject({ ...builtIn, clients: 1 }, 'a.test.ts').origin.source).toEqual({
    file: 'a.test.ts',
  });
});

it('a model keeps the methods of its class', () => {
  class Registers {
    readonly initial = 0;
    step(state: number): number {
      return state;
    }
    part({ key }: { key: string }): string {
      return key;
    }
  }
  const { model } = loader.loadObject({ model: new Registers() }, 'a.test.ts');
  expect(model?.part?.({ key: 'a' })).toBe('a');
});

it('a loader has only the scenarios and services that its entry point supplies', () => {
  const bare = new ScenarioLoader({ extendService: (service) => service });
  expect(() => bare.load('calm-days')).toThrow('there is no scenario "calm-days"');
  // This file has imported the library and the CLI, which supply upstream etcd to their own loaders.
  const scenario = bare.loadObject(findScenario('calm-days'), 'a.test.ts');
  expect(() => runScenario({ scenario, seed: '1', etcd: '3.6' })).toThrow('upstream etcd runs only in Node');
});

it(
  "the trace of a test with the `file` option replays with that file or with the test's",
  { tags: 'long' },
  () => {
    const test = (name: string): string => `simTest('${name}', { seeds: 1, file: './idle.mjs' }, idle);`;
    const folder = project({
      'idle.mjs': idle,
      'a.test.mjs': `import { simTest } from 'detcd'; import idle from './idle.mjs'; ${test('a')} ${test('b')}`,
    });
    detcdIn(folder, 'run', 'idle.mjs', '--out=out');
    for (const scenario of ['idle.mjs', 'a.test.mjs#a'])
      expect(detcdIn(folder, 'replay', 'out', '--scenario', scenario).out).toContain('identical');
  },
);

it("upstream etcd is available inside a service of the user's", () => {
  const machines = { db: { ...etcd({ version: 'no-such-checkout' }), kind: 'mine' } };
  expect(() => run({ machines })).toThrow('no-such-checkout');
});

it('finds the calling file in a directory with a parenthesis in its name', () => {
  const folder = project({ 'a (copy)/app.js': '' });
  const filename = join(folder, 'a (copy)/a.js');
  const call = (code: string): unknown =>
    compileFunction(code, ['node', 'callerOf'], { filename })(node, callerOf);
  expect(call('const called = () => callerOf(called); return called().file')).toBe(filename);
  expect(() => call("node('./app.js')")).not.toThrow();
  expect(framesOf(`    at ${filename}:1:2`)).toMatchObject([{ functionName: '' }]);
});

it.for([
  ['defineFault', 'detcd', 'detcd/extend'],
  ['registers', 'detcd/workloads', 'detcd/etcd'],
])('an import of %s from %s points to %s', { tags: 'slow' }, ([name, wrong, right]) => {
  const folder = project({ 'a.mjs': `import { ${name} } from '${wrong}'; export default ${name};` });
  expect(detcdIn(folder, 'run', 'a.mjs')).toMatchObject({
    code: 2,
    err: expect.stringContaining(`are in '${right}'`),
  });
});

it('suggests the file of a scenario that is named like a built-in one', { tags: 'slow' }, () => {
  expect(detcdIn(project({ 'chaos.mjs': idle }), 'run', 'chaos').err).toContain('Did you mean ./chaos.mjs?');
});
