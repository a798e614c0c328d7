import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Matching } from '../../../sim/services/etcd/checkers/store/schedule.ts';

type Stretch = readonly [number, number];
interface Job {
  readonly stretches: readonly Stretch[];
  readonly lowest: number;
  readonly limit: number;
}

const places = 7;

function placesOf({ stretches, lowest, limit }: Job): number[] {
  const will = (place: number): boolean => stretches.some(([low, high]) => low <= place && place < high);
  return Array.from({ length: places }, (_, place) => place).filter(
    (place) => place >= lowest && place < limit && will(place),
  );
}

/** The size of a maximum matching, by brute force. */
function most(jobs: readonly Job[], taken = new Set<number>()): number {
  const [first, ...others] = jobs;
  if (first === undefined) return 0;
  const without = most(others, taken);
  const free = placesOf(first).filter((place) => !taken.has(place));
  return Math.max(without, ...free.map((place) => 1 + most(others, new Set([...taken, place]))));
}

function matched(jobs: readonly Job[], preferred: number): Matching {
  const matching = new Matching(places, 1000);
  for (const { stretches, lowest, limit } of jobs) {
    matching.begin();
    for (const [low, high] of stretches) matching.stretch(low, high);
    matching.add(lowest, limit);
  }
  if (jobs.length > 0 && (jobs[0] as Job).lowest <= preferred) matching.prefer(0, preferred);
  matching.run();
  return matching;
}

/**
 * Generates a job for the matching problem. It may be assigned to any place within up to three disjoint
 * ranges.
 */
const job: fc.Arbitrary<Job> = fc.record({
  stretches: fc.uniqueArray(fc.nat(places), { minLength: 2, maxLength: 6 }).map((ends) => {
    const sorted = ends.toSorted((a, b) => a - b);
    return sorted.flatMap((low, n): Stretch[] => (n % 2 === 0 ? [[low, sorted[n + 1] ?? places]] : []));
  }),
  lowest: fc.nat(3),
  limit: fc.integer({ min: 3, max: places }),
});

describe('jobs that need distinct places', () => {
  it('get a maximum matching, each at an allowed place', { tags: 'slow' }, () => {
    fc.assert(
      fc.property(fc.array(job, { maxLength: 7 }), fc.nat(places - 1), (jobs, preferred) => {
        const { placeOf, jobAt } = matched(jobs, preferred);
        const placed = placeOf.flatMap((place, each) => (place < 0 ? [] : [[place, each] as const]));
        for (const [place, each] of placed) {
          expect(placesOf(jobs[each] as Job)).toContain(place);
          expect(jobAt[place]).toBe(each);
        }
        expect(new Set(placed.map(([place]) => place)).size).toBe(placed.length);
        expect(placed.length).toBe(most(jobs));
      }),
      { numRuns: 500 },
    );
  });

  it('stay unmatched if the visit budget runs out', () => {
    const fits = (looks: number): number => {
      const matching = new Matching(2, looks);
      for (const [low, high] of [
        [0, 2],
        [0, 1],
      ] as const) {
        matching.begin();
        matching.stretch(low, high);
        matching.add(0, 2);
      }
      matching.prefer(0, 0);
      matching.run();
      return matching.placeOf.filter((place) => place >= 0).length;
    };
    expect([fits(0), fits(8)]).toEqual([1, 2]);
  });
});
