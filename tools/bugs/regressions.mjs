// The benchmark of stored failures: `npm run bench -- regressions`. It does what a user does, in processes of
// their own: run a test until it fails, edit the program, run the test again, and export the failure.
import { execFile } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { fail, install, root } from '../setup.mjs';
import { caseNames, sets } from './cases.mjs';
import { edits } from './edits.mjs';

/**
 * @typedef {object} CaseResult
 * @property {string} name
 * @property {{ seed: string, violation: string, steps: unknown[] }} [stored] Absent if no failure was stored.
 * @property {Record<string, { fails: boolean, seedFails: boolean }>} edits By each edit that applies.
 * @property {'passes' | 'no trigger' | 'FAILS'} [fixed]
 * @property {'ok' | 'NOT WRITTEN' | 'MISSES BUG' | 'FAILS TWIN'} [exported]
 */

const usage = `usage: npm run bench -- regressions [PATTERN] [OPTIONS]

Stores a failure of each buggy program whose name matches the regular expression PATTERN. It then replays the
failure after each of these edits: ${Object.keys(edits).join(', ')}. It also replays it on the fixed
program, exports it as a test, and runs that test on both programs.

  --from N     the first seed of the search for a failure (default 1)
  --lanes N    measure N programs at a time (default 1)
  --keep DIR   work in this directory, and keep the stored failures and the exported tests
  --out FILE   write the results as JSON

The command fails if a fixed program fails, or if an exported test misses its bug or fails on the fixed program.`;

const here = import.meta.dirname;
const seedsMax = 200;
const print = (line = '') => process.stdout.write(`${line}\n`);

function parseOptions() {
  const [text, flag] = /** @type {const} */ ([{ type: 'string' }, { type: 'boolean' }]);
  try {
    const options = { from: text, lanes: text, keep: text, out: text, help: flag };
    const { values, positionals } = parseArgs({ allowPositionals: true, options });
    /** @param {'from' | 'lanes'} name */
    const count = (name) => {
      const given = values[name] ?? '1';
      if (!/^[1-9]\d*$/.test(given)) throw new Error(`--${name} ${given}: expected a whole number from 1.`);
      return Number(given);
    };
    return {
      ...values,
      pattern: new RegExp(positionals.join('|')),
      from: count('from'),
      lanes: count('lanes'),
    };
  } catch (error) {
    return fail(`${/** @type {Error} */ (error).message}\n\n${usage}`);
  }
}

/**
 * Copies the cases into `directory`, and applies an edit to their programs. Returns the directories in which
 * it changed a file.
 * @param {string} directory
 * @param {(source: string, file: string) => string} edit
 */
function copyCases(directory, edit) {
  for (const name of [...sets, 'shared.mjs'])
    cpSync(join(here, name), join(directory, name), { recursive: true });
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  const changed = files.filter((file) => {
    if (!/\.[cm]js$/.test(file) || /(?:buggy|fixed|real|shared)\.mjs$/.test(file)) return false;
    const source = readFileSync(join(directory, file), 'utf8');
    writeFileSync(join(directory, file), edit(source, file));
    return edit(source, file) !== source;
  });
  return new Set(changed.map((file) => dirname(file).replaceAll('\\', '/')));
}

/**
 * Runs Node in the work directory.
 * @type {(args: string[], env?: object) => Promise<{ passed: boolean, output: string }>}
 */
const node = (args, env) =>
  new Promise((resolve) => {
    const options = { cwd: work, env: { ...process.env, DETCD_JOBS: '1', ...env }, maxBuffer: 1 << 28 };
    execFile(process.execPath, args, options, (error, stdout, stderr) =>
      resolve({ passed: error === null, output: stdout + stderr }),
    );
  });

/**
 * Returns a test file that replays a stored failure after each edit and after the fix. For comparison, it also
 * runs only the failure's seed.
 * @type {(name: string, applied: string[], stored: NonNullable<CaseResult['stored']>) => string}
 */
const replayTests = (name, applied, { seed, violation }) => `import { httpStub, simTest } from 'detcd';
const load = async (edit, isFixed) => (await import(\`./\${edit}/${name}/buggy.mjs\`)).variant(isFixed);
const withSettings = (scenario) => ({
  ...scenario,
  machines: { settings: httpStub({ handle: () => ({ body: {} }) }), ...scenario.machines },
  primary: scenario.primary ?? Object.keys(scenario.machines)[0],
});
for (const edit of ${JSON.stringify(applied)}) {
  const edited = await load(edit, false);
  const scenario = edit === 'request' && edited.workload === undefined ? withSettings(edited) : edited;
  simTest(edit, { seeds: 0, finds: '${violation}', shrinkAttempts: 0 }, scenario);
  simTest(\`seed after \${edit}\`, { seeds: 1, from: ${seed}, finds: '${violation}', shrinkAttempts: 0 }, scenario);
}
simTest('fixed', { seeds: 0, shrinkAttempts: 0 }, await load('original', true));
`;

/** @param {string} stem */
const failuresOf = (stem) => join(work, 'testdata', `${stem}.seeds.json`);

/** @type {(stem: string) => CaseResult['stored']} */
const firstFailureOf = (stem) =>
  existsSync(failuresOf(stem))
    ? Object.values(JSON.parse(readFileSync(failuresOf(stem), 'utf8')))[0]?.[0]
    : undefined;

