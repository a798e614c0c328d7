// `npm run test:full [-- PART... OPTIONS]`: runs every test suite with a new random seed. `.ci/run` runs only a
// sample of them, with a fixed seed.
//
// A long part is divided into shards. A shard is the unit of everything: it is one job of the nightly workflow,
// it has one result in runs/test-full, and `--resume` skips it if it has passed on the same code.
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash, randomInt } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fail, requireNode, root } from './setup.mjs';

requireNode();
const givenSeed = process.env.DETCD_TEST_SEED || undefined;
const freshSeed = String(randomInt(2, 1e9));
if (!/^\d{1,9}$/.test(givenSeed ?? freshSeed))
  fail(`DETCD_TEST_SEED=${givenSeed}: expected a whole number of up to 9 digits. Unset it for a fresh seed.`);

/**
 * The parts, by name:
 *
 *     command        a shell command
 *     shards         set if the command ends with a call of vitest, which then gets further options
 *     needsEngines   whether it skips tests, or fails, without the database engines
 *
 * @type {Record<string, { command: string, shards?: number, needsEngines?: true }>}
 */
const parts = {
  unit: { command: 'npm test --', shards: 1 },
  node24: { command: 'npx --yes -p node@24 npm test --', shards: 1 },
  lint: { command: 'npm run build && npm run lint' },
  oracle: { command: 'DETCD_THOROUGH=1 npm run test:oracle --', shards: 1 },
  browser: { command: 'npm run test:browser --', shards: 2 },
  engines: { command: 'npm run engines && npm run test:engines --', shards: 1, needsEngines: true },
  examples: { command: 'npm run test:examples --', shards: 2, needsEngines: true },
  // Several of the packages require Node 22 or later. Node 24 goes first, so that it builds their apps.
  compatibility: {
    command:
      'npx --yes -p node@24 npm run compatibility && npx --yes -p node@22 npm run compatibility && npm run compatibility',
    needsEngines: true,
  },
  compatibility_go: { command: 'npm run compatibility:go', needsEngines: true },
  package: { command: 'npm run test:package --', shards: 1, needsEngines: true },
  release: { command: 'npm run release --', shards: 1, needsEngines: true },
  node_suite: { command: 'npm run node-suite && npm run node-suite -- --separate' },
  fuzz: { command: 'npm run fuzz -- --time 60s --seed $DETCD_TEST_SEED' },
  long: { command: 'npm run test:long --', shards: 4, needsEngines: true },
  bench: { command: 'npm run bench -- raft wal backend server watch sizes' },
};

const shards = Object.entries(parts).flatMap(([part, { command, shards: count, needsEngines = false }]) =>
  Array.from({ length: count ?? 1 }, (_, at) => ({
    part,
    name: (count ?? 1) === 1 ? part : `${part}-${at + 1}`,
    command: (count ?? 1) === 1 ? command : `${command} --shard=${at + 1}/${count}`,
    isVitest: count !== undefined,
    needsEngines,
  })),
);

const usage = `usage: npm run test:full [-- PART... OPTIONS]

Runs all parts, or the given parts and shards, on a fresh seed. DETCD_TEST_SEED=N repeats an earlier run.

  --resume   skip the shards that have passed on exactly this code, and repeat a failed one with its seed
  --list     print the shards as JSON, and run nothing

${shards.map(({ name, command }) => `  ${name.padEnd(18)}${command}`).join('\n')}`;

/**
 * @typedef {object} Result
 * @property {string} code The commit, followed by a hash of the uncommitted changes if there are any.
 * @property {string} seed
 * @property {string} required The DETCD_REQUIRE variables, which turn a skipped test into a failure.
 * @property {boolean} passed
 * @property {number} wallSeconds
 * @property {number} cpuSeconds It leaves out a process that outlives its parent, as Chromium's do.
 * @property {string[]} skipped The tests that vitest skipped.
 */

/** @param {string} line */
const print = (line) => process.stdout.write(`${line}\n`);
const folder = join(root, 'runs/test-full');
const required = Object.keys(process.env)
  .filter((name) => name.startsWith('DETCD_REQUIRE_') && process.env[name])
  .sort()
  .join(' ');

function codeId() {
  /** @param {string[]} args */
  const git = (...args) => execFileSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 30 });
  if (!existsSync(join(root, '.git'))) return 'unknown';
  const added = git('ls-files', '--others', '--exclude-standard', '-z').split('\0').filter(Boolean);
  const changes =
    git('diff', 'HEAD', '--binary') + added.map((path) => readFileSync(join(root, path))).join('');
  const hash = changes === '' ? '' : `+${createHash('sha256').update(changes).digest('hex').slice(0, 8)}`;
  return git('rev-parse', '--short=8', 'HEAD').trim() + hash;
}

