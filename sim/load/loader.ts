/**
 * Turns whatever the user passes into a `LoadedScenario`, which is all that later steps see:
 *
 *     input                         each run gets       a worker thread loads
 *     'power-failure'               the same instance   it by name
 *     './lock.ts'                   a new instance      the file's bundle
 *     './lock.test.ts#NAME'         the same instance   the test file's bundle
 *     './server -- -run TestAdd'    the same instance   it by that address
 *     an object in a `simTest`      the same instance   the test's modules (test_modules.ts)
 *     an object passed to `run`     the same instance   nothing
 *
 * A `simTest` with the `file` option is loaded like that file. Whatever the input, each boot of a callback
 * program gets new modules: from the scenario's file, or else from the caller's (caller_programs.ts).
 *
 * A scenario is identified by its origin, never by its name. A user's scenario may have the name of a
 * built-in one.
 */
import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename, extname, resolve } from 'node:path';
import thread from 'node:process';
import { UsageError } from '../base/usage_error.ts';
import { directoryOfPattern, formatGoAddress, parseGoAddress } from '../runtimes/go/address.ts';
import { followLoads, type RecordedCalls, recordedCalls, recordImporter } from '../host/host_calls.ts';
import { hintFor } from '../base/near_name.ts';
import { withoutCombinations } from '../run/scenario/deployment.ts';
import { isBuiltIn, originOf, type ScenarioOrigin, withOrigin } from '../run/scenario/origin.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import type { AnyService } from '../run/scenario/service.ts';
import type { Fingerprint } from '../trace/fingerprint.ts';
import { goPackageTests } from '../workloads/tests/workload.ts';
import { slugOf } from '../report/format.ts';
import { baselineCacheOf, createBaselineCache } from './baseline_cache.ts';
import { programsOfBundle, programsOfCaller } from './caller_programs.ts';
import { completeScenario } from './complete_scenario.ts';
import { findProgramsFile, findScenarioFile } from './file_option.ts';
import { codeOfFile, TestedCode } from './fingerprint.ts';
import { splitParameters } from './parameters.ts';
import type { LibraryCall } from './library_calls.ts';
import { type Programs, type ProgramSource, sharedPrograms } from './program_bundle.ts';
import { fromSameSources, readSources } from './sources.ts';
import type { TestModules } from './test_modules.ts';
import {
  bundleTestFile,
  namesTestFile,
  ownFileHint,
  parseTestPath,
  selectTest,
  testsIn,
} from './test_file.ts';
import type { RunRequest } from '../run/run.ts';
import {
  evaluateBundledFile,
  evaluateFile,
  loadPrograms,
  scenarioExtensions,
  type ScenarioFile,
} from './scenario_file.ts';
import type { RunOverrides } from './run_overrides.ts';
import { type GivenVariable, recordedEnvOf, valuesOf } from './variables.ts';

/** A valid scenario with its defaults, which knows where it came from. */
export interface LoadedScenario extends CompleteScenario {
  readonly origin: ScenarioOrigin & {
    /**
     * Returns what another thread needs to load the same scenario. The first call may bundle a file. Throws
     * UsageError if that fails, or if the scenario exists only in this thread.
     */
    readonly reference: () => ScenarioReference;
    /** Takes the fingerprints of the scenario and its runs. */
    readonly code: TestedCode;
    /** Whether its file or its address sets `seedPrefix`. */
    readonly hasOwnSeedPrefix?: boolean;
    /** Whether its address names Go packages. */
    readonly isGoTest?: boolean;
    /** The values of `--env`, including the credentials. */
    readonly variables?: readonly GivenVariable[];
    /** See `ScenarioFile.parameters`. */
    readonly parameters?: object | undefined;
  };
}

/** A run of a loaded scenario. */
export interface LoadedRequest extends RunRequest {
  readonly scenario: LoadedScenario;
}

/** A scenario as plain data for `loadReference`, because functions cannot be sent to a thread. */
export interface ScenarioReference {
  /** The scenario as a command line names it: a built-in name, a path, or `FILE#TEST`. */
  readonly address: string;
  /** Absent for a built-in scenario. */
  readonly file?: BundledFile;
  /** The values of `--env`, if any. */
  readonly variables?: readonly GivenVariable[];
}

