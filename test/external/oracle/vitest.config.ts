import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { nativeSources } from '../../support/native_sources.ts';
import '../../support/etcd_process.ts';
import { patientExpect, testMsMax } from '../../support/timeouts.ts';

/** Slow tests that use a real etcd as the oracle: `npm run suite -- oracle`. */
export default defineConfig({
  root: fileURLToPath(new URL('../../..', import.meta.url)),
  test: {
    server: nativeSources,
    include: ['test/**/*.oracle.test.ts'],
    setupFiles: ['test/support/compile_cache.ts', 'test/support/seed.ts'],
    testTimeout: testMsMax,
    hookTimeout: testMsMax,
    expect: patientExpect,
    isolate: false,
    // Run one file at a time, because CPU contention causes spurious elections.
    maxWorkers: 1,
  },
});
