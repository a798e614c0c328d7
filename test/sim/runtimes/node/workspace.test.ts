/** A package in a workspace. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { node } from '../../../../sim/runtimes/node/node.ts';
import { project, simulated } from './project.ts';

const main = `const { existsSync, readFileSync } = require('fs');
  console.log(process.cwd(), __dirname, existsSync('../../shared.txt'), readFileSync('given.txt', 'utf8'));`;

function outputIn(rootFiles: Readonly<Record<string, string>>, program: string): string[] {
  const folder = project({
    ...rootFiles,
    'shared.txt': '',
    'packages/api/package.json': '{ "scripts": { "start": "node main.js" } }',
    'packages/api/main.js': main,
  });
  const api = node(join(folder, 'packages/api', program), { files: { 'given.txt': 'given' } });
  return simulated({}, { machines: { api }, durationMs: 100 }).lines;
}

it.each([
  [{ 'package.json': '{ "workspaces": ["packages/*"] }' }, '.'],
  [{ 'package.json': '{ "workspaces": { "packages": ["./packages/api/"] } }' }, 'main.js'],
  [{ 'pnpm-workspace.yaml': "packages:\n  # apps\n  - 'packages/**'\ncatalog:\n  a: '!packages/*'\n" }, '.'],
  [{ 'package.json': '{ "workspaces": ["packages/**/*"] }' }, '.'],
  [{ 'package.json': '\uFEFF{ "workspaces": ["packages/[a-z]*"] }\r\n' }, '.'],
  [{ 'package.json': JSON.stringify({ workspaces: ['', 'packages\\+(api|web)'] }) }, '.'],
  [{ 'pnpm-workspace.yaml': '\uFEFF---\r\n\r\n"packages":\r\n- \'packages/[a-z]*\' # café\r\n' }, '.'],
  [{ 'pnpm-workspace.yaml': 'packages: [docs, "{apps,packages}/*"]' }, 'main.js'],
])('sees all of the workspace %j, when started as %s', (files, program) => {
  expect(outputIn(files, program)).toEqual(['/app/packages/api /app/packages/api true given']);
});

it.each(['{}', '{ "workspaces": ["*"] }', '{ "workspaces": ["packages/*", "!packages/api"] }'])(
  'sees only itself below %s',
  (manifest) => {
    expect(outputIn({ 'package.json': manifest }, '.')).toEqual(['/app /app false given']);
  },
);

it('starts a worker thread', { tags: 'slow' }, () => {
  const folder = project({
    'package.json': '{ "workspaces": ["packages/*"] }',
    'packages/api/package.json': '{}',
    'packages/api/main.js': `const { isMainThread, Worker } = require('worker_threads');
      if (isMainThread) new Worker(__filename);
      else console.log(process.cwd());`,
  });
  const api = node(join(folder, 'packages/api/main.js'));
  expect(simulated({}, { machines: { api }, durationMs: 1000 }).lines).toEqual(['/app/packages/api']);
});
