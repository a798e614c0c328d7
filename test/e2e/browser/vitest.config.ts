import { fileURLToPath } from 'node:url';
import { withCompiled } from '../../support/compiled.ts';
import { chromiumRequired, missingBrowser } from './chromium.ts';
import { patientExpect, testMsMax } from '../../support/timeouts.ts';

if (missingBrowser !== null && !chromiumRequired) {
  process.stderr.write(`browser tests SKIPPED: ${missingBrowser}\n`);
}

export default withCompiled({
  root: fileURLToPath(new URL('../../..', import.meta.url)),
  test: {
    include: ['test/e2e/browser/**/*.test.ts'],
    testTimeout: testMsMax,
    hookTimeout: testMsMax,
    expect: patientExpect,
    // Run one browser at a time, because each one keeps several cores busy.
    fileParallelism: false,
  },
});
