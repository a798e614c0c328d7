/**
 * `detcd/internal`: the parts of detcd that the package `@detcd/fleet` uses. This is not a public API. It can
 * change in any release, which is why the fleet requires exactly its own version of detcd.
 */
export { Option } from 'commander';
export { parseHost, requireAllowedHost } from './shared/allowed_hosts.ts';
export { type CliCommand, print, printJson } from './shared/command.ts';
export {
  integer,
  type KnownFailuresFile,
  knownFailuresOption,
  parseDurationMs,
  repeated,
  runArguments,
  type RunFlags,
  runOptions,
  sharedOption,
} from './shared/flags.ts';
export { checkEnvCanBeStored } from './shared/env_flag.ts';
export { withAllTests } from './shared/run_selection.ts';
export { headersOf, readViewerFile, viewerFolder } from './shared/viewer_files.ts';
export { packageRoot } from '../core/host/package_root.ts';
export { DataLock } from '../core/serve/host/data_lock.ts';
export { shellQuote } from '../core/host/printing.ts';
export { catalogue } from '../scenarios/catalogue.ts';
export { exitCodes } from '../sim/report/exit_codes.ts';
export { grouped } from '../sim/base/format_values.ts';
export { failureReason } from '../sim/files/errors.ts';
export { formatVerdict, formatViolation, plural, styleFor } from '../sim/report/format.ts';
export { formatEntry } from '../sim/report/known_failures.ts';
export { describeReason, noteLines } from '../sim/report/verdict.ts';
export { type RunResult, type TestVerdict, verdictOf } from '../sim/run/verdict/verdict.ts';
export { tallySubject } from '../sim/report/results_tally.ts';
export { sumNotes } from '../sim/trace/summary/notes.ts';
export { outcomeOf } from '../sim/trace/summary/outcome.ts';
export { namesFile } from '../sim/load/loader.ts';
export { readResults, resultsFiles } from '../sim/files/results_files.ts';
export { parseTestPath } from '../sim/load/test_file.ts';
export { UsageError } from '../sim/base/usage_error.ts';
export { packageOf } from '../sim/host/mounts.ts';
export { attemptsDefault } from '../sim/search/shrink/shrink.ts';
export type { FleetResults } from '../sim/trace/summary/results.ts';
export { isGoalDecided, missedGoal } from '../sim/search/search_verdict.ts';
export type { SwarmResult } from '../sim/search/swarm.ts';
export type {
  CampaignRow,
  FailureAbsence,
  FleetFailure,
  FleetReport,
} from '../sim/trace/summary/fleet_report.ts';
export { findVersionProblem, storedFormats } from '../sim/base/stored_formats.ts';
export { migrateResult } from '../sim/search/migrate_results.ts';
export { decodeText } from '../sim/host/text_file.ts';
