/** The parts of `npm run engines` that need no compiler, and what a scenario reports without its engine. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, it } from 'vitest';
import { version } from '../../core/version.ts';
import { project } from '../runtimes/node/project.ts';
import { root } from '../tidy/sources.ts';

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
    [['--source', 'absent.tar.gz'], 'absent.tar.gz does not exist'],
    [['--source', 'other.tar.gz'], 'matches no pinned release'],
    [['postgres'], 'em-config, embuilder, tar, make, perl, bison, flex'],
  ])('explains the problem with %j', { tags: 'slow' }, (args, problem) => {
    const { status, stderr } = node(
      project({ 'other.tar.gz': 'x' }),
      join(root, 'tools/engines/main.mjs'),
      ...args,
    );
    expect([status, stderr]).toEqual([2, expect.stringContaining(problem)]);
    expect(stderr).not.toMatch(/^\s+at /m);
  });

  it('repeats a stage only if it failed or its inputs changed', { tags: 'slow' }, () => {
    const script = `import { stage } from '${pathToFileURL(join(root, 'tools/engines/stage.mjs')).href}';
      const build = (inputs, work) => stage({ name: 'a', title: 'A', inputs }, async () => work()).catch(() => {});
      await build(1, () => { console.error('failed'); throw new Error(); });
      for (const inputs of [1, 1, 2]) await build(inputs, () => console.error(inputs));`;
    expect(node(project({ 'main.mjs': script }), 'main.mjs').stderr).toBe('failed\n1\n2\n');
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
