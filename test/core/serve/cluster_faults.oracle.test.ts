import { describe, expect, it } from 'vitest';
import { hasEtcd } from '../../support/etcd_process.ts';
import { type ChaosFacts, killed, stoppedAndContinued, survives } from './chaos.ts';

/** cluster_faults.long.test.ts runs the same tests with more faults. */
const isEnough = ({ faults, succeeded }: ChaosFacts): boolean => faults >= 4 && succeeded > 50;

describe('three detcd members', () => {
  it('lose no data while the leader is repeatedly killed', async () => {
    expect(await survives(killed, isEnough)).toSatisfy(isEnough);
  });

  it('stay linearizable while the leader is repeatedly paused', async () => {
    expect(await survives(stoppedAndContinued, isEnough)).toSatisfy(isEnough);
  });
});

describe.skipIf(!hasEtcd)('two detcd members and one etcd member', () => {
  it('lose no data while the leader is repeatedly killed', async () => {
    expect(await survives(killed, isEnough, ['detcd', 'etcd', 'detcd'])).toSatisfy(isEnough);
  });
});
