/** etcd's account of a user's own check. */
import { expect, it } from 'vitest';
import { fromText } from '../../../../../core/base/bytes.ts';
import { completeScenario } from '../../../../../sim/load/complete_scenario.ts';
import { none } from '../../../../../sim/run/properties/findings.ts';
import { etcd, type EtcdScenario } from '../../../../../sim/services/etcd/service.ts';
import { explain, outline } from '../../../explain/support.ts';

const slow = { tags: 'slow' };
const machines = { etcd: etcd({ members: 3 }) };

function explainCheck(definition: Partial<EtcdScenario>, replays = 0) {
  const complete = completeScenario({ machines, clients: 1, durationMs: 4000, ...definition }, 'user.ts');
  return explain({ scenario: complete }, { replays }).explanation;
}

it("shows a lease's grant, the leader's death, the election that extends it, and its expiry", slow, () => {
  const explanation = explainCheck({
    durationMs: 10_000,
    *workload(client) {
      const grant = yield* client.etcd.leaseGrant(2);
      if (grant.status !== 'ok') return;
      yield* client.etcd.put(fromText('owner'), fromText('me'), { lease: grant.response.ID });
      client.log('held');
      for (; ; yield* client.sleep(200)) {
        const got = yield* client.get('owner');
        if (got.status === 'ok' && got.value === null) return client.log('free');
      }
    },
    *nemesis(nemesis) {
      yield* nemesis.sleep(1000);
      nemesis.kill(nemesis.leader());
    },
    check: ({ logs }) => Number(logs('free')[0]?.atMs) - Number(logs('held')[0]?.atMs) < 3000,
  });
  expect(outline(explanation).join('\n')).toMatch(
    /grant lease[^]*c1: held\nfault[^]*is elected[^]*as the new leader, gives the lease[^]*expires, which deletes owner[^]*c1: free\nviolation$/,
  );
  // The recovery phase's partition comes after all of that.
  expect(explanation.faults.map(({ kind }) => kind)).toEqual(['kill']);
});

it('shows two updates that overlap, and no fault if the check also fails without one', slow, () => {
  const explanation = explainCheck(
    {
      clients: 2,
      *setup(client) {
        yield* client.put('count', '0');
      },
      *workload(client) {
        const got = yield* client.get('count');
        if (got.status !== 'ok') return;
        yield* client.sleep(100 * client.number);
        yield* client.put('count', `${Number(got.value) + 1}`);
      },
      *nemesis(nemesis) {
        yield* nemesis.sleep(1000);
        nemesis.kill(nemesis.leader());
      },
      check: ({ services }) => services.etcd.keys('count')['count'] === '2',
    },
    4,
  );
  const rows = outline(explanation);
  expect(rows.filter((row) => /get count|put count/.test(row))).toHaveLength(4);
  expect(rows.at(-2)).toBe(
    'c2: has overwritten count: it read revision 2, but c1 has written revision 3 since',
  );
  expect([explanation.withoutFaults, rows.includes('fault')]).toEqual(['fails', false]);
});

it('shows a write that took effect without a response, and its repetition', slow, () => {
  const explanation = explainCheck({
    *workload(client) {
      yield* client.etcd.put(fromText('mail'), fromText('sent'), { timeoutMs: 1 });
      yield* client.sleep(100);
      yield* client.put('mail', 'sent');
    },
    nemesis: { faults: [] },
    check: ({ services }) => none(services.etcd.keys('mail')),
  });
  expect(outline(explanation).join('\n')).toMatch(
    /no response[^]*applies entry \d+ \(put mail = sent\): revision 2[^]*\(put mail = sent\): revision 3/,
  );
});

it('shows the write that a serializable read lacks', slow, () => {
  const explanation = explainCheck({
    *workload(client) {
      yield* client.sleep(500);
      yield* client.etcd.setEndpoints([1, 2]);
      while ((yield* client.put('flag', 'on')).status !== 'ok');
      yield* client.etcd.setEndpoints([3]);
      const got = yield* client.etcd.get(fromText('flag'), { serializable: true });
      if (got.status === 'ok' && got.response.kvs.length === 0) client.log('missing');
    },
    *nemesis(nemesis) {
      yield* nemesis.sleep(100);
      nemesis.partition([3], [1, 2]);
    },
    check: ({ logs }) => none(logs('missing')),
  });
  expect(outline(explanation).join('\n')).toMatch(/n3: .*without the committed entry \d+ \(put flag = on\)/);
});
