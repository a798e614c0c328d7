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

/**
 * Formats a record for a sentence: `(name "u", roles ["a", "b"])`. It omits nothing, so a check can compare
 * the results.
 */
export function formatRecord(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value);
  if (typeof value !== 'object' || value === null) return String(value);
  if (Array.isArray(value)) return `[${value.map(formatRecord).join(', ')}]`;
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  return `(${fields.map(([name, field]) => `${name} ${formatRecord(field)}`).join(', ')})`;
}

/** Formats a number with thousands separators: `12,345`. */
export function grouped(value: number): string {
  return String(value).replace(/\B(?=(\d{3})+(?!\d))/g, ',');
}

/** Formats a duration as a flag takes it: `30s` or `1500ms`. */
export function durationText(ms: number): string {
  return ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`;
}