interface BundledFile {
  readonly bundle: string;
  /** Where the first thread boots its callback programs from. */
  readonly programs: ProgramSource;
  /** The results of the real calls that the first thread's load has made. */
  readonly calls: RecordedCalls;
  /** The fingerprint that the first thread took when it loaded the scenario. */
  readonly fingerprint: Fingerprint;
  /** Set if the first thread is a test runner's, which also runs the file's other tests. */
  readonly isInRunner?: true;
}

/**
 * The parts of detcd that an entry point supplies, so that loading depends on no particular scenario or
 * service.
 */
export interface LoaderOptions {
  /** The scenarios that can be loaded by name (default: none). */
  readonly builtIn?: readonly CompleteScenario[];
  /** Adds what works only in Node, such as upstream etcd, to each service of a scenario. */
  readonly extendService: (service: AnyService) => AnyService;
}

/** Whether `name` is a file path rather than the name of a built-in scenario. */
export function namesFile(name: string): boolean {
  return /[\\/]/.test(name) || scenarioExtensions.includes(extname(parseTestPath(name).file));
}

/** Whether an address names a directory, which can only be one of Go packages. */
function namesDirectory(address: string): boolean {
  const directory = directoryOfPattern(parseGoAddress(address).pattern);
  return directory !== address || (existsSync(directory) && statSync(directory).isDirectory());
}

function loaded(scenario: CompleteScenario, origin: LoadedScenario['origin']): LoadedScenario {
  return withOrigin(scenario, {
    baselines: createBaselineCache(),
    ...origin,
    fingerprintOfRun: (world: object) => origin.code.ofRun(world),
  });
}

/** The kinds of service and of workload that run a user's program. */
const programKinds: ReadonlySet<string> = new Set(['callback', 'node', 'go', 'tests']);

/** Returns the scenario with these variables in its `env`. Throws UsageError if it has no program. */
export function withVariables(
  scenario: LoadedScenario,
  variables: readonly GivenVariable[] = [],
): LoadedScenario {
  if (variables.length === 0) return scenario;
  const { origin, machines, workload } = scenario;
  const kinds = withoutCombinations(machines).map(({ kind }) => kind);
  if (typeof workload === 'object') kinds.push(workload.runtime);
  if (!kinds.some((kind) => programKinds.has(kind)))
    throw new UsageError(`--env: ${scenario.name} runs no program of yours. Remove the flag.`);
  const values = valuesOf(variables);
  const extend = (each: CompleteScenario): CompleteScenario => ({ ...each, env: { ...each.env, ...values } });
  const { reload } = origin;
  const env = recordedEnvOf(variables);
  return loaded(extend(scenario), {
    ...origin,
    ...(reload && { reload: () => extend(reload()) }),
    env,
    variables,
    baselines: createBaselineCache(),
    reference: () => ({ ...origin.reference(), variables }),
    // The fingerprint has the recorded form, because the hash of a weak password would reveal it.
    code: origin.code.withOptions(env),
  });
}

/** Loads scenarios. Its methods throw UsageError, naming the file and the field, if a scenario is invalid. */
export class ScenarioLoader {
  private readonly options: Required<LoaderOptions>;

  constructor(options: LoaderOptions) {
    this.options = { builtIn: [], ...options };
    // An entry point creates its loader while the user's modules import it.
    recordImporter();
  }

  /** Whether `name` is that of a built-in scenario. */
  hasBuiltIn(name: string): boolean {
    return this.options.builtIn.some((each) => each.name === name);
  }

  /**
   * Loads a built-in scenario by its name, the default export of a file, a `simTest` as `FILE[#NAME]`, or the
   * tests of Go packages.
   */
  load(address: string): LoadedScenario {
    if (!this.hasBuiltIn(address) && namesDirectory(address)) return this.fromGoPackages(address);
    if (!namesFile(address)) return this.fromBuiltIn(this.builtInNamed(address));
    if (!namesTestFile(address)) return this.fromFile(address, evaluateFile(address));
    const sources = readSources(parseTestPath(address).file);
    return this.fromTestFile(address, {
      sources,
      bundle: fromSameSources(sources, () => bundleTestFile(address)),
    });
  }

