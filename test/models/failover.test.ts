import { expect, it } from 'vitest';
import { failover } from '../../scenarios/models/failover.ts';

it(
  'under the same faults, Redis loses acknowledged writes and the other systems do not',
  { tags: 'long' },
  () => {
    const lost = [...failover.rows(['1'])].map(([name, , count]) => [name, Number(count) > 0]);
    expect(lost).toEqual([
      ['etcd', false],
      ['multi-raft, one range', false],
      ['ZooKeeper', false],
      ['ZooKeeper, sync + read', false],
      ['Redis with Sentinel', true],
      ['Redis, min-replicas 1', true],
    ]);
  },
);
