import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

/** Tests the packed package, installed as a user would install it: `npm run suite -- package`. */
export default defineConfig({
  root: fileURLToPath(new URL('../../..', import.meta.url)),
  test: {
    include: ['test/e2e/package/*.test.ts'],
    globalSetup: ['test/e2e/package/installed.ts'],
    // This only ends a hang. A document runs up to sixty commands, beside another one.
    testTimeout: 1_200_000,
    fileParallelism: false,
    maxConcurrency: 2,
  },
});
