/** The runtime switch that selects the active mutant. It must be loaded before any mutated module. */

/**
 * Counters by mutant id, for the current run: how often the mutated code was reached, how often the mutant
 * might have behaved differently from the original (`differed`), and how often it certainly would have
 * (`surely`).
 */
export const counts = {
  reached: new Map<number, number>(),
  differed: new Map<number, number>(),
  surely: new Map<number, number>(),
};

const active = Number(process.env['DETCD_MUTANT']);

function count(counted: Map<number, number>, id: number): void {
  if (active < 0) counted.set(id, (counted.get(id) ?? 0) + 1);
}

const mutation = {
  /**
   * Returns whether this mutant is active. It is used for code with side effects, where only one of the two
   * versions can be run.
   */
  isOn(id: number): boolean {
    count(counts.reached, id);
    count(counts.differed, id);
    return id === active;
  },

  /**
   * Returns the original value of a condition, and counts when it differs from the constant that the mutant
   * would replace it with. It is used for conditions with side effects.
   */
  compare(id: number, original: unknown, constant: boolean): unknown {
    if (Boolean(original) !== constant) count(counts.surely, id);
    return original;
  },

  /** For side-effect-free code: evaluates and compares both versions (weak mutation, Howden 1982). */
  choose(id: number, original: unknown, mutated: () => unknown): unknown {
    if (active >= 0) return id === active ? mutated() : original;
    count(counts.reached, id);
    try {
      if (counts.differed.has(id) || mutated() !== original) count(counts.differed, id);
    } catch {
      count(counts.differed, id);
    }
    return original;
  },
};

Object.assign(globalThis, { mutation });
