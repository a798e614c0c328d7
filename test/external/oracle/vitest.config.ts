import { fileURLToPath } from 'node:url';
import { withCompiled } from '../../support/compiled.ts';
import '../../support/etcd_process.ts';
import { patientExpect, testMsMax } from '../../support/timeouts.ts';

/** Slow tests that use a real etcd as the oracle: `npm run test:oracle`. */
export default withCompiled({
  root: fileURLToPath(new URL('../../..', import.meta.url)),
  test: {
    include: ['test/**/*.oracle.test.ts'],
    setupFiles: ['test/support/seed.ts'],
    testTimeout: testMsMax,
    hookTimeout: testMsMax,
    expect: patientExpect,
    isolate: false,
    // Run one file at a time, because CPU contention causes spurious elections.
    maxWorkers: 1,
  },
});
