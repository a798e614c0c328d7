// `npm run test:full [-- SUITE... OPTIONS]`: runs the suites that have not passed on their current inputs.
//
// Tests are deterministic, so a pass is cached. Its key is the hash of the suite's command, its files
// (inputs.ts), the versions of its tools, and detcd's environment variables. The key has no path or commit, so
// a pass survives a rebase, and all clones on a machine share it. A failure is never cached.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { cacheDirectory, fail, requireNode, root } from '../setup.ts';
import { changesBetween, inputsOf, testsOf, treeAt, workingTree } from './inputs.ts';
import { probes, suites } from './suites.ts';

/** @import { Tree } from './inputs.ts' */
/** @import { Suite } from './suites.ts' */
/**
 * @typedef {object} Result
 * @property {boolean} passed
 * @property {number} wallSeconds
 * @property {number} cpuSeconds It leaves out a process that outlives its parent, as Chromium's do.
 * @property {string[]} skipped The tests that vitest skipped.
 */

const usage = `usage: npm run test:full [-- SUITE... OPTIONS]

Prints the suites that have not passed on their current inputs, with their cost, and runs them, cheapest first.

  --plan        only print the plan
  --json        only print the plan, as JSON
  --since REF   assume that all suites passed at this commit, such as main
  --no-cache    also run the suites that have passed

The suites, whose tests tools/suites/suites.ts lists: ${Object.keys(suites).sort().join(', ')}`;

/** @param {string} line */
const print = (line) => process.stdout.write(`${line}\n`);
const seed = process.env.DETCD_TEST_SEED || '1';
const env = { ...process.env, DETCD_TEST_SEED: seed };
const resultsDirectory = join(root, 'runs/test-full');
const passesDirectory = join(cacheDirectory, 'tests');

function parseOptions() {
  const flag = /** @type {const} */ ({ type: 'boolean' });
  try {
    return parseArgs({
      allowPositionals: true,
      options: { plan: flag, json: flag, since: { type: 'string' }, 'no-cache': flag, help: flag },
    });
  } catch (error) {
    return fail(`${/** @type {Error} */ (error).message.split('. ')[0]}\n\n${usage}`);
  }
}

/** The output of each probe that has run since the last suite, which may have built an engine. */
const versions = new Map();

/**
 * Returns the file that records a pass of a suite on these inputs.
 * @type {(suite: Suite, inputs: Tree) => string}
 */
function passFileOf({ command }, inputs) {
  // The variables that are left out name directories, whose contents the probes cover.
  const variables = Object.entries(env)
    .filter(
      ([name, value]) => value && /^DETCD_(?!CACHE_DIR|CONFORMANCE|NODE_SOURCE)|^NODE_OPTIONS$/.test(name),
    )
    .map(String);
  const hash = createHash('sha256').update(
    JSON.stringify([command, process.version, process.platform, process.arch, variables.sort()]),
  );
  for (const [path, text] of inputs) hash.update(`${path}\0${text.length}\0`).update(text, 'latin1');
  for (const [path, probe] of Object.entries(probes)) {
    if (!inputs.has(path)) continue;
    if (!versions.has(path)) versions.set(path, spawnSync('/bin/sh', ['-c', probe], { cwd: root }).stdout);
    hash.update(`${path}\0${versions.get(path)}\0`);
  }
  return join(passesDirectory, hash.digest('hex'));
}

/**
 * @param {string} path A report of vitest's JSON reporter.
 * @param {boolean} hasLongTier Whether the long cases were to run.
 */
function skippedIn(path, hasLongTier) {
  if (!existsSync(path)) return [];
  /** @type {{ testResults: { name: string, assertionResults: { status: string, fullName: string, tags: string[] }[] }[] }} */
  const { testResults } = JSON.parse(readFileSync(path, 'utf8'));
  return testResults.flatMap(({ name, assertionResults }) =>
    assertionResults
      .filter(({ status }) => status !== 'passed' && status !== 'failed')
      .filter(({ tags }) => hasLongTier || !tags.includes('long'))
      .map(({ fullName }) => `${name.slice(root.length + 1)}: ${fullName}`),
  );
}

