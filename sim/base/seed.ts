/**
 * The names of runs. A seed is a whole number, such as `7`. The seed `7f3` is the run of seed 7 with its
 * third single fault (sim/faults/strategies/single_faults.ts), and no other. The seed `7r2` has only the
 * graceful restart of the second program.
 */

/** Matches all forms of a seed. */
export const seedPattern = /^\d+(?:[fr][1-9]\d*)?$/;

/** Describes `seedPattern` in an error. */
export const expectedSeed = 'a whole number, or a single fault such as 1f7';

const singleFaultSuffix = /(?<=^\d+)[fr](\d+)$/;

/** Returns the seed without its single fault. All random streams derive from it. */
export const baseSeedOf = (seed: string): string => seed.replace(singleFaultSuffix, '');

/** Returns the number of the seed's single fault, counted from 1, or 0 if it has the nemesis's faults. */
export const singleFaultOf = (seed: string): number => Number(singleFaultSuffix.exec(seed)?.[1] ?? 0);

/** Returns the seed of a single fault. */
export const singleFaultSeed = (base: string | number, number: number): string => `${base}f${number}`;

/** Returns the seed of a program's graceful restart. */
export const restartSeed = (base: string | number, number: number): string => `${base}r${number}`;

/** Whether the seed's single fault is a program's graceful restart. Those are numbered apart. */
export const isRestartSeed = (seed: string): boolean => /^\d+r\d+$/.test(seed);

/** Orders seeds as a search tries them: single faults first, and the restarts last among those. */
export function compareSeeds(a: string, b: string): number {
  return (
    Math.sign(singleFaultOf(b)) - Math.sign(singleFaultOf(a)) ||
    Number(baseSeedOf(a)) - Number(baseSeedOf(b)) ||
    Number(isRestartSeed(a)) - Number(isRestartSeed(b)) ||
    singleFaultOf(a) - singleFaultOf(b)
  );
}
