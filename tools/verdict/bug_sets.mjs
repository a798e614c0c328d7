// The sets of bugs. `search(checkout, name, cpuSecondsMax)` looks for one bug in a new process, on one job,
// and returns the CPU seconds to its first failure, or null if it misses the bug. Startup counts, because
// users wait for it.
import { execFile, execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { fail, root } from '../setup.mjs';
import { measure, measureSwarm, newPath } from './measure.mjs';

/** @typedef {Record<'name' | 'file' | 'original' | 'mutated', string> & { scenarioPrefix?: string }} Mutant */
/**
 * @typedef {object} BugSet
 * @property {number} cpuSecondsMax
 * @property {() => string[]} names
 * @property {(checkout: string, name: string, cpuSecondsMax: number) => Promise<number | null>} search
 */

/** @param {string[]} args */
const output = (...args) => execFileSync(process.execPath, args, { cwd: root, encoding: 'utf8' });
/** @param {string} path */
const readJson = (path) => JSON.parse(readFileSync(path, 'utf8'));
/** @type {(checkout: string) => Mutant[]} */
const mutantsOf = (checkout) => readJson(join(checkout, 'test/mutants/by_hand.json'));

/**
 * A command that ended by itself without the expected result would otherwise count as a missed bug.
 * @param {import('./measure.mjs').Measurement} result
 * @param {string} name
 */
function checkWasKilled({ code, output: text }, name) {
  if (code !== null) throw new Error(`${name}: the search ended with code ${code}:\n${text}`);
  return null;
}

/**
 * Returns a built copy of a checkout's command, with one mutant.
 * @param {string} checkout
 * @param {string} name
 */
async function buildMutant(checkout, name) {
  const { file, original, mutated } =
    mutantsOf(checkout).find((each) => each.name === name) ??
    fail(`${checkout} has no mutant "${name}" in test/mutants/by_hand.json, so it cannot be compared.`);
  const copy = newPath();
  for (const part of ['bin', 'cli', 'core', 'scenarios', 'sim', 'package.json', 'tsconfig.base.json'])
    cpSync(join(checkout, part), join(copy, part), { recursive: true });
  const config = 'tools/program.vite.config.mjs';
  // The scripts that the configuration imports differ between commits.
  for (const script of readdirSync(join(checkout, 'tools')).filter((each) => each.endsWith('.mjs')))
    cpSync(join(checkout, 'tools', script), join(copy, 'tools', script));
  mkdirSync(join(copy, 'dist'));
  for (const part of ['node_modules', 'dist/cli'])
    symlinkSync(join(checkout, part), join(copy, part), 'junction');
  const source = readFileSync(join(copy, file), 'utf8');
  writeFileSync(
    join(copy, file),
    source.replace(original, () => mutated),
  );
  const vite = join(checkout, 'node_modules/vite/bin/vite.js');
  await promisify(execFile)(process.execPath, [vite, 'build', '--config', config], { cwd: copy });
  // With the build's scripts, the command would take the copy for a clone and build it again.
  rmSync(join(copy, 'tools'), { recursive: true });
  return copy;
}

/** @type {Record<'programs' | 'known' | 'mutants', BugSet>} */
export const bugSets = {
  programs: {
    cpuSecondsMax: 12,
    names: () => output('tools/bugs/main.mjs', '--list').trim().split('\n'),
    async search(checkout, name, cpuSecondsMax) {
      const args = ['tools/bugs/main.mjs', `^${name}$`, '--seeds', '1000000'];
      const result = await measure(checkout, args, { cpuSecondsMax });
      return result.code === 0 ? result.cpuSeconds : checkWasKilled(result, name);
    },
  },
  known: {
    cpuSecondsMax: 20,
    names() {
      /** @type {{ bugs: { id: string, script: object | null }[] }} */
      const { bugs } = JSON.parse(output('bin/detcd.mjs', 'bugs', '--json'));
      return bugs.flatMap(({ id, script }) => (script ? [id] : []));
    },
    async search(checkout, name, cpuSecondsMax) {
      const args = ['bin/detcd.mjs', 'bugs', 'hunt', name, '--jobs', '1', '--seeds', '1000000'];
      const result = await measure(checkout, args, { cpuSecondsMax });
      return result.code === 0 ? result.cpuSeconds : checkWasKilled(result, name);
    },
  },
  mutants: {
    cpuSecondsMax: 60,
    // The others are mutants of the protocol models, which the catalogue does not run.
    names: () => mutantsOf(root).flatMap(({ name, scenarioPrefix }) => (scenarioPrefix ? [] : [name])),
    async search(checkout, name, cpuSecondsMax) {
      const copy = await buildMutant(checkout, name);
      const options = { cpuSecondsMax, stopsOnFailure: true };
      const result = await measureSwarm(copy, ['--jobs', '1', '--time', '24h'], options);
      rmSync(copy, { recursive: true });
      return result.runs.some(({ passed }) => !passed) ? result.cpuSeconds : checkWasKilled(result, name);
    },
  },
};

/**
 * Runs the fixed twin of every program on `seeds` seeds, and returns the number of runs and of failures.
 * @param {string} checkout
 * @param {number} seeds
 */
export async function runTwins(checkout, seeds) {
  const out = newPath();
  const result = await measure(checkout, [
    'tools/bugs/main.mjs',
    '--seeds',
    '0',
    '--twins',
    String(seeds),
    '--out',
    out,
  ]);
  if (!existsSync(out)) throw new Error(`the twins did not run:\n${result.output}`);
  /** @type {{ falsePositives: unknown[] }[]} */
  const cases = readJson(out);
  return {
    runs: cases.length * seeds,
    failures: cases.flatMap(({ falsePositives }) => falsePositives).length,
  };
}
