import { describe, expect, it } from 'vitest';
import { killed, runWithFaults, stoppedAndContinued } from './chaos.ts';

const work = { faults: 16, succeeded: 1000 };
const unharmed = { lost: [], verdict: 'PASSED' };

describe('three detcd members, under many faults', () => {
  it('lose no data while the leader is repeatedly killed', async () => {
    expect(await runWithFaults(killed, work)).toEqual(unharmed);
  });

  it('stay linearizable while the leader is repeatedly paused', async () => {
    expect(await runWithFaults(stoppedAndContinued, work)).toEqual(unharmed);
  });
});
