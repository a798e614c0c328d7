import { fileURLToPath } from 'node:url';
import { withCompiled } from '../../support/compiled.ts';
import { patientExpect } from '../../support/timeouts.ts';

/** The tests that need the database engines (`npm run engines`): `npm run test:engines`. */
export default withCompiled({
  root: fileURLToPath(new URL('../../..', import.meta.url)),
  test: {
    include: ['test/**/*.engine.test.ts'],
    setupFiles: ['test/support/seed.ts'],
    testTimeout: 1_200_000,
    hookTimeout: 1_200_000,
    expect: patientExpect,
    isolate: false,
    maxWorkers: '100%',
  },
});
