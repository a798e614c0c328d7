/**
 * Whether a missing oracle fails its tests instead of skipping them. Oracles are real programs and data, such
 * as etcd, that a machine may not have. The merge gate sets DETCD_REQUIRE_ORACLES=1.
 */
export const oraclesRequired = process.env['DETCD_REQUIRE_ORACLES'] === '1';

/**
 * The environment variable that lists the oracles already reported as missing. Child processes inherit it, so
 * that they do not repeat the notice.
 */
const reportedVariable = 'DETCD_ORACLES_SKIPPED';

/**
 * Returns whether the tests that need `what` should run. If it is missing, prints one line and returns false.
 * With DETCD_REQUIRE_ORACLES=1 the tests run and fail instead.
 */
export function hasOracle(what: string, present: boolean, remedy: string): boolean {
  if (present || oraclesRequired) return true;
  const before = process.env[reportedVariable]?.split('\n') ?? [];
  if (!before.includes(what)) {
    process.stderr.write(`\nSKIPPED: ${what} not found; ${remedy}\n`);
    process.env[reportedVariable] = [...before, what].join('\n');
  }
  return false;
}
