/** Compares the experiments of testdata/host with a native build on Linux. */
import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { hasGo, hostFolder, hostProbe, outputOf } from './support.ts';

describe.runIf(hasGo && process.platform === 'linux')('a simulated Go program', () => {
  it.each(['udp', 'tcp', 'settings'])(
    'observes the same in %s as on Linux',
    (experiment) => {
      const env = { TZ: 'America/New_York' };
      const native = execFileSync('go', ['run', '.', experiment], {
        cwd: hostFolder,
        env: { ...process.env, ...env, CGO_ENABLED: '0' },
        encoding: 'utf8',
      });
      expect(outputOf({ machines: { app: hostProbe(experiment, { env }) } })).toEqual(
        native.trimEnd().split('\n'),
      );
    },
    // It compiles the program twice.
    300_000,
  );
});
