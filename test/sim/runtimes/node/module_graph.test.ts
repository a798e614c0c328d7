/** The module graph that boots share. cached_run.test.ts has a table of further edits between runs. */
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { loader } from '../../../../cli/shared/run_selection.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { cacheEntriesMax, HostCache } from '../../../../sim/host/inputs.ts';
import { node, type NodeOptions } from '../../../../sim/runtimes/node/node.ts';
import { FileSystem } from '../../../../sim/world/disk/filesystem.ts';
import { project } from './project.ts';

const slow = { tags: 'slow' };

/** Runs a program of a project once. */
function boot(folder: string, entry: string, options: NodeOptions = {}) {
  let output = '';
  const fields: Scenario = {
    machines: { app: node(join(folder, entry), { restart: 'never', ...options }) },
    nemesis: { faults: [] },
    check({ logs }) {
      output = logs()
        .map(({ text }) => text)
        .join();
    },
  };
  const { info } = runScenario({ scenario: loader.loadObject(fields, join(folder, 'test.ts')), seed: '1' });
  return { output, digest: info.digest, fingerprint: info.fingerprint ?? {} };
}

it('a warm boot has the digest and the fingerprint of a cold one, and none of its state', slow, () => {
  const folder = project({
    'a.mjs': `import { next } from 'n/n.mjs'; console.log(next());`,
    'node_modules/n/n.mjs': `import c from './c.js'; let n = 0; export const next = () => ++n + ' ' + c();`,
    'node_modules/n/c.js': `module.exports = () => ++require('./v').n + ' ' + module.paths.push('/x');`,
    'node_modules/n/v.json': '{"n":0}',
  });
  const cold = boot(folder, 'a.mjs', { count: 2 });
  expect(cold.output).toBe('1 1 4,1 1 4');
  expect(cold.digest).toBeDefined();
  expect(cold.fingerprint['node_modules/n/v.js']).toBe('missing');
  expect(boot(folder, 'a.mjs', { count: 2 })).toEqual(cold);
});

it('a new file shadows an edge between two installed files', slow, () => {
  const folder = project({
    'a.cjs': `require('n')`,
    'node_modules/n/index.js': `require('./v')`,
    'node_modules/n/v/index.js': `console.log('old')`,
  });
  expect(boot(folder, 'a.cjs').output).toBe('old');
  writeFileSync(join(folder, 'node_modules/n/v.js'), `console.log('new')`);
  expect(boot(folder, 'a.cjs').output).toBe('new');
});

it('two projects with the same simulated paths have their own edges', slow, () => {
  const [one = '', other = ''] = ['v.js', 'v/index.js'].map((name) =>
    project({ 'a.cjs': `require('./v')`, [name]: 'console.log(__filename)' }),
  );
  const outputs = [one, other, one].map((folder) => boot(folder, 'a.cjs').output);
  expect(outputs).toEqual(['/app/v.js', '/app/v/index.js', '/app/v.js']);
});

it('each boot mounts linked packages in its own order, and sees edits to them', slow, () => {
  const folder = project({ 'a.cjs': 'for (const name of process.argv.slice(2)) require(name)' });
  for (const name of ['x', 'y']) {
    const linked = project({ 'index.js': `console.log('${name}' + __dirname)` });
    symlinkSync(linked, join(folder, 'node_modules', name), 'junction');
  }
  const outputFor = (...args: string[]) => boot(folder, 'a.cjs', { args }).output;
  expect(outputFor('x', 'y')).toBe('x/packages-1,y/packages-2');
  expect(outputFor('y', 'x')).toBe('y/packages-1,x/packages-2');
  writeFileSync(join(folder, 'node_modules/x/index.js'), `console.log('edited')`);
  expect(outputFor('y', 'x')).toBe('y/packages-1,edited');
});

it('an edge depends on the kind of request, the conditions and the extensions', slow, () => {
  const names = ['v.x', 'v/index.js', 'own.js', 'import.js', 'default.js'];
  const folder = project({
    'a.cjs': `if (process.env.HOOK) require.extensions['.x'] = require.extensions['.js'];
      require('./v'); require('#n'); import('#n');`,
    'package.json': '{"imports":{"#n":{"own":"./own.js","import":"./import.js","default":"./default.js"}}}',
    ...Object.fromEntries(names.map((name) => [name, `console.log('${name}')`])),
  });
  const outputWith = (env: Record<string, string>) => boot(folder, 'a.cjs', { env }).output;
  expect(outputWith({})).toBe('v/index.js,default.js,import.js');
  expect(outputWith({ HOOK: '1' })).toBe('v.x,default.js,import.js');
  expect(outputWith({ NODE_OPTIONS: '--conditions=own' })).toBe('v/index.js,own.js');
});

it('a process loads what it or its child has written, and the next run does not', slow, () => {
  const folder = project({
    // Logging is a system call too, so it comes last.
    'a.cjs': `const seen = [];
      const load = () => { seen.push(require('./v')); delete require.cache['/app/v.js']; };
      load();
      require('fs').writeFileSync('v.js', 'module.exports = "own"');
      load();
      require('child_process').fork('child.cjs');
      setTimeout(() => { load(); console.log(seen.join()); }, 2000);
      load();`,
    'child.cjs': `require('fs').writeFileSync('v.js', 'module.exports = "child"')`,
    'v.js': `module.exports = 'host'`,
  });
  for (let run = 0; run < 2; run++) expect(boot(folder, 'a.cjs').output).toBe('host,own,own,child');
});

it('a module with several importers costs one system call', slow, () => {
  const folder = project({
    'a.mjs': `import './b.mjs'; import './v.mjs';`,
    'b.mjs': `import './v.mjs';`,
    'v.mjs': '',
  });
  const peek = vi.spyOn(FileSystem.prototype, 'peek');
  onTestFinished(() => peek.mockRestore());
  boot(folder, 'a.mjs');
  expect(peek.mock.calls.filter(([path]) => path === '/app/v.mjs')).toHaveLength(1);
});

it('a full cache computes its oldest results again', slow, () => {
  const cache = new HostCache<string>();
  for (let key = 0; key <= cacheEntriesMax; key++) cache.get(String(key), () => 'first');
  expect([0, cacheEntriesMax].map((key) => cache.get(String(key), () => 'again'))).toEqual([
    'again',
    'first',
  ]);
});