  /** Loads what a function of the library has been given: an address, or a scenario as an object. */
  loadArgument(given: unknown, call: LibraryCall): LoadedScenario {
    if (typeof given === 'string') return this.load(given);
    const scenario = this.loadObject(given, call.file);
    if (isBuiltIn(given)) return scenario;
    return loaded(scenario, { ...scenario.origin, ...programsOfCaller(call, scenario).origin });
  }

  /**
   * Loads a scenario that `file` has passed as an object. `test` is its `simTest`, if any, with the address
   * `FILE#NAME`, and its callback programs.
   */
  loadObject(
    given: unknown,
    file: string,
    test?: {
      readonly address: string;
      readonly modules: TestModules;
      readonly programs?: Programs | undefined;
    },
  ): LoadedScenario {
    const scenario = completeScenario(given, file);
    if (isBuiltIn(given)) return this.fromBuiltIn(given);
    const { sources = readSources(file), entries }: Partial<TestModules> = test?.modules ?? {};
    const code = codeOfFile(file, { sources, scenario, entries });
    const calls = recordedCalls();
    let known: ScenarioReference | undefined;
    const reference = (): ScenarioReference => {
      if (test === undefined)
        throw new UsageError(`${file}: another thread cannot load a scenario that was passed as an object.`);
      const { address, modules, programs: { source: programs } = sharedPrograms() } = test;
      const { fingerprint } = code;
      return (known ??= {
        address,
        file: { bundle: modules.bundle(), programs, calls, fingerprint, isInRunner: true },
      });
    };
    return loaded(this.extended(scenario), {
      source: { file: basename(file) },
      address: test?.address ?? file,
      baselines: baselineCacheOf(given as object),
      ...test?.programs?.origin,
      reference,
      code,
    });
  }

  /** Loads the scenario that another thread has loaded. */
  loadReference({ address, file, variables }: ScenarioReference): LoadedScenario {
    if (file === undefined) return withVariables(this.load(address), variables);
    followLoads(file.calls);
    const scenario = namesTestFile(address)
      ? this.fromTestFile(address, file)
      : this.fromFile(
          address,
          evaluateBundledFile(address, file.bundle, file.programs.bundle),
          file.fingerprint,
        );
    return withVariables(scenario, variables);
  }

  private builtInNamed(name: string): CompleteScenario {
    const { builtIn } = this.options;
    const scenario = builtIn.find((each) => each.name === name);
    if (scenario !== undefined) return scenario;
    const names = builtIn.map((each) => each.name);
    const files = scenarioExtensions.map((extension) => `./${name}${extension}`).filter(existsSync);
    const hint = hintFor(name, files.length > 0 ? files : names, '`detcd list` shows all of them.');
    throw new UsageError(`there is no scenario "${name}". ${hint}`);
  }

  private fromBuiltIn(scenario: CompleteScenario): LoadedScenario {
    const reload = originOf(scenario)?.reload;
    return loaded(this.extended(scenario), {
      ...(reload && { reload: () => this.extended(reload()) }),
      reference: () => ({ address: scenario.name }),
      code: new TestedCode(thread.cwd()),
    });
  }

  private fromGoPackages(address: string): LoadedScenario {
    const { pattern, goArgs } = parseGoAddress(address);
    const workload = goPackageTests({ pattern, goArgs });
    const directory = realpathSync(directoryOfPattern(pattern));
    const file = basename(directory) + pattern.slice(directoryOfPattern(pattern).length);
    const scenario = {
      ...completeScenario({ workload }, pattern),
      name: slugOf(basename(directory)),
      description: `The Go tests of ${file}${goArgs.length > 0 ? `, with ${goArgs.join(' ')}` : ''}`,
      // The run lasts until its tests have ended.
      durationMs: 500,
    };
    return loaded(scenario, {
      source: { file: formatGoAddress({ pattern: file, goArgs }) },
      address,
      isGoTest: true,
      reference: () => ({ address }),
      code: new TestedCode(directory, { scenario, sources: [] }),
    });
  }

