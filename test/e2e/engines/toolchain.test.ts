/** How `npm run engines` finds or installs Emscripten, with shell scripts in place of the real tools. */
import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, it } from 'vitest';
import { project } from '../../sim/runtimes/node/project.ts';
import { root } from '../../tidy/sources.ts';

/** Returns the files of an Emscripten. Like the real one, it obeys EM_CONFIG. */
const emscripten = (directory: string, version: string) => ({
  [`${directory}/em-config`]: '#!/bin/sh\necho "${EM_CONFIG:-${0%/*}}"',
  [`${directory}/emscripten-version.txt`]: `"${version}"`,
});

/** It logs its arguments, and rejects an existing prefix. With FAIL, it fails after it has written files. */
const conda = `#!/bin/sh
  echo "$@" >>"$HOME/calls"
  /bin/mkdir "$4" && /bin/cp -R "$HOME/package" "$4/bin" && [ -z "$FAIL" ]`;

/** Returns a home directory with these executable files. Only its `bin` is on the PATH. */
function machineWith(tools: Record<string, string>) {
  const files = { ...emscripten('package', '4.0.9'), ...tools };
  const home = project({
    ...files,
    calls: '',
    'main.mjs': `import * as toolchain from '${pathToFileURL(join(root, 'tools/engines/toolchain.ts')).href}';
      toolchain.requireTools([]);
      console.error((await toolchain.setUpEmscripten()).root);`,
  });
  for (const path of Object.keys(files)) chmodSync(join(home, path), 0o755);
  const run = (more: NodeJS.ProcessEnv = {}, script = 'main.mjs') => {
    const env = { HOME: home, PATH: join(home, 'bin'), ...more };
    return spawnSync(process.execPath, [script], { cwd: home, env, encoding: 'utf8' });
  };
  return { home, run, calls: () => readFileSync(join(home, 'calls'), 'utf8').split('\n').slice(0, -1) };
}

const fromCache = { status: 0, stderr: expect.stringContaining('.cache/detcd/engines/stages/emscripten-') };

describe.skipIf(process.platform === 'win32')('Emscripten', () => {
  it.each(['micromamba', 'mamba', 'conda'])('is installed once by %s', { tags: 'slow' }, (name) => {
    const { run, calls } = machineWith({ [`bin/${name}`]: conda });
    expect([run(), run(), run({ PATH: '' })]).toMatchObject([fromCache, fromCache, fromCache]);
    expect(calls()).toEqual([
      expect.stringContaining('--override-channels --channel conda-forge emscripten=4.0.9'),
    ]);
  });

  it('is installed by a conda that is a shell function', { tags: 'slow' }, () => {
    const { home, run } = machineWith({ conda });
    expect(run({ CONDA_EXE: join(home, 'conda') })).toMatchObject(fromCache);
  });

  it('is taken from the PATH only if it has the pinned version', { tags: 'slow' }, () => {
    const pinned = machineWith({ 'bin/conda': conda, ...emscripten('bin', '4.0.9') });
    expect([pinned.run().stderr.trim(), pinned.calls()]).toEqual([join(pinned.home, 'bin'), []]);
    const other = machineWith({ 'bin/conda': conda, ...emscripten('bin', '3.1.6') });
    expect(other.run({ EM_CONFIG: join(other.home, 'bin') })).toMatchObject(fromCache);
  });

  it('is installed from the start after a failed installation', { tags: 'slow' }, () => {
    const { run, calls } = machineWith({ 'bin/conda': conda });
    expect([run({ FAIL: '1' }), run()]).toMatchObject([{ status: 1 }, fromCache]);
    expect(calls()).toHaveLength(2);
  });

  it.each([
    ['no conda', {}, true],
    ['another version', emscripten('bin', '3.1.6'), true],
    ['conda', { 'bin/conda': conda }, false],
  ])('with %s, all missing tools are named before any work', { tags: 'slow' }, (_, tools, isMissing) => {
    const { home, run } = machineWith(tools);
    const { status, stderr } = run({}, join(root, 'tools/engines/main.ts'));
    expect(stderr).toMatch(/apt-get install tar gzip make perl bison flex .*bzip2 xz-utils/);
    expect([status, stderr.includes('Emscripten 4.0.9')]).toEqual([2, isMissing]);
    expect(existsSync(join(home, '.cache'))).toBe(false);
  });
});
