// `npm run test:full [PART...]`: runs every test suite with a new random seed. `.ci/run` runs only a sample
// of them, with a fixed seed.
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { fail, requireNode, root } from './setup.mjs';

requireNode();
const seed = process.env.DETCD_TEST_SEED || String(randomInt(2, 1e9));
if (!/^\d{1,9}$/.test(seed))
  fail(`DETCD_TEST_SEED=${seed}: expected a whole number of up to 9 digits. Unset it for a fresh seed.`);

/** @type {Record<string, string>} */
const parts = {
  unit: 'npm test',
  node24: 'npx --yes -p node@24 npm test -- test/runtimes/node test/cli test/serve check_command',
  lint: 'npm run build && npm run lint',
  oracle: 'npm run test:oracle',
  browser: 'npm run test:browser',
  // The examples and the compatibility table use the engines too.
  engines: 'npm run engines && npm run test:engines',
  examples: 'npm run test:examples',
  // Several of the packages require Node 22 or later. Node 24 goes first, so that it builds their apps.
  compatibility:
    'npx --yes -p node@24 npm run compatibility && npm run compatibility && npm run compatibility:go',
  package: 'npm run test:package',
  node_suite: 'npm run node-suite && npm run node-suite -- --separate',
  fuzz: `npm run fuzz -- --time 60s --seed ${seed}`,
  long: 'npm run test:long',
  bench: 'npm run bench -- raft wal backend server watch sizes',
};

const usage = `usage: npm run test:full [PART...]

Runs all parts, or the given ones, on a fresh seed. DETCD_TEST_SEED=N repeats an earlier run.

${Object.entries(parts)
  .map(([name, command]) => `  ${name.padEnd(15)}${command.replace(`--seed ${seed}`, '--seed N')}`)
  .join('\n')}`;

/** @param {string} line */
const print = (line) => process.stdout.write(`${line}\n`);
const given = process.argv.slice(2);
if (given.includes('--help')) {
  print(usage);
  process.exit(0);
}
const unknown = given.find((name) => !Object.hasOwn(parts, name));
if (unknown !== undefined) fail(`unknown part "${unknown}"\n\n${usage}`);

const chosen = given.length > 0 ? given : Object.keys(parts);
const failed = [];
for (const name of chosen) {
  print(`\n=== ${name}: DETCD_TEST_SEED=${seed} ${parts[name]}`);
  const startMs = performance.now();
  const env = { ...process.env, DETCD_TEST_SEED: seed };
  const { status } = spawnSync(/** @type {string} */ (parts[name]), {
    cwd: root,
    env,
    shell: true,
    stdio: 'inherit',
  });
  if (status !== 0) failed.push(name);
  const seconds = Math.round((performance.now() - startMs) / 1000);
  print(`=== ${name}: ${status === 0 ? 'passed' : 'FAILED'} in ${seconds} s`);
}
print(
  `\nreproduce: DETCD_TEST_SEED=${seed} npm run test:full ${(failed.length > 0 ? failed : given).join(' ')}`.trimEnd(),
);
print(`${chosen.length - failed.length} passed, ${failed.length} failed`);
process.exitCode = failed.length > 0 ? 1 : 0;
