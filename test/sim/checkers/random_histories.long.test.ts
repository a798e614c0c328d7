import { expect, it } from 'vitest';
import { expectAgreement } from '../services/etcd/checkers/store/agreement.ts';
import { testSeed } from '../../support/seed.ts';

it('the store checker agrees with brute force on 20,000 small histories', () => {
  const seen = expectAgreement(100_000 + testSeed, 119_999 + testSeed);
  expect(seen.linearizable).toBeGreaterThan(2000);
  expect(seen.violation).toBeGreaterThan(2000);
});
