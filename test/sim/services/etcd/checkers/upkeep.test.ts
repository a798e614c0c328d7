import { describe, expect, it } from 'vitest';
import {
  inflightMessagesMax,
  unappliedEntriesMax,
  watchChannelSlots,
  watchControlSlots,
} from '../../../../../core/limits.ts';
import { Invariants, type MemberGauges } from '../../../../../sim/services/etcd/invariants/invariants.ts';

const calm: MemberGauges = {
  inflightMessages: inflightMessagesMax,
  unappliedEntries: 2 * unappliedEntriesMax,
  queuedWatchResponses: watchChannelSlots,
  watchControls: watchControlSlots,
  overdueNs: 0,
  appliedIndex: 10,
  consistentIndex: 0,
};

function found(act: (checks: Invariants) => void): string[] {
  const checks = new Invariants(3, (member) => `n${member}`);
  act(checks);
  return checks.violations.map(({ invariant, description }) => `${invariant}: ${description.message}`);
}

describe('queues stay bounded', () => {
  it('holds at the limits', () => {
    expect(found(({ local: upkeep }) => upkeep.onGauges(1, calm))).toEqual([]);
  });

  const over: readonly (readonly [keyof MemberGauges, number, string])[] = [
    [
      'inflightMessages',
      inflightMessagesMax + 1,
      'n1 has 513 unacknowledged appends to one follower; the limit is 512',
    ],
    [
      'unappliedEntries',
      2 * unappliedEntriesMax + 1,
      'n1 has 10001 committed but unapplied entries; the limit is 10000',
    ],
    [
      'queuedWatchResponses',
      watchChannelSlots + 1,
      'n1 has 129 responses queued on a watch stream; the limit is 128',
    ],
    [
      'watchControls',
      watchControlSlots + 1,
      'n1 has 17 control responses queued on a watch stream; the limit is 16',
    ],
    ['overdueNs', 5_000_000, 'on n1, a proposal or read was still pending 5 ms after its timeout'],
  ];

  for (const [queue, value, message] of over) {
    it(`is violated once while ${queue} exceeds its limit`, () => {
      const violations = found(({ local: upkeep }) => {
        upkeep.onGauges(1, { ...calm, [queue]: value });
        upkeep.onGauges(1, { ...calm, [queue]: value + 1 });
      });
      expect(violations).toEqual([`boundedQueues: ${message}`]);
    });
  }
});

describe('consistent index', () => {
  it('may be ahead of the replay after a start, and grows with what is applied', () => {
    const violations = found(({ local: upkeep }) => {
      upkeep.onRestored(1, 12);
      upkeep.onGauges(1, { ...calm, consistentIndex: 12, appliedIndex: 3 });
      upkeep.onGauges(1, { ...calm, consistentIndex: 13, appliedIndex: 13 });
    });
    expect(violations).toEqual([]);
  });

  it('is violated by an index that decreases or exceeds the applied index', () => {
    const violations = found(({ local: upkeep }) => {
      upkeep.onGauges(1, { ...calm, consistentIndex: 9 });
      upkeep.onGauges(1, { ...calm, consistentIndex: 8 });
      upkeep.onGauges(1, { ...calm, consistentIndex: 11 });
    });
    expect(violations).toEqual([
      "consistentIndex: n1's backend went back from entry 9 to 8",
      "consistentIndex: n1's backend has consistent index 11, but the applied index is only 10",
    ]);
  });
});

describe('compaction removes nothing readable', () => {
  const at = (revision: number, hash: number, compactRevision = 5) => ({ revision, compactRevision, hash });

  it('holds if the readable state is the same before and after compaction', () => {
    const violations = found(({ local: upkeep }) => {
      upkeep.onCompaction(1, false, [at(5, 1), at(9, 2)]);
      expect(upkeep.plannedRevisions(1)).toEqual([5, 9]);
      upkeep.onCompaction(1, true, [at(5, 1), at(9, 2)]);
      expect(upkeep.plannedRevisions(1)).toEqual([]);
    });
    expect(violations).toEqual([]);
  });

  it('is violated if it differs, or if another member kept different data', () => {
    const violations = found(({ local: upkeep }) => {
      upkeep.onCompaction(1, false, [at(5, 1), at(9, 2)]);
      upkeep.onCompaction(1, true, [at(5, 3), at(9, 2)]);
      upkeep.onCompaction(2, false, [at(5, 1), at(9, 4)]);
    });
    expect(violations).toEqual([
      'equalHashes: n1 computed different hashes of revision 5 after the compaction at 5: 1 and 3',
      'keptRevisions: the compaction at revision 5 changed what n1 reads at revision 5',
      'equalHashes: n1 and n2 computed different hashes of revision 9 after the compaction at 5: 2 and 4',
    ]);
  });

  it('does not compare hashes after different compactions', () => {
    const violations = found(({ local: upkeep }) => {
      upkeep.onHash(1, at(9, 1, 5));
      upkeep.onHash(2, at(9, 2, 6));
    });
    expect(violations).toEqual([]);
  });
});

it('the run’s knobs set the limits, not etcd’s defaults', () => {
  const bounds = { inflightMessagesMax: 3, watchChannelSlots: 1, watchControlSlots: 1 };
  const violations = found(({ local: upkeep }) =>
    upkeep.onGauges(1, { ...calm, inflightMessages: 4 }, bounds),
  );
  expect(JSON.stringify(violations)).toContain('the limit is 3');
});

it('two revisions with one hash are reported', () => {
  const violations = found(({ local: upkeep }) => {
    for (const revision of [5, 6]) upkeep.onHash(1, { revision, compactRevision: 2, hash: 7 });
  });
  expect(JSON.stringify(violations)).toContain('n1 computed the same hash for revisions 6 and 5');
});

it('an append and the snapshots in flight may reach their limits but not exceed them', () => {
  const violations = (more: number): string =>
    JSON.stringify(
      found(({ local: upkeep }) => {
        upkeep.onAppendSent(1, 300 + more, 300);
        upkeep.onSnapshotSent(1, 1 + more, 1);
      }),
    );
  expect(violations(0)).not.toContain('the limit');
  expect(violations(1)).toMatch(/301 bytes in one append.*2 snapshots in flight/);
});
