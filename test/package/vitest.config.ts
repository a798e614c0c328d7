import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

/** The packed package, installed from npm's registry as a person would: `npm run test:package`. */
export default defineConfig({
  root: fileURLToPath(new URL('../..', import.meta.url)),
  test: {
    include: ['test/package/*.test.ts'],
    globalSetup: ['test/package/installed.ts'],
    testTimeout: 400_000,
    fileParallelism: false,
    maxConcurrency: 2,
  },
});
