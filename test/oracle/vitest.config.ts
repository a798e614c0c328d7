import { fileURLToPath } from 'node:url';
import { withCompiled } from '../compiled.ts';
import '../etcd_process.ts';
import { patientExpect, testMsMax } from '../timeouts.ts';

/** Slow tests that use a real etcd as the oracle: `npm run test:oracle`. */
export default withCompiled({
  root: fileURLToPath(new URL('../..', import.meta.url)),
  test: {
    include: ['test/**/*.oracle.test.ts'],
    setupFiles: ['test/seed.ts'],
    testTimeout: testMsMax,
    hookTimeout: testMsMax,
    expect: patientExpect,
    isolate: false,
    // Run one file at a time, because CPU contention causes spurious elections.
    maxWorkers: 1,
  },
});
