import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { runs } from '../runs.ts';
import { crashEveryMemberAt, crashPlans } from './crash_anywhere.ts';

describe('killing every member at any event', () => {
  it('and restarting loses no acknowledged write, as long as fsync is honest', () => {
    fc.assert(
      fc.property(crashPlans, (plan) => {
        expect(crashEveryMemberAt(plan)).toEqual([]);
      }),
      { numRuns: runs(3, 400) },
    );
  });

  it('a snapshot counts, too, if only the backend had told the member that its entries are committed', () => {
    const modes = ['keep', 'keep', 'drop'] as const;
    const plan = { seed: 455645, members: 3, events: [186, 0], modes, snapshotCount: 10, cutsOffLast: true };
    expect(crashEveryMemberAt(plan)).toEqual([]);
  });
});
