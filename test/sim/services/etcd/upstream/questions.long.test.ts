/** `detcd show` on a run of upstream etcd. */
import { describe, expect, it } from 'vitest';
import { testEtcdQueries } from '../../../../cli/ask/etcd_queries.ts';
import { hasGo } from '../../../runtimes/go/support.ts';
import type { Goroutine } from '../../../../../sim/runtimes/go_tasks.ts';

describe.skipIf(!hasGo)('upstream etcd', () => {
  const { answer } = testEtcdQueries('--etcd', '3.6');
  it('lists the goroutines of the members that are up', () => {
    const goroutines: Goroutine[] = answer('goroutines --at 6.5s').goroutines;
    const raftLoops = goroutines.filter(({ stack }) => stack[0]?.function?.endsWith('(*node).run'));
    expect(raftLoops).toMatchObject([
      { machine: 'n1', state: 'select' },
      { machine: 'n3', state: 'select' },
    ]);
  });
});
