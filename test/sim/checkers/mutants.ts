/**
 * Mutation tests for checkers. For each guarantee, a test corrupts a valid history in a specific way (a
 * mutant), and the checker must reject the result.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';

/**
 * Corrupts a valid history by dropping, duplicating, moving or changing one item, which `pick` selects.
 * Returns null if the history has no suitable item.
 */
export type Mutant<History> = (history: History, pick: number) => History | null;

export interface Sensitivity<History, Guarantee extends string> {
  /** Generates a valid history. */
  readonly truth: (size: number, seed: number) => History;
  /** Returns the guarantees that a history violates. */
  readonly check: (history: History) => readonly Guarantee[];
  /**
   * For each guarantee, the mutations that must violate it. The type makes the compiler require at least one
   * per guarantee.
   */
  readonly mutants: Readonly<Record<Guarantee, readonly [Mutant<History>, ...Mutant<History>[]]>>;
  readonly numRuns: number;
  readonly sizes?: readonly [number, number];
}

/** If a mutant does not apply to a history, up to this many other histories are tried. */
const triesMax = 20;

export function describeSensitivity<History, Guarantee extends string>(
  what: string,
  { truth, check, mutants, numRuns, sizes: [min, max] = [3, 12] }: Sensitivity<History, Guarantee>,
): void {
  const holds = (body: (size: number, seed: number) => void): Promise<void> =>
    fc.assert(fc.property(fc.integer({ min, max }), fc.nat(100_000), body), { numRuns });
  describe(what, () => {
    it('is accepted if valid', async () => {
      await holds((size, seed) => {
        expect(check(truth(size, seed))).toEqual([]);
      });
    });

    it.each(Object.keys(mutants) as Guarantee[])(
      'is rejected with one thing changed: %s',
      async (guarantee) => {
        for (const [at, mutant] of mutants[guarantee].entries()) {
          let injected = 0;
          await holds((size, seed) => {
            let history: History | null = null;
            for (let each = seed; history === null && each < seed + triesMax; each++) {
              history = mutant(truth(size, each), seed);
            }
            if (history === null) return;
            injected++;
            expect(check(history), `mutant ${at}`).toContain(guarantee);
          });
          expect(injected, `places for mutant ${at}`).toBeGreaterThan(numRuns / 4);
        }
      },
    );
  });
}

// --- for mutants of lists

export function upTo<Item>(count: number, make: (n: number) => Item): Item[] {
  return Array.from({ length: count }, (_, n) => make(n));
}

export function changed<Item>(items: readonly Item[], at: number, change: (item: Item) => Item): Item[] {
  return items.map((item, i) => (i === at ? change(item) : item));
}

export function without<Item>(items: readonly Item[], at: number): Item[] {
  return items.filter((_, i) => i !== at);
}

/** Swaps two adjacent items. */
export function swapped<Item>(items: readonly Item[], at: number): Item[] {
  return items.toSpliced(at, 2, items[at + 1] as Item, items[at] as Item);
}

export function rulesOf<Rule extends string>(found: readonly { readonly rule: Rule }[]): Rule[] {
  return found.map(({ rule }) => rule);
}
