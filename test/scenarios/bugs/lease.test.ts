import { describe, expect, it } from 'vitest';
import { bytes } from '../../../core/client/keys.ts';
import { runScenario } from '../../../sim/run/run.ts';
import type { EtcdScenario } from '../../../sim/services/etcd/service.ts';
import { earlyEtcd } from '../../sim/services/etcd/early_etcd.ts';

/** Restarts a single member about 4 s into a 20 s lease, and returns the remaining TTL in seconds. */
function secondsLeft(persistLeaseCheckpoints: boolean): number {
  let left = -1;
  const scenario: EtcdScenario = {
    name: 'restart',
    description: 'A member restarts while a lease is active.',
    machines: {
      etcd: earlyEtcd({
        members: 1,
        leaseCheckpoints: true,
        leaseCheckpointMs: 1000,
        persistLeaseCheckpoints,
      }),
    },
    clients: 1,
    durationMs: 11_000,
    *workload({ etcd }) {
      yield* etcd.sleep(3000);
      const granted = yield* etcd.leaseGrant(20);
      // These writes persist the consistent index, so the restart does not replay the earlier checkpoints.
      for (let i = 0; i < 35; i++) {
        yield* etcd.put(bytes('a'), bytes(String(i)));
        yield* etcd.sleep(100);
      }
      yield* etcd.sleep(3500);
      if (granted.status !== 'ok') return;
      const time = yield* etcd.leaseTimeToLive(granted.response.ID);
      if (time.status === 'ok') left = time.response.TTL;
    },
    *nemesis(nemesis) {
      yield* nemesis.sleep(6950);
      yield* nemesis.bounce(1, 100);
    },
  };
  expect(runScenario({ scenario, seed: '1' }).info.verdict.passed).toBe(true);
  return left;
}

describe('lease checkpoints', () => {
  it('preserve the remaining TTL across a restart only if they are persisted', { tags: 'slow' }, () => {
    expect(secondsLeft(true)).toBeLessThan(18);
    expect(secondsLeft(false)).toBeGreaterThan(18);
  });
});
