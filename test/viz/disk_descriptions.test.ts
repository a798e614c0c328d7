import { describe, expect, it } from 'vitest';
import type { FaultAction } from '../../sim/faults/schedule.ts';
import { describeTraceEvent, modelOf } from './page_model.ts';
import { headOf, TraceBuilder } from './trace_builder.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import { flagText } from './lanes.ts';

const long = (...actions: readonly FaultAction[]): string => flagText(actions).long;

describe('disk faults', () => {
  it('have descriptions', () => {
    expect([
      long(
        { kind: 'diskFaults', member: 1, faults: { syncError: true, bitRotPer10k: 50 } },
        { kind: 'diskFaults', member: 2, faults: { syncError: true, bitRotPer10k: 50 } },
      ),
      long({ kind: 'diskFaults', member: 1, faults: { fullAtBytes: 500 } }),
      long({ kind: 'diskFaults', member: 1, faults: {} }),
      long({ kind: 'diskStall', member: 3 }),
      long({ kind: 'diskRelease', member: 3 }),
      long({ kind: 'diskRot', member: 3, file: 'member/wal/0.wal', bits: [8] }),
      long({ kind: 'diskRot', member: 3, file: 'member/wal/0.wal', bits: [8, 9] }),
      long({ kind: 'diskSwap', members: [1, 3] }),
      long({ kind: 'diskWipe', member: 2 }),
    ]).toEqual([
      'disk of n1 n2: fsync fails, 0.5 % bit rot per sync',
      'disk of n1: full at 500 bytes',
      'disk of n1 is healthy again',
      'disk of n3 is stalled',
      'disk of n3 is released',
      'a bit of member/wal/0.wal flips on n3',
      '2 bits of member/wal/0.wal flip on n3',
      'disks of n1 and n3 are swapped',
      'disk of n2 is replaced by an empty one',
    ]);
  });

  it('count as repairs when they end a fault', () => {
    expect(builtInFaults.isRepair({ kind: 'diskFaults', member: 1, faults: {} })).toBe(true);
    expect(builtInFaults.isRepair({ kind: 'diskRelease', member: 1 })).toBe(true);
    expect(builtInFaults.isRepair({ kind: 'diskFaults', member: 1, faults: { readError: true } })).toBe(
      false,
    );
    expect(builtInFaults.isRepair({ kind: 'diskStall', member: 1 })).toBe(false);
  });

  it('describe their file, offset and size as events', () => {
    const builder = new TraceBuilder();
    const start = builder.at(1, 1, 'syncStart', { file: 'member/wal/0.wal', bytes: 900 });
    const events = [
      builder.at(2, 1, 'diskFault', { text: 'sync error', file: 'member/wal/0.wal', bytes: 900 }, start),
      builder.at(2, 1, 'syncDone', { file: 'member/wal/0.wal', error: 1 }, start),
      builder.at(3, 1, 'diskFault', { text: 'bit rot', file: 'member/wal/0.wal', offset: 77, bytes: 1 }),
      builder.at(4, 1, 'diskFault', { text: 'stall', file: '' }),
    ];
    const model = modelOf({ info: headOf(), trace: builder.trace });
    expect(events.map((event) => describeTraceEvent(model, event))).toEqual([
      'disk fault on n1: sync error in wal/0.wal, 900 bytes',
      'sync of wal/0.wal failed on n1: EIO',
      'disk fault on n1: bit rot in wal/0.wal, 1 byte at 77',
      'disk fault on n1: stall',
    ]);
  });
});
