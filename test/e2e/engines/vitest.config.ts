import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { nativeSources } from '../../support/native_sources.ts';
import { patientExpect } from '../../support/timeouts.ts';

/** The tests that need the database engines (`npm run engines`): `npm run suite -- engines`. */
export default defineConfig({
  root: fileURLToPath(new URL('../../..', import.meta.url)),
  test: {
    server: nativeSources,
    include: ['test/**/*.engine.test.ts'],
    setupFiles: ['test/support/compile_cache.ts', 'test/support/seed.ts'],
    testTimeout: 1_200_000,
    hookTimeout: 1_200_000,
    expect: patientExpect,
    isolate: false,
    maxWorkers: '100%',
  },
});
