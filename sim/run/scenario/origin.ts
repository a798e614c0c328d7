/**
 * A scenario's origin: the file that it came from, and how to evaluate that file again.
 *
 * Each boot of a callback program gets a new instance of the scenario's modules, whose variables then behave
 * like a process's memory. A scenario from a file also gets one for each run. One that was passed as an
 * object keeps its other closures, so sim/pool detects state that leaks through them.
 *
 * The origin is a property that is not enumerable. A modified copy such as `{ ...scenario, clients: 1 }`
 * therefore has none: it is no longer built in, and a reload cannot undo its changes.
 */
import type { Fingerprint } from '../../trace/fingerprint.ts';
import type { RecordedEnv } from '../../trace/recorded_env.ts';
import type { ScenarioSource } from '../../trace/run_info.ts';
import type { CompleteScenario } from './scenario.ts';
import type { Sharing } from './service.ts';

/** The part of a scenario's origin that the runner uses. sim/load/loader.ts adds the rest. */
export interface ScenarioOrigin extends ProgramOrigin {
  /** The file that a trace records. Absent if the scenario is built in. */
  readonly source?: ScenarioSource;
  /** The file or `FILE#TEST` by which a command loads it. Absent if it is built in. */
  readonly address?: string;
  /** See `RunOptions.env`. */
  readonly env?: RecordedEnv;
  /** Returns an instance whose modules no run has used. Absent if the scenario cannot be evaluated again. */
  readonly reload?: () => CompleteScenario;
  /** Returns `RunInfo.fingerprint` for the finished run that had this world. */
  readonly fingerprintOfRun?: (world: object) => Fingerprint;
  /** @internal */
  readonly baselines?: BaselineCache;
}

/** Where the boots of a scenario's callback programs get their functions. */
export interface ProgramOrigin {
  /**
   * Returns the machines for one boot, from new instances of the modules and their packages, with `async`
   * compiled. Without it, a boot gets those of `reload`, as in a browser.
   * @internal
   */
  readonly reloadMachines?: (() => CompleteScenario['machines']) | undefined;
  /**
   * Returns a version of `reloadMachines` whose conditions report to `World.conditionProbe`.
   * @internal
   */
  readonly probeMachines?: (() => () => CompleteScenario['machines']) | undefined;
  /** @internal */
  readonly sharing?: Sharing | undefined;
}

/**
 * Keeps the results of a scenario's runs without faults.
 * @internal
 */
export interface BaselineCache {
  /**
   * `simulate` returns a finished run. What that has read becomes an input of the run with the world `user`.
   */
  get<Result>(key: string, simulate: () => { result: Result; world: object }, user?: object): Result;
}

/** Returns a copy of the scenario that has this origin. */
export function withOrigin<Given extends CompleteScenario, Origin extends ScenarioOrigin>(
  scenario: Given,
  origin: Origin,
): Given & { readonly origin: Origin } {
  return Object.defineProperty({ ...scenario }, 'origin', { value: origin }) as Given & { origin: Origin };
}

/** Returns the origin that `withOrigin` has given to a scenario, or undefined for any other value. */
export function originOf(scenario: unknown): ScenarioOrigin | undefined {
  const property = Object.getOwnPropertyDescriptor(Object(scenario), 'origin');
  return property?.enumerable === false ? (property.value as ScenarioOrigin) : undefined;
}

/** Whether this is an unmodified scenario of scenarios/catalogue.ts. Its name does not decide that. */
export function isBuiltIn(scenario: unknown): scenario is CompleteScenario {
  const origin = originOf(scenario);
  return origin !== undefined && origin.source === undefined;
}
