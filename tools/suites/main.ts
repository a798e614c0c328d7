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
import { cacheDirectory, fail, root } from '../setup.ts';
import { changesBetween, inputsOf, testsOf, type Tree, treeAt, workingTree } from './inputs.ts';
import { probes, type Suite, suites } from './suites.ts';

interface Result {
  passed: boolean;
  wallSeconds: number;
  /** It leaves out a process that outlives its parent, as Chromium's do. */
  cpuSeconds: number;
  /** The tests that vitest skipped. */
  skipped: string[];
}

const usage = `usage: npm run test:full [-- SUITE... OPTIONS]

Prints the suites that have not passed on their current inputs, with their cost, and runs them, cheapest first.

  --plan        only print the plan
  --json        only print the plan, as JSON
  --since REF   assume that all suites passed at this commit, such as main
  --no-cache    also run the suites that have passed

The suites, whose tests tools/suites/suites.ts lists: ${Object.keys(suites).sort().join(', ')}`;

const print = (line: string) => process.stdout.write(`${line}\n`);
const seed = process.env.DETCD_TEST_SEED || '1';
const env = { ...process.env, DETCD_TEST_SEED: seed };
const resultsDirectory = join(root, 'runs/test-full');
const passesDirectory = join(cacheDirectory, 'tests');

function parseOptions() {
  const flag = { type: 'boolean' } as const;
  try {
    return parseArgs({
      allowPositionals: true,
      options: { plan: flag, json: flag, since: { type: 'string' }, 'no-cache': flag, help: flag },
    });
  } catch (error) {
    return fail(`${(error as Error).message.split('. ')[0]}\n\n${usage}`);
  }
}

/** The output of each probe that has run since the last suite, which may have built an engine. */
const versions = new Map();

/** Returns the file that records a pass of a suite on these inputs. */
function passFileOf({ command }: Suite, inputs: Tree): string {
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

/** Returns the skipped tests in a report of vitest's JSON reporter. */
function skippedIn(path: string): string[] {
  if (!existsSync(path)) return [];
  const {
    testResults,
  }: { testResults: { name: string; assertionResults: { status: string; fullName: string }[] }[] } =
    JSON.parse(readFileSync(path, 'utf8'));
  return testResults.flatMap(({ name, assertionResults }) =>
    assertionResults
      .filter(({ status }) => status !== 'passed' && status !== 'failed')
      .map(({ fullName }) => `${name.slice(root.length + 1)}: ${fullName}`),
  );
}

function execute(name: string, { command = 'npm run test:long --' }: Suite, tests: string[]): Result {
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
    skipped: skippedIn(report),
  };
}

function runAndCache(name: string, suite: Suite): Result {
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

const describe = (name: string, { passed, wallSeconds, cpuSeconds, skipped }: Result): string =>
  `${name.padEnd(18)}${passed ? 'passed' : 'FAILED'} in ${wallSeconds} s (${cpuSeconds} CPU s)` +
  (skipped.length === 0 ? '' : `, ${skipped.length} skipped (runs/test-full/${name}.json)`);

/** Returns the cost of a suite's last run in this clone if that passed, and otherwise its estimate. */
function cpuMinutesOf(name: string, suite: Suite): number {
  const path = join(resultsDirectory, `${name}.json`);
  const last: Result | null = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : null;
  return last?.passed ? Math.ceil(last.cpuSeconds / 60) : suite.cpuMinutes;
}

/** Returns each chosen suite with its status, cheapest first. */
function createPlan({
  positionals: names,
  values: { since, 'no-cache': isUncached },
}: ReturnType<typeof parseOptions>) {
  const tree = workingTree();
  let base: Tree | undefined;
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
