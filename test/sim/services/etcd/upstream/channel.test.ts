/** The gRPC client, against Node's own HTTP/2 server: the gateway of detcd's etcd. */
import { expect, it } from 'vitest';
import { errors } from '../../../../../core/api/errors.ts';
import type { ClientRequest, ClientResponse } from '../../../../../core/api/rpcs.ts';
import { bytes } from '../../../../../core/client/keys.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import { completeScenario } from '../../../../../sim/load/complete_scenario.ts';
import { openRun, type Run } from '../../../../../sim/run/run.ts';
import type { Service } from '../../../../../sim/run/scenario/service.ts';
import { withGateway } from '../../../../../sim/services/etcd/gateway/gateway.ts';
import { etcd } from '../../../../../sim/services/etcd/service.ts';
import { Channel } from '../../../../../sim/services/etcd/upstream/channel.ts';

const key = bytes('k');
const put = (value: string): ClientRequest => ({ kind: 'put', put: { key, value: bytes(value) } });

/** Runs `test` with a channel from a second machine to a member that has started. */
function withChannel(
  test: (
    channel: Channel,
    run: Run,
    send: (request: ClientRequest) => () => ClientResponse | null | undefined,
  ) => void,
): void {
  const caller: Service = {
    kind: 'caller',
    members: 1,
    create: ({ spawn }) => ({ state: spawn({ name: 'idle', start: () => ({}) }) }),
  };
  const machines = { etcd: withGateway(etcd({ members: 1 })), caller };
  const run = openRun({
    scenario: completeScenario({ machines, nemesis: { faults: [] } }, 'a.ts'),
    seed: '1',
  });
  const wait = (ms: number): number => run.runUntil(run.nowNs + ms * nsPerMs);
  wait(3000);
  const channel = new Channel(run.world, 2);
  try {
    test(channel, run, (request) => {
      let response: ClientResponse | null | undefined;
      const options = { deadlineNs: run.nowNs + 1500 * nsPerMs, cause: -1 };
      channel.request(1, request, options, (each) => (response = each));
      return () => {
        wait(1600);
        return response;
      };
    });
  } finally {
    run.dispose();
  }
}

it(
  'carries messages that exceed the flow control windows, however the reads are split',
  { tags: 'slow' },
  () => {
    withChannel((_, run, send) => {
      run.injector.tcp.segmentation.set(2, 'split');
      const value = 'x'.repeat(200_000);
      expect(send(put(value))()).toMatchObject({ put: { header: { revision: 2 } } });
      expect(send({ kind: 'range', range: { key } })()).toMatchObject({ range: { kvs: [{ value }] } });
      expect(send({ kind: 'range', range: { key, revision: 9 } })()).toBe(errors.futureRevision);
    });
  },
);

it('tells a request that was never sent from one that may have taken effect', { tags: 'slow' }, () => {
  withChannel((_, run, send) => {
    send(put('1'))();
    run.injector.apply({ kind: 'pause', member: 1 });
    expect(send(put('times out'))()).toBeUndefined();
    const inFlight = send(put('2'));
    run.injector.apply({ kind: 'kill', member: 1 });
    expect(inFlight()).toMatchObject({ kind: 'error', message: 'connection lost' });
    expect(send(put('3'))()).toBeNull();
  });
});

it(
  'holds back the responses of a watch until they are taken, and notices a power loss',
  { tags: 'slow' },
  () => {
    withChannel((channel, run, send) => {
      const seen: string[] = [];
      const watch = channel.watch(1, {}, 2, {
        onResponse: ({ events }) => seen.push(events[0]?.kv.value ?? 'created'),
        onClosed: () => seen.push('closed'),
      });
      watch.send({ kind: 'create', create: { key, start_revision: 1 } });
      for (const value of ['1', '2']) send(put(value))();
      expect(seen).toEqual(['created', '1']);
      watch.take(5);
      run.injector.apply({ kind: 'crash', member: 1, mode: 'keep' });
      run.runUntil(run.nowNs + 5000 * nsPerMs);
      expect(seen).toEqual(['created', '1', '2', 'closed']);
    });
  },
);
