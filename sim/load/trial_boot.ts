/**
 * Tries the evaluation that each boot of a callback program will make, on a machine that belongs to no real
 * run. A helper that reads the shell may choose the program, as in `callback(isBuggy ? broken : fixed)`. With
 * the shell hidden from that helper, the boots would test the other program, so the trial also settles that.
 */
import { realpathSync } from 'node:fs';
import { UsageError } from '../base/usage_error.ts';
import { ignoringErrors } from '../files/leftovers.ts';
import { nameProjectFile } from '../host/project_paths.ts';
import { runScenario } from '../run/run.ts';
import { withoutCombinations } from '../run/scenario/deployment.ts';
import type { Scenario } from '../run/scenario/scenario.ts';
import { callback, type Machine, programOf } from '../runtimes/callback/callback.ts';
import { type ShellView, withShellView } from '../runtimes/callback/modules/top_level.ts';
import { withDefaults } from './scenario_schema.ts';

/** The scenario that a boot gets, and the view of the shell that leads to it. */
export interface Trial {
  readonly scenario: Scenario;
  readonly view: ShellView;
}

/** Calls `evaluate` in a machine's boot. Throws what it throws. */
function bootOnce(evaluate: () => Scenario, env: Scenario['env']): Scenario {
  let outcome: { readonly scenario: Scenario } | { readonly error: unknown } | undefined;
  const program = (machine: Machine): object => {
    try {
      const scenario = evaluate();
      // The process may still crash in this turn.
      machine.after(0, () => (outcome ??= { scenario }));
    } catch (error) {
      outcome ??= { error };
    }
    machine.after(1, () => machine.exit());
    return {};
  };
  const machines = { trial: callback(program, { count: 1 }) };
  const fields = { machines, ...(env && { env }), nemesis: { faults: [] }, durationMs: 5000, recoveryMs: 0 };
  runScenario({ scenario: { ...withDefaults(fields, 'trial'), rejectsVacuousPass: false }, seed: '1' });
  if (outcome === undefined) throw new UsageError('its code ended the process');
  if ('error' in outcome) throw outcome.error;
  return outcome.scenario;
}

/** Returns the view in which only the modules that configure the scenario of `file` read the shell. */
export function closedView(file: string): ShellView {
  return { entry: nameProjectFile(ignoringErrors(() => realpathSync(file)) ?? file).file, isOpen: false };
}

const codeOfPrograms = ({ machines = {} }: Scenario): string =>
  JSON.stringify(withoutCombinations(machines).map((service) => String(programOf(service))));

/** Boots with `evaluate`, which returns the scenario of `file`. Throws what it throws. */
export function tryBoot(file: string, evaluate: () => Scenario, env?: Scenario['env']): Trial {
  const boot = (view: ShellView): Scenario => bootOnce(() => withShellView(view, evaluate), env);
  const closed = closedView(file);
  let hasHidden = false;
  const scenario = boot({ ...closed, onHidden: () => void (hasHidden = true) });
  const open = { ...closed, isOpen: true };
  const chosen = hasHidden ? ignoringErrors(() => boot(open)) : undefined;
  if (chosen === undefined || codeOfPrograms(chosen) === codeOfPrograms(scenario))
    return { scenario, view: closed };
  return { scenario: chosen, view: open };
}
