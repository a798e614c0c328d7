/** Runs short scripts against the models of the API, on detcd's own etcd and on releases of upstream. */
import { describe, expect, it } from 'vitest';
import { loader } from '../../../../../cli/shared/run_selection.ts';
import { errors } from '../../../../../core/api/errors.ts';
import { type ClientRequest, type RequestKind, tagged } from '../../../../../core/api/rpcs.ts';
import { nodeId } from '../../../../../core/base/ids.ts';
import { bytes } from '../../../../../core/client/keys.ts';
import { etcd } from '../../../../../sim/api/library.ts';
import { type RunRequest, runScenario } from '../../../../../sim/run/run.ts';
import type { EtcdScenario } from '../../../../../sim/services/etcd/service.ts';
import { hasGo } from '../../../runtimes/go/support.ts';

type Step = readonly [RequestKind, object];

function verdictOf(steps: readonly Step[], request: Partial<RunRequest>) {
  const scenario: EtcdScenario = {
    name: 'script',
    description: 'One client sends requests to n1.',
    machines: { etcd: etcd({ triggeredFaults: false, strictReconfiguration: false }) },
    clients: 1,
    durationMs: 5000,
    nemesis: { faults: [] },
    *workload(client) {
      yield* client.sleep(3000);
      for (const [kind, body] of steps)
        yield* client.etcd.call(tagged(kind, body) as ClientRequest, { endpoint: nodeId(1) });
    },
  };
  return runScenario({ scenario: loader.loadObject(scenario, 'api.long.test.ts'), seed: '1', ...request })
    .info.verdict;
}

const violated = (...args: Parameters<typeof verdictOf>): string[] => [
  ...new Set(verdictOf(...args).violations.map(({ id }) => id)),
];

const root = { name: bytes('root'), password: bytes('new') };
const enableAuth: readonly Step[] = [
  ['user_add', { ...root, password: 'old' }],
  ['user_change_password', root],
  ['user_add', { ...root, password: 'rejected' }],
  ['user_grant_role', { user: 'root', role: 'root' }],
  ['auth_enable', {}],
];

describe.runIf(hasGo)('the API of upstream etcd', () => {
  it('finds a new learner, although the leader applies its addition late', () => {
    const results: unknown[] = [];
    const scenario: EtcdScenario = {
      name: 'early-promotion',
      description: 'A follower adds a learner, and is to promote it at once.',
      machines: { etcd: etcd({ version: '3.6', strictReconfiguration: false }) },
      clients: 1,
      durationMs: 1500,
      *workload({ etcd: client }) {
        const via = { endpoint: nodeId(2) };
        const member_add = { peerURLs: [bytes('http://n100:2380')], isLearner: true };
        yield* client.sleep(500);
        const added = yield* client.call({ kind: 'member_add', member_add }, via);
        if (added.status !== 'ok' || added.response.kind !== 'member_add') return;
        const { ID } = added.response.member_add.member;
        results.push(yield* client.call({ kind: 'member_promote', member_promote: { ID } }, via));
      },
      *nemesis(nemesis) {
        yield* nemesis.moveLeader(1);
        nemesis.failpoint(1, 'beforeApplyOneConfChange', 0, { sleepMs: 50 });
      },
    };
    const { info } = runScenario({ scenario: loader.loadObject(scenario, 'api.long.test.ts'), seed: '1' });
    expect([info.verdict.violations, info.summary.firedFailpoints]).toEqual([
      [],
      ['beforeApplyOneConfChange'],
    ]);
    expect(results).toMatchObject([{ error: errors.learnerNotReady }]);
  });

  it('shows that an update promotes a learner in v3.6.1', () => {
    const steps: Step[] = [
      ['member_add', { peerURLs: ['http://n100:2380'], isLearner: true }],
      ['member_update', { ID: 100n, peerURLs: ['http://n100:2381'] }],
    ];
    expect(violated(steps, { etcd: 'v3.6.1' })).toEqual(['raft/state-machine-safety', 'api/membership']);
    expect([...violated(steps, { etcd: '3.6' }), ...violated(steps, {})]).toEqual([]);
  });

  it('is inspected as root if auth stays enabled', () => {
    const { checks, violations } = verdictOf([...enableAuth, ['authenticate', root]], { etcd: '3.6' });
    expect(violations).toEqual([]);
    expect(checks.filter(({ status }) => status === 'passed').map(({ id }) => id)).toEqual(
      expect.arrayContaining([
        'etcd/convergence',
        'etcd/memory-matches-backend',
        'raft/membership-agreement',
      ]),
    );
  });

  const grant = (range_end: string, permType: string): Step => [
    'role_grant_permission',
    { name: 'r', perm: { key: 'a', range_end, permType } },
  ];
  it.each<readonly [string, string, readonly Step[]]>([
    ['etcd-alarm-action', 'etcd/no-panic', [['alarm', { action: 3 }]]],
    [
      'etcd-repeated-grant',
      'auth/linearizability',
      [
        ['role_add', { name: 'r' }],
        grant('b', 'READ'),
        grant('c', 'READWRITE'),
        grant('c', 'READ'),
        ['role_get', { role: 'r' }],
      ],
    ],
  ])('has %s, which a run avoids by default', (issue, id, steps) => {
    expect(violated(steps, { etcd: '3.7', bugs: [issue] })).toContain(id);
    expect(violated(steps, { etcd: '3.7' })).toEqual([]);
  });
});