/**
 * @param {string} name
 * @returns {Promise<CaseResult>}
 */
async function measure(name) {
  const stem = name.replace('/', '-');
  writeFileSync(
    join(work, `${stem}.test.mjs`),
    `import { simTest } from 'detcd';
import { variant } from './original/${name}/buggy.mjs';

simTest('${name}', { ...variant(process.env.FIXED === '1'), seeds: ${seedsMax}, from: ${options.from} });
`,
  );
  await node([`${stem}.test.mjs`]);
  const stored = firstFailureOf(stem);
  if (stored?.steps === undefined) return { name, edits: {} };

  // Some cases share the program of another directory.
  const program =
    { 'libraries/kill-in-async-write': 'libraries/kill-in-write' }[name] ??
    name.replace(/^systems\/.*/, 'systems');
  const applied = Object.keys(edits).filter((edit) => edited.get(edit)?.has(program));
  writeFileSync(join(work, `${stem}-edited.test.mjs`), replayTests(name, applied, stored));
  const entries = Object.fromEntries([...applied, 'fixed'].map((test) => [test, [stored]]));
  writeFileSync(failuresOf(`${stem}-edited`), JSON.stringify(entries));
  const { output } = await node(['--test-reporter=tap', `${stem}-edited.test.mjs`]);
  writeFileSync(join(work, `${stem}-edited.log`), output);
  const passes = (/** @type {string} */ test) => new RegExp(`^ok \\d+ - ${test}$`, 'm').test(output);
  const isExercised = /stored failure of seed .*: exercised/.test(output);
  return {
    name,
    stored,
    edits: Object.fromEntries(
      applied.map((edit) => [edit, { fails: passes(edit), seedFails: passes(`seed after ${edit}`) }]),
    ),
    fixed: passes('fixed') ? (isExercised ? 'passes' : 'no trigger') : 'FAILS',
    exported: await checkExport(stem, stored.violation),
  };
}

/** @type {(stem: string, violation: string) => Promise<NonNullable<CaseResult['exported']>>} */
async function checkExport(stem, violation) {
  const file = `${stem}-exported.test.mjs`;
  await node([join(root, 'bin/detcd.mjs'), 'export-test', `${stem}.test.mjs`, '--out', file]);
  if (!existsSync(join(work, file))) return 'NOT WRITTEN';
  // The twin comes first, because a failure would be stored for it.
  if (!(await node([file], { FIXED: '1' })).passed) return 'FAILS TWIN';
  await node([file]);
  return firstFailureOf(`${stem}-exported`)?.violation === violation ? 'ok' : 'MISSES BUG';
}

/** @type {(name: string, cells: (string | number | undefined)[]) => void} */
const printRow = (name, cells) =>
  print(name.padEnd(32) + cells.map((cell) => String(cell ?? '-').padStart(12)).join(''));

const options = parseOptions();
if (options.help) {
  print(usage);
  process.exit(0);
}
const names = caseNames.filter((name) => options.pattern.test(name));
if (names.length === 0)
  fail(`no case matches "${options.pattern.source}". \`npm run bench -- bugs --list\` shows the cases.`);
if (options.keep !== undefined && existsSync(options.keep))
  fail(`--keep: ${options.keep} exists already. Name a new directory.`);
install(here);
const work = options.keep ?? mkdtempSync(join(tmpdir(), 'detcd-regressions-'));
mkdirSync(work, { recursive: true });
if (options.keep === undefined) process.once('exit', () => rmSync(work, { recursive: true, force: true }));
writeFileSync(join(work, 'package.json'), '{ "private": true }\n');
symlinkSync(join(here, 'node_modules'), join(work, 'node_modules'), 'junction');
copyCases(join(work, 'original'), (source) => source);
const edited = new Map(
  Object.entries(edits).map(([edit, apply]) => [edit, copyCases(join(work, edit), apply)]),
);

printRow('case', ['steps', ...Object.keys(edits), 'fixed', 'exported']);
/** @type {CaseResult[]} */
const results = [];
const queue = names.values();
await Promise.all(
  Array.from({ length: options.lanes }, async () => {
    for (const name of queue) {
      const result = await measure(name); // oxlint-disable-line no-await-in-loop
      const cells = Object.keys(edits).map(
        (edit) => result.edits[edit] && (result.edits[edit].fails ? 'kept' : 'LOST'),
      );
      printRow(name, [result.stored?.steps.length ?? 'NOT STORED', ...cells, result.fixed, result.exported]);
      results.push(result);
    }
  }),
);
for (const [label, field] of /** @type {const} */ ([
  ['still fail', 'fails'],
  ['still fail by their seed alone', 'seedFails'],
])) {
  const shares = Object.keys(edits).map((edit) => {
    const all = results.flatMap((result) => result.edits[edit] ?? []);
    return `${all.filter((each) => each[field]).length}/${all.length}`;
  });
  printRow(label, ['', ...shares]);
}
if (options.out !== undefined) {
  mkdirSync(dirname(options.out), { recursive: true });
  writeFileSync(options.out, `${JSON.stringify(results, null, 2)}\n`);
}
process.exitCode = results.some(({ fixed, exported = 'ok' }) => fixed === 'FAILS' || exported !== 'ok')
  ? 1
  : 0;
