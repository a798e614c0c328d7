import { describe, expect, it } from 'vitest';
import { type ChaosFacts, killed, stoppedAndContinued, survives } from './chaos.ts';

const isEnough = ({ faults, succeeded }: ChaosFacts): boolean => faults >= 16 && succeeded > 1000;

describe('three detcd members, under many faults', () => {
  it('lose no data while the leader is repeatedly killed', async () => {
    expect(await survives(killed, isEnough)).toSatisfy(isEnough);
  });

  it('stay linearizable while the leader is repeatedly paused', async () => {
    expect(await survives(stoppedAndContinued, isEnough)).toSatisfy(isEnough);
  });
});
