import { expect, it } from 'vitest';
import { expectAgreement } from '../checkers/store/agreement.ts';
import { testSeed } from '../seed.ts';

it('20,000 small histories of the whole store are judged as trying all their orders says', () => {
  const seen = expectAgreement(100_000 + testSeed, 119_999 + testSeed);
  expect(seen.linearizable).toBeGreaterThan(2000);
  expect(seen.violation).toBeGreaterThan(2000);
});
