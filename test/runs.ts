/** The number of cases for property tests: few in `npm test`, and many in `npm run test:long`. */
const given = process.env['DETCD_RUNS'];

/** Set by test/long/vitest.config.ts, which runs every file that imports this one. */
export const isThorough = process.env['DETCD_THOROUGH'] === '1';

/** Returns the count for the current tier. DETCD_RUNS overrides both. */
export function runs(few: number, many: number): number {
  if (given !== undefined) return Number(given);
  return isThorough ? many : few;
}
