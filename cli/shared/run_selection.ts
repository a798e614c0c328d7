/**
 * Turns a command's arguments into a `RunRequest`. The user names either a scenario, with flags such as
 * `--seed`, or a trace, whose header already has those parameters.
 */
import { existsSync } from 'node:fs';
import { extname } from 'node:path';
import { type LoadedRequest, ScenarioLoader, withVariables } from '../../sim/load/loader.ts';
import { checkRunsOnUpstream } from '../../sim/services/etcd/service.ts';
import { builtInScenarios } from '../../scenarios/catalogue.ts';
import { formatGoAddress, parseGoAddress } from '../../sim/runtimes/go/address.ts';
import { isGoPattern } from '../../sim/runtimes/go/test_suite.ts';
import { HostPaths } from '../../sim/host/host_paths.ts';
import { hintFor } from '../../sim/base/near_name.ts';
import { withoutCombinations } from '../../sim/run/scenario/deployment.ts';
import { knownIssues } from '../../sim/services/etcd/upstream/known_issues.ts';
import { buildEtcd } from '../../sim/services/etcd/upstream/versions.ts';
import { withUpstream } from '../../sim/services/etcd/upstream/service.ts';
import { scenarioExtensions } from '../../sim/load/scenario_file.ts';
import { importsFor } from '../data_directory/import_directory.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import type { CommandPaths } from '../../sim/report/command_lines.ts';
import { enabledTests, namesTestFile, parseTestPath, selectTest, testsIn } from '../../sim/load/test_file.ts';
import type { DeclaredTest } from '../../sim/load/test_collection.ts';
import { printError } from '../../core/host/printing.ts';
import { recordedRequest, recordedScenario } from '../../sim/load/recorded_run.ts';
import { overridesSchema, type RunOverrides } from '../../sim/load/run_overrides.ts';
import type { CompleteScenario } from '../../sim/run/scenario/scenario.ts';
import { bugNamed } from './bug_names.ts';
import { runFlagNames, type RunFlags, type TraceFlags } from './flags.ts';
import { readRun, type SavedRun } from './saved_run.ts';
import { variablesToRepeat } from '../../sim/load/variables.ts';

/** Loads the scenarios that commands name. */
export const loader = new ScenarioLoader({ builtIn: builtInScenarios, extendService: withUpstream });

interface RunChoice extends RunOverrides {
  readonly seed: string;
  readonly bugs: readonly string[];
}

/**
 * Converts flags to a run's parameters. Throws UsageError for a flag that does not apply to the scenarios.
 */
export function runChoice(
  { seed = 1, members, clients, duration, bug = [], etcd, knownFailures }: RunFlags,
  ...scenarios: CompleteScenario[]
): RunChoice {
  const known = scenarios.flatMap(({ machines }) => Object.values(machines).flatMap(({ bugs = [] }) => bugs));
  const bugs = bug.map((name) =>
    etcd !== undefined || known.includes(name) ? name : bugNamed(name, '--bug').id,
  );
  const unknown = bugs.find((name) => !known.includes(name));
  if (unknown !== undefined && etcd !== undefined) {
    const ids = knownIssues.map(({ id }) => id);
    throw new UsageError(
      `--bug: upstream etcd has no known issue "${unknown}". ${hintFor(unknown, ids, `Known: ${ids.join(', ')}.`)}`,
    );
  }
  if (unknown !== undefined)
    throw new UsageError(`--bug: ${unknown} needs a scenario that has etcd() among its machines.`);
  if (etcd !== undefined) for (const scenario of scenarios) checkRunsOnUpstream(scenario);
  return {
    ...(etcd !== undefined && { etcd }),
    ...(knownFailures && { knownFailures: knownFailures.entries }),
    seed: String(seed),
    bugs,
    ...(members !== undefined && { members }),
    ...(clients !== undefined && { clients }),
    ...(duration !== undefined && { durationMs: duration }),
  };
}

/** Returns the address of a scenario with the flags of `go test`, if there are any. Throws UsageError. */
export function withGoArgs<Name extends string | undefined>(name: Name, { goArgs }: RunFlags): Name | string {
  if (goArgs === undefined) return name;
  if (name === undefined || !namesGoPackages(name))
    throw new UsageError(
      `the flags after \`--\` are those of go test, so they need the directory of a Go package${name === undefined ? '' : `, and ${name} is none`}.`,
    );
  return formatGoAddress({ pattern: name, goArgs });
}

function namesGoPackages(name: string): boolean {
  const { pattern } = parseGoAddress(name);
  return isGoPattern(new HostPaths(pattern, undefined), pattern);
}

/**
 * Returns the request for one run of a scenario, with the seed and other options from the flags. `name` is a
 * built-in scenario's name or the path of a scenario file.
 */
export function scenarioRequest(name: string, flags: RunFlags): LoadedRequest {
  const scenario = withVariables(loader.load(name), flags.env);
  if (!runFlagNames.some((flag) => flag !== 'seed' && flag in flags)) warnOfIgnoredOption(name);
  return { scenario, ...runChoice(flags, scenario) };
}

