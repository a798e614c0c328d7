import { realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { defineConfig } from 'vitest/config';
import { nativeSources } from './test/support/native_sources.ts';
// Looks for etcd before the workers start, so that a missing binary is reported only once.
import './test/support/etcd_process.ts';
import { separateSuites, TierReporter, tiers } from './test/support/tiers.ts';
import { patientExpect } from './test/support/timeouts.ts';

// Tests compare paths with real ones. The temporary directory is behind a link on macOS, and may have a short
// name such as RUNNER~1 on Windows.
process.env[process.platform === 'win32' ? 'TEMP' : 'TMPDIR'] = realpathSync.native(tmpdir());

// Many tests fail on purpose. Those that check the experiments on a failure ask for them.
process.env['DETCD_EXPERIMENTS'] = '0';
// Most tests call `run` with a new scenario, so each of their passes would run twice.
process.env['DETCD_REPEAT'] = '0';

export default defineConfig({
  test: {
    server: nativeSources,
    include: ['test/**/*.test.ts'],
    exclude: ['**/node_modules', ...separateSuites, 'test/**/*.long.test.ts'],
    tags: tiers,
    reporters: [new TierReporter()],
    setupFiles: ['test/support/compile_cache.ts', 'test/support/seed.ts', 'test/support/quiet.ts'],
    // Timeouts detect hangs. They must not measure speed, because the machine may be busy.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: patientExpect,
    // The code under test must keep no state between runs, so test files can share a worker's modules.
    isolate: false,
    // Vitest leaves a core free, which is half of a small machine.
    maxWorkers: '100%',
  },
});
