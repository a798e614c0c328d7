/**
 * Fresh module state. A scenario that came from a file can be evaluated again. Each run then gets its own
 * instance, and so does each boot of a callback program, so a module's variables behave like a process's
 * memory.
 *
 * A scenario that was passed as an object has closures that cannot be copied. sim/api/confirm.ts detects
 * state that leaks through them.
 */
import type { CompleteScenario } from './scenario.ts';

/**
 * Keyed by object identity, so a modified copy of a scenario has no reloader. A reload would lose its
 * changes.
 */
const reloaders = new WeakMap<CompleteScenario, () => CompleteScenario>();

/** Registers a function that returns an instance of `scenario` whose modules no run has used. */
export function setReloader(scenario: CompleteScenario, reload: () => CompleteScenario): void {
  reloaders.set(scenario, reload);
}

/** Returns the function that `setReloader` registered, if any. */
export function reloaderOf(scenario: CompleteScenario): (() => CompleteScenario) | undefined {
  return reloaders.get(scenario);
}
