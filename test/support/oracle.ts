import { appendFileSync } from 'node:fs';

/**
 * Whether a missing oracle fails its tests instead of skipping them. Oracles are real programs and data, such
 * as etcd, that a machine may not have. The merge gate sets DETCD_REQUIRE_ORACLES=1.
 */
export const oraclesRequired = process.env['DETCD_REQUIRE_ORACLES'] === '1';

/** Reports that tests are skipped. `npm test` collects these notices, and prints them after its summary. */
export function reportSkip(notice: string): void {
  const file = process.env['DETCD_SKIP_NOTICES'];
  if (file === undefined) process.stderr.write(`SKIPPED: ${notice}\n`);
  else appendFileSync(file, `${notice}\n`);
}

/**
 * Returns whether the tests that need `what` should run. If it is missing, reports that and returns false.
 * With DETCD_REQUIRE_ORACLES=1 the tests run and fail instead.
 */
export function hasOracle(what: string, present: boolean, remedy: string): boolean {
  if (!present && !oraclesRequired) reportSkip(`${what} not found; ${remedy}`);
  return present || oraclesRequired;
}
