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
import { node, none, scenario } from 'detcd';

/** @import { NodeOptions, RunState, Scenario, Violation } from 'detcd' */
/** @import { NodeService } from 'detcd/extend' */
/** @typedef {(file: string, options?: NodeOptions) => NodeService} Program */

/**
 * Returns the `variant` function of the case whose buggy.mjs is at `url`. `define(program, isFixed)` returns
 * the scenario's fields, where `program(file, options)` is `node` for a file of the case.
 * @param {string} url
 * @param {(program: Program, isFixed: boolean) => Scenario} define
 * @returns {(isFixed: boolean) => Scenario}
 */
export function defineCase(url, define) {
  const name = basename(fileURLToPath(new URL('.', url)));
  return (isFixed) => {
    /** @type {Program} */
    const program = (file, options = {}) =>
      node(fileURLToPath(new URL(file, url)), {
        ...options,
        env: { ...options.env, FIXED: isFixed ? '1' : '0' },
      });
    return scenario({ name: isFixed ? `${name}-fixed` : name, ...define(program, isFixed) });
  };
}

/**
 * The machines of an app.cjs that takes its role from its first argument.
 * @param {Program} program
 */
export const serverAndClient = (program, clients = 1) => ({
  server: program('app.cjs', { args: ['server'] }),
  client: program('app.cjs', { args: ['client'], count: clients }),
});

/**
 * The machine of an app.cjs that keeps its state on disk. It may die of a full disk, and then restarts.
 * @param {Program} program
 */
export const withStateFile = (program) => ({
  app: program('app.cjs', { mayFail: true, files: { '/data/state.json': '{"count":0}'.padEnd(64) } }),
});

/**
 * A check that no program logged `wrong`. Reading `ok` makes a test without any work inconclusive.
 * @param {RunState} state
 */
export function nothingWrong({ logs }) {
  logs('ok');
  none(logs('wrong'));
}

/**
 * Whether the violation is one of the scenario's own `check`.
 * @param {Violation} violation
 */
export const failsCheck = ({ id }) => id === 'scenario/check';

/**
 * Returns a test for an uncaught error with this `name`.
 * @type {(name: string) => (violation: Violation) => boolean}
 */
export const throws = (name) => (violation) =>
  violation.subject?.kind === 'uncaughtError' && violation.fields.name === name;

/**
 * An `eventually` property: a program logs `topic` 5 s or more after the faults were healed. The deadline is long enough for
 * every retransmission and backoff that is merely late.
 * @param {string} topic
 */
export const logsAfterFaults = (topic) => ({
  withinMs: 90_000,
  /** @param {RunState} state */
  holds: ({ logs, healedNs }) => (logs(topic).at(-1)?.atMs ?? 0) > healedNs / 1e6 + 5000,
});

/** @param {string | undefined} topic */
export const describeLastLog = (topic) => `the last log line is "${topic}"`;

/**
 * An `eventually` property: a program logs `ok` more than 5 s after the faults were healed, so that a response
 * that was merely delayed does not count. A violation names the last of `ok` and `topics` that was logged.
 * @param {string[]} topics
 */
export const worksAfterHealing = (topics, withinMs = 90_000) => ({
  withinMs,
  /** @param {RunState} state */
  holds({ logs, healedNs }) {
    const lastMs = (/** @type {string} */ topic) => logs(topic).at(-1)?.atMs ?? -1;
    if (lastMs('ok') > healedNs / 1e6 + 5000) return true;
    return describeLastLog(['ok', ...topics].toSorted((a, b) => lastMs(a) - lastMs(b)).at(-1));
  },
});

/**
 * Returns a test for a violation of `worksAfterHealing` that names `topic`.
 * @type {(topic: string) => (violation: Violation) => boolean}
 */
export const isStuckAt = (topic) => (violation) =>
  violation.subject?.kind === 'missedDeadline' &&
  /** @type {{ message?: string } | undefined} */ (violation.fields.reason)?.message ===
    describeLastLog(topic);
