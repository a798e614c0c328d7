/** Checks the cases in bench/bugs/programs/deep under their scripts. A search for them is a measurement, not a test. */
import { expect, it } from 'vitest';
import { deepCaseNames } from '../../../bench/bugs/programs/cases.ts';
import { reportOf } from '../../../bench/bugs/run_driver.ts';

it.for(deepCaseNames)('the script of %s shows its bug, and its twin passes', (name, { skip }) => {
  const result = reportOf(`scripted/^${name}$`, '--seeds=20').sets[0]?.cases[0];
  skip(result?.outcome === 'skipped', result?.error);
  expect(result, result?.error).toMatchObject({ outcome: 'found', twinRuns: 1, falsePositives: [] });
});
