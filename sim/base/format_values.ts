/** Formats a virtual time in seconds, rounded down to the microsecond: "12.345678 s". */
export function formatVirtualTime(ns: number): string {
  const text = (Math.floor(ns / 1000) / 1e6).toFixed(6);
  return `${text.replace(/\.?0+$/, '')} s`;
}

/** Formats knob settings as `snapshotCount 10, pageBytes 1024`. Returns '' if there are none. */
export function formatKnobs(knobs: Readonly<Record<string, number>> = {}): string {
  return Object.entries(knobs)
    .map(([name, value]) => `${name} ${value}`)
    .join(', ');
}
