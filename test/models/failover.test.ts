import { expect, it } from 'vitest';
import { failover } from '../../scenarios/models/failover.ts';
import { isThorough } from '../runs.ts';

it.runIf(isThorough)('the same fault costs etcd and ZooKeeper no acknowledged write, and Redis some', () => {
  const lost = [...failover.rows(['1'])].map(([name, , count]) => [name, Number(count) > 0]);
  expect(lost).toEqual([
    ['etcd', false],
    ['a range of many groups', false],
    ['ZooKeeper', false],
    ['ZooKeeper, sync + read', false],
    ['Redis with Sentinel', true],
    ['Redis, min-replicas 1', true],
  ]);
});
