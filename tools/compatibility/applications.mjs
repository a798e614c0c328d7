/**
 * Open-source applications for which `detcd init` writes a test, which then runs. They were chosen
 * before any was tried. Each is fetched at its first use.
 */
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { fail, root } from '../setup.mjs';

/**
 * @typedef {object} Application
 * @property {string} name An npm package, or a Go module.
 * @property {string} version
 * @property {string} store
 * @property {boolean} [isGo]
 * @property {{ options: object, port: number }} [edit] The options of `node()` that a user must add, because
 *   `init` does not invent a required flag or file, and the port that it could not learn without them.
 * @property {string} [finding] The reason why a seed fails.
 */
/** @typedef {{ boots: boolean, verdict?: string }} ApplicationResult */

/** @type {Application[]} */
export const applications = [
  {
    name: '@actual-app/sync-server',
    version: '26.9.0',
    store: 'SQLite',
    finding:
      'each start rewrites the list of applied migrations in place, without an fsync. A power loss then loses it, so the migrations run again, and every later start fails',
  },
  {
    name: 'laravel-echo-server',
    version: '1.6.3',
    store: 'Redis',
    finding:
      'if Redis is down for the first ten seconds after a start, the failed subscription causes an unhandled rejection',
    edit: {
      options: { files: { 'laravel-echo-server.json': '{ "databaseConfig": { "redis": {} } }' } },
      port: 6001,
    },
  },
  { name: 'miniflux.app/v2', version: 'v2.3.5', store: 'Postgres', isGo: true },
  {
    name: 'parse-server',
    version: '9.12.0',
    store: 'Postgres',
    edit: { options: { args: ['--appId', 'app', '--masterKey', 'key'] }, port: 1337 },
  },
  { name: 'redis-commander', version: '0.9.0', store: 'Redis' },
  {
    name: 'soul-cli',
    version: '0.8.2',
    store: 'SQLite',
    edit: { options: { args: ['-d', 'app.db'] }, port: 8000 },
  },
  {
    name: 'unleash-server',
    version: '8.2.0',
    store: 'Postgres',
    finding:
      'a reset of a connection to Postgres causes an unhandled rejection. If Postgres loses power while the service starts, that start waits forever, because its query has no timeout or keep-alive',
  },
];

/** The only version that all of them support. */
export const applicationsNodeMajor = '24';
export const seedCount = 3;
/** Most of the packages have no lock file, so this date pins their dependencies. */
const publishedBefore = '2026-12-30';
/** Outside the repository, whose packages Node would otherwise resolve for an application. */
const cache = join(homedir(), '.cache', 'detcd-compatibility');
/** The second is the name in a project that uses Jest. */
const testFiles = ['detcd.test.mjs', 'detcd-test.mjs'];

/**
 * Returns the output of a command that must succeed.
 * @param {string} cwd
 * @param {string} command
 * @param {string[]} args
 */
function outputOf(cwd, command, ...args) {
  const { status, stdout, stderr, error } = spawnSync(command, args, { cwd, encoding: 'utf8' });
  if (status !== 0)
    fail(`\`${command} ${args.join(' ')}\` failed in ${cwd}:\n${error?.message ?? stdout + stderr}`);
  return stdout;
}

/**
 * Returns the directory of the application, with its dependencies installed.
 * @param {Application} application
 */
function fetchApplication({ name, version, isGo }) {
  const directory = join(cache, `${name.replaceAll('/', '+')}@${version}`);
  if (fs.existsSync(directory)) return directory;
  fs.mkdirSync(cache, { recursive: true });
  const temporary = fs.mkdtempSync(join(cache, 'partial-'));
  const unpacked = join(temporary, 'package');
  if (isGo) {
    const { Dir } = JSON.parse(outputOf(temporary, 'go', 'mod', 'download', '-json', `${name}@${version}`));
    fs.cpSync(Dir, unpacked, { recursive: true });
    // Go's module cache is read-only.
    outputOf(temporary, 'chmod', '-R', 'u+w', unpacked);
    outputOf(unpacked, 'go', 'mod', 'download');
  } else {
    const tarball = outputOf(temporary, 'npm', 'pack', '--silent', `${name}@${version}`).trim();
    outputOf(temporary, 'tar', '-xzf', tarball);
    const path = join(unpacked, 'package.json');
    const manifest = fs.readFileSync(path, 'utf8');
    // npm resolves even the dependencies that it omits, and some of those are not published.
    fs.writeFileSync(path, JSON.stringify({ ...JSON.parse(manifest), devDependencies: {} }));
    const flags = ['--ignore-scripts', '--no-save', '--no-audit', '--no-fund', `--before=${publishedBefore}`];
    outputOf(unpacked, 'npm', 'install', ...flags);
    fs.writeFileSync(path, manifest);
  }
  fs.renameSync(unpacked, directory);
  fs.rmSync(temporary, { recursive: true });
  return directory;
}

