import { describe, expect, it } from 'vitest';
import { killed, stoppedAndContinued, survives } from './chaos.ts';

describe('three detcd members, for a minute', () => {
  it('lose no data while the leader is repeatedly killed', async () => {
    const { faults, succeeded } = await survives(killed, 60);
    expect(faults).toBeGreaterThanOrEqual(8);
    expect(succeeded).toBeGreaterThan(1000);
  });

  it('stay linearizable while the leader is repeatedly paused', async () => {
    const { faults, succeeded } = await survives(stoppedAndContinued, 60);
    expect(faults).toBeGreaterThanOrEqual(8);
    expect(succeeded).toBeGreaterThan(1000);
  });
});
