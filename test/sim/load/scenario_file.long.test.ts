import { spawnSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { allScenarios, catalogue } from '../../../scenarios/catalogue.ts';
import { readRunFile } from '../../../sim/files/run_files.ts';
import { namesFile } from '../../../sim/load/loader.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { detcdHere, detcdIn } from '../../cli/run_here.ts';
import { root } from '../../tidy/sources.ts';
import { installIn, writeJavaScript, writeTypeScript } from '../search/swarm/my_scenario.ts';
import { loader } from '../../../cli/shared/run_selection.ts';

let folder = '';
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-own-'));
  installIn(folder);
});
afterAll(() => rmSync(folder, { recursive: true }));

describe("a user's scenario", () => {
  it('is treated as a file if its name looks like a path', () => {
    expect(['./a', 'a/b', 'a.ts', 'a.mjs', 'a\\b.js'].every(namesFile)).toBe(true);
    expect(['leader-isolated', 'ts'].some(namesFile)).toBe(false);
  });

  it('in TypeScript is run, traced with its file, and replayed with a note if that has changed', () => {
    const file = writeTypeScript(folder);
    const ran = detcdIn(
      folder,
      'run',
      './my-own.ts',
      '--seed',
      '4',
      '--duration',
      '4s',
      '--out',
      'own',
      '--verbose',
    );
    expect(ran.err).toBe('');
    expect(ran.code).toBe(0);
    expect(ran.out).toContain('reproduce  npx detcd run ./my-own.ts --seed 4 --duration 4s\n');
    const trace = join(folder, 'own', 'trace.detcd');
    const { info } = readRunFile(trace);
    expect(info.options.source).toEqual({ file: 'my-own.ts' });
    expect(info.faultSchedule.some((one) => one.kind === 'note' && one.text === '3 members')).toBe(true);
    expect(detcdHere('replay', trace).err).toMatch(
      /recorded with the custom scenario my-own in my-own\.ts: name that file with --scenario FILE/,
    );
    const replayed = detcdHere('replay', trace, '--scenario', file);
    expect(replayed).toMatchObject({ code: 0, err: '' });
    expect(replayed.out).toContain('identical to');
    appendFileSync(file, '// changed\n');
    const changed = detcdIn(folder, 'replay', 'own/trace.detcd', '--scenario', 'my-own.ts');
    expect(changed).toMatchObject({ code: 0, out: expect.stringMatching(/changed +my-own\.ts\n/) });
  });

  it('in TypeScript shares the running detcd, and finds programs next to its source', () => {
    writeFileSync(join(folder, 'hello.ts'), "console.log('hello' satisfies string);");
    writeFileSync(
      join(folder, 'shared.ts'),
      `import { node } from 'detcd';
      import { findScenario } from 'detcd/etcd';
      export default { machines: { ...findScenario('calm-days').machines, a: node('./hello.ts') }, durationMs: 3000,
        *nemesis() {}, check: ({ logs }) => logs('hello').length === 1 };`,
    );
    expect(detcdIn(root, 'run', join(folder, 'shared.ts'), '--no-out')).toMatchObject({ code: 0, err: '' });
  });

  it('in JavaScript is loaded as it is', () => {
    const scenario = loader.load(writeJavaScript(folder));
    expect(scenario.name).toBe('plain');
    expect(scenario.origin.source?.file).toBe('plain.mjs');
  });

  it('is type-checked: tsc rejects an unknown method and accepts a correct file', () => {
    const sound = writeTypeScript(folder, 'typed');
    const wrong = writeTypeScript(folder, 'mistyped', 'nemesis.explode(1);');
    const options = [
      '--noEmit',
      '--strict',
      '--target',
      'ES2023',
      '--lib',
      'ES2023',
      '--types',
      '',
      '--module',
      'NodeNext',
    ];
    const more = ['--allowImportingTsExtensions', '--noUnusedLocals', '--ignoreConfig'];
    const tsc = (path: string) =>
      spawnSync(
        process.execPath,
        [join(root, 'node_modules/typescript/bin/tsc'), ...options, ...more, path],
        {
          cwd: folder,
          encoding: 'utf8',
        },
      ).stdout;
    // The other tests need no declarations, so the tier does not build them.
    expect(spawnSync(process.execPath, [join(root, 'tools/build.ts'), 'types']).status).toBe(0);
    expect(tsc(sound)).toBe('');
    expect(tsc(wrong)).toMatch(/mistyped\.ts.*Property 'explode' does not exist on type 'Nemesis/);
  });

  it.each([
    ['missing.ts', null, /missing\.ts: can't read it: no such file or directory/],
    ['scenario.txt', 'x', /expected a scenario's file to end in \.ts/],
    ['broken.mjs', '\nexport default {;', /broken\.mjs:2:\d+/],
    ['broken.ts', 'export default {', /broken\.ts: can't (?:compile|load) it:/],
    [
      'empty.mjs',
      'export const x = 1;',
      /empty\.mjs:1: expected a default export, .* add `export default x;`/,
    ],
    ['nothing.mjs', '', /nothing\.mjs: exports nothing/],
    ['nothing.cjs', '', /the scenario is empty/],
    ['seven.mjs', 'export default 7;', /expected an object, found 7/],
    [
      'name.mjs',
      'export default { name: "Mine" };',
      /expected `name` to be lower-case words .*, found "Mine"/,
    ],
    ['awaits.mjs', 'export default await 1;', /cannot use top-level await/],
  ])('is rejected with a message if invalid: %s', (name, text, message) => {
    const path = join(folder, name);
    if (text !== null) writeFileSync(path, text);
    const { code, err, out } = detcdHere('run', path);
    expect(err).toMatch(message);
    expect(err).not.toMatch(/\n\s+at /);
    expect({ code, out }).toEqual({ code: 2, out: '' });
  });

  it('needs detcd installed', () => {
    const lonely = mkdtempSync(join(tmpdir(), 'detcd-lonely-'));
    try {
      expect(detcdHere('run', writeJavaScript(lonely)).err).toContain('Install detcd in that project');
    } finally {
      rmSync(lonely, { recursive: true });
    }
  });

  it('is validated field by field, and all built-in scenarios are valid', () => {
    for (const scenario of allScenarios) expect(completeScenario(scenario, 'a.ts')).toBe(scenario);
    const [sound] = catalogue;
    const cases: readonly (readonly [object, string])[] = [
      [{ machines: { a: 0 } }, 'expected `machines.a` to be a service'],
      [{ durationMs: '10s' }, 'expected `durationMs` to be a whole number from 1 to 86400000, found "10s".'],
      [{ nemesis: 3 }, 'expected `nemesis` to be a function* that waits with yield* or an object, found 3.'],
      [{ sometimes: { a: 1 } }, "expected `sometimes.a` to be a plain function, or 'reported', found 1."],
      [{ check: 3 }, 'expected `check` to be a plain function'],
    ];
    for (const [change, message] of cases)
      expect(() => completeScenario({ ...sound, ...change }, 'a.ts')).toThrow(message);
  });
});
