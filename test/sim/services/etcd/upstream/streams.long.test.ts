import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { openSession } from '../../../../../core/client/recipes/session.ts';
import { etcd, run, scenario } from '../../../../../sim/api/library.ts';
import { Channel } from '../../../../../sim/services/etcd/upstream/channel.ts';
import { testStreams } from '../../../../core/client/streams.ts';
import { hasGo } from '../../../runtimes/go/support.ts';

describe.skipIf(!hasGo)('streams to upstream etcd', () => {
  testStreams({ version: '3.6' });

  it('a calm member must respond to a later renewal on a stream', () => {
    const holding = scenario({
      machines: { etcd: etcd({ version: '3.6', members: 1, triggeredFaults: false }) },
      clients: 1,
      durationMs: 6000,
      nemesis: { faults: [] },
      *workload(client) {
        yield* openSession(client.etcd, 5, 2000);
        yield* client.sleep(5000);
      },
    });
    expect(run(holding).violations).toEqual([]);
    const spy = vi.spyOn(Channel.prototype, 'leaseStream');
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementationOnce(function (this: Channel, ...args) {
      const call = this.leaseStream(...args);
      let renewals = 0;
      return { ...call, renew: (...renewal) => (++renewals === 1 ? call.renew(...renewal) : undefined) };
    });
    expect(run(holding).violations).toMatchObject([
      { id: 'api/responsiveness', fields: { request: 'lease keep alive' } },
    ]);
  });
});
