/** Finds the scenario and the parameters with which a trace was recorded. */
import { UsageError } from '../base/usage_error.ts';
import type { RunRequest } from '../run/run.ts';
import type { RunInfo } from '../trace/run_info.ts';
import { type LoadedScenario, namesFile, type ScenarioLoader } from './loader.ts';
import { namesTestFile } from './test_file.ts';

/** The request that replays a trace, without its scenario and imported directories. */
export function recordedRequest(info: RunInfo): Omit<RunRequest, 'scenario'> {
  const {
    members,
    clients,
    durationMs,
    bugs,
    etcd,
    load,
    inputPath,
    knownFailures,
    knobs = {},
  } = info.options;
  return {
    seed: info.seed,
    members,
    clients,
    durationMs,
    bugs,
    knobs,
    faultSchedule: info.faultSchedule,
    ...(load === undefined ? {} : { load }),
    ...(etcd !== undefined && { etcd }),
    ...(inputPath && { inputPath }),
    ...(knownFailures && { knownFailures }),
    ...(info.modules && { modules: info.modules }),
  };
}

/** Whether a trace was recorded with a built-in scenario, which a replay can load by its name. */
export function isOfBuiltIn(loader: ScenarioLoader, { scenario, options }: RunInfo): boolean {
  return options.source === undefined && loader.hasBuiltIn(scenario);
}

/**
 * Loads the scenario of the trace at `path`. Throws UsageError unless `file`, the value of `--scenario`, is
 * the one that the trace was recorded with.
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
  // `simTest` and `run()` get a scenario as an object, so their traces have no checksum to compare with.
  const crc32c = source?.crc32c;
  const recorded =
    crc32c === undefined
      ? `${path} was recorded by a test, with its scenario ${name}`
      : `${path} was recorded with the custom scenario ${name} in ${source?.file} (crc32c ${crc32c})`;
  if (file === undefined)
    throw new UsageError(
      crc32c === undefined
        ? `${recorded}. Run that test with the \`reproduce\` command that it printed, or name the test's file with --scenario FILE.`
        : `${recorded}: name that file with --scenario FILE.`,
    );
  const found = loader.load(namesFile(file) ? file : `./${file}`);
  const checksum = found.origin.source?.crc32c;
  // One of several tests has a longer name outside its runner.
  const isRenamed = namesTestFile(file) && found.name.startsWith(`${name}-`);
  if ((found.name === name || isRenamed) && (crc32c === undefined || crc32c === checksum)) return found;
  const held = crc32c === undefined ? found.name : `${found.name} with crc32c ${checksum}`;
  throw new UsageError(`--scenario: ${recorded}, but ${file} holds ${held}.`);
}
