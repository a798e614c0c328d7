import { expect, it } from 'vitest';
import { studies } from '../../../scenarios/catalogue.ts';
import { run } from '../../../sim/api/library.ts';

it(
  'under the same faults, Redis loses acknowledged writes and the other systems do not',
  { tags: 'long' },
  () => {
    const lost = studies
      .get('failover')
      ?.map(({ name }) => [name, run(name).summary.metrics?.['lostWrites'] !== 0]);
    expect(lost).toEqual([
      ['failover-etcd', false],
      ['failover-multiraft', false],
      ['failover-zookeeper', false],
      ['failover-zookeeper-sync', false],
      ['failover-redis', true],
      ['failover-redis-min-replicas', true],
    ]);
  },
);

it("the final reads ask Redis's sentinels again, so their recovery is checked", { tags: 'slow' }, () => {
  expect(run('failover-redis', { seed: 1 }).warnings).toEqual([]);
});
