/**
 * Fresh callback programs for a scenario that was passed as an object. Its closures cannot be copied, so each
 * boot evaluates the code that has made it, from a sealed bundle of the caller's file:
 *
 *     passed to            a boot evaluates
 *     `simTest`            the test file, and the hooks that run before that test
 *     `run` in a script    the script, up to that call
 *     `run` in a test      the test file, the hooks, and that test's body up to that call
 *
 * That declares no test and simulates nothing (test_collection.ts, library_calls.ts), and it changes no real
 * file (host/host_calls.ts). Such code may need its runner, a timer or the network. So it is first tried on a
 * machine of its own. If that fails, the machines get the given function, and the run says why.
 */
import { relative } from 'node:path';
import { messageOfError } from '../base/message.ts';
import { UsageError } from '../base/usage_error.ts';
import { findChanged, type HostInput } from '../host/inputs.ts';
import type { Scenario } from '../run/scenario/scenario.ts';
import { currentLoop, type EventLoop } from '../runtimes/callback/event_loop.ts';
import type { ShellView } from '../runtimes/callback/modules/top_level.ts';
import { type LibraryCall, placeOfCall, setBootCollector } from './library_calls.ts';
import {
  type EvaluateBundle,
  hasCallbackPrograms,
  importBundle,
  type Programs,
  programsFrom,
  requireBundle,
  sharedPrograms,
} from './program_bundle.ts';
import { programHost } from './program_modules.ts';
import { readBundle, writeBundle } from './scenario_bundle.ts';
import { checkSharedVariables } from './shared_variables.ts';
import { fromSameSources, importsOwnFile, readSources } from './sources.ts';
import { inert, TestCollection, type TestInSuite } from './test_collection.ts';
import { findTest, parseTestPath } from './test_file.ts';
import { findFlagObstacle } from './test_modules.ts';
import { type Trial, tryBoot } from './trial_boot.ts';
import { findVitestObstacle, runningVitestTest } from './vitest_modules.ts';

/** The receiver of the scenario: the address of a `simTest`, or a call of the library. */
type Target = string | LibraryCall;

/** Thrown through the caller's code, to stop it at the wanted call. */
class Reached extends Error {}

/** One boot's evaluation of the caller's code. It runs during that boot's first turn. */
class CallerEvaluation {
  private readonly collection = new TestCollection();
  private readonly loop = currentLoop() as EventLoop;
  private readonly target: Target;
  private readonly earlier: (() => unknown)[];
  /** Whether to make sure that the code is the same as in the test runner, which takes time. */
  private readonly isTrial: boolean;
  private scenario: unknown;
  private problem: UsageError | undefined;
  private isEvaluating = true;

  constructor(target: Target, isTrial: boolean) {
    [this.target, this.isTrial] = [target, isTrial];
    this.earlier = typeof target === 'string' ? [] : target.earlier().reverse();
  }

  /** Returns the new instance of the scenario. Throws if the code does not lead to it. */
  run(evaluate: EvaluateBundle): Scenario {
    const { collection, target } = this;
    setBootCollector({ collect: collection.collect, onCall: (...args) => this.onCall(...args) });
    const runner = { ...collection.runner, muted: this.muted };
    this.step(() => evaluate(programHost, runner));
    this.step(() => collection.finish());
    if (typeof target === 'string') {
      const test = findTest(target, collection.simTests);
      this.setUp(test);
      this.scenario = test.scenario;
    } else if (target.test !== undefined && this.scenario === undefined) {
      const test = findTest(`${target.entry}#${target.test}`, collection.ordinaryTests);
      this.setUp(test);
      this.step(() => test.body(...(test.row ?? [{ expect: inert }])));
    }
    this.isEvaluating = this.loop.isMuted = false;
    if (this.problem !== undefined) throw this.problem;
    if (collection.mock !== undefined)
      throw new UsageError(`it uses \`${collection.mock}\`, which only its test runner can execute`);
    if (this.scenario === undefined) throw new UsageError('its code did not make the same call again');
    return this.scenario as Scenario;
  }

  private setUp(test: TestInSuite): void {
    const follows = this.isTrial ? test.follows : undefined;
    if (follows !== undefined)
      throw new UsageError(`the test "${follows}" changes a variable that the program may read`);
    for (const hook of test.setup) this.step(() => hook({ expect: inert }));
  }

