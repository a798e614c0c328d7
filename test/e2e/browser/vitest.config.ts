import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { nativeSources } from '../../support/native_sources.ts';
import { chromiumRequired, missingBrowser } from './chromium.ts';
import { patientExpect, testMsMax } from '../../support/timeouts.ts';

if (missingBrowser !== null && !chromiumRequired) {
  process.stderr.write(`browser tests SKIPPED: ${missingBrowser}\n`);
}

export default defineConfig({
  root: fileURLToPath(new URL('../../..', import.meta.url)),
  test: {
    server: nativeSources,
    include: ['test/e2e/browser/**/*.test.ts'],
    testTimeout: testMsMax,
    hookTimeout: testMsMax,
    expect: patientExpect,
    // Run one browser at a time, because each one keeps several cores busy.
    fileParallelism: false,
  },
});
