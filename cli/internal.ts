/**
 * `detcd/internal`: the parts of detcd that the package `@detcd/fleet` uses. This is not a public API. It can
 * change in any release, which is why the fleet requires exactly its own version of detcd.
 */
export { Option } from 'commander';
export { parseHost, requireAllowedHost } from './shared/allowed_hosts.ts';
export { type CliCommand, print, printJson } from './shared/command.ts';
export {
  integer,
  parseDurationMs,
  repeated,
  runArguments,
  type RunFlags,
  runOptions,
} from './shared/flags.ts';
export { withAllTests } from './shared/run_selection.ts';
export { headersOf, readViewerFile, viewerFolder } from './shared/viewer_files.ts';
export { packageRoot } from '../core/serve/config/package_root.ts';
export { DataLock } from '../core/serve/host/data_lock.ts';
export { shellQuote } from '../core/serve/host/printing.ts';
export { catalogue } from '../scenarios/catalogue.ts';
export { exitCodes, failureReason } from '../sim/api/errors.ts';
export { formatViolation, grouped, plural } from '../sim/api/format.ts';
export { namesFile } from '../sim/api/scenario_file.ts';
export { readResults, resultsFiles } from '../sim/api/swarm_results.ts';
export { parseTestPath } from '../sim/api/test_file.ts';
export { UsageError } from '../sim/base/usage_error.ts';
export { packageOf } from '../sim/runtimes/node/files.ts';
export { attemptsDefault } from '../sim/search/shrink.ts';
export type { SwarmResult } from '../sim/search/swarm.ts';
export type { CampaignRow, FailureAbsence, FleetFailure, FleetReport } from '../sim/trace/fleet_report.ts';
