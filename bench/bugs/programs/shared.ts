/**
 * The helpers that the cases share. A case is a directory with its programs and two scenario files:
 *
 *     buggy.mjs   exports the buggy scenario by default, `variant(isFixed)` and `isExpected(violation, run)`
 *     fixed.mjs   exports the twin, in which the bug is fixed
 *
 * Every scenario has the default nemesis. buggy.mjs may also export a fault `script` that exposes its bug.
 *
 * A program is its own twin if its environment has FIXED=1. It logs `ok`
 * when it has done some work, and `wrong` when it sees the symptom of its bug.
 * deep/go_program.mjs describes the twins of Go programs.
 */
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { node, none, scenario, type NodeOptions, type RunState, type Scenario, type Violation } from 'detcd';
import type { NodeService } from 'detcd/extend';

type Program = (file: string, options?: NodeOptions) => NodeService;

/**
 * Returns the `variant` function of the case whose buggy.mjs is at `url`. `define(program, isFixed)` returns
 * the scenario's fields, where `program(file, options)` is `node` for a file of the case.
 */
export function defineCase(
  url: string,
  define: (program: Program, isFixed: boolean) => Scenario,
): (isFixed: boolean) => Scenario {
  const name = basename(fileURLToPath(new URL('.', url)));
  return (isFixed) => {
    const program: Program = (file, options = {}) =>
      node(fileURLToPath(new URL(file, url)), {
        ...options,
        env: { ...options.env, FIXED: isFixed ? '1' : '0' },
      });
    return scenario({ name: isFixed ? `${name}-fixed` : name, ...define(program, isFixed) });
  };
}

/** The machines of an app.cjs that takes its role from its first argument. */
export const serverAndClient = (program: Program, clients = 1) => ({
  server: program('app.cjs', { args: ['server'] }),
  client: program('app.cjs', { args: ['client'], count: clients }),
});

/** The machine of an app.cjs that keeps its state on disk. It may die of a full disk, and then restarts. */
export const withStateFile = (program: Program) => ({
  app: program('app.cjs', { mayFail: true, files: { '/data/state.json': '{"count":0}'.padEnd(64) } }),
});

/** A check that no program logged `wrong`. Reading `ok` makes a test without any work inconclusive. */
export function nothingWrong({ logs }: RunState) {
  logs('ok');
  none(logs('wrong'));
}

/** Whether the violation is one of the scenario's own `check`. */
export const failsCheck = ({ id }: Violation) => id === 'scenario/check';

/** Returns a test for an uncaught error with this `name`. */
export const throws =
  (name: string): ((violation: Violation) => boolean) =>
  (violation) =>
    violation.subject?.kind === 'uncaughtError' && violation.fields['name'] === name;

/**
 * An `eventually` property: a program logs `topic` 5 s or more after the faults were healed. The deadline is
 * long enough for
 * every retransmission and backoff that is merely late.
 */
export const logsAfterFaults = (topic: string) => ({
  withinMs: 90_000,
  holds: ({ logs, healedNs }: RunState) => (logs(topic).at(-1)?.atMs ?? 0) > healedNs / 1e6 + 5000,
});

export const describeLastLog = (topic: string | undefined) => `the last log line is "${topic}"`;

/**
 * An `eventually` property: a program logs `ok` more than 5 s after the faults were healed, so that a
 * response
 * that was merely delayed does not count. A violation names the last of `ok` and `topics` that was logged.
 */
export const worksAfterHealing = (topics: string[], withinMs = 90_000) => ({
  withinMs,
  holds({ logs, healedNs }: RunState) {
    const lastMs = (topic: string) => logs(topic).at(-1)?.atMs ?? -1;
    if (lastMs('ok') > healedNs / 1e6 + 5000) return true;
    return describeLastLog(['ok', ...topics].toSorted((a, b) => lastMs(a) - lastMs(b)).at(-1));
  },
});

/** Returns a test for a violation of `worksAfterHealing` that names `topic`. */
export const isStuckAt =
  (topic: string): ((violation: Violation) => boolean) =>
  (violation) =>
    violation.subject?.kind === 'missedDeadline' &&
    (violation.fields['reason'] as { message?: string } | undefined)?.message === describeLastLog(topic);
