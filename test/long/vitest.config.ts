import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { withCompiled } from '../compiled.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));

/** The properties of `npm test` that are tried more often here: what takes its count from runs.ts. */
const properties = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
  // Those that a real etcd judges have a step of their own, where files come one at a time.
  .filter((path) => path.endsWith('.test.ts') && !path.endsWith('.oracle.test.ts'))
  .filter((path) => /from '(\.\.\/)+runs\.ts'/.test(readFileSync(join(root, 'test', path), 'utf8')))
  .map((path) => `test/${path}`);

/** Checks that take minutes; `.ci/run` runs them, `npm run test:long` by hand. */
export default withCompiled({
  root,
  test: {
    include: ['test/long/**/*.test.ts', 'test/**/*.long.test.ts', ...properties],
    env: { DETCD_THOROUGH: '1' },
    setupFiles: ['test/seed.ts'],
    testTimeout: 1_200_000,
    hookTimeout: 60_000,
    maxWorkers: '100%',
  },
});
