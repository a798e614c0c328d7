import { expect, it } from 'vitest';
import { runs } from '../../support/runs.ts';
import { type CrashCoverage, searchCrashes } from './crash_search.ts';

const everyKind: readonly (keyof CrashCoverage)[] = [
  'fromSnapshot',
  'unackedKept',
  'tornTail',
  'fileWithoutRecord',
  'recordWithoutCompaction',
  'backendBehindLog',
  'logFilesGone',
];

it(
  'a member keeps every acknowledged write and invents none, after crashes during operation and recovery',
  { tags: 'long' },
  () => {
    const size = { runs: runs(3, 12), stepsPerRun: 65, crashesPerRun: runs(11, 40), crashesPerStart: 1 };
    const seen = searchCrashes(size, 'crash');
    for (const kind of everyKind) expect.soft(seen[kind], kind).toBeGreaterThan(0);
    expect(seen.startsCrashed).toBeGreaterThan(80);
  },
);

it('the same holds at every crash point of a run, in every power failure mode', { tags: 'long' }, () => {
  const size = { runs: 1, stepsPerRun: 60, crashesPerRun: Infinity, crashesPerStart: 2 };
  expect(searchCrashes(size, 'every moment').restarts).toBeGreaterThan(1000);
});
