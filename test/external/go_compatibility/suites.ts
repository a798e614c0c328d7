// `npm run bench -- go-tests [PATTERN]`: runs public suites with `go test` and with `detcd run --seed 1`, which
// has no stalls, and compares the results of their top-level tests. The modules come from Go's proxy. They and
// their results are kept in the temporary directory, so delete that to measure those again.
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { print } from '../case_outcome.ts';
import { fail, root } from '../../../tools/setup.ts';
import { causes, suites, type Suite } from './suite_cases.ts';

interface Outcome {
  results: Record<string, string>;
  cpuSeconds: number;
}

/** A test in the report of `detcd run --json`, with how often it ended in each way. */
interface TestCounts extends Record<'failed' | 'unfinished' | 'skipped' | 'passed', number> {
  name: string;
}

const folder = join(tmpdir(), 'detcd-go-tests');
/** Simulated results are kept until a commit changes the simulator, so that adding a cause repeats nothing. */
const version = execFileSync('git', ['rev-parse', 'HEAD:sim'], { cwd: root }).toString().trim();
/** A native test counts as failing only if it fails this many times in a row. */
const nativeTries = 3;
/** A simulated process is not root, for whom no permission is denied. */
const ordinaryUser = process.getuid?.() === 0 ? { uid: 1000, gid: 1000 } : {};
const statusOfAction = { pass: 'passed', fail: 'failed', skip: 'skipped' };

/** Copies a module, without the `replace` directives that point into the rest of its repository. */
function checkOut(module: string) {
  const directory = join(folder, module.replaceAll('/', '+'));
  if (existsSync(directory)) return directory;
  const { Dir } = JSON.parse(
    execFileSync('go', ['mod', 'download', '-json', module], { cwd: folder }).toString(),
  );
  cpSync(Dir, directory, { recursive: true });
  execFileSync('chmod', ['-R', 'a+w', directory]);
  const manifest = join(directory, 'go.mod');
  writeFileSync(manifest, readFileSync(manifest, 'utf8').replaceAll(/^.* => \.\.\/.*\n/gm, ''));
  execFileSync('go', ['list', '-mod=mod', '-test', '-deps', '-e', './...'], {
    cwd: directory,
    stdio: 'ignore',
  });
  return directory;
}

/** Runs a command, and returns its output with the CPU time of all its processes. */
function timed(words: string[], cwd: string, user: { uid?: number; gid?: number } = {}) {
  const script = 'TIMEFORMAT="%U %S"; time "$@"';
  const options = { ...user, cwd, encoding: 'utf8' as const, maxBuffer: Infinity };
  const { stdout, stderr } = spawnSync('bash', ['-c', script, '-', ...words], options);
  const times = stderr.trimEnd().split('\n').at(-1)?.split(' ') ?? [];
  return { stdout, stderr, cpuSeconds: Number(times[0]) + Number(times[1]) };
}

function runNatively(directory: string, flags: string[]): Outcome {
  const binary = join(directory, 'native.test');
  execFileSync('go', ['test', '-c', '-vet=off', '-o', binary], { cwd: directory, stdio: 'inherit' });
  const once = (args: string[]) => {
    const prefixed = args.map((each) => each.replace(/^-/, '-test.'));
    const { stdout, cpuSeconds } = timed([binary, '-test.v=test2json', ...prefixed], directory, ordinaryUser);
    const json = execFileSync('go', ['tool', 'test2json'], { input: stdout, maxBuffer: Infinity }).toString();
    const ends = json
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line))
      .filter(({ Action, Test }) => Action in statusOfAction && Test?.includes('/') === false);
    const entries = ends.map(({ Action, Test }) => [Test, Reflect.get(statusOfAction, Action)]);
    return { results: Object.fromEntries(entries), cpuSeconds };
  };
  const { results, cpuSeconds } = once(flags);
  for (const test of Object.keys(results))
    for (let tries = 1; tries < nativeTries && results[test] === 'failed'; tries++)
      results[test] = once([...flags, `-run=^${test}$`]).results[test] ?? 'failed';
  return { results, cpuSeconds };
}

function simulate(directory: string, flags: string[]): Outcome {
  const command = [process.execPath, join(root, 'cli/detcd.mjs'), 'run', '.', '--no-out', '--json', '--'];
  // This builds the tests.
  timed([...command, '-run=^$'], directory);
  const { stdout, stderr, cpuSeconds } = timed([...command, ...flags], directory);
  if (!stdout.startsWith('{')) fail(`${directory}: ${stderr}`);
  writeFileSync(join(directory, 'simulated.json'), stdout);
  const tests: TestCounts[] = JSON.parse(stdout).activity.tests[0].tests;
  const statuses = ['failed', 'unfinished', 'skipped', 'passed'] as const;
  const entries = tests
    .filter(({ name }) => !name.includes('/'))
    .map((test) => [test.name, statuses.find((status) => test[status] > 0)]);
  return { results: Object.fromEntries(entries), cpuSeconds };
}

function measureOnce(path: string, measure: () => Outcome): Outcome {
  if (!existsSync(path)) writeFileSync(path, JSON.stringify(measure()));
  return JSON.parse(readFileSync(path, 'utf8'));
}

/** Prints the suite's row and its differences. Returns whether each of those has a known cause. */
function compare({ name, module, path, flags = [] }: Suite) {
  const directory = join(checkOut(module), path);
  const native = measureOnce(join(directory, 'native.json'), () => runNatively(directory, flags));
  const simulated = measureOnce(join(directory, `${version}.json`), () => simulate(directory, flags));
  const tests = [...new Set([native, simulated].flatMap(({ results }) => Object.keys(results)))];
  const different = tests.filter((test) => native.results[test] !== simulated.results[test]);
  const seconds = [native, simulated].map(({ cpuSeconds }) => cpuSeconds.toFixed(1));
  const counts = [tests.length, tests.length - different.length];
  print(['suite', `${name} ${module.split('@')[1]}`, ...counts, ...seconds].join('  '));
  for (const test of different) {
    const results = [native, simulated].map((each) => each.results[test] ?? 'no result');
    print(
      `${name}, ${test || 'outside the tests'}: ${results.join(' natively, and ')}: ${causes[test] ?? 'UNKNOWN'}`,
    );
  }
  return different.every((test) => test in causes);
}

const pattern = new RegExp(process.argv.slice(2).join('|'));
const chosen = suites.filter(({ name }) => pattern.test(name));
if (chosen.length === 0)
  fail(`usage: npm run bench -- go-tests [PATTERN]\n\n${suites.map(({ name }) => `  ${name}`).join('\n')}`);
mkdirSync(folder, { recursive: true });
if (chosen.map(compare).includes(false))
  fail('Add the cause of each difference to suite_cases.ts, or fix it.');
