/**
 * Runs a small Node program on the host's Linux kernel and in the simulator, and compares the outcomes:
 *
 *     native outcomes  ⊆  simulated outcomes  ⊆  outcomes that the manual allows
 *
 * A world that breaks the first relation hides bugs, and one that breaks the second reports false ones.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runScenario } from '../../../sim/run/run.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import { project, scenarioOf } from '../../sim/runtimes/node/project.ts';

export interface KernelRow {
  /** The behaviour, as the name of a test. */
  readonly name: string;
  /** The manual page that specifies it, such as `unlink(2)`. */
  readonly manual: string;
  /**
   * The body of an async function in CommonJS, which returns the outcome. It starts in an empty directory,
   * and has `fs`, `sleep(ms)` and `codeOf(action)`, which resolves to the code of the action's error or 'ok'.
   * `codesOf(actions)` runs several in order.
   */
  readonly program: string;
  /** The outcomes that the manual allows, as strings. */
  readonly allowed: readonly string[];
  /** The number of seeds to simulate (default 1). It must be enough to reach every native outcome. */
  readonly seeds?: number;
  /** The virtual time that the program needs (default 1,000). */
  readonly durationMs?: number;
}

const marker = 'outcome: ';

/** Wraps a row's program. A native process exits with its outcome, and a simulated one stays up. */
function sourceOf(program: string): string {
  return `const fs = require('node:fs');
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const codeOf = async (action) => { try { await action(); return 'ok'; } catch (error) { return error.code; } };
const codesOf = async (actions) => { const codes = []; for (const each of actions) codes.push(await codeOf(each)); return codes; };
process.chdir(process.env.DIR ?? '/data');
setInterval(() => {}, 60_000);
(async () => {
${program}
})().then((outcome) => {
  console.log(${JSON.stringify(marker)} + outcome);
  if (process.env.DIR) process.exit();
});
`;
}

function lastOutcome(lines: readonly string[]): string {
  const line = lines.findLast((each) => each.startsWith(marker));
  if (line === undefined)
    throw new Error(`The program returned no outcome. It printed:\n${lines.join('\n')}`);
  return line.slice(marker.length);
}

/** Runs a program on the host, in `directory` (default: a new one), and returns its outcome. */
export function nativeOutcome(program: string, directory?: string): string {
  const folder = project({ 'row.cjs': sourceOf(program) });
  const env = { DIR: directory ?? mkdtempSync(join(folder, 'data-')) };
  const output = execFileSync(process.execPath, [join(folder, 'row.cjs')], { encoding: 'utf8', env });
  return lastOutcome(output.split('\n'));
}

/** Simulates a row on each of its seeds, and returns the distinct outcomes of the last process, sorted. */
export function simulatedOutcomes(row: KernelRow, fields: Scenario = {}): string[] {
  const { program, seeds = 1, durationMs = 1000 } = row;
  const scenario = scenarioOf({ 'app.cjs': sourceOf(program) }, { durationMs, recoveryMs: 0, ...fields });
  const outcomes = Array.from({ length: seeds }, (_, i) => {
    let lines: string[] = [];
    const check: Scenario['check'] = (state) => void (lines = state.logs().map(({ text }) => text));
    runScenario({ scenario: { ...scenario, check }, seed: String(i + 1) });
    return lastOutcome(lines);
  });
  return [...new Set(outcomes)].sort();
}

/** Asserts both relations of this module's header. */
export function expectAgreement(
  row: KernelRow,
  native: readonly string[],
  simulated: readonly string[],
): void {
  const unreachable = native.filter((outcome) => !simulated.includes(outcome));
  const forbidden = simulated.filter((outcome) => !row.allowed.includes(outcome));
  expect({ unreachable, forbidden }, `simulated: ${simulated.join(' | ')}`).toEqual({
    unreachable: [],
    forbidden: [],
  });
}

/** Declares a test for each row. On a host without Linux, the tests compare only with the manual. */
export function compareWithKernel(rows: readonly KernelRow[]): void {
  for (const row of rows)
    it(`${row.name}: ${row.manual}`, { tags: 'slow' }, () => {
      const native = process.platform === 'linux' ? [nativeOutcome(row.program)] : [];
      expectAgreement(row, native, simulatedOutcomes(row));
    });
}
