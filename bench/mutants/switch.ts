/** The runtime switch that selects the active mutant. It must be loaded before any mutated module. */

/**
 * Counters by mutant id, for the current run: how often the mutated code was reached, how often the mutant
 * might have behaved differently from the original (`differed`), and how often it certainly would have
 * (`surely`). They count only while no mutant is active.
 */
export const counts = { reached: [] as number[], differed: [] as number[], surely: [] as number[] };

/** The mutant that the process has started with, or -1. */
const initial = Number(process.env['DETCD_MUTANT']);
let active = initial;
/** Ends most endless loops without the loss of the process, and so of its optimized code. */
let hitsLeft = Infinity;

/** Selects the mutant for the next run. It misses code that runs only while the modules load. */
export function switchTo(id = initial): void {
  active = id;
  hitsLeft = 30_000_000;
}

function count(counted: number[], id: number): void {
  if (active < 0) counted[id] = (counted[id] ?? 0) + 1;
}

function isActive(id: number): boolean {
  if (id === active && --hitsLeft < 0) throw new Error('the mutant is in an endless loop');
  return id === active;
}

const mutation = {
  /**
   * Returns whether this mutant is active. It is used for code with side effects, where only one of the two
   * versions can be run.
   */
  isOn(id: number): boolean {
    count(counts.reached, id);
    count(counts.differed, id);
    return isActive(id);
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
    if (active >= 0) return isActive(id) ? mutated() : original;
    count(counts.reached, id);
    try {
      if (counts.differed[id] !== undefined || mutated() !== original) count(counts.differed, id);
    } catch {
      count(counts.differed, id);
    }
    return original;
  },
};

Object.assign(globalThis, { mutation });
