import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { nativeSources } from '../native_sources.ts';
import { separateSuites, tiers } from '../tiers.ts';
import { patientExpect } from '../timeouts.ts';

/** All tiers, with every case of each table and property: `npm run test:long`. */
export default defineConfig({
  root: fileURLToPath(new URL('../../..', import.meta.url)),
  test: {
    server: nativeSources,
    include: ['test/**/*.test.ts'],
    exclude: ['**/node_modules', ...separateSuites],
    tags: tiers,
    // Many tests fail on purpose. Those that check the experiments on a failure ask for them.
    env: { DETCD_THOROUGH: '1', DETCD_EXPERIMENTS: '0', DETCD_REPEAT: '0' },
    setupFiles: ['test/support/compile_cache.ts', 'test/support/seed.ts'],
    testTimeout: 1_200_000,
    hookTimeout: 1_200_000,
    expect: patientExpect,
    // A new worker for each file would compile the simulator again.
    isolate: false,
    maxWorkers: '100%',
  },
});
