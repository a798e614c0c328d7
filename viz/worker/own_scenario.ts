/**
 * Loads the user's own scenario for `detcd view ./FILE`. That command bundles the file as CommonJS, leaving
 * out detcd itself, and makes the worker import the bundle first. The scenario must use the worker's copy of
 * detcd, because its services share classes and state with the runner.
 */
import * as workloads from '../../scenarios/api.ts';
import * as lab from '../../scenarios/lab/api.ts';
import * as checkers from '../../sim/api/checkers.ts';
import * as extend from '../../sim/api/extend.ts';
import * as library from '../../sim/api/browser.ts';
import { withDefaults } from '../../sim/load/scenario_schema.ts';
import { withOrigin } from '../../sim/run/scenario/origin.ts';
import type { CompleteScenario, Scenario } from '../../sim/run/scenario/scenario.ts';

interface OwnModule {
  readonly name: string;
  /** The bundle's URL, and the source of each of its lines as `FILE:LINE`, or ''. */
  readonly url: string;
  readonly places: readonly string[];
  readonly load: (require: (id: string) => unknown, module: object, exports: object) => void;
}

const entryPoints: Readonly<Record<string, unknown>> = {
  detcd: library,
  'detcd/extend': extend,
  'detcd/etcd': workloads,
  'detcd/checkers': checkers,
  'detcd/lab': lab,
};

/** Returns the user's scenario, or an empty list if there is none. `detcd view` has already validated it. */
export function loadOwnScenarios(): CompleteScenario[] {
  const { ownModule } = globalThis as { ownModule?: OwnModule };
  if (ownModule === undefined) return [];
  showSourceLines(ownModule);
  const reload = (): CompleteScenario => {
    const module: { exports: Scenario & { readonly default?: Scenario } } = { exports: {} };
    ownModule.load((id) => entryPoints[id], module, module.exports);
    return withDefaults(module.exports.default ?? module.exports, ownModule.name);
  };
  // As in Node, each run and each boot of a callback program gets its own module variables.
  return [withOrigin(reload(), { reload })];
}

/** Makes stack traces, and so violations, name the user's files. Only V8 calls this hook. */
function showSourceLines({ url, places }: OwnModule): void {
  const format = (error: Error, frames: readonly { toString(): string }[]): string =>
    [String(error), ...frames.map((frame) => `    at ${frame.toString()}`)]
      .join('\n')
      .replaceAll(
        /(\w+:\/\/\S+):(\d+)(?=:\d+)/g,
        (position, file: string, line: string) => (file === url && places[Number(line) - 1]) || position,
      );
  Reflect.set(Error, 'prepareStackTrace', format);
}
