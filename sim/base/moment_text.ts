/** A moment in seconds, down to the microsecond, as checkers' sentences tell it: "12.345678 s". */
export function momentText(ns: number): string {
  const text = (Math.floor(ns / 1000) / 1e6).toFixed(6);
  return `${text.replace(/\.?0+$/, '')} s`;
}

/** Bounds that a run has turned: `snapshotCount 10, pageBytes 1024`; empty where none is turned. */
export function knobText(knobs: Readonly<Record<string, number>> = {}): string {
  return Object.entries(knobs)
    .map(([name, value]) => `${name} ${value}`)
    .join(', ');
}
