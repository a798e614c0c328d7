// `npm run renew`: brings everything that depends on a run's exact events or on the product's wording up to date.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs, stripVTControlCharacters } from 'node:util';
import type { JsonTestResults } from 'vitest/node';
import { build } from '../build_targets.ts';
import { fail, root } from '../setup.ts';
import { runners } from '../suites/suites.ts';
import { reviewChanges, takeSnapshot } from './changes.ts';
import { findUpdaters } from './updaters.ts';

const usage = `usage: npm run renew -- [PART[:NAME]...] [--reason TEXT]

Renews the named parts, or all of them:

  seeds      the seeds of gallery scripts, lessons and challenges that no longer show their point
  reference  docs/api
  docs       the output that README.md, the tutorials and the guides quote
  pins       the digests, transcripts and tables that tests rewrite with DETCD_UPDATE=1
  work       the record of \`npm run bench -- work\`

NAME limits a part, as in seeds:figure-8, docs:README, pins:corpus or work:etcd.

  --reason TEXT  the reason to store in the work record. Default: the subject of the last commit

It changes no verdict. It exits with 1 if something needs a manual repair. The logs are in runs/renew.`;

const logs = join(root, 'runs/renew');
const print = (line = '') => process.stdout.write(`${line}\n`);

/** Runs Node in the root, and stores its output as runs/renew/NAME.log. */
function runLogged(name: string, args: string[], env: Record<string, string> = {}) {
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: root,
    env: { ...process.env, NO_COLOR: '1', ...env },
    encoding: 'utf8',
    maxBuffer: Infinity,
  });
  const output = stdout + stderr;
  writeFileSync(join(logs, `${name}.log`), output);
  const end = output
    .match(/^.*\S/gm)
    ?.slice(-8)
    .map((line) => line.slice(0, 200))
    .join('\n    ');
  return { output, problems: status === 0 ? [] : [`see runs/renew/${name}.log, which ends:\n    ${end}`] };
}

const { scripts }: { scripts: Record<string, string> } = JSON.parse(
  readFileSync(join(root, 'package.json'), 'utf8'),
);
/** Returns the arguments of Node for a suite's runner, or else for a script of package.json. */
const scriptArgs = (name: string) => runners[name]?.args ?? `${scripts[name]}`.split(' ').slice(1);

/** Returns the start of a test's failure, without its stack. */
const summaryOf = (message: string) =>
  `${stripVTControlCharacters(message).split('\n    at ')[0]}`
    .split('\n')
    .slice(0, 6)
    .map((line) => line.slice(0, 300))
    .join('\n    ');