  private fromFile(
    address: string,
    { scenario, sources, reload, programs, bundle, parameters }: ScenarioFile,
    entries?: Fingerprint,
  ): LoadedScenario {
    const { file, query } = splitParameters(address);
    const code = codeOfFile(file, { sources, scenario, entries });
    const seedPrefix = new URLSearchParams(query).get('seedPrefix') ?? scenario.seedPrefix;
    // Each choice of parameters has its own name, but all draw the same random numbers.
    const prepare = (each: CompleteScenario): CompleteScenario =>
      this.extended({
        ...each,
        ...(query !== '' && {
          name: `${each.name}-${slugOf(query)}`,
          seedPrefix: seedPrefix ?? each.name,
        }),
      });
    return loaded(prepare(scenario), {
      source: { file: basename(file) + address.slice(file.length) },
      address,
      parameters,
      hasOwnSeedPrefix: Boolean(seedPrefix),
      reload: () => prepare(reload()),
      ...programs.origin,
      reference: () => ({
        address,
        file: {
          bundle: bundle(),
          programs: programs.source,
          calls: recordedCalls(),
          fingerprint: code.fingerprint,
        },
      }),
      code,
    });
  }

  /**
   * Unless a test has the `file` option, its scenario is not reloaded, because it is not in the test runner
   * either.
   */
  private fromTestFile(
    address: string,
    {
      bundle,
      sources = [],
      fingerprint,
      isInRunner,
      programs: known,
    }: Partial<BundledFile & Pick<TestModules, 'sources'>> & Pick<BundledFile, 'bundle'>,
  ): LoadedScenario {
    const tests = testsIn(address, bundle);
    const test = selectTest(address, tests);
    if (isInRunner === true && test.follows !== undefined)
      throw new UsageError(
        `the test "${test.follows}" changes a variable that the scenario may read, and only its runner can execute it. ${ownFileHint}`,
      );
    const [testPath, named] = [parseTestPath(address).file, test.options['file']];
    const path = typeof named === 'string' ? findScenarioFile(named, testPath) : testPath;
    const file = typeof named === 'string' ? evaluateFile(path) : undefined;
    const programsFile = test.options['programs'];
    const scenario = file?.scenario ?? completeScenario(test.scenario, testPath);
    const target = `${resolve(testPath)}#${test.fullName}`;
    const ownPrograms = (): Programs => {
      if (known === undefined) return programsOfCaller(target, scenario, sources);
      return known.bundle === undefined
        ? sharedPrograms(known.problem)
        : programsOfBundle(target, known.bundle);
    };
    const programs =
      typeof programsFile === 'string'
        ? loadPrograms(findProgramsFile(programsFile, testPath))
        : (file?.programs ?? ownPrograms());
    const code = codeOfFile(path, { sources: file?.sources ?? sources, scenario, entries: fingerprint });
    // The tests of a file usually share a default name, but a swarm tells its scenarios apart by name.
    const slug = slugOf(test.fullName);
    const number = tests.filter(({ fullName }) => slugOf(fullName) === slug).indexOf(test) + 1;
    const suffix = `-${slug}${number > 1 ? `-${number}` : ''}`;
    const { knownFailures } = test.options as RunOverrides;
    const prepare = (each: CompleteScenario): CompleteScenario =>
      this.extended({
        ...each,
        ...(tests.length > 1 && { name: each.name + suffix, seedPrefix: each.seedPrefix ?? each.name }),
        ...(knownFailures && { knownFailures: [...(each.knownFailures ?? []), ...knownFailures] }),
      });
    return loaded(prepare(scenario), {
      // The test runner records the same source.
      source: { file: basename(path) },
      address,
      ...(file && { reload: () => prepare(file.reload()) }),
      ...programs.origin,
      reference: () => ({
        address,
        file: { bundle, programs: programs.source, calls: recordedCalls(), fingerprint: code.fingerprint },
      }),
      code,
    });
  }

  private extended(scenario: CompleteScenario): CompleteScenario {
    const machines = Object.entries(scenario.machines).map(([name, each]) => [
      name,
      this.options.extendService(each),
    ]);
    return { ...scenario, machines: Object.fromEntries(machines) };
  }
}
