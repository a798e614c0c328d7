// `npm run record -- NAME...`: runs the commands of measurements.ts, stores their output in results/, and
// writes the figures into the docs.
import { execSync, spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname } from 'node:path';
import { build } from '../../tools/build_targets.ts';
import { fail, install, root } from '../../tools/setup.ts';
import { measuredCommit } from './commit.ts';
import { measurements, type Measurement } from './measurements.ts';

const usage = `usage: npm run record -- NAME... | all | docs

Runs each measurement, and updates its record and the docs. Use an idle machine. \`all\` takes
hours. \`docs\` measures nothing, and only writes the existing records into the docs.

${Object.entries(measurements)
  .map(([name, { command }]) => `  ${name.padEnd(22)}${command}`)
  .join('\n')}`;

const given = process.argv.slice(2);
if (given.includes('--help')) {
  process.stdout.write(`${usage}\n`);
  process.exit(0);
}
if (given.length === 0) fail(usage);
const names = given.flatMap((name) =>
  name === 'all' ? Object.keys(measurements) : name === 'docs' ? [] : name,
);
const unknown = names.find((name) => !Object.hasOwn(measurements, name));
if (unknown !== undefined) fail(`there is no measurement "${unknown}".\n\n${usage}`);

install();
const { formatRecord, formatted, pagesWithRecords, recordPathOf, withRecords } =
  await import('./documents.ts');

for (const name of names) {
  const commit = measuredCommit();
  if (commit === 'uncommitted') fail(`${name} is not measured. Commit or stash your changes first.`);
  await build('program', 'report');
  const { command, showsFailures, usesGo, module } = measurements[name] as Measurement;
  process.stdout.write(`=== ${name}: ${command}\n`);
  const { status, stdout } = spawnSync(command, {
    cwd: root,
    shell: true,
    env: { ...process.env, NO_COLOR: '1', npm_config_loglevel: 'silent' },
    stdio: ['ignore', 'pipe', 'inherit'],
    encoding: 'utf8',
    maxBuffer: Infinity,
  });
  const isJson = command.endsWith(' --json');
  const hasFailed = status !== 0 && !(showsFailures && status === 1 && stdout !== '');
  // The report of a failed command is not stored, and may have taken hours.
  if (!isJson || hasFailed) process.stdout.write(stdout);
  if (hasFailed) fail(`${name} is not recorded, because its command has failed.`);
  const text = stdout.replaceAll(root, '.').trimEnd();
  const record = {
    command,
    commit,
    date: new Date().toISOString().slice(0, 10),
    node: process.versions.node,
    cores: availableParallelism(),
    ...(usesGo && { go: execSync('go env GOVERSION', { encoding: 'utf8' }).trim() }),
    ...(isJson ? { report: JSON.parse(text) } : { output: text.split('\n') }),
  };
  try {
    formatRecord(name, record);
  } catch (error) {
    fail(`${name} is not recorded: ${(error as Error).message}`);
  }
  const path = module?.path ?? recordPathOf(name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, await formatted(module?.source(record) ?? JSON.stringify(record), path));
}
for (const path of pagesWithRecords()) writeFileSync(path, await withRecords(path));