/** @type {(name: string, suite: Suite, tests: string[]) => Result} */
function execute(name, { command = 'npm run test:long --' }, tests) {
  print(`\n=== ${name}: ${command}${tests.length === 0 ? '' : ` (${tests.length} of the test files)`}`);
  const report = join(resultsDirectory, `${name}.vitest.json`);
  rmSync(report, { force: true });
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${report}`];
  const args = tests.length === 0 ? [] : [...tests.map((path) => join(root, path)), ...reporters];
  const startMs = performance.now();
  // Node cannot read the CPU time of its children. The second line of the shell's `times` has it.
  const script = `(${command.replaceAll('npm ', 'npm --silent ')} "$@") 3>&-; status=$?; times >&3; exit $status`;
  const { status, output } = spawnSync('/bin/sh', ['-c', script, 'sh', ...args], {
    cwd: root,
    env,
    stdio: ['inherit', 'inherit', 'inherit', 'pipe'],
  });
  const times = [...String(output[3]).matchAll(/(\d+)m([\d.]+)/g)].slice(2);
  return {
    passed: status === 0,
    wallSeconds: Math.round((performance.now() - startMs) / 1000),
    cpuSeconds: Math.round(times.reduce((sum, [, min, s]) => sum + 60 * Number(min) + Number(s), 0)),
    skipped: skippedIn(report, !command.includes('npm test ')),
  };
}

/** @type {(name: string, suite: Suite) => Result} */
function runAndCache(name, suite) {
  const tree = workingTree();
  const inputs = inputsOf(suite, tree);
  // A run without the cache may disprove an earlier pass.
  rmSync(passFileOf(suite, inputs), { force: true });
  const result = execute(name, suite, testsOf(suite, tree));
  writeFileSync(join(resultsDirectory, `${name}.json`), `${JSON.stringify(result, null, 2)}\n`);
  print(`=== ${describe(name, result)}`);
  versions.clear();
  const [edited] = changesBetween(inputs, inputsOf(suite, workingTree()));
  if (edited !== undefined) print(`${edited} changed during the run, so this result is not cached.`);
  else if (result.passed) writeFileSync(passFileOf(suite, inputs), '');
  return result;
}

/** @type {(name: string, result: Result) => string} */
const describe = (name, { passed, wallSeconds, cpuSeconds, skipped }) =>
  `${name.padEnd(18)}${passed ? 'passed' : 'FAILED'} in ${wallSeconds} s (${cpuSeconds} CPU s)` +
  (skipped.length === 0 ? '' : `, ${skipped.length} skipped (runs/test-full/${name}.json)`);

/**
 * Returns the cost of a suite's last run in this clone if that passed, and otherwise its estimate.
 * @type {(name: string, suite: Suite) => number}
 */
function cpuMinutesOf(name, suite) {
  const path = join(resultsDirectory, `${name}.json`);
  /** @type {Result | null} */
  const last = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : null;
  return last?.passed ? Math.ceil(last.cpuSeconds / 60) : suite.cpuMinutes;
}

/**
 * Returns each chosen suite with its status, cheapest first.
 * @param {ReturnType<typeof parseOptions>} options
 */
function createPlan({ positionals: names, values: { since, 'no-cache': isUncached } }) {
  const tree = workingTree();
  /** @type {Tree | undefined} */
  let base;
  try {
    if (since !== undefined) base = treeAt(since, tree);
  } catch {
    fail(`--since ${since}: expected a commit or a branch, such as HEAD or main.`);
  }
  return Object.entries(suites)
    .filter(([name]) => names.length === 0 || names.includes(name))
    .map(([name, suite]) => {
      const inputs = inputsOf(suite, tree);
      const changes = base && changesBetween(inputsOf(suite, base), inputs);
      const isCached = !isUncached && existsSync(passFileOf(suite, inputs));
      const status = isCached ? 'cached' : changes?.length === 0 ? 'unaffected' : 'due';
      return { name, suite, status, changes: changes ?? [], cpuMinutes: cpuMinutesOf(name, suite) };
    })
    .sort((a, b) => a.cpuMinutes - b.cpuMinutes);
}

requireNode();
const options = parseOptions();
if (options.values.help) {
  print(usage);
  process.exit(0);
}
const unknown = options.positionals.find((name) => !Object.hasOwn(suites, name));
if (unknown !== undefined) fail(`there is no suite "${unknown}".\n\n${usage}`);
// npm keeps an option that lacks the `--` before it, and all suites would run. It reads `--plan` as four
// short options, of which the first is `--parseable`.
for (const [name, setting] of Object.entries({ plan: 'parseable', since: 'since', json: 'json' }))
  if (process.env[`npm_config_${setting}`])
    fail(`npm has taken --${name}. Write: npm run test:full -- --${name}`);
if (!/^\d{1,9}$/.test(seed)) fail(`DETCD_TEST_SEED=${seed}: expected a whole number of up to 9 digits.`);
if (process.platform === 'win32') fail('npm run test:full needs a POSIX shell. On Windows, use WSL.');
if (!existsSync(join(root, '.git')))
  fail('npm run test:full takes its files from git. Run `git init` first.');

const plan = createPlan(options);
const due = plan.filter(({ status }) => status === 'due');
if (options.values.json) {
  print(
    JSON.stringify(
      due.map(({ name, cpuMinutes, suite: { needsEngines } }) => ({ name, cpuMinutes, needsEngines })),
    ),
  );
  process.exit(0);
}
for (const { name, cpuMinutes, changes } of due) {
  const reason = `${changes[0] ?? ''}${changes.length > 1 ? ` and ${changes.length - 1} more` : ''}`;
  print(`  ${name.padEnd(18)}${String(cpuMinutes).padStart(3)} min  ${reason}`.trimEnd());
}
const others = ['cached', 'unaffected'].flatMap((status) => {
  const { length } = plan.filter((each) => each.status === status);
  return length === 0 ? [] : `, ${length} ${status}`;
});
const totalMinutes = due.reduce((sum, { cpuMinutes }) => sum + cpuMinutes, 0);
print(`Suites: ${due.length} to run (about ${totalMinutes} CPU min)${others.join('')}`);
if (due.length === Object.keys(suites).length && !options.values.since && !options.values['no-cache'])
  print('No pass is cached. To run only what your change affects: npm run test:full -- --since origin/main');
if (options.values.plan || due.length === 0) process.exit(0);

for (const directory of [resultsDirectory, passesDirectory]) mkdirSync(directory, { recursive: true });
const results = due.map(({ name, suite }) => ({ name, result: runAndCache(name, suite) }));
const failed = results.filter(({ result }) => !result.passed).map(({ name }) => name);
print(`\n${results.map(({ name, result }) => describe(name, result)).join('\n')}\n`);
if (failed.length > 0) print(`reproduce: DETCD_TEST_SEED=${seed} npm run test:full ${failed.join(' ')}`);
print(`${due.length - failed.length} passed, ${failed.length} failed`);
process.exitCode = failed.length > 0 ? 1 : 0;