  /** Runs a part of the code with its promises, unless the wanted call has been made. */
  private step(work: () => unknown): void {
    if (this.scenario !== undefined) return;
    let outcome: { readonly error?: unknown } | undefined;
    new Promise((resolve) => resolve(work())).then(
      () => (outcome = {}),
      (error: unknown) => (outcome = { error }),
    );
    this.loop.drain();
    if (this.scenario !== undefined) return;
    if (outcome === undefined) throw new UsageError('its code waits for a timer or for I/O');
    if ('error' in outcome) throw outcome.error;
  }

  private onCall(called: (...args: never[]) => unknown, scenario: unknown, isAsync: boolean): unknown {
    const { target } = this;
    if (typeof target === 'string') return inert;
    const repeat = this.earlier.pop();
    // The caller's output about its earlier runs must not change this one.
    this.loop.isMuted = true;
    if (repeat !== undefined) return repeat();
    const place = this.scenario === undefined && this.isTrial ? placeOfCall(called) : target.place;
    if (place !== target.place)
      this.problem = new UsageError(`its code led to the call at ${place}, and not at ${target.place}`);
    this.scenario ??= scenario;
    // A rejection that nothing awaits would be a crash.
    if (isAsync) return new Promise(() => undefined);
    throw new Reached('detcd has the scenario');
  }

  /** An assertion must not count twice, or write a snapshot. The program's own assertions are real. */
  private readonly muted = (expect: unknown): unknown =>
    typeof expect === 'function'
      ? new Proxy(expect, {
          apply: (real, self, args) => Reflect.apply(this.isEvaluating ? inert : real, self, args),
          get: (real, key) => Reflect.get(this.isEvaluating && key !== 'getState' ? inert : real, key),
        })
      : expect;
}

const entryOf = (target: Target): string =>
  typeof target === 'string' ? parseTestPath(target).file : target.entry;

/** By the caller's file: the path of its bundle. A loop may call `run` many times. */
const bundles = new Map<string, { readonly sources: readonly HostInput[]; readonly path: string }>();

function bundleCaller(target: Target, loaded?: readonly HostInput[]): string {
  const file = entryOf(target);
  if (typeof target !== 'string' && target.obstacle !== undefined) throw new UsageError(target.obstacle);
  const known = bundles.get(file);
  if (known !== undefined && findChanged(known.sources) === undefined) return known.path;
  const sources = loaded ?? readSources(file);
  if (importsOwnFile(sources)) throw new UsageError('it imports detcd by a path');
  const obstacle = runningVitestTest() === undefined ? findFlagObstacle(file) : findVitestObstacle(file);
  if (obstacle !== undefined) throw new UsageError(obstacle);
  const path = fromSameSources(sources, () => writeBundle(relative('.', file), file, 'caller'));
  bundles.set(file, { sources, path });
  return path;
}

/** Returns the programs of a `simTest` from the bundle that another thread has tried. */
export function programsOfBundle(target: Target, path: string, view?: ShellView): Programs {
  const scenarioIn = (evaluate: EvaluateBundle) => new CallerEvaluation(target, false).run(evaluate);
  return programsFrom(entryOf(target), path, scenarioIn, view);
}

/** Throws UsageError only if the scenario is wrong. */
function tryBundle(target: Target, findBundle: () => string, env: Scenario['env']): Programs {
  let path: string;
  let trial: Trial;
  try {
    path = findBundle();
    const evaluate = requireBundle(path);
    trial = tryBoot(entryOf(target), () => new CallerEvaluation(target, true).run(evaluate), env);
  } catch (error) {
    const [problem] = messageOfError(error)
      .message.replace(/:\n/, ': ')
      .split(/\. |\.?(?:\n|$)/);
    return sharedPrograms(`detcd cannot evaluate ${relative('.', entryOf(target))} again: ${problem}`);
  }
  checkSharedVariables(relative('.', entryOf(target)), readBundle(path), trial.scenario);
  return programsOfBundle(target, path, trial.view);
}

/**
 * Returns the programs of the scenario `given`. `sources` are the caller's files as they were loaded
 * (default: as they are now). Throws UsageError if a property reads a variable that a program changes.
 */
export function programsOfCaller(target: Target, given: Scenario, sources?: readonly HostInput[]): Programs {
  if (!hasCallbackPrograms(given)) return sharedPrograms();
  return tryBundle(target, () => bundleCaller(target, sources), given.env);
}

/** Like `programsOfCaller`, for Jest, whose `require` cannot load ES modules. */
export async function importProgramsOfCaller(
  ...args: Parameters<typeof programsOfCaller>
): Promise<Programs> {
  const [target, given, sources] = args;
  try {
    if (hasCallbackPrograms(given)) await importBundle(bundleCaller(target, sources));
  } catch {
    // The next call meets the same error, and makes it the reason.
  }
  return programsOfCaller(...args);
}
