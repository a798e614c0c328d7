/**
 * vitest transforms a linked detcd, while a test's `file` imports it natively, so two copies share a run. Here
 * the sources run a scenario that imports the build.
 */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run } from '../../../sim/api/library.ts';
import { project } from '../runtimes/node/project.ts';

it("a program gets the errors of a disk that is another copy's", { tags: 'slow' }, () => {
  const folder = project({
    'app.mjs': `import { existsSync, readFileSync } from 'node:fs';
      try { readFileSync('/data/absent'); } catch ({ code, errno }) { console.log(existsSync('/data/absent'), code, errno); }
      setInterval(() => {}, 1000);`,
    'main.mjs': `import { node } from 'detcd';
      export default {
        machines: { app: node('./app.mjs') },
        durationMs: 1000,
        nemesis: { faults: [] },
        check: ({ logs }) => logs('false ENOENT -2').length === 1,
      };`,
  });
  expect(run(join(folder, 'main.mjs'))).toMatchObject({ violations: [], passed: true });
});
