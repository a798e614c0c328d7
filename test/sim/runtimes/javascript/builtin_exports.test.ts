import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { parse } from 'yaml';
import { listedExports } from '../../../../sim/runtimes/javascript/builtin_exports.ts';
import { retireWorker } from '../../../../sim/runtimes/node/session.ts';
import { project, simulated } from '../node/project.ts';

// To load every module changes the thread, so another process does it.
it("every export of Node's modules is listed", { tags: 'slow' }, () => {
  const list = new URL('../../../../sim/runtimes/javascript/builtin_exports.ts', import.meta.url);
  const input = `import { builtinModules } from 'node:module';
    import { listedExports, unlistedExports } from ${JSON.stringify(list)};
    const ids = builtinModules.map((name) => name.replace(/^node:/, ''));
    const unlisted = ids.flatMap((id) =>
      listedExports(id) ? unlistedExports(id, process.getBuiltinModule('node:' + id)).map((name) => id + '.' + name) : id);
    console.log(JSON.stringify(unlisted));`;
  const output = execFileSync(process.execPath, ['--no-warnings', '--input-type=module'], {
    input,
    encoding: 'utf8',
  });
  // These two are the process's globals.
  expect(JSON.parse(output)).toEqual(['console', 'process']);
});

it('the list refuses what the contract of node() finds refused', () => {
  const text = readFileSync(new URL('../node/testdata/contract.yaml', import.meta.url), 'utf8');
  const contract = Object.entries(parse(text) as Record<string, Record<string, string>>);
  const differing = contract.flatMap(([heading, classes]) => {
    const listed = listedExports(heading.replace(/^module /, ''));
    return Object.entries(listed === undefined ? {} : classes).flatMap(([kind, names]) =>
      names.split(/\s+/).filter((name) => (listed?.get(name) === 'refused') !== (kind === 'refused')),
    );
  });
  expect(differing).toEqual([]);
});

it('node() refuses a function that a later release of Node adds', { tags: 'slow' }, () => {
  const folder = project({ 'later.cjs': `require('node:os').addedLater = () => 'real';` });
  vi.stubEnv('NODE_OPTIONS', `--require "${folder}/later.cjs"`);
  retireWorker();
  onTestFinished(() => (vi.unstubAllEnvs(), retireWorker()));
  const { lines } = simulated({
    'a.cjs': `try { require('node:os').addedLater(); } catch ({ message }) { console.log(message); }`,
  });
  expect(lines).toEqual(['os.addedLater is not simulated']);
});
