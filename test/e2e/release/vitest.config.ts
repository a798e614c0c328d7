import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

/** Tests the packages as a registry serves them. `npm run suite -- release` starts that registry and runs these. */
export default defineConfig({
  root: fileURLToPath(new URL('../../..', import.meta.url)),
  test: { include: ['test/e2e/release/*.test.ts'], testTimeout: 1_800_000, maxConcurrency: 2 },
});
