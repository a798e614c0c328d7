import { describe, expect, it } from 'vitest';
import { hasEtcd } from '../../etcd_process.ts';
import { killed, stoppedAndContinued, survives } from './chaos.ts';

/** The duration of each test. cluster_faults.long.test.ts runs the same tests for a minute each. */
const seconds = 15;

describe('three detcd members', () => {
  it('lose no data while the leader is repeatedly killed', async () => {
    const { faults, succeeded } = await survives(killed, seconds);
    expect(faults).toBeGreaterThanOrEqual(2);
    expect(succeeded).toBeGreaterThan(50);
  });

  it('stay linearizable while the leader is repeatedly paused', async () => {
    const { faults, succeeded } = await survives(stoppedAndContinued, seconds);
    expect(faults).toBeGreaterThanOrEqual(2);
    expect(succeeded).toBeGreaterThan(50);
  });
});

describe.skipIf(!hasEtcd)('two detcd members and one etcd member', () => {
  it('lose no data while the leader is repeatedly killed', async () => {
    const { faults, succeeded } = await survives(killed, seconds, ['detcd', 'etcd', 'detcd']);
    expect(faults).toBeGreaterThanOrEqual(2);
    expect(succeeded).toBeGreaterThan(50);
  });
});
