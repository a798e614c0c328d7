import { spawnSync } from 'node:child_process';
import { utimesSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { directoryWith } from '../cli/directory_with.ts';
import { copyClone } from './fresh_clone.ts';

it('a build on demand does not install the dependencies again', { tags: 'long' }, () => {
  const cwd = directoryWith({
    'npm-cli.js': "console.error('npm ran');",
    'node_modules/.package-lock.json': {},
    'main.js': "(await import('./sim/files/build_on_demand.ts')).buildIfMissing('report');",
  });
  copyClone(cwd);
  utimesSync(join(cwd, 'node_modules/.package-lock.json'), 0, 0);
  const env = { ...process.env, npm_execpath: join(cwd, 'npm-cli.js') };
  for (const program of ['main.js', 'cli/detcd.mjs']) {
    const { stderr } = spawnSync(process.execPath, [program], { cwd, env, encoding: 'utf8' });
    expect(stderr).toContain('building ');
    expect(stderr).not.toContain('npm ran');
  }
});
