import { expect, it } from 'vitest';
import { bytes } from '../../../../core/client/keys.ts';
import { nodeId } from '../../../../core/base/ids.ts';
import { etcd, run } from '../../../../sim/api/library.ts';

const slow = { tags: 'slow' } as const;

it('serves no linearizable member list without a quorum', slow, () => {
  const statuses: string[] = [];
  const { violations } = run(
    {
      machines: { etcd: etcd() },
      clients: 1,
      durationMs: 12_000,
      *workload(client) {
        yield* client.sleep(4000);
        for (const linearizable of [false, true]) {
          const request = { kind: 'member_list', member_list: { linearizable } } as const;
          statuses.push((yield* client.etcd.call(request, { endpoint: nodeId(1) })).status);
        }
      },
      *nemesis(nemesis) {
        yield* nemesis.sleep(3000);
        nemesis.partition([1], [2, 3]);
      },
    },
    { seed: 1 },
  );
  expect([statuses, violations]).toEqual([['ok', 'fail'], []]);
});

it.each([true, false])('recovers from a CORRUPT alarm that the workload disarms: %s', slow, (disarms) => {
  const { violations } = run(
    {
      machines: { etcd: etcd() },
      clients: 1,
      durationMs: 4000,
      windDownMs: 10_000,
      *workload(client) {
        const alarm = (action: 'ACTIVATE' | 'DEACTIVATE') =>
          client.etcd.call({ kind: 'alarm', alarm: { action, alarm: 'CORRUPT', memberID: 1n } });
        while ((yield* alarm('ACTIVATE')).status !== 'ok') yield* client.sleep(100);
        while (!client.over) yield* client.sleep(100);
        if (disarms) while ((yield* alarm('DEACTIVATE')).status !== 'ok') yield* client.sleep(100);
      },
      *nemesis(nemesis) {
        yield* nemesis.sleep(3500);
        nemesis.crash(3);
      },
    },
    { seed: 1 },
  );
  expect(violations).toEqual([]);
});

it.each([{ kind: 'memberList' }, { kind: 'member_list' }, 'MemberList'])(
  'refuses the request %j',
  (request) => {
    const call = () =>
      run(
        {
          machines: { etcd: etcd() },
          *workload(client) {
            yield* client.etcd.call(request as never);
          },
        },
        { seed: 1 },
      );
    expect(call).toThrow("as in { kind: 'member_list', member_list: {} }");
  },
);

it('recovers after a client has added a voter without a machine', slow, () => {
  let status = '';
  const { violations } = run(
    {
      machines: { etcd: etcd({ strictReconfiguration: false }) },
      clients: 1,
      durationMs: 4000,
      *workload(client) {
        yield* client.sleep(3000);
        const peerURLs = [bytes('http://n100:2380')];
        ({ status } = yield* client.etcd.call({ kind: 'member_add', member_add: { peerURLs } }));
      },
      *nemesis(nemesis) {
        yield* nemesis.sleep(3500);
        nemesis.kill(3);
      },
    },
    { seed: 1 },
  );
  expect([status, violations]).toEqual(['ok', []]);
});
