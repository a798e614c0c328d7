import { expect, it } from 'vitest';
import { genericFaults } from '../../../sim/faults/schedule.ts';
import { etcdFaults } from '../../../sim/services/etcd/faults/index.ts';

it('the fault types have unique kinds', () => {
  const kinds = [...genericFaults, ...etcdFaults].map(({ kind }) => kind);
  expect(new Set(kinds).size).toBe(kinds.length);
});
