import { fileURLToPath } from 'node:url';
import { withCompiled } from '../compiled.ts';
import '../etcd_process.ts';

/** Tests that a real etcd judges for more than a second: `npm run test:oracle`. */
export default withCompiled({
  root: fileURLToPath(new URL('../..', import.meta.url)),
  test: {
    include: ['test/**/*.oracle.test.ts'],
    setupFiles: ['test/seed.ts'],
    testTimeout: 120_000,
    hookTimeout: 60_000,
    isolate: false,
    // One file at a time: who is slowed down by a neighbour elects another leader.
    maxWorkers: 1,
  },
});
