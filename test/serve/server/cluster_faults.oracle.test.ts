import { describe, expect, it } from 'vitest';
import { hasEtcd } from '../../etcd_process.ts';
import { killed, runWithFaults, stoppedAndContinued } from './chaos.ts';

/** cluster_faults.long.test.ts runs the same tests with more faults. */
const work = { faults: 4, succeeded: 50 };
const unharmed = { lost: [], verdict: 'PASSED' };

describe('three detcd members', () => {
  it('lose no data while the leader is repeatedly killed', async () => {
    expect(await runWithFaults(killed, work)).toEqual(unharmed);
  });

  it('stay linearizable while the leader is repeatedly paused', async () => {
    expect(await runWithFaults(stoppedAndContinued, work)).toEqual(unharmed);
  });
});

describe.skipIf(!hasEtcd)('two detcd members and one etcd member', () => {
  it('lose no data while the leader is repeatedly killed', async () => {
    expect(await runWithFaults(killed, work, ['detcd', 'etcd', 'detcd'])).toEqual(unharmed);
  });
});
