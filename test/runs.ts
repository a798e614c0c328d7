/** The number of cases for property tests: few in `npm test`, and many in `npm run test:long`. */
const given = process.env['DETCD_RUNS'];

/**
 * Whether the thorough test suite is running. test/long/vitest.config.ts sets the variable, and includes
 * every test file that imports this module.
 */
export const isThorough = process.env['DETCD_THOROUGH'] === '1';

/**
 * Returns the number of cases for a property test: `many` in the thorough suite, and otherwise `few`.
 * DETCD_RUNS overrides both.
 */
export function runs(few: number, many: number): number {
  if (given !== undefined) return Number(given);
  return isThorough ? many : few;
}
