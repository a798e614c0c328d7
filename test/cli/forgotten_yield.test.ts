import { join } from 'node:path';
import { expect, it } from 'vitest';
import { project } from '../programs/project.ts';
import { detcdHere } from './run_here.ts';

it.each([
  ["*workload(client) { client.put('a', '1'); }", 'put'],
  ["*workload({ etcd }) { for (;;) etcd.get('a'); }", 'get'],
  ["*workload(client) { yield client.put('a', '1'); }", 'put'],
  ['*nemesis(story) { story.sleep(100); story.crash(1); }', 'sleep'],
])('%s does not pass', (script, name) => {
  const usual =
    "name: 'mine', sentence: 'Mine.', members: 1, clients: 1, durationMs: 100, sometimes: [], *workload() {}, *nemesis() {}";
  const { err } = detcdHere(
    'run',
    join(project({ 'a.mjs': `export default { ${usual},\n${script} }` }), 'a.mjs'),
    '--no-out',
  );
  expect(err).toMatch(new RegExp(`a.mjs:2:\\d+: ${name}\\(...\\) does nothing without yield\\*`));
});
