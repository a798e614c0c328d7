/** The parts of `npm run engines` that need no compiler, and what a scenario reports without its engine. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, it } from 'vitest';
import { version } from '../../../core/version.ts';
import { project } from '../../sim/runtimes/node/project.ts';
import { root } from '../../tidy/sources.ts';

/** Runs Node in `folder`, with an empty cache and no other program on the PATH. */
function node(folder: string, ...args: string[]) {
  const env = { PATH: folder, DETCD_CACHE_DIR: join(folder, 'cache') };
  return spawnSync(process.execPath, args, { cwd: folder, env, encoding: 'utf8' });
}

describe.skipIf(process.platform === 'win32')('npm run engines', () => {
  it.each([
    [['mysql'], '"mysql"'],
    [['--jobs', '0'], '--jobs 0'],
    [['--sorce'], '--sorce'],
    [['valkey', '--source', 'absent.tar.gz'], 'absent.tar.gz does not exist'],
    [['valkey', '--source', 'other.tar.gz'], 'matches no pinned release'],
    [['postgres'], 'make, perl, bison, flex'],
  ])('explains the problem with %j', { tags: 'slow' }, (args, problem) => {
    const folder = project({ 'other.tar.gz': 'x' });
    for (const tool of ['conda', 'tar', 'gzip']) writeFileSync(join(folder, tool), '', { mode: 0o755 });
    const { status, stderr } = node(folder, join(root, 'tools/engines/main.ts'), ...args);
    expect([status, stderr]).toEqual([2, expect.stringContaining(problem)]);
    expect(stderr).not.toMatch(/^\s+at /m);
  });

  it('repeats a stage only if it failed or its inputs changed', { tags: 'slow' }, () => {
    const script = `import { stage } from '${pathToFileURL(join(root, 'tools/engines/stage.ts')).href}';
      const build = (inputs, work) => stage({ name: 'a', title: 'A', inputs }, async () => work()).catch(() => {});
      await build(1, () => { console.error('failed'); throw new Error(); });
      for (const inputs of [1, 1, 2]) await build(inputs, () => console.error(inputs));`;
    expect(node(project({ 'main.mjs': script }), 'main.mjs').stderr).toBe('failed\n1\n2\n');
  });

  it('keeps the current and the previous version of a stage, and one in progress', { tags: 'slow' }, () => {
    const script = `import * as fs from 'node:fs';
      import * as stages from '${pathToFileURL(join(root, 'tools/engines/stage.ts')).href}';
      const build = (inputs) => stages.stage({ name: 'a', title: 'A', inputs }, async () => {});
      const versions = await Promise.all([0, 1, 2, 3, 4].map(build));
      const others = ['a-b-0123456789ab', 'a-mine'].map((name) => stages.stagesDirectory + '/' + name);
      for (const path of others) fs.mkdirSync(path);
      for (const [at, path] of [...others, ...versions].entries()) fs.utimesSync(path, at, at);
      fs.writeFileSync(versions[2] + '.lock', String(process.pid));
      await build(1);
      await build(0);
      await stages.removeSupersededStages();
      console.error(JSON.stringify([versions, others].map((paths) => paths.map(fs.existsSync))));`;
    expect(JSON.parse(node(project({ 'main.mjs': script }), 'main.mjs').stderr)).toEqual([
      [true, true, true, false, false],
      [true, true],
    ]);
  });
});

it("the engines' packages have detcd's version", () => {
  for (const name of ['postgres', 'valkey'])
    expect(JSON.parse(readFileSync(join(root, 'tools/engines', name, 'package.json'), 'utf8'))).toMatchObject(
      {
        version,
      },
    );
});

it('a missing or outdated engine is a usage error that gives the command', { tags: 'long' }, () => {
  const folder = project({
    's.mjs': "import { redis } from 'detcd'; export default { machines: { cache: redis() } };",
  });
  const run = () => node(folder, join(root, 'cli/detcd.mjs'), 'run', './s.mjs');
  expect(run()).toMatchObject({ status: 2, stderr: expect.stringContaining('npm run engines -- valkey') });
  mkdirSync(join(folder, 'node_modules/@detcd/valkey'), { recursive: true });
  writeFileSync(join(folder, 'node_modules/@detcd/valkey/engine.json'), '{ "detcd": "0.0.1" }');
  expect(run()).toMatchObject({ status: 2, stderr: expect.stringContaining('is for detcd 0.0.1') });
});
