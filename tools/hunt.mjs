// `npm run bench -- hunt [IDS] [--seeds N]`: searches for the injectable bugs with random seeds, and records
// the results for `detcd bugs` and docs/reference/known-bugs.md.
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { formatRecord, mergeHuntResults, recordPath } from './hunt_record.mjs';
import { measuredCommit } from './records/commit.mjs';
import { bin, fail, root, run, shell } from './setup.mjs';

const usage = `usage: npm run bench -- hunt [ID...] [--seeds N] [--jobs J] [--run-limit T]

Runs \`detcd bugs hunt\` with these options (default: all bugs, and 2000 runs for each). Then it updates
scenarios/bugs/hunted.ts, docs/reference/known-bugs.md and the fault schedules that found the bugs.`;

function readArguments() {
  const text = /** @type {const} */ ({ type: 'string' });
  try {
    return parseArgs({
      allowPositionals: true,
      options: { seeds: text, jobs: text, 'run-limit': text, help: { type: 'boolean' } },
    });
  } catch (error) {
    return fail(`${/** @type {Error} */ (error).message.split('. ')[0]}\n\n${usage}`);
  }
}

const { values, positionals: ids } = readArguments();
if (values.help) {
  process.stdout.write(`${usage}\n`);
  process.exit(0);
}
const commit = measuredCommit();
const flags = Object.entries({ seeds: '2000', ...values }).map(([name, value]) => `--${name}=${value}`);
// The command reports each bug on stderr as soon as its search ends.
const { status, stdout } = spawnSync(
  process.execPath,
  [`${root}/bin/detcd.mjs`, 'bugs', 'hunt', '--json', ...ids, ...flags],
  { stdio: ['inherit', 'pipe', 'inherit'], encoding: 'utf8' },
);
// Exit code 1 with a report means that some bug was not found. Such a result is recorded too.
if ((status !== 0 && status !== 1) || stdout === '') process.exit(status ?? 1);
/** @type {import('../scenarios/bugs/hunt.ts').HuntReport} */
const report = JSON.parse(stdout);
/** @type {typeof import('../scenarios/bugs/hunted.ts')} */
const { hunted } = await import(new URL('../dist/scenarios/bugs/hunted.js', import.meta.url).href);
writeFileSync(
  recordPath,
  await formatRecord(
    ids.length === 0 ? { commits: [commit], ...report } : mergeHuntResults(hunted, report.findings, commit),
  ),
);
const foundCount = report.findings.filter(({ found }) => found !== null).length;
process.stdout.write(`found ${foundCount} of ${report.findings.length}, recorded in ${recordPath}\n`);
run(bin('vitest'), ['run', 'test/bugs/document.test.ts'], {
  shell,
  env: { ...process.env, DETCD_UPDATE: '1' },
});
// This test replays the fault schedules that found the bugs. With DETCD_UPDATE it stores the new schedules.
run(bin('vitest'), ['run', '--config', 'test/long/vitest.config.ts', 'test/bugs/found.long.test.ts'], {
  shell,
  env: { ...process.env, DETCD_UPDATE: '1' },
});
