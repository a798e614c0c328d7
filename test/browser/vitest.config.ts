import { fileURLToPath } from 'node:url';
import { withCompiled } from '../compiled.ts';
import { chromiumRequired, missingBrowser } from './chromium.ts';

if (missingBrowser !== null && !chromiumRequired) {
  process.stderr.write(`browser tests SKIPPED: ${missingBrowser}\n`);
}

export default withCompiled({
  root: fileURLToPath(new URL('../..', import.meta.url)),
  test: {
    include: ['test/browser/**/*.test.ts'],
    testTimeout: 60_000,
    hookTimeout: 60_000,
    // Run one browser at a time, because some tests measure timing.
    fileParallelism: false,
  },
});
