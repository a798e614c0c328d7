import { expect, it } from 'vitest';
import { forgedMessages } from '../../../../scenarios/etcd/forged_messages.ts';
import { fromText } from '../../../../core/base/bytes.ts';
import { nodeId } from '../../../../core/base/ids.ts';
import { openRun, runScenario } from '../../../../sim/run/run.ts';
import { clusterOf, type EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { withStoredFaults } from '../../../support/fault_schedules.ts';
import { earlyEtcd } from './early_etcd.ts';

const calm: EtcdScenario = {
  name: 'bad-users',
  description: 'One misbehaving client.',
  machines: { etcd: earlyEtcd({ members: 3 }) },
  clients: 2,
  durationMs: 3000,
  *workload() {},
  *nemesis() {},
};

it('every member rejects the promotion of an unknown member id', () => {
  const results: string[] = [];
  const scenario: EtcdScenario = {
    ...calm,
    *workload(client) {
      if (client.number > 1) return;
      yield* client.sleep(2000);
      for (let member = 1; member <= 3; member++) {
        const request = { kind: 'member_promote', member_promote: { ID: 2n ** 64n - 1n } } as const;
        const outcome = yield* client.etcd.call(request, { endpoint: nodeId(member) });
        results.push(outcome.status === 'ok' ? 'ok' : outcome.message);
      }
    },
  };
  expect(runScenario({ scenario, seed: '1' }).info.verdict.violations).toEqual([]);
  expect(results).toEqual(Array.from({ length: 3 }, () => 'etcdserver: member not found'));
});

it('a killed client leaves no lease or watch behind', { tags: 'slow' }, () => {
  const key = fromText('held');
  const scenario: EtcdScenario = {
    ...calm,
    *workload({ number, etcd }) {
      if (number === 1) return;
      yield* etcd.sleep(1500);
      const granted = yield* etcd.leaseGrant(2, 7n);
      expect(granted.status).toBe('ok');
      yield* etcd.keepAlive(7n, 2);
      yield* etcd.watch({ key });
      for (;;) yield* etcd.put(key, key, { lease: 7n });
    },
    *nemesis(nemesis) {
      yield* nemesis.sleep(2500);
      yield* nemesis.until(() => nemesis.vanish(2), 1000);
    },
  };
  const run = openRun({ scenario: { ...scenario, durationMs: 6500 }, seed: '1' });
  const left = (): readonly number[] => {
    const states = clusterOf(run).processes.map(({ member }) => member?.state);
    return states.map((state) => (state?.watches.syncedCount ?? 0) + (state?.lessor.list().length ?? 0));
  };
  run.runUntil(2_600_000_000);
  expect(Math.max(...left())).toBe(2);
  run.runUntil(6_500_000_000);
  expect(left()).toEqual([0, 0, 0]);
});

it(
  'forged messages expose a member that accepts messages addressed to another member',
  { tags: 'slow' },
  () => {
    const { verdict } = runScenario(
      withStoredFaults({
        scenario: forgedMessages,
        seed: '1',
        durationMs: 3000,
        bugs: ['message-to-another-member'],
      }),
    ).info;
    expect(verdict.passed).toBe(false);
  },
);

it('adding a member at an address without a machine causes no violation', () => {
  let status = '';
  const scenario: EtcdScenario = {
    ...calm,
    machines: { etcd: earlyEtcd({ strictReconfiguration: false }) },
    *workload({ number, etcd }) {
      if (number > 1) return;
      yield* etcd.sleep(2000);
      const peerURLs = [fromText('http://nowhere:1')];
      status = (yield* etcd.call({ kind: 'member_add', member_add: { peerURLs } })).status;
    },
  };
  expect(runScenario({ scenario, seed: '1' }).info.verdict.violations).toEqual([]);
  expect(status).toBe('ok');
});
