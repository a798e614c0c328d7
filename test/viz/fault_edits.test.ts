import { expect, it } from 'vitest';
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import type { FaultGroup } from '../../sim/trace/summary/fault_groups.ts';
import { editedSchedule, type FaultEdit, isResizable } from '../../viz/model/fault_edits.ts';

const kill: ScheduledFault = {
  atNs: 10,
  kind: 'kill',
  member: 1,
  trigger: { machine: 1, kind: 'connect', target: 'db' },
};
const restart: ScheduledFault = { atNs: 20, kind: 'restart', member: 1 };
const first: ScheduledFault = { atNs: 30, kind: 'partition', from: [1], to: [2] };
const second: ScheduledFault = { atNs: 40, kind: 'partition', from: [2], to: [3] };
const heal: ScheduledFault = { atNs: 50, kind: 'heal' };
const schedule = [kill, restart, first, second, heal];

function unchanged(entry: ScheduledFault, repair: ScheduledFault): FaultEdit {
  const group: Partial<FaultGroup> = {
    atNs: entry.atNs,
    endNs: repair.atNs,
    entries: [entry],
    repairs: [repair],
  };
  return { group: group as FaultGroup, isOn: true, atNs: entry.atNs, durationNs: repair.atNs - entry.atNs };
}

const edits = [unchanged(kill, restart), unchanged(first, heal), unchanged(second, heal)];
const edited = (at: number, change: Partial<FaultEdit>) =>
  editedSchedule(schedule, edits.with(at, { ...(edits[at] as FaultEdit), ...change }));

it('moves a fault with its repair and without its trigger', () => {
  expect(edited(0, { atNs: 35 })).toEqual([
    first,
    { atNs: 35, kind: 'kill', member: 1 },
    second,
    { ...restart, atNs: 45 },
    heal,
  ]);
});

it('keeps the trigger of a fault that only lasts longer', () => {
  expect(edited(0, { durationNs: 15 })).toEqual(schedule.with(1, { ...restart, atNs: 25 }));
});

it('leaves a repair that ends another fault too', () => {
  const groups = edits.map(({ group }) => group);
  expect(groups.map((group) => isResizable(group, groups))).toEqual([true, false, false]);
  expect(edited(1, { isOn: false })).toEqual([kill, restart, second, heal]);
  expect(edited(1, { atNs: 25 })).toEqual(schedule.with(2, { ...first, atNs: 25 }));
});
