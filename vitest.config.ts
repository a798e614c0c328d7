import { realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { withCompiled } from './test/support/compiled.ts';
// Looks for etcd before the workers start, so that a missing binary is reported only once.
import './test/support/etcd_process.ts';
import { separateSuites, TierReporter, tiers } from './test/support/tiers.ts';
import { patientExpect } from './test/support/timeouts.ts';

// Tests compare paths with real ones. The temporary directory is behind a link on macOS, and may have a short
// name such as RUNNER~1 on Windows.
process.env[process.platform === 'win32' ? 'TEMP' : 'TMPDIR'] = realpathSync.native(tmpdir());

// Most tests end before V8's optimizing compiler pays off, so raise its threshold. That saves 10 to 25 %
// of the CPU time. Later versions of Node do not have this flag.
const execArgv = process.versions.node.startsWith('20.') ? ['--interrupt-budget=1000000'] : [];

export default withCompiled({
  test: {
    include: ['test/**/*.test.ts'],
    exclude: ['**/node_modules', ...separateSuites, 'test/**/*.long.test.ts'],
    tags: tiers.map((tier) => ({ ...tier, ...(tier.name === 'long' && { skip: true }) })),
    reporters: [new TierReporter()],
    setupFiles: ['test/support/seed.ts', 'test/support/quiet.ts'],
    // Timeouts detect hangs. They must not measure speed, because the machine may be busy.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: patientExpect,
    // The code under test must keep no state between runs, so test files can share a worker's modules.
    isolate: false,
    // Vitest leaves a core free, which is half of a small machine.
    maxWorkers: '100%',
    execArgv,
  },
});
