/** `npm run suite -- node-suite`: runs Node's own tests in the simulator, and compares with the expected failures. */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Command } from 'commander';
import {
  compareRuns,
  eligibleTests,
  expectedFailures,
  failsOnNodeFile,
  moduleOf,
  modules,
  passesOnNode,
  prepare,
  publicTests,
  simulate,
  type TestResult,
} from './suite.ts';

const command: Command = new Command('npm run suite -- node-suite')
  .description("Runs Node's own tests in the simulator. DETCD_NODE_SOURCE names Node's source directory.")
  .argument('[pattern]', 'a regular expression that selects tests by name', '')
  .option('--separate', 'run each test in a process of its own')
  .option('--failing', 'run only the expected failures')
  .option('--logs', 'print what the tests print')
  .option('--json', 'print only the results, as JSON')
  .option('--determinism', 'run the tests of all modules twice and once observed, and compare the digests')
  .option('--every <N>', 'with --determinism, take only each Nth test', '1')
  .option('--on-node', 'run the tests on real Node, and update fails_on_node.json (not as root)')
  .parse();
const options = command.opts<
  Partial<Record<'separate' | 'failing' | 'logs' | 'json' | 'onNode' | 'determinism', true>> & {
    every: string;
  }
>();
const print = (line: string): void => void process.stdout.write(`${line}\n`);

const source = process.env['DETCD_NODE_SOURCE'];
if (source === undefined) {
  const problem =
    'DETCD_NODE_SOURCE is not set. Run .ci/fetch-node-source DIRECTORY, and set it to DIRECTORY.';
  if (process.env['DETCD_REQUIRE_ORACLES'] === '1') command.error(problem);
  print(`skipped: ${problem}`);
  process.exit(0);
}
const folder = prepare(source);

function simulateInChild(name: string): TestResult {
  const args = [fileURLToPath(import.meta.url), `^${name}$`, '--json'];
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  if (stdout === '') return { name, outcome: 'aborted', detail: stderr };
  return (JSON.parse(stdout) as TestResult[])[0] as TestResult;
}

function runSuite(): void {
  const expected = expectedFailures();
  const pattern = new RegExp(command.processedArgs[0] as string);
  const names = eligibleTests(folder).filter(
    (name) => pattern.test(name) && (!options.failing || expected.has(name)),
  );
  if (names.length === 0) command.error(`No eligible test matches ${pattern}.`);
  let unexpected = 0;
  const results = names.map((name) => {
    const result = options.separate ? simulateInChild(name) : simulate(folder, name, options.logs && print);
    const isExpected = (result.outcome !== 'pass') === expected.has(name);
    if (!isExpected) unexpected++;
    if (!options.json && (!isExpected || options.failing))
      print(`${result.outcome} ${name} ${result.detail.replace(/\s+/g, ' ').slice(0, 240)}`);
    return result;
  });
  process.exitCode = unexpected > 0 ? 1 : 0;
  if (options.json) return print(JSON.stringify(results));
  for (const module of modules) {
    const own = results.filter(({ name }) => moduleOf(name) === module);
    const passed = own.filter(({ outcome }) => outcome === 'pass').length;
    if (own.length > 0)
      print(`${module.padEnd(8)} ${passed} of ${own.length} (${Math.floor((100 * passed) / own.length)} %)`);
  }
  print(`${unexpected} results differ from test/external/node_suite/expected_failures`);
}

/** A test need not pass for this, so it also takes those of the modules that the table leaves out. */
function checkDeterminism(): void {
  const [pattern, every] = [new RegExp(command.processedArgs[0] as string), Number(options.every)];
  if (!Number.isInteger(every) || every < 1)
    command.error(`--every: expected a positive integer, got "${options.every}".`);
  const names = publicTests(folder, [String.raw`\w+`])
    .filter((name) => pattern.test(name))
    .filter((_, at) => at % every === 0);
  if (names.length === 0) command.error(`No test matches ${pattern}.`);
  const counts = { same: 0, different: 0, unusable: 0 };
  for (const name of names)
    try {
      const difference = compareRuns(folder, name);
      counts[difference === undefined ? 'same' : 'different']++;
      if (difference !== undefined) print(`${name}: ${difference}`);
    } catch (error) {
      // For example, it imports a helper that needs Node's internals.
      if ((error as Error).name !== 'UsageError') throw error;
      counts.unusable++;
    }
  print(`${counts.same} tests repeat exactly, ${counts.different} differ, and ${counts.unusable} cannot run`);
  process.exitCode = counts.different > 0 ? 1 : 0;
}

if (options.determinism) {
  checkDeterminism();
} else if (options.onNode) {
  const failing = publicTests(folder).filter((name) => !passesOnNode(folder, name));
  writeFileSync(failsOnNodeFile, `${JSON.stringify(failing, null, 2)}\n`);
} else {
  runSuite();
}
