import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Atlas, type DamageKind, failureModeOfDamage } from '../../../../sim/world/disk/faults.ts';

const voters = (count: number) => Array.from({ length: count }, (_, i) => i + 1);

/** Records the damage if the atlas allows it, as the injector does for a drawn fault. */
function draw(atlas: Atlas, kind: DamageKind, members: readonly number[]): boolean {
  const isAllowed = atlas.allows(kind, members);
  if (isAllowed) atlas.damage(kind, members);
  return isAllowed;
}

/**
 * Tries to inflict this kind of disk damage on each of `count` voters in turn, and returns for how many the
 * fault atlas allows it.
 */
function allowed(count: number, kind: DamageKind): number {
  const atlas = new Atlas(voters(count));
  return voters(count).filter((member) => draw(atlas, kind, [member])).length;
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
    const atlas = new Atlas(voters(6));
    expect(draw(atlas, 'bitRot', [2])).toBe(true);
    expect(draw(atlas, 'readError', [2])).toBe(true);
    expect(draw(atlas, 'lyingSync', [2])).toBe(true);
    expect(draw(atlas, 'bitRot', [2])).toBe(true);
    expect(atlas.damaged()).toEqual([{ member: 2, failureMode: 'forgets' }]);
    expect(atlas.allows('staleRead', [3])).toBe(false);
    expect(draw(atlas, 'stall', [3])).toBe(true);
    expect(draw(atlas, 'stall', [1])).toBe(false);
    expect(atlas.isUnsafe).toBe(false);
  });

  it('never allows undetected state corruption', () => {
    expect([1, 3, 4, 6, 7].map((count) => allowed(count, 'stateRot'))).toEqual([0, 0, 0, 0, 0]);
    const atlas = new Atlas(voters(7));
    atlas.damage('stateRot', [1]);
    expect(atlas.isUnsafe).toBe(true);
  });

  it('counts both members of a swap', () => {
    expect(new Atlas(voters(3)).allows('swap', [1, 2])).toBe(false);
    expect(new Atlas(voters(5)).allows('swap', [1, 2])).toBe(true);
  });

  it('stops counting a member that was repaired or removed', () => {
    const atlas = new Atlas(voters(3));
    expect(draw(atlas, 'bitRot', [1])).toBe(true);
    expect(draw(atlas, 'bitRot', [2])).toBe(false);
    atlas.repaired(1);
    expect(draw(atlas, 'bitRot', [2])).toBe(true);
    atlas.setVoters([3, 4, 1]);
    expect(draw(atlas, 'bitRot', [3])).toBe(true);
    expect(atlas.isUnsafe).toBe(false);
  });

  it('is unsafe once a forgetful member is one of three voters instead of four', () => {
    const atlas = new Atlas(voters(4));
    atlas.damage('wipe', [2]);
    expect(atlas.isUnsafe).toBe(false);
    atlas.setVoters(voters(3));
    expect(atlas.isUnsafe).toBe(true);
  });

  it(
    'never allows the loss of an acknowledged entry, for all quorums of small clusters',
    { tags: 'slow' },
    async () => {
      const kinds = Object.keys(failureModeOfDamage) as DamageKind[];
      const fault = fc.tuple(fc.constantFrom(...kinds), fc.integer({ min: 1, max: 6 }));
      await fc.assert(
        fc.property(fc.integer({ min: 1, max: 6 }), fc.array(fault, { maxLength: 12 }), (count, faults) => {
          const atlas = new Atlas(voters(count));
          for (const [kind, member] of faults) if (member <= count) draw(atlas, kind, [member]);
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