/**
 * Replaces each test file among a command's arguments with its `simTest`s. It leaves out those that its
 * runner would skip, or that would not test the same in a swarm, and lists them on stderr. Throws UsageError
 * if that leaves none of a file.
 */
export function withAllTests(names: readonly string[]): string[] {
  return names.flatMap((name) => {
    if (!namesTestFile(name)) return [name];
    if (parseTestPath(name).test !== undefined) return (warnOfIgnoredOption(name), [name]);
    const tests = testsIn(name);
    if (tests.length === 0) return [name];
    const enabled = enabledTests(tests);
    const reasonToSkip = (test: DeclaredTest): string | undefined => {
      if (test.modifier === 'skip') return 'it has `.skip`';
      if (!enabled.includes(test)) return 'another test has `.only`';
      const option = specialOptionOf(test);
      return option && `it has \`${option}\``;
    };
    const kept = tests.filter((test) => {
      const reason = reasonToSkip(test);
      if (reason !== undefined) printError(`skipped, because ${reason}: ${name}#${test.fullName}\n`);
      return reason === undefined;
    });
    if (kept.length === 0)
      throw new UsageError(`${name}: every test was skipped. To run one anyway, name it as FILE#TEST.`);
    return tests.length === 1 ? [name] : kept.map(({ fullName }) => `${name}#${fullName}`);
  });
}

function warnOfIgnoredOption(name: string): void {
  const option = namesTestFile(name) ? specialOptionOf(selectTest(name, testsIn(name))) : undefined;
  if (option !== undefined && option !== 'finds')
    printError(`warning: ${name}: the test's \`${option}\` option does not apply here. Only flags do.\n`);
}

/** Returns an option of a test that changes its runs or its verdict, and is not part of its scenario. */
function specialOptionOf({ options, scenario }: DeclaredTest): string | undefined {
  return [...Object.keys(overridesSchema.shape), 'finds'].find(
    // The loader adds a test's known failures to its scenario.
    (key) =>
      key !== 'knownFailures' &&
      (options[key] ?? false) !== false &&
      options[key] !== Reflect.get(scenario, key),
  );
}

/** A run that is ready to be simulated. */
export interface SelectedRun {
  readonly request: LoadedRequest;
  /** The scenario's file and the data directories, for the reproduce command. */
  readonly paths: CommandPaths;
  /** Set if the run comes from a trace. */
  readonly recorded?: RunInfo;
}

/** Returns the run that `name` (a scenario, or as for `readRun`) and the flags select. Throws UsageError. */
export function resolveRun(name: string | undefined, flags: RunFlags & TraceFlags): SelectedRun {
  if (name === undefined || namesTrace(name)) {
    const fixed = flags.knownFailures
      ? 'known-failures'
      : runFlagNames.find((flag) => flag !== 'etcd' && flag in flags);
    if (fixed === undefined) return loadRecording(readRun(name), flags);
    throw new UsageError(
      `--${fixed}: ${name ?? 'the last failure'} is a trace, which already fixes the run's parameters. Remove the flag.`,
    );
  }
  const given = ['import', 'scenario'].find((flag) => flag in flags);
  if (given !== undefined)
    throw new UsageError(`--${given} applies only to a trace, but ${name} is a scenario. Remove the flag.`);
  return { request: scenarioRequest(name, flags), paths: loader.hasBuiltIn(name) ? {} : { scenario: name } };
}

function namesTrace(name: string): boolean {
  if (namesGoPackages(name)) return false;
  if (loader.hasBuiltIn(name) || scenarioExtensions.includes(extname(parseTestPath(name).file))) return false;
  return /[\\/]|\.detcd$/.test(name) || existsSync(name);
}

/** Loads the scenario and the data directories that a saved run needs for a replay. Throws UsageError. */
export function loadRecording(saved: SavedRun, flags: TraceFlags): SelectedRun {
  const { path } = saved;
  const { info } = saved.file;
  const imports = importsFor(path, info.options, flags.import);
  const paths = { scenario: flags.scenario ?? saved.scenario, imported: flags.import };
  const recordedEnv = { env: info.options.env, isTrusted: saved.scenario !== undefined };
  const request = {
    ...recordedRequest(info, flags.etcd),
    scenario: withVariables(
      recordedScenario(loader, info, path, paths.scenario),
      variablesToRepeat(path, recordedEnv, flags.env),
    ),
    ...(imports.length === 0 ? {} : { imported: imports.map(({ directory }) => directory) }),
  };
  return { request, paths, recorded: info };
}

/** Builds the programs that runs of these scenarios need, unless they are cached. Throws UsageError. */
export function prepareRuns(scenarios: readonly CompleteScenario[], etcd: string | undefined): void {
  if (etcd !== undefined) buildEtcd(etcd);
  for (const { machines, workload } of scenarios) {
    for (const service of withoutCombinations(machines))
      service.prepare?.(etcd === undefined ? {} : { etcd });
    if (typeof workload === 'object') workload.prepare?.();
  }
}
