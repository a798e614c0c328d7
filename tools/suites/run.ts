// `npm run suite -- NAME [ARGUMENTS]`: builds what one runner of suites.ts needs, and starts it.
import { build } from '../build_targets.ts';
import { fail, run } from '../setup.ts';
import { runners } from './suites.ts';

const usage = `usage: npm run suite -- NAME [ARGUMENTS]

${Object.entries(runners)
  .map(([name, { purpose }]) => `  ${name.padEnd(18)}${purpose}`)
  .join('\n')}`;

const [name, ...options] = process.argv.slice(2);
if (name === '--help') {
  process.stdout.write(`${usage}\n`);
  process.exit(0);
}
if (name === undefined) fail(usage);
const runner = Object.hasOwn(runners, name) ? runners[name] : undefined;
if (runner === undefined) fail(`there is no suite "${name}" with a runner of its own.\n\n${usage}`);
if (runner.targets !== undefined) await build(...runner.targets);
// Ctrl-C also reaches the child, which may have results to write before the prompt returns.
process.on('SIGINT', () => undefined);
run(process.execPath, [...runner.args, ...options]);
