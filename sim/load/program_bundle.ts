/**
 * The bundle from which a scenario's callback programs boot. It has their packages and compiled `async`
 * functions, and reaches Node only through `programHost`. Each call of its function makes new instances.
 */
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { ignoringErrors } from '../files/leftovers.ts';
import { withoutCombinations } from '../run/scenario/deployment.ts';
import type { ProgramOrigin } from '../run/scenario/origin.ts';
import type { CompleteScenario, Scenario } from '../run/scenario/scenario.ts';
import type { Sharing } from '../run/scenario/service.ts';
import { programOf } from '../runtimes/callback/callback.ts';
import { type ShellView, withShellView } from '../runtimes/callback/modules/top_level.ts';
import { writeProbedBundle } from './probed_bundle.ts';
import type { programHost } from './program_modules.ts';
import { readBundle, useSourceMaps } from './scenario_bundle.ts';
import { isSelfContained } from './shared_variables.ts';
import { closedView, tryBoot } from './trial_boot.ts';

/** The function of a bundle. Only that of a caller's file takes a `runner` (caller_programs.ts). */
export type EvaluateBundle = (host: typeof programHost, runner?: object) => unknown;

/** The data from which another thread boots the same programs. */
export interface ProgramSource {
  /** The path of their bundle, if they have one. */
  readonly bundle?: string | undefined;
  /** Why they have none, if it was tried. */
  readonly problem?: string | undefined;
}

/** The source of a scenario's callback programs, and the part of its origin that follows from that. */
export interface Programs {
  readonly source: ProgramSource;
  readonly origin: ProgramOrigin;
}

interface Bundle {
  readonly default: EvaluateBundle;
}

/** Whether a scenario has a callback program that needs new modules at each boot. */
export function hasCallbackPrograms({ machines = {} }: Scenario): boolean {
  return withoutCombinations(machines).some(programOf);
}

/** Returns the programs of a scenario that has no bundle for them, because of `problem`. */
export function sharedPrograms(problem?: string): Programs {
  return { source: { problem }, origin: { sharing: sharingOf(problem) } };
}

type ScenarioIn = (evaluate: EvaluateBundle) => unknown;

function findView(file: string, path: string, scenarioIn: ScenarioIn): ShellView {
  const evaluate = requireBundle(path);
  const mayReadShell = /\b(?:env|argv|parseArgs|cwd)\b/.test(readBundle(path));
  // If the trial throws, so does the first real boot, which reports the error.
  const tryIt = () => tryBoot(file, () => scenarioIn(evaluate) as Scenario).view;
  return (mayReadShell ? ignoringErrors(tryIt) : undefined) ?? closedView(file);
}

/**
 * Returns the programs that `scenarioIn` gets from the bundle of `file`, which is at `path`. Their scenario
 * has been validated. By default, a trial settles their `view`.
 */
export function programsFrom(
  file: string,
  path: string,
  scenarioIn: ScenarioIn,
  view = findView(file, path, scenarioIn),
): Programs {
  const reloadFrom = (bundle: string): (() => CompleteScenario['machines']) => {
    const evaluate = requireBundle(bundle);
    return () => (withShellView(view, () => scenarioIn(evaluate)) as CompleteScenario).machines;
  };
  return {
    source: { bundle: path },
    origin: {
      reloadMachines: reloadFrom(path),
      probeMachines: () => reloadFrom(writeProbedBundle(path, readBundle(path))),
      sharing: sharingOf(),
    },
  };
}

function sharingOf(problem = 'a new instance of the scenario has no such callback() in `machines`'): Sharing {
  const known = new WeakMap<object, boolean>();
  return {
    problem,
    isSelfContained: (program) => known.getOrInsertComputed(program, () => isSelfContained(program)),
  };
}

const imported = new Map<string, Bundle>();

/** Returns the function of a bundle. Under Jest, call `importBundle` first. */
export function requireBundle(path: string): EvaluateBundle {
  useSourceMaps();
  return (imported.get(path) ?? (createRequire(import.meta.url)(path) as Bundle)).default;
}

/** Loads a bundle for `requireBundle`. Jest's `require` cannot load ES modules. */
export async function importBundle(path: string): Promise<void> {
  useSourceMaps();
  imported.set(path, (await import(pathToFileURL(path).href)) as Bundle);
}
