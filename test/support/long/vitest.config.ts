import { fileURLToPath } from 'node:url';
import { withCompiled } from '../compiled.ts';
import { separateSuites, tiers } from '../tiers.ts';
import { patientExpect } from '../timeouts.ts';

/** All tiers, with every case of each table and property: `npm run test:long`. */
export default withCompiled({
  root: fileURLToPath(new URL('../../..', import.meta.url)),
  test: {
    include: ['test/**/*.test.ts'],
    exclude: ['**/node_modules', ...separateSuites],
    tags: tiers,
    env: { DETCD_THOROUGH: '1' },
    setupFiles: ['test/support/seed.ts'],
    testTimeout: 1_200_000,
    hookTimeout: 1_200_000,
    expect: patientExpect,
    // A new worker for each file would compile the simulator again.
    isolate: false,
    maxWorkers: '100%',
  },
});
