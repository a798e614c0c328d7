/**
 * Finds the scenario and the parameters with which a trace was recorded. A trace is untrusted, so no path in
 * it is ever followed: the user names the scenario's file, and a checkout of etcd. That holds for a path
 * inside the project too, because a trace may arrive in a directory with other files.
 */
import { version } from '../../core/version.ts';
import { UsageError } from '../base/usage_error.ts';
import type { RunRequest } from '../run/run.ts';
import { FingerprintUnion, ownBuildName } from '../trace/fingerprint.ts';
import { type RunInfo } from '../trace/run_info.ts';
import { ownBuildHash } from './fingerprint.ts';
import { type LoadedScenario, namesFile, type ScenarioLoader } from './loader.ts';
import { namesTestFile } from './test_file.ts';
import { withoutRecovery } from '../faults/schedule.ts';
import { recordedFailure } from '../trace/failure.ts';
import { defaultSizes } from '../run/scenario/layout.ts';
import { checkoutOf } from '../services/etcd/checkout.ts';

/**
 * The request that replays a trace, without its scenario and imported directories. `namedEtcd` is the value
 * of `--etcd`. Throws UsageError if the trace needs that flag and lacks it, or contradicts it.
 */
export function recordedRequest(info: RunInfo, namedEtcd?: string): Omit<RunRequest, 'scenario'> {
  const { members, clients, durationMs, bugs, load, inputPath, knownFailures, knobs = {} } = info.options;
  const checkout = checkoutOf(info.options);
  const etcd = namedEtcd ?? info.options.etcd;
  if (checkout !== undefined && namedEtcd === undefined)
    throw new UsageError(
      `the trace was recorded on the etcd in "${checkout}", and a replay would compile and run that code. If you trust it, name it on the command line with --etcd DIR.`,
    );
  if (checkout === undefined && etcd !== info.options.etcd)
    throw new UsageError('--etcd: the trace was not recorded on a checkout of etcd. Remove the flag.');
  return {
    seed: info.seed,
    members,
    clients,
    durationMs,
    bugs,
    knobs,
    faultSchedule: withoutRecovery(info.faultSchedule),
    ...recordedFailure(info),
    ...(load === undefined ? {} : { load }),
    ...(etcd !== undefined && { etcd }),
    ...(inputPath && { inputPath }),
    ...(info.options.hasBriefRecovery && { hasBriefRecovery: true }),
    ...(knownFailures && { knownFailures }),
  };
}

/** Whether a trace was recorded with a built-in scenario, which a replay can load by its name. */
export function isOfBuiltIn(loader: ScenarioLoader, { scenario, options }: RunInfo): boolean {
  return options.source === undefined && loader.hasBuiltIn(scenario);
}

/**
 * Loads the scenario of the trace at `path`. Throws UsageError unless `file`, the value of `--scenario`, has
 * the scenario that the trace was recorded with. The code may have changed since: see `changesBetween`.
 */
export function recordedScenario(
  loader: ScenarioLoader,
  info: RunInfo,
  path: string,
  file: string | undefined,
): LoadedScenario {
  const {
    scenario: name,
    options: { source },
  } = info;
  if (isOfBuiltIn(loader, info)) {
    if (file === undefined) return loader.load(name);
    throw new UsageError(`--scenario: ${path} was recorded with the built-in scenario ${name}.`);
  }
  if (file === undefined && source === undefined && isOfOtherBuild(info))
    throw new UsageError(
      `${path} was recorded by another build of detcd, and this one has no built-in scenario ${name}. Replay it with the build that recorded it, or name the scenario's file with --scenario FILE.`,
    );
  const recorded = `${path} was recorded with the custom scenario ${name} in ${source?.file}`;
  if (file === undefined)
    throw new UsageError(
      namesTestFile(source?.file ?? '')
        ? `${path} was recorded by a test, with its scenario ${name}. Run that test with the \`reproduce\` command that it printed, or name the test's file with --scenario FILE.`
        : `${recorded}: name that file with --scenario FILE.`,
    );
  const found = loader.load(namesFile(file) ? file : `./${file}`);
  // Some builds gave a run of tests a machine, which the numbers in its faults count.
  if (info.options.members > 0 && defaultSizes(found).members === 0 && isOfOtherBuild(info))
    throw new UsageError(`${path}: ${describeOtherBuild(info)}`);
  // One of several tests has a longer name outside its runner.
  if (found.name === name || (namesTestFile(file) && found.name.startsWith(`${name}-`))) return found;
  throw new UsageError(`--scenario: ${recorded}, but ${file} holds ${found.name}.`);
}

/** Returns the names of the files, options and builds that differ between a recorded run and its replay. */
export function changesBetween(recorded: RunInfo, replayed: RunInfo): string[] {
  return new FingerprintUnion([recorded.fingerprint, replayed.fingerprint]).conflicts;
}

/** Whether another build of detcd is known to have recorded a run. Two builds can have the same version. */
export function isOfOtherBuild({ build, fingerprint }: RunInfo): boolean {
  const hash = fingerprint?.[ownBuildName];
  return build !== version || (hash !== undefined && hash !== ownBuildHash());
}

/** Returns the reason for a divergence if another build of detcd has recorded the run, or else undefined. */
export function describeOtherBuild(recorded: RunInfo): string | undefined {
  if (!isOfOtherBuild(recorded)) return undefined;
  const versions = recorded.build === version ? '' : ` (${recorded.build}, and this is ${version})`;
  return `This run was recorded by another build of detcd${versions}. Only that build replays it exactly, but \`detcd show\` and \`detcd view\` still open it.`;
}