/**
 * Runs `detcd init`, and then its test until a seed fails. The output of both is saved in runs/compatibility.
 * @param {Application} application
 * @returns {ApplicationResult}
 */
export function testApplication(application) {
  const cwd = fetchApplication(application);
  const logPath = join(root, 'runs/compatibility', `${application.name.replaceAll('/', '+')}.log`);
  fs.mkdirSync(join(root, 'runs/compatibility'), { recursive: true });
  fs.writeFileSync(logPath, '');
  /** @type {(args: string[]) => number | null} */
  const runNode = (args) => {
    const { status, stdout, stderr } = spawnSync(process.execPath, args, {
      cwd,
      encoding: 'utf8',
      env: { ...process.env, NO_COLOR: '1', DETCD_UPDATE: undefined },
    });
    fs.appendFileSync(logPath, stdout + stderr);
    return status;
  };
  /** @type {(name: string, target: string) => void} */
  const link = (name, target) => {
    fs.mkdirSync(join(cwd, 'node_modules'), { recursive: true });
    fs.rmSync(join(cwd, 'node_modules', name), { force: true });
    fs.symlinkSync(target, join(cwd, 'node_modules', name));
  };
  for (const name of [...testFiles, 'runs', 'testdata/detcd.seeds.json'])
    fs.rmSync(join(cwd, name), { recursive: true, force: true });
  fs.mkdirSync(join(cwd, 'runs'));
  link('detcd', root);
  const boots = runNode([join(root, 'cli/detcd.mjs'), 'init']) === 0;
  const edit = boots ? undefined : application.edit;
  if (!boots && edit === undefined) return { boots };
  const [testFile = ''] = testFiles.filter((name) => fs.existsSync(join(cwd, name)));
  let source = fs.readFileSync(join(cwd, testFile), 'utf8');
  if (edit !== undefined)
    source = source
      .replace('ready:', `...${JSON.stringify(edit.options)}, ready:`)
      .replaceAll('3000', `${edit.port}`);
  const usesVitest = source.includes('detcd/vitest');
  if (usesVitest) link('vitest', join(root, 'node_modules/vitest'));
  const runner = usesVitest ? ['node_modules/vitest/vitest.mjs', 'run'] : ['--test'];
  // Fewer seeds, no time budget and no shrinking make the outcome quick, and independent of the machine.
  const limits = `seeds: ${seedCount}, shrinkAttempts: 0, timeoutMs: 1_800_000,`;
  fs.writeFileSync(
    join(cwd, testFile),
    source.replace('shrinkAttempts: 0,', '').replace(/seeds: \d+,\s+timeMs: \d+,/, limits),
  );
  if (runNode([...runner, testFile]) === 0) return { boots, verdict: 'passes' };
  /** @param {string} suffix */
  const readJsonLines = (suffix) =>
    fs
      .readdirSync(join(cwd, 'runs'), { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith(suffix))
      .flatMap((path) =>
        fs
          .readFileSync(join(cwd, 'runs', path), 'utf8')
          .trim()
          .split('\n'),
      )
      .map((line) => JSON.parse(line));
  if (readJsonLines('.outcome').at(-1)?.status === 'inconclusive') return { boots, verdict: 'inconclusive' };
  const results = readJsonLines('results.jsonl');
  const [failed] = results.filter(({ failures }) => failures?.length > 0).sort((a, b) => a.seed - b.seed);
  return {
    boots,
    verdict: failed ? `seed ${failed.seed} violates \`${failed.failures[0].id}\`` : 'no verdict',
  };
}
