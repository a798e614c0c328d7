import { expect, it } from 'vitest';
import { operationKindNames, roleNames } from '../../../sim/trace/kinds.ts';

it('names in traces are append-only: their numbers are part of the format', () => {
  expect(roleNames.slice(0, 5)).toEqual(['follower', 'preCandidate', 'candidate', 'leader', 'learner']);
  expect(operationKindNames.slice(0, 5)).toEqual(['put', 'get', 'delete', 'compareAndSwap', 'other']);
});
