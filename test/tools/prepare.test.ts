import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { project } from '../sim/runtimes/node/project.ts';
import { root } from '../tidy/sources.ts';

it.for([
  ['a git dependency', 'app', {}, 'package'],
  ['an install in the clone', 'detcd', {}, ''],
  ['an example that links to the clone', 'detcd/examples', {}, ''],
  ['a project whose name starts like that of the clone', 'detcd-user', {}, 'package'],
  ['a copy that is built', 'app', { 'detcd/dist/program/main.js': '' }, ''],
] as const)('`prepare` builds only what %s lacks', { tags: 'slow' }, ([, prefix, files, built]) => {
  const folder = project({
    'detcd/tools/prepare.mjs': readFileSync(join(root, 'tools/prepare.mjs'), 'utf8'),
    'detcd/package.json': '{ "type": "module" }',
    'detcd/cli/require_node.mjs': '',
    'detcd/tools/build_targets.ts':
      'export const buildTargets = (names) => process.stdout.write(names.join());',
    [`${prefix}/package.json`]: '{ "type": "module" }',
    ...files,
  });
  const env = { ...process.env, npm_config_local_prefix: join(folder, prefix) };
  const options = { cwd: join(folder, 'detcd'), env, encoding: 'utf8' } as const;
  expect(execFileSync(process.execPath, ['tools/prepare.mjs'], options)).toBe(built);
});
