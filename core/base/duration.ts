/** Parses durations in Go's syntax, which etcd's flags, etcdctl and detcd's own options share. */

/** Go accepts both the micro sign and the Greek mu. */
const unitsNs = new Map([
  ['ns', 1n],
  ['us', 1000n],
  ['µs', 1000n],
  ['μs', 1000n],
  ['ms', 1_000_000n],
  ['s', 1_000_000_000n],
  ['m', 60_000_000_000n],
  ['h', 3_600_000_000_000n],
]);
const int64Max = (1n << 63n) - 1n;

/** A duration, or the start of Go's message for an invalid one, such as `missing unit in duration`. */
export type ParsedDuration =
  | { readonly ns: number; readonly problem?: undefined }
  | { readonly ns?: undefined; readonly problem: string };

/** Parses a duration such as `1h30m`, `.5s` or `-2ms`. It is exact up to 2^53 ns, which is 104 days. */
export function parseGoDuration(text: string): ParsedDuration {
  const invalid = { problem: 'invalid duration' };
  const body = text.replace(/^[+-]/, '');
  if (body === '0') return { ns: 0 };
  if (body === '') return invalid;
  let ns = 0n;
  for (const [part, whole = '', fraction = '', unit = ''] of body.matchAll(/(\d*)(?:\.(\d*))?([^\d.]*)/g)) {
    if (part === '') break;
    if (whole + fraction === '') return invalid;
    if (unit === '') return { problem: 'missing unit in duration' };
    const unitNs = unitsNs.get(unit);
    if (unitNs === undefined) return { problem: `unknown unit ${JSON.stringify(unit)} in duration` };
    // Integer arithmetic on the digits, so that 0.1 s is exactly 100,000,000 ns.
    ns += (BigInt(whole + fraction) * unitNs) / BigInt(`1${'0'.repeat(fraction.length)}`);
  }
  return ns > int64Max ? invalid : { ns: Number(text.startsWith('-') ? -ns : ns) };
}
