/** The experiments as users meet them: through the commands and `simTest`, and in the built-in etcd. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { injectedBugs } from '../../../scenarios/bugs/registry.ts';
import { root } from '../../tidy/sources.ts';
import { project } from '../runtimes/node/project.ts';
import { explain } from './support.ts';

const files = {
  'app.cjs': `const fs = require('fs');
    const count = fs.existsSync('/count') ? Number(fs.readFileSync('/count', 'utf8')) : 0;
    console.log('opened', { count });
    let next = count;
    setInterval(() => {
      for (const name of ['/count', '/scratch']) fs.writeFileSync(name, String(next + 1), { flush: next === 0 });
      console.log('saved', { count: ++next });
    }, 200);`,
  'store.mjs': `import { node, scenario } from 'detcd';
    export default scenario({
      machines: { app: node('./app.cjs') },
      durationMs: 2000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(1100);
        nemesis.crash('app', 'drop');
      },
      check: ({ logs }) => logs('opened').slice(1).every(({ count }) => count > 1),
    });`,
  'store.test.mjs': `import { simTest } from 'detcd'; import store from './store.mjs';
    simTest('keeps its count', { seeds: 2 }, store);`,
};
const detcd = join(root, 'cli/detcd.mjs');

it.each([
  ['run', [detcd, 'run', './store.mjs']],
  ['swarm', [detcd, 'swarm', './store.mjs', '--seeds', '2', '--jobs', '1']],
  ['simTest', ['store.test.mjs']],
])('%s prints the results after its notice', (_, args) => {
  const { stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: project(files),
    env: { PATH: process.env['PATH'], HOME: process.env['HOME'] },
    encoding: 'utf8',
  });
  expect((stderr + stdout).replaceAll(/\s+/g, ' ')).toMatch(
    /only the loss of the contents of \/count on app/,
  );
});

it("names the rename whose loss etcd's failure needs", () => {
  const { id, script } = injectedBugs.find((bug) => bug.id === 'rename-not-synced') ?? expect.fail();
  const { scenario, seed } = script ?? expect.fail();
  const { explanation } = explain({ scenario, seed, bugs: [id] }, { hasExperiments: true });
  expect(explanation.experiments?.losses?.needed).toMatchObject([{ kind: 'rename', path: '/member/wal' }]);
});
