/** Builds run requests from a scenario's name or file, from the library's options, or from a trace. */
import { catalogue, findScenario } from '../../scenarios/catalogue.ts';
import { UsageError } from '../base/input.ts';
import { hintFor } from '../base/near_name.ts';
import type { RunRequest } from '../run/run.ts';
import type { CompleteScenario } from '../run/scenario.ts';
import { whyNotOnUpstream } from '../services/etcd/service.ts';
import type { RunInfo, ScenarioSource } from '../trace/run_info.ts';
import { loadScenario, namesFile } from './scenario_file.ts';
import { namesTestFile } from './test_file.ts';

/**
 * Resolves a built-in scenario's name, or a scenario file's path. For a file it also returns the `source` to
 * record.
 */
export function resolveScenario(name: string): {
  readonly scenario: CompleteScenario;
  readonly source?: ScenarioSource;
} {
  if (!namesFile(name)) return { scenario: scenarioNamed(name) };
  const { scenario, source } = loadScenario(name);
  return { scenario, source };
}

export function scenarioNamed(name: string): CompleteScenario {
  const scenario = findScenario(name);
  if (scenario !== undefined) return scenario;
  const names = catalogue.map((known) => known.name);
  const hint = hintFor(name, names, '`detcd list` shows all of them.');
  throw new UsageError(`there is no scenario "${name}". ${hint}`);
}

/** Throws UsageError, with the reason, if the scenario cannot run on upstream etcd. */
export function checkRunsOnUpstream(scenario: CompleteScenario): void {
  const reason = whyNotOnUpstream(scenario);
  if (reason !== null)
    throw new UsageError(
      `${scenario.name} is not applicable to upstream etcd: ${reason}. Run it without --etcd, or choose another from \`detcd list --etcd 3.6\`.`,
    );
}

/** The request that replays a trace, without its scenario and imported directories. */
export function recordedRequest(info: RunInfo): Omit<RunRequest, 'scenario'> {
  const { members, clients, durationMs, bugs, etcd, load, inputPath, knobs = {} } = info.options;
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
    ...(info.modules && { modules: info.modules }),
  };
}

/**
 * The scenario of the trace at `path`. Throws UsageError unless `file` is the one that it was recorded with.
 */
export function recordedScenario(
  { scenario: name, options: { source } }: RunInfo,
  path: string,
  file: string | undefined,
): Pick<RunRequest, 'scenario' | 'source'> {
  if (source === undefined && findScenario(name) === undefined) return scenarioOfTest(name, path, file);
  if (source === undefined) {
    if (file === undefined) return { scenario: scenarioNamed(name) };
    throw new UsageError(`--scenario: ${path} was recorded with the built-in scenario ${name}.`);
  }
  const recorded = `${path} was recorded with the custom scenario ${name} in ${source.file} (crc32c ${source.crc32c})`;
  if (file === undefined) throw new UsageError(`${recorded}: name that file with --scenario FILE.`);
  const found = loadScenario(file);
  if (found.source.crc32c !== source.crc32c || found.scenario.name !== name) {
    throw new UsageError(
      `--scenario: ${recorded}, but ${file} holds ${found.scenario.name} with crc32c ${found.source.crc32c}.`,
    );
  }
  return { scenario: found.scenario, source };
}

/** `simTest` and `run()` get a scenario as an object, so their traces do not record a file to compare with. */
function scenarioOfTest(
  name: string,
  path: string,
  file: string | undefined,
): Pick<RunRequest, 'scenario' | 'source'> {
  const recorded = `${path} was recorded by a test, with its scenario ${name}`;
  if (file === undefined)
    throw new UsageError(
      `${recorded}. Run that test with the \`reproduce\` command that it printed, or name the test's file with --scenario FILE.`,
    );
  const { scenario, source } = loadScenario(file);
  // One of several tests has a longer name outside its runner.
  if (scenario.name !== name && !(namesTestFile(file) && scenario.name.startsWith(`${name}-`)))
    throw new UsageError(`--scenario: ${recorded}, but ${file} holds ${scenario.name}.`);
  return { scenario, source };
}
