import { expect, it } from 'vitest';
import { missingLines } from './expected_output.ts';

it('sample output must match in its numbers and its order', () => {
  const output = 'seed 11 (runs/a.ts:14)\n  1.8 s   get\nFAILED';
  expect(missingLines(['seed 11 (...a.ts:14)', '...', '1.8 s get', '', 'FAILED'], output)).toEqual([]);
  expect(missingLines(['seed 11 (...a.ts:15)'], output)).toEqual(['seed 11 (...a.ts:15)']);
  expect(missingLines(['seed 1'], output)).toEqual(['seed 1']);
  expect(missingLines(['FAILED', '1.8 s get'], output)).toEqual(['1.8 s get']);
});
