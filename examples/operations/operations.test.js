// The conclusions of docs/how-to/operate-etcd.md.
import { run } from 'detcd';
import { describe, expect, test } from 'vitest';
import defragmentation from './defragmentation.mjs';
import fullQuota from './full-quota.mjs';
import lostQuorum from './lost-quorum.mjs';
import rollout from './rollout.mjs';
import slowDisk from './slow-disk.mjs';
import zoneLoss from './zone-loss.mjs';

describe.each([1, 2])('seed %i', { timeout: 120_000 }, (seed) => {
  function metricsOf(scenario) {
    const { passed, violations, summary } = run(scenario, { seed });
    expect({ passed, violations }).toEqual({ passed: true, violations: [] });
    return summary.metrics;
  }

  test('the loss of one of three zones costs an election, and that of the larger of two its downtime', () => {
    const { longestOutageMs } = metricsOf(zoneLoss({ zones: 3 }));
    expect(longestOutageMs).toBeGreaterThan(500);
    expect(longestOutageMs).toBeLessThan(5000);
    expect(metricsOf(zoneLoss({ zones: 2 })).longestOutageMs).toBeGreaterThan(7900);
  });

  test('a longer election timeout keeps a slow leader, and so prolongs the outage', () => {
    const [short, long] = [1000, 5000].map((electionMs) => metricsOf(slowDisk({ electionMs })));
    expect(short.leaderChanges).toBeGreaterThan(0);
    expect(short.longestOutageMs).toBeLessThan(5000);
    expect(long.leaderChanges).toBe(0);
    expect(long.longestOutageMs).toBeGreaterThan(9900);
  });

  test('only a graceful rollout avoids the election timeout', () => {
    const graceful = metricsOf(rollout({ how: 'graceful' }));
    expect(graceful.leaderChanges).toBeGreaterThan(0);
    expect(graceful.longestOutageMs).toBeLessThan(500);
    expect(metricsOf(rollout({ how: 'crash' })).longestOutageMs).toBeGreaterThan(500);
  });

  test.each([
    [200, 1],
    [1000, 5],
  ])("defragmenting %i MB blocks only the member's own client, for %i s", (inUseMB, seconds) => {
    const { ownClientOutageMs, otherClientOutageMs } = metricsOf(defragmentation({ inUseMB }));
    expect(ownClientOutageMs / 1000).toBeCloseTo(seconds, 0);
    expect(otherClientOutageMs).toBe(0);
  });

  test('a full quota needs a defragmentation', () => {
    expect(metricsOf(fullQuota({ defragment: true }))).toEqual({
      availabilityBefore: 0,
      availabilityAfter: 1,
    });
    expect(run(fullQuota({ defragment: false }), { seed })).toMatchObject({
      violations: [{ id: 'scenario/check' }],
      summary: { metrics: { availabilityBefore: 0, availabilityAfter: 0 } },
    });
  });

  test('a restore loses more than a forced cluster, and needs a bump for its watchers', () => {
    const [force, restore, bump] = ['force', 'restore', 'bump'].map((way) => metricsOf(lostQuorum({ way })));
    expect(restore.lostWrites).toBeGreaterThan(force.lostWrites);
    expect(restore.staleWatchers).toBe(1);
    expect(bump).toEqual({ lostWrites: restore.lostWrites, staleWatchers: 0 });
  });
});
