/** The switch behind which all mistakes of a mutated program stand. It is loaded before anything that asks it. */

/** How often the run under way came to each mistake, how often that might have made a difference there, and how often it surely would. */
export const counts = {
  reached: new Map<number, number>(),
  differed: new Map<number, number>(),
  surely: new Map<number, number>(),
};

const active = Number(process.env['DETCD_MUTANT'] ?? process.argv[2]);

function count(counted: Map<number, number>, id: number): void {
  if (active < 0) counted.set(id, (counted.get(id) ?? 0) + 1);
}

const mutation = {
  /** For code with effects: only one of the two can be run. */
  isOn(id: number): boolean {
    count(counts.reached, id);
    count(counts.differed, id);
    return id === active;
  },

  /** A condition with effects that the mistake makes constant. */
  beside(id: number, right: unknown, constant: boolean): unknown {
    if (Boolean(right) !== constant) count(counts.surely, id);
    return right;
  },

  /** For code without: both are worked out, and compared (weak mutation: Howden 1982). */
  choose(id: number, right: unknown, mistaken: () => unknown): unknown {
    if (active >= 0) return id === active ? mistaken() : right;
    count(counts.reached, id);
    try {
      if (counts.differed.has(id) || mistaken() !== right) count(counts.differed, id);
    } catch {
      count(counts.differed, id);
    }
    return right;
  },
};

Object.assign(globalThis, { mutation });