/** @param {string} path A report of vitest's JSON reporter. */
function skippedIn(path) {
  if (!existsSync(path)) return [];
  /** @type {{ testResults: { name: string, assertionResults: { status: string, fullName: string }[] }[] }} */
  const { testResults } = JSON.parse(readFileSync(path, 'utf8'));
  rmSync(path);
  return testResults.flatMap(({ name, assertionResults }) =>
    assertionResults
      .filter(({ status }) => status !== 'passed' && status !== 'failed')
      .map(({ fullName }) => `${name.slice(root.length + 1)}: ${fullName}`),
  );
}

/**
 * @param {(typeof shards)[number]} shard
 * @param {string} code
 * @param {string} seed
 * @returns {Result}
 */
function runShard({ name, command, isVitest }, code, seed) {
  print(`\n=== ${name}: DETCD_TEST_SEED=${seed} ${command}`);
  const report = join(folder, `${name}.vitest.json`);
  const options = isVitest ? ' --reporter=default --reporter=json --outputFile.json="$1"' : '';
  const startMs = performance.now();
  // Node cannot read the CPU time of its children. The second line of the shell's `times` has it.
  const script = `(${command}${options}) 3>&-; status=$?; times >&3; exit $status`;
  const { status, output } = spawnSync('/bin/sh', ['-c', script, 'sh', report], {
    cwd: root,
    env: { ...process.env, DETCD_TEST_SEED: seed },
    stdio: ['inherit', 'inherit', 'inherit', 'pipe'],
  });
  const times = [...String(output[3]).matchAll(/(\d+)m([\d.]+)/g)].slice(2);
  return {
    code,
    seed,
    required,
    passed: status === 0,
    wallSeconds: Math.round((performance.now() - startMs) / 1000),
    cpuSeconds: Math.round(times.reduce((sum, [, min, s]) => sum + 60 * Number(min) + Number(s), 0)),
    skipped: skippedIn(report),
  };
}

/** @type {(name: string, result: Result) => string} */
const describe = (name, result) =>
  `${name.padEnd(18)}${result.passed ? 'passed' : 'FAILED'} at ${result.code} with seed ${result.seed} in ` +
  `${result.wallSeconds} s (${result.cpuSeconds} CPU s)` +
  (result.skipped.length === 0 ? '' : `, ${result.skipped.length} skipped`);

const given = process.argv.slice(2);
if (given.includes('--help')) {
  print(usage);
  process.exit(0);
}
const names = given.filter((word) => word !== '--resume' && word !== '--list');
const unknown = names.find((word) => !shards.some(({ part, name }) => word === part || word === name));
if (unknown !== undefined) fail(`unknown part "${unknown}"\n\n${usage}`);
const chosen = shards.filter(
  ({ part, name }) => names.length === 0 || names.includes(part) || names.includes(name),
);
if (given.includes('--list')) {
  print(JSON.stringify(chosen.map(({ name, needsEngines }) => ({ name, needsEngines }))));
  process.exit(0);
}
if (process.platform === 'win32') fail('npm run test:full needs a POSIX shell. On Windows, use WSL.');

mkdirSync(folder, { recursive: true });
const code = codeId();
const results = chosen.map((shard) => {
  const path = join(folder, `${shard.name}.json`);
  /** @type {Result | null} */
  const last = given.includes('--resume') && existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : null;
  const resumed = last?.code === code && code !== 'unknown' ? last : null;
  // Another seed could pass, and hide the failure.
  const seed = givenSeed ?? resumed?.seed ?? freshSeed;
  const isDone = resumed?.passed && resumed.seed === seed && resumed.required === required;
  const result = isDone ? resumed : runShard(shard, code, seed);
  writeFileSync(path, `${JSON.stringify(result, null, 2)}\n`);
  print(`=== ${describe(shard.name, result)}`);
  return { name: shard.name, result };
});
const failed = results.filter(({ result }) => !result.passed);
print(`\n${results.map(({ name, result }) => describe(name, result)).join('\n')}`);
print('runs/test-full has these results, with the names of the skipped tests.');
print('');
for (const seed of new Set(failed.map(({ result }) => result.seed))) {
  const withSeed = failed.filter(({ result }) => result.seed === seed).map(({ name }) => name);
  print(`reproduce: DETCD_TEST_SEED=${seed} npm run test:full ${withSeed.join(' ')}`);
}
print(`${chosen.length - failed.length} passed, ${failed.length} failed`);
process.exitCode = failed.length > 0 ? 1 : 0;
