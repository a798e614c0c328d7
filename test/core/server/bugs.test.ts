import { expect, it } from 'vitest';
import { bugIds, isBugId, noBugs } from '../../../core/bugs.ts';
import { memberDefaults } from '../../../core/server/config.ts';

it('no injected bug is enabled by default', () => {
  expect(noBugs.size).toBe(0);
  expect(memberDefaults.bugs).toBe(noBugs);
});

it('isBugId accepts only the ids of injected bugs', () => {
  for (const id of bugIds) expect(isBugId(id)).toBe(true);
  expect(isBugId('toString')).toBe(false);
});
