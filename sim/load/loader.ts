/**
 * Turns whatever the user passes into a `LoadedScenario`, which is all that later steps see:
 *
 *     input                         recorded in a trace    each run gets       a worker thread loads
 *     'power-failure'               nothing                the same instance   it by name
 *     './lock.ts'                   file and checksum      a new instance      the file's bundle
 *     './lock.test.ts#NAME'         file and checksum      the same instance   the test file's bundle
 *     an object in a `simTest`      the test's file        the same instance   the test file's bundle
 *     an object passed to `run`     the caller's file      the same instance   nothing
 *
 * A `simTest` with the `file` option is loaded like that file.
 *
 * A scenario is identified by its origin, never by its name. A user's scenario may have the name of a
 * built-in one.
 */
import { basename, extname } from 'node:path';
import { UsageError } from '../base/usage_error.ts';
import { hintFor } from '../base/near_name.ts';
import { isBuiltIn, type ScenarioOrigin, withOrigin } from '../run/scenario/origin.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import type { AnyService } from '../run/scenario/service.ts';
import type { ScenarioSource } from '../trace/run_info.ts';
import { slugOf } from '../report/format.ts';
import { completeScenario } from './complete_scenario.ts';
import { findScenarioFile } from './file_option.ts';
import { bundleTestFile, namesTestFile, parseTestPath, selectTest, testsIn } from './test_file.ts';
import type { RunRequest } from '../run/run.ts';
import {
  evaluateBundledFile,
  evaluateFile,
  scenarioExtensions,
  type ScenarioFile,
  sourceOf,
} from './scenario_file.ts';
import type { RunOverrides } from './run_overrides.ts';

/** A valid scenario with its defaults, which knows where it came from. */
export interface LoadedScenario extends CompleteScenario {
  readonly origin: ScenarioOrigin & {
    /**
     * Returns what another thread needs to load the same scenario. The first call may bundle a file. Throws
     * UsageError if that fails, or if the scenario exists only in this thread.
     */
    readonly reference: () => ScenarioReference;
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
  readonly file?: { readonly source: Required<ScenarioSource>; readonly bundle: string };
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

/** Loads scenarios. Its methods throw UsageError, naming the file and the field, if a scenario is invalid. */
export class ScenarioLoader {
  private readonly options: Required<LoaderOptions>;

  constructor(options: LoaderOptions) {
    this.options = { builtIn: [], ...options };
  }

  /** Whether `name` is that of a built-in scenario. */
  hasBuiltIn(name: string): boolean {
    return this.options.builtIn.some((each) => each.name === name);
  }

  /** Loads a built-in scenario by its name, the default export of a file, or a `simTest` as `FILE[#NAME]`. */
  load(address: string): LoadedScenario {
    if (!namesFile(address)) return this.fromBuiltIn(this.builtInNamed(address));
    if (!namesTestFile(address)) return this.fromFile(address, evaluateFile(address));
    return this.fromTestFile(address, sourceOf(parseTestPath(address).file), bundleTestFile(address));
  }

  /**
   * Loads a scenario that `file` has passed as an object. `testAddress` is its `simTest` as `FILE#NAME`, if
   * any.
   */
  loadObject(given: unknown, file: string, testAddress?: string): LoadedScenario {
    const scenario = completeScenario(given, file);
    if (isBuiltIn(given)) return this.fromBuiltIn(given);
    let known: ScenarioReference | undefined;
    const reference = (): ScenarioReference => {
      if (testAddress === undefined)
        throw new UsageError(`${file}: another thread cannot load a scenario that was passed as an object.`);
      const source = sourceOf(parseTestPath(testAddress).file);
      return (known ??= { address: testAddress, file: { source, bundle: bundleTestFile(testAddress) } });
    };
    return withOrigin(this.extended(scenario), { source: { file: basename(file) }, reference });
  }

  /** Loads the scenario that another thread has loaded. */
  loadReference({ address, file }: ScenarioReference): LoadedScenario {
    if (file === undefined) return this.load(address);
    return namesTestFile(address)
      ? this.fromTestFile(address, file.source, file.bundle)
      : this.fromFile(address, evaluateBundledFile(address, file.source, file.bundle));
  }

  private builtInNamed(name: string): CompleteScenario {
    const { builtIn } = this.options;
    const scenario = builtIn.find((each) => each.name === name);
    if (scenario !== undefined) return scenario;
    const names = builtIn.map((each) => each.name);
    throw new UsageError(
      `there is no scenario "${name}". ${hintFor(name, names, '`detcd list` shows all of them.')}`,
    );
  }

  private fromBuiltIn(scenario: CompleteScenario): LoadedScenario {
    return withOrigin<CompleteScenario, LoadedScenario['origin']>(this.extended(scenario), {
      reference: () => ({ address: scenario.name }),
    });
  }

  private fromFile(address: string, { scenario, source, reload, bundle }: ScenarioFile): LoadedScenario {
    return withOrigin(this.extended(scenario), {
      source,
      reload: () => this.extended(reload()),
      reference: () => ({ address, file: { source, bundle: bundle() } }),
    });
  }

  /**
   * Unless a test has the `file` option, its scenario is not reloaded, because it is not in the test runner
   * either.
   */
  private fromTestFile(address: string, source: Required<ScenarioSource>, bundle: string): LoadedScenario {
    const tests = testsIn(address, bundle);
    const test = selectTest(address, tests);
    const [testPath, named] = [parseTestPath(address).file, test.options['file']];
    const file = typeof named === 'string' ? evaluateFile(findScenarioFile(named, testPath)) : undefined;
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
    return withOrigin(prepare(file?.scenario ?? completeScenario(test.scenario, testPath)), {
      // The test runner records the same source.
      source: file?.source ?? source,
      ...(file && { reload: () => prepare(file.reload()) }),
      reference: () => ({ address, file: { source, bundle } }),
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
