/**
 * The scenario of `detcd view ./FILE`. The command bundles the file as CommonJS, without detcd, and has the
 * worker import it first. It must use the worker's copy of detcd, because services and the runner share
 * classes and state.
 */
import * as workloads from '../../scenarios/api.ts';
import * as checkers from '../../sim/api/checkers.ts';
import * as library from '../../sim/api/pure/index.ts';
import { withDefaults } from '../../sim/api/pure/scenario.ts';
import type { CompleteScenario, Scenario } from '../../sim/run/scenario.ts';

interface OwnModule {
  readonly name: string;
  readonly load: (require: (id: string) => unknown, module: object, exports: object) => void;
}

const entryPoints: Readonly<Record<string, unknown>> = {
  detcd: library,
  'detcd/scenario': workloads,
  'detcd/checkers': checkers,
};

/** Returns the user's scenario, if there is one. The command has already validated it. */
export function loadOwnScenarios(): CompleteScenario[] {
  const { ownModule } = globalThis as { ownModule?: OwnModule };
  if (ownModule === undefined) return [];
  const module: { exports: Scenario & { readonly default?: Scenario } } = { exports: {} };
  ownModule.load((id) => entryPoints[id], module, module.exports);
  return [withDefaults(module.exports.default ?? module.exports, ownModule.name)];
}
