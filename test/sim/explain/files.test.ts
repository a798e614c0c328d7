/** The steps that name a missing sync, and what a power loss has left. */
import { expect, it } from 'vitest';
import { scenarioOf } from '../runtimes/node/project.ts';
import { explain, outline } from './support.ts';

/** Returns the steps about unsynced changes, for statements that start with the durable file `/data/f`. */
function unsyncedSteps(statements: string): string[] {
  const source = `const fs = require('fs');
    const state = () => fs.readdirSync('/data').map((name) => name + fs.readFileSync('/data/' + name)).join();
    if (fs.existsSync('/data/started')) return console.log('state', state());
    for (const name of ['f', 'started']) fs.writeFileSync('/data/' + name, 'old', { flush: true });
    const f = fs.openSync('/data/f', 'r+');
    ${statements};
    console.log('state', state());
    setInterval(() => {}, 1000);`;
  const scenario = scenarioOf(
    { 'app.cjs': source },
    {
      durationMs: 1000,
      recoveryMs: 0,
      check: ({ logs }) => new Set(logs('state').map(({ text }) => text)).size === 1,
    },
  );
  const faultSchedule = [
    { atNs: 300e6, kind: 'crash', member: 1, mode: 'drop' },
    { atNs: 400e6, kind: 'restart', member: 1 },
  ] as const;
  const steps = outline(explain({ scenario, faultSchedule }, { hasExperiments: true }).explanation);
  return steps.filter((step) => step.includes('not synced'));
}

it.each([
  [
    `fs.ftruncateSync(f, 0); fs.fsyncSync(f); fs.unlinkSync('/data/f')`,
    'removes /data/f (directory /data not synced before the crash, which brings the file back with 0 bytes)',
  ],
  [
    `fs.renameSync('/data/f', '/data/g')`,
    'renames /data/f to /data/g (directory /data not synced before the crash, which undoes this)',
  ],
  [
    `fs.renameSync('/data/f', '/data/g'); fs.fsyncSync(f); fs.writeFileSync('/data/lock', '')`,
    'creates /data/lock (directory /data not synced before the crash, which undoes this)',
  ],
  [
    `fs.writeSync(f, 'new')`,
    'writes `new` to /data/f (file not synced before the crash, which leaves /data/f without its new sectors)',
  ],
  [
    `fs.ftruncateSync(f, 1)`,
    'truncates /data/f to 1 bytes (file not synced before the crash, which leaves 3 bytes in /data/f)',
  ],
])('explains %s', { tags: 'slow' }, (statements, step) => {
  expect(unsyncedSteps(statements)).toEqual([`app: ${step}`]);
});
