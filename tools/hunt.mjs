// `npm run bench -- hunt [IDS] [--seeds N]`: searches for the injectable bugs with random seeds, and records
// the results for `detcd bugs` and docs/reference/known-bugs.md.
import { bin, root, run, shell } from './setup.mjs';

const record = `${root}/scenarios/bugs/hunted.ts`;
const given = process.argv.slice(2);
const seeds = given.includes('--seeds') ? [] : ['--seeds', '2000'];
// Exit code 1 means that some bug was not found. That is accepted, because such a result is recorded too.
run(process.execPath, [`${root}/bin/detcd.mjs`, 'bugs', 'hunt', ...given, ...seeds, '--record', record], {
  okCodes: [0, 1],
});
run(bin('prettier'), ['--write', '--log-level', 'warn', record], { shell });
run(bin('vitest'), ['run', 'test/bugs/document.test.ts'], {
  shell,
  env: { ...process.env, DETCD_UPDATE: '1' },
});
// This test replays the fault schedules that found the bugs. With DETCD_UPDATE it stores the new schedules.
run(bin('vitest'), ['run', '--config', 'test/long/vitest.config.ts', 'test/bugs/found.long.test.ts'], {
  shell,
  env: { ...process.env, DETCD_UPDATE: '1' },
});