/** Runs vitest with DETCD_UPDATE=1, and describes each failure. */
function runTests(name: string, args: string[]) {
  const path = join(logs, `${name}.json`);
  rmSync(path, { force: true });
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${path}`];
  const { problems } = runLogged(name, [...args, ...reporters], { DETCD_UPDATE: '1' });
  if (!existsSync(path)) return problems;
  const report: JsonTestResults = JSON.parse(readFileSync(path, 'utf8'));
  const tests = report.testResults.flatMap(({ assertionResults }) => assertionResults);
  for (const { meta } of tests)
    if ('renewed' in meta)
      for (const notice of [meta.renewed].flat()) print(`  ${summaryOf(String(notice))}`);
  const failures = tests.flatMap(({ fullName, failureMessages }) =>
    (failureMessages ?? []).map((message) => `${fullName}\n    ${summaryOf(message)}`),
  );
  if (failures.length > 0) return failures;
  return problems.length > 0 || report.numPassedTests > 0 ? problems : ['no test has run. Check the NAME.'];
}

type Group = 'seeds' | 'docs' | 'test' | 'test:long' | 'oracle' | 'engines' | 'browser' | 'script';

/** Returns the part or the npm script that runs an updater. */
function groupOf(path: string, text: string): Group {
  if (!path.endsWith('.test.ts')) return 'script';
  if (path.includes('/browser/')) return 'browser';
  if (path.includes('/package/')) return 'docs';
  if (/^ *itHoldsWithSeeds\(/m.test(text)) return 'seeds';
  if (path.endsWith('.oracle.test.ts')) return 'oracle';
  if (path.endsWith('.engine.test.ts')) return 'engines';
  return path.endsWith('.long.test.ts') ? 'test:long' : 'test';
}

function listUpdaters() {
  const modules = [...takeSnapshot(root)].filter(([path]) =>
    /^(?:test|tools|bench)\/.*\.(?:ts|mjs)$/.test(path),
  );
  const sources = new Map(modules.map(([path, content]) => [path, String(content)]));
  return findUpdaters(sources).map((each) => ({
    ...each,
    group: groupOf(each.path, sources.get(each.path) ?? ''),
  }));
}

const pathsOf = (group: Group) => updaters.filter((each) => each.group === group).map(({ path }) => path);
/** Returns a pattern that matches any of the names, or anything if there are none. */
const anyOf = (names: string[]) => `(?:${names.map((name) => RegExp.escape(name)).join('|')})`;

function renewPins(names: string[]) {
  const pins = updaters.filter(
    ({ path, group }) => group !== 'seeds' && group !== 'docs' && new RegExp(anyOf(names)).test(path),
  );
  if (pins.length === 0) return [`no file that reads DETCD_UPDATE=1 matches ${names.join(' or ')}.`];
  const chosen = pins.filter(({ path, group, skipReason }) => {
    if (group === 'browser') return false;
    if (group !== 'script' && (skipReason === undefined || names.length > 0)) return true;
    print(`  skipped ${path}: ${skipReason ?? 'it is not a test. Run it with DETCD_UPDATE=1'}`);
    return false;
  });
  if (pins.some(({ group }) => group === 'browser'))
    print('  skipped the pictures: `npm run pictures` takes them');
  return [...new Set(chosen.map(({ group }) => group))].flatMap((script) => {
    const paths = chosen.filter(({ group }) => group === script).map(({ path }) => path);
    return runTests(script.replace(':', '-'), [...scriptArgs(script), ...paths]);
  });
}

function renewWork(names: string[]) {
  const subject = spawnSync('git', ['log', '-1', '--format=%s'], { cwd: root, encoding: 'utf8' }).stdout;
  const reason = options.reason ?? `Renewed after "${subject.trim()}"`;
  const { output, problems } = runLogged('work', [
    ...scriptArgs('bench'),
    'work',
    ...names,
    '--update',
    reason,
  ]);
  for (const line of output.match(/^ {2}\S+: .*|.*SKIPPED.*/gm) ?? []) print(`  ${line.trim()}`);
  return problems;
}

/**
 * The parts, in their order: the docs quote runs of the gallery's seeds, and a pinned test reads a tutorial.
 * Each returns what it could not repair.
 */
const parts: Record<string, (names: string[]) => string[] | Promise<string[]>> = {
  async seeds(names) {
    // `npm test` would also build the program, which a new seed outdates at once.
    await build();
    const pattern = `${anyOf(names)}\\S* holds with its seed$`;
    const args = ['node_modules/vitest/vitest.mjs', 'run', ...pathsOf('seeds'), '-t', pattern];
    return runTests('seeds', args);
  },
  reference: () => runLogged('reference', scriptArgs('reference')).problems,
  docs: (names) => runTests('docs', [...scriptArgs('package'), ...pathsOf('docs'), '-t', anyOf(names)]),
  pins: renewPins,
  work: renewWork,
};

function parseOptions() {
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: { reason: { type: 'string' }, help: { type: 'boolean' } },
    });
    if (values.reason?.trim() === '') throw new Error('--reason: expected the reason for the change.');
    const chosen = new Map<string, string[]>();
    for (const given of positionals.length > 0 ? positionals : Object.keys(parts)) {
      const [part = '', ...names] = given.split(':');
      if (!Object.hasOwn(parts, part)) throw new Error(`there is no part "${part}".`);
      if (part === 'reference' && names.length > 0) throw new Error(`${given}: this part takes no NAME.`);
      chosen.set(part, [...(chosen.get(part) ?? []), ...names]);
    }
    return { ...values, chosen };
  } catch (error) {
    return fail(`${(error as Error).message}\n\n${usage}`);
  }
}

const options = parseOptions();
if (options.help) {
  print(usage);
  process.exit(0);
}
mkdirSync(logs, { recursive: true });
const updaters = listUpdaters();
const unrepaired: string[] = [];
for (const [part, renew] of Object.entries(parts)) {
  const names = options.chosen.get(part);
  if (names === undefined) continue;
  print(`${part} ...`);
  const before = takeSnapshot(root);
  const failures = await renew(names);
  // The other parts write no verdicts, or check each one before they write it.
  const { changes, problems } = reviewChanges(root, before, { keepsVerdicts: part === 'pins' });
  for (const change of changes.length > 0 ? changes : ['nothing changed']) print(`  ${change}`);
  unrepaired.push(...[...failures, ...problems].map((problem) => `  ${part}: ${problem}`));
}
if (unrepaired.length > 0) {
  print(`\nNot repaired:\n${unrepaired.join('\n')}`);
  process.exitCode = 1;
} else print('\nDone. Review the diff, and the text around each renewed quote.');
