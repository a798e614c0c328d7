import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Atlas, type DamageKind, failureModeOfDamage } from '../../../sim/world/disk/faults.ts';

const voters = (count: number) => Array.from({ length: count }, (_, i) => i + 1);

/**
 * Tries to inflict this kind of disk damage on each of `count` voters in turn, and returns for how many the
 * fault atlas allows it.
 */
function allowed(count: number, kind: DamageKind): number {
  const atlas = new Atlas(voters(count), 'recoverable');
  return voters(count).filter((member) => atlas.damage(kind, [member])).length;
}

describe('the fault atlas', () => {
  it('allows detectable damage on a minority of members', () => {
    expect([1, 2, 3, 4, 5, 6, 7].map((count) => allowed(count, 'bitRot'))).toEqual([0, 0, 1, 1, 2, 2, 3]);
    expect([1, 3, 5].map((count) => allowed(count, 'slow'))).toEqual([1, 3, 5]);
  });

  it('allows forgetful members only while every quorum still has each committed entry', () => {
    expect([1, 2, 3, 4, 5, 6, 7].map((count) => allowed(count, 'wipe'))).toEqual([0, 0, 0, 1, 0, 1, 0]);
  });

  it('counts members, not faults, each with its worst failure mode', () => {
    const atlas = new Atlas(voters(6), 'recoverable');
    expect(atlas.damage('bitRot', [2])).toBe(true);
    expect(atlas.damage('readError', [2])).toBe(true);
    expect(atlas.damage('lyingSync', [2])).toBe(true);
    expect(atlas.damage('bitRot', [2])).toBe(true);
    expect(atlas.damaged()).toEqual([{ member: 2, failureMode: 'forgets' }]);
    expect(atlas.allows('staleRead', [3])).toBe(false);
    expect(atlas.damage('stall', [3])).toBe(true);
    expect(atlas.damage('stall', [1])).toBe(false);
    expect(atlas.exceeded).toBe(false);
  });

  it('never allows undetected state corruption in recoverable mode', () => {
    expect([1, 3, 4, 6, 7].map((count) => allowed(count, 'stateRot'))).toEqual([0, 0, 0, 0, 0]);
    const atlas = new Atlas(voters(7), 'unrestricted');
    expect(atlas.damage('stateRot', [1])).toBe(true);
    expect([atlas.safetyLost, atlas.availabilityLost]).toEqual([true, false]);
  });

  it('counts both members of a swap', () => {
    expect(new Atlas(voters(3), 'recoverable').allows('swap', [1, 2])).toBe(false);
    expect(new Atlas(voters(5), 'recoverable').allows('swap', [1, 2])).toBe(true);
  });

  it('stops counting a member that was repaired or removed', () => {
    const atlas = new Atlas(voters(3), 'recoverable');
    expect(atlas.damage('bitRot', [1])).toBe(true);
    expect(atlas.damage('bitRot', [2])).toBe(false);
    atlas.repaired(1);
    expect(atlas.damage('bitRot', [2])).toBe(true);
    atlas.setVoters([3, 4, 1]);
    expect(atlas.damage('bitRot', [3])).toBe(true);
    expect(atlas.exceeded).toBe(false);
    atlas.setVoters([3]);
    expect(atlas.exceeded).toBe(true);
  });

  it('in unrestricted mode allows everything, and records that the limits were exceeded', () => {
    const atlas = new Atlas(voters(3), 'unrestricted');
    expect(atlas.damage('bitRot', [1])).toBe(true);
    expect(atlas.exceeded).toBe(false);
    expect(atlas.damage('wipe', [2])).toBe(true);
    expect(atlas.exceeded).toBe(true);
    atlas.repaired(1);
    atlas.repaired(2);
    expect(atlas.exceeded).toBe(true);
  });

  it(
    'never allows the loss of an acknowledged entry, for all quorums of small clusters',
    { tags: 'slow' },
    () => {
      const kinds = Object.keys(failureModeOfDamage) as DamageKind[];
      const fault = fc.tuple(fc.constantFrom(...kinds), fc.integer({ min: 1, max: 6 }));
      fc.assert(
        fc.property(fc.integer({ min: 1, max: 6 }), fc.array(fault, { maxLength: 12 }), (count, faults) => {
          const atlas = new Atlas(voters(count), 'recoverable');
          for (const [kind, member] of faults) if (member <= count) atlas.damage(kind, [member]);
          const modes = new Map(atlas.damaged().map((each) => [each.member, each.failureMode]));
          const quorum = Math.floor(count / 2) + 1;
          const subsets = Array.from({ length: 2 ** count }, (_, bits) =>
            voters(count).filter((member) => (bits >> (member - 1)) & 1),
          ).filter((members) => members.length === quorum);
          const up = (member: number) => modes.get(member) !== 'stops';
          expect(subsets.some((members) => members.every(up))).toBe(true);
          // For any acknowledging quorum and any voting quorum, some voter still has the entry.
          for (const acked of subsets) {
            const holders = acked.filter((member) => !modes.has(member));
            for (const voting of subsets.filter((members) => members.every(up))) {
              expect(holders.some((member) => voting.includes(member))).toBe(true);
            }
          }
        }),
        { numRuns: 200 },
      );
    },
  );
});
