/** Oracles are optional: real programs and data that a machine may not have. The gate requires them. */
export const oraclesRequired = process.env['DETCD_REQUIRE_ORACLES'] === '1';

/** The environment variable that lists the oracles already reported missing, also by a parent process. */
const reportedVariable = 'DETCD_ORACLES_SKIPPED';

/**
 * Returns whether the tests that need `what` should run. If it is missing, prints one line and returns false.
 * With DETCD_REQUIRE_ORACLES=1 the tests run and fail instead.
 */
export function hasOracle(what: string, present: boolean, remedy: string): boolean {
  if (present || oraclesRequired) return true;
  const before = process.env[reportedVariable]?.split('\n') ?? [];
  if (!before.includes(what)) {
    process.stderr.write(`SKIPPED: ${what} not found; ${remedy}\n`);
    process.env[reportedVariable] = [...before, what].join('\n');
  }
  return false;
}
