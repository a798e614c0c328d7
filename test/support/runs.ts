/** Scales the tests by tier: a little in `npm test`, and everything in `npm run test:long`. */

/** The number of cases for every property test, if the user has set one. */
const given = process.env['DETCD_RUNS'];

/**
 * Whether the thorough test suite is running. test/support/long/vitest.config.ts sets the variable.
 * `npm run test:full` also sets it for the oracle tests.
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

/**
 * Returns the rows of a table to test: all of them in the thorough suite, and otherwise those that `quick`
 * selects. A number n selects every nth row, starting with the first. Throws if no row is selected.
 */
export function sample<Row>(rows: readonly Row[], quick: number | ((row: Row) => boolean)): readonly Row[] {
  const selected = rows.filter((row, at) => (typeof quick === 'number' ? at % quick === 0 : quick(row)));
  if (selected.length === 0) throw new Error('the sample for `npm test` is empty');
  return isThorough ? rows : selected;
}
