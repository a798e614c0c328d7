import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { runs } from '../../../support/runs.ts';
import { crashEveryMemberAt, crashPlans } from './crash_anywhere.ts';
import { openCluster } from './open_cluster.ts';
import { nsPerSecond } from '../../../../core/limits.ts';
import { SnapshotMaker } from '../../../../core/server/snapshots.ts';

describe('killing every member at any event', () => {
  it('and restarting loses no acknowledged write, as long as fsync is honest', { tags: 'slow' }, async () => {
    await fc.assert(
      fc.property(crashPlans, (plan) => {
        expect(crashEveryMemberAt(plan)).toEqual([]);
      }),
      { numRuns: runs(3, 400) },
    );
  });

  it('a snapshot survives a crash when only the backend showed that its entries were committed', () => {
    const { cluster, run } = openCluster({ seed: '1', clients: 1, snapshotCount: 1 });
    const isDue = vi.spyOn(SnapshotMaker.prototype, 'isDue').mockReturnValue(false);
    onTestFinished(() => isDue.mockRestore());
    // In an idle cluster the backend is synced with the last entry, but the log's newest commit index is not.
    cluster.run(4 * nsPerSecond);
    for (const member of cluster.members) cluster.injector.apply({ kind: 'crash', member, mode: 'drop' });
    // Allow snapshots again. Each member then takes its first snapshot during the restart, at an index beyond
    // the commit index in its log.
    isDue.mockRestore();
    for (const member of cluster.members) cluster.injector.apply({ kind: 'restart', member });
    expect(run.close().info.verdict).toMatchObject({ passed: true, violations: [] });
  });
});
