import { expect, it } from 'vitest';
import { differenceLines } from '../../../sim/api/run_files.ts';
import { simulated } from './project.ts';

it("a divergence lists the unseeded calls, but not a program's own line that looks like one", () => {
  const run = simulated({
    'a.js': `require('crypto').generateKeySync('aes', { length: 128 });
console.log("imitation may use OpenSSL's random number generator, which the seed does not control");`,
  });
  expect(differenceLines(run, run).slice(3)).toEqual([
    expect.stringContaining('crypto.generateKeySync (a.js:1)'),
  ]);
});
