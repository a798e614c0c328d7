/**
 * Gives every property of every listed scenario a violating input. The properties are taken from the
 * scenarios, so a new one fails here until it has such an input.
 */
import { describe, expect, it } from 'vitest';
import { nsPerMs, nsPerSecond } from '../../../../../core/limits.ts';
import { allScenarios } from '../../../../../scenarios/catalogue.ts';
import type { Store } from '../../../../../scenarios/models/multiraft.ts';
import type { RedisProgram } from '../../../../../scenarios/models/redis_sentinel.ts';
import type { Server } from '../../../../../scenarios/models/zookeeper.ts';
import { calls } from '../../../../../sim/api/checkers.ts';
import { evaluate } from '../../../../../sim/run/properties/findings.ts';
import type { ClientLog } from '../../../../../scenarios/workloads/client_logs.ts';
import { logsOf } from '../../../../support/client_lines.ts';
import { History } from '../../../../../sim/run/properties/history.ts';
import { Objectives } from '../../../../../sim/run/properties/objectives.ts';
import { checkModel } from '../../../../../sim/run/verdict/model_holds.ts';
import { checkFinalState } from '../../../../../sim/run/verdict/properties_hold.ts';
import { openRun } from '../../../../../sim/run/run.ts';
import type { CompleteScenario, WorkloadRecord } from '../../../../../sim/run/scenario/scenario.ts';
import type { NodeState } from '../../../../../sim/runtimes/callback/callback.ts';
import { verbatim } from '../../../../../sim/base/message.ts';

type Line = Omit<ClientLog, 'ns'>;

const line = (topic: string, data: object = {}, client = 1): Line => ({ topic, data, client });

/** Builds a workload record from client log records, with timestamps of 1 ms, 2 ms and so on. */
function logged(...lines: readonly (Line | readonly Line[])[]): Partial<WorkloadRecord> {
  return logsOf(lines.flat().map((each, at) => ({ ...each, ns: (at + 1) * nsPerMs })));
}

const anHourLater = { healedNs: 3600 * nsPerSecond };
const unfinished = { woundDown: false };
const round = { round: 1 };

const enqueue = (value: string, priority = 0) => [
  line('queue-putting', { value, priority }),
  line('queue-put', { value, status: 'ok' }),
];
const dequeue = (value: string, revision: number) => [
  line('queue-taking'),
  line('queue-took', { value, revision }),
];
const hold = (token: number) => ({ token, requestedNs: 0, sureUntilNs: nsPerSecond });
const elected = (token: number) => [
  line('election-won', hold(token), token),
  line('election-sure', hold(token), token),
];
const fencedWrite = (token: number, revision: number) =>
  line('lock-used', { token, revision, accepted: true });
const increment = (revision: number) =>
  line('bank-committed', { revision, reads: [{ key: 'a', modRevision: 0 }], writes: ['a'], conflicts: 0 });
const differentViews = (topic: string) =>
  logged(
    ['source', 'copy'].map((follower, at) =>
      line(topic, { follower, revision: 2, content: follower }, at + 1),
    ),
  );
const gossip = (member: number, dead: readonly number[] = []) =>
  line('seen', { member, view: { alive: [member], suspect: [], dead } });
const transaction = (step: object, isCommitted: boolean) => [
  line('begin'),
  line('commit', { steps: [step] }),
  line('committed', { result: isCommitted }),
];
const syncedRead = [
  line('read-started', { path: '/a' }),
  line('read', { path: '/a', zxid: 1, epoch: 1, isSynced: true }),
];

function v2Call(id: number, input: object, node: object): Line[] {
  const outcome = { status: 'ok', output: { error: null, node, prevNode: null } };
  return [
    line('v2-request', { id, input, callNs: 10 * id, callSequence: 0 }),
    line('v2-response', { id, outcome, returnNs: 10 * id + 5, returnSequence: 1 }),
  ];
}

const v2Set = (index: number) =>
  v2Call(index, { kind: 'set', key: `/k/${index}`, value: 'x' }, { modifiedIndex: index });
const v2Event = (index: number) => ({
  index,
  action: 'set',
  node: { key: `/k/${index}`, value: 'x', modifiedIndex: index },
  atNs: 100,
});

/**
 * Builds a v2 history in which the keys /k/1 and /k/2 are set at indexes 1 and 2, and one watch receives
 * `events`.
 */
function v2Watched(request: object, ...events: readonly object[]): Partial<WorkloadRecord> {
  const defaults = {
    id: 1,
    key: '/k',
    recursive: true,
    stream: true,
    waitIndex: 0,
    etcdIndex: 0,
    refused: null,
    callNs: 0,
  };
  return logged(
    line('v2-watch-request', { ...defaults, ...request }),
    v2Set(1),
    v2Set(2),
    events.map((event) => line('v2-watch-event', { id: 1, event })),
  );
}

/** For each property id, what a workload observes when it is violated. */
const violating: Readonly<Record<string, Partial<WorkloadRecord>>> = {
  'auth/permissions-enforced': logged(
    line('attempt', { user: 'ann', key: 'a', access: 'write', succeeded: true, callNs: 0, returnNs: 1 }),
  ),
  'barrier/blocks-while-held': logged(
    line('gate-closed', { fromNs: 0 }),
    line('gate-crossed', { fromNs: 1.5 * nsPerMs }, 2),
  ),
  'barrier/enter-together': logged(line('barrier-came', round), line('barrier-passed', round)),
  'barrier/leave-together': logged(line('barrier-leaving', round), line('barrier-left', round)),
  'config/atomic-updates': logged(line('config-mixed', { content: 'a=1 b=2' })),
  'config/convergence': differentViews('config-view'),
  'discovery/timely-removal': logged(
    line('service-living', { instance: 'a', renewedNs: 0 }),
    [true, false].map((listed) => line('service-listing', { instance: 'a', listed }, 2)),
  ),
  'election/observer-order': logged(
    line('election-saying', { value: 'a' }),
    [3, 2].map((token) => line('election-seen', { token, value: 'a', modRevision: token })),
  ),
  'election/single-leader': logged(elected(1), elected(2)),
  'etcd/client-isolation': logged(line('disturbed', { error: null, kind: 'put', key: 'a', waitedMs: 5000 })),
  'etcd/history-retention': logged(line('wrong', verbatim('compacted too early'))),
  'etcd/prompt-responses': logged(line('slow-response', { what: 'put', ms: 5000 })),
  'etcd/space-alarm': logged(Array.from({ length: 101 }, () => line('full'))),
  'etcd/txn-atomicity': logged(line('mixed-group', { group: 1, values: ['a', 'b'] })),
  'lease/holder-keeps-lease': logged(line('vanished')),
  'lease/holder-sees-expiry': logged(line('immortal'), line('outlived')),
  'lock/fencing': logged(fencedWrite(2, 5), fencedWrite(1, 6)),
  'lock/single-holder': logged(line('lock-held', hold(1)), line('lock-held', hold(2), 2)),
  'metadata/agreement': differentViews('metadata-view'),
  'metadata/correct-owner': logged(line('metadata-wrong', { address: '10.0.0.1', owner: 'b' })),
  'mirror/consistent-copy': differentViews('mirror-view'),
  'mirror/convergence': logged(line('mirror-end', { source: 'a', copy: 'b' })),
  'multiraft/balance-conservation': logged(line('total', { total: 1 })),
  'multiraft/serializability': logged(
    transaction({ kind: 'append', key: 'a', value: 1 }, false),
    transaction({ kind: 'read', key: 'a', value: [1] }, true),
  ),
  'multiraft/transactions-finish': unfinished,
  'namespace/isolation': logged(line('tenant-foreign', { tenant: 'a', what: 'read b/key' })),
  'queue/exactly-once': logged(enqueue('a'), dequeue('a', 5), dequeue('a', 6)),
  'queue/fifo': logged(enqueue('a'), enqueue('b'), dequeue('b', 5), dequeue('a', 6)),
  'queue/priority-order': logged(enqueue('a', 2), enqueue('b', 1), dequeue('a', 5), dequeue('b', 6)),
  'recipe/no-watch-gap': logged(line('recipe-watching', { read: 5, from: 7 })),
  'redis/acknowledged-writes': {
    // All writes that n2 acknowledged during 10 s are lost.
    ...logsOf(
      [
        ...Array.from({ length: 20 }, (_, at) => line('acknowledged', { number: at + 1, by: 2 })),
        line('found', { numbers: [] }),
      ].map((each, at) => ({ ...each, ns: at * 500 * nsPerMs })),
    ),
  },
  'stm/balance-conservation': logged(line('bank-balance', { revision: 2, amounts: [1] })),
  'stm/serializability': logged(increment(2), increment(3)),
  'swim/accuracy': logged(gossip(1), gossip(2, [1])),
  'swim/completeness': {
    ...logged(gossip(1), gossip(2), line('seen', { member: 2, view: null })),
    ...anHourLater,
  },
  'swim/convergence': { ...logged(gossip(1), gossip(2)), ...unfinished },
  'v2-watch/expiry': v2Watched(
    { waitIndex: 3 },
    {
      ...v2Event(3),
      action: 'expire',
      node: { key: '/k/1', modifiedIndex: 3 },
      prevNode: { modifiedIndex: 1 },
    },
  ),
  'v2-watch/filter': v2Watched({ key: '/other' }, v2Event(1)),
  'v2-watch/history-window': v2Watched({ waitIndex: 1, etcdIndex: 1001 }),
  'v2-watch/ordered': v2Watched({}, v2Event(1), v2Event(2), v2Event(1)),
  'v2-watch/reliable': v2Watched({}, v2Event(2)),
  'v2-watch/start-index': v2Watched({ waitIndex: 2 }, v2Event(1)),
  'v2-watch/truthful': v2Watched({}, v2Event(1), v2Event(2), v2Event(3)),
  'v2/linearizability': logged(v2Set(1), v2Call(2, { kind: 'get', key: '/k/1' }, { value: 'never written' })),
  'zookeeper/complete-watches': logged(line('notified', { last: 1, version: 3 })),
  'zookeeper/fresh-reads': logged(line('wrote', { path: '/a', zxid: 2 }, 2), syncedRead),
  'zookeeper/lock-progress': anHourLater,
  'zookeeper/monotonic-reads': logged(line('back', verbatim('a read went back'))),
  'zookeeper/mutual-exclusion': logged(line('holds'), line('holds', {}, 2)),
  'zookeeper/no-herd': logged(line('releases'), line('woke', {}, 2), line('woke', {}, 3)),
};

/**
 * For each property, the scenarios that exist to show that a system does not guarantee it. They report its
 * violation without failing the run.
 */
const notGuaranteed: Readonly<Record<string, readonly string[]>> = {
  'redis/acknowledged-writes': ['redis-failover', 'redis-wait', 'redis-elections', 'redis-any-faults'],
  'swim/accuracy': ['swim-split'],
  'zookeeper/complete-watches': ['zookeeper-watches'],
  'zookeeper/no-herd': ['zookeeper-lock', 'zookeeper-lock-herd'],
};

describe('checks of workloads', () => {
  const cases = allScenarios.flatMap((scenario) => {
    if (scenario.check === undefined) return [];
    const { world, state, injector } = openRun({ scenario, seed: '1' });
    const check = (observed: Partial<WorkloadRecord>) =>
      checkFinalState(
        world,
        scenario,
        { ...state, healedNs: nsPerSecond, woundDown: true, ...observed },
        new Objectives(
          world,
          new History(world, { history: () => [] }, injector, scenario),
          () => new Map(),
          () => undefined,
        ),
      );
    // Skip `scenario/check`. In the protocol models it checks that the nodes agree, and a separate test below
    // covers that.
    return check({})
      .checks.filter(({ id }) => id !== 'scenario/check')
      .map(({ id, status }) => ({ name: scenario.name, id, idleStatus: status, check }));
  });

  it('have one violating input for each property', () => {
    expect(new Set(cases.map(({ id }) => id))).toEqual(new Set(Object.keys(violating)));
  });

  it.each(cases)('$name reports a violation of $id', ({ name, id, idleStatus, check }) => {
    expect(idleStatus).toBe('passed');
    const { checks, violations } = check(violating[id] ?? {});
    const expected = notGuaranteed[id]?.includes(name) === true ? 'not guaranteed' : 'violated';
    expect(checks.find((each) => each.id === id)?.status).toBe(expected);
    expect(JSON.stringify(violations.filter((each) => each.id === id))).not.toMatch(
      /\[object Object\]|undefined/,
    );
  });
});

describe('properties of the nodes of protocol models', () => {
  type Corruption = (nodes: readonly NodeState[]) => void;

  const programs = <Running>(nodes: readonly NodeState[]) => nodes.map(({ program }) => program as Running);

  /** By system and property id: a change to healthy nodes that violates the property. */
  const corruptions: Readonly<Record<string, Corruption>> = {
    'multiraft always/one-leader-per-term'(nodes) {
      const led = programs<Store>(nodes).flatMap((store) => store.led());
      for (const store of programs<Store>(nodes)) store.led = () => led.map((replica) => ({ ...replica }));
    },
    'multiraft scenario/check': (nodes) =>
      programs<Store>(nodes)
        .find((store) => store.replicas.size > 0 && store.led().length === 0)
        ?.replicas.clear(),
    'redis always/one-sentinel-per-epoch'(nodes) {
      for (const { sentinel } of programs<RedisProgram>(nodes)) sentinel.electedIn = 7;
    },
    'redis scenario/check': (nodes) => void programs<RedisProgram>(nodes)[1]?.server.values.set('extra', '1'),
    'zookeeper always/one-history': (nodes) =>
      programs<Server>(nodes).forEach(({ history }, at) => history.push(at)),
    'zookeeper scenario/check': (nodes) => void programs<Server>(nodes)[0]?.history.push(1),
  };

  /**
   * One test case per system and property. All scenarios of a system share these properties, so it is enough
   * to test one of them.
   */
  const cases = new Map(
    allScenarios.flatMap((scenario) => {
      const { always = {}, eventually = {}, check } = scenario;
      const ids = [
        ...Object.keys(always).map((name) => `always/${name}`),
        ...Object.keys(eventually).map((name) => `eventually/${name}`),
      ];
      // If a scenario's `check` returns something other than a property report, such as a boolean, that
      // result is reported under the id `scenario/check`, even when it passes.
      const results = [check?.(openRun({ scenario, seed: '1' }).state)].flat();
      if (
        check !== undefined &&
        results.some((result) => result !== undefined && !('violations' in Object(result)))
      )
        ids.push('scenario/check');
      return ids.map((id) => [`${systemOf(scenario)} ${id}`, { scenario, id }] as const);
    }),
  );

  it.each([...cases])('%s reports a violation', (key, { scenario, id }) => {
    const run = openRun({
      scenario: { ...scenario, *workload() {} },
      seed: '1',
      durationMs: 0,
      faultSchedule: [],
    });
    const { world, state } = run;
    const property = id === 'scenario/check' ? scenario.check : scenario.always?.[id.slice('always/'.length)];
    const failures = () => evaluate(() => property?.(state), world).failures;
    run.finish();
    expect(failures()).toEqual([]);
    corruptions[key]?.(state.services['nodes'] as readonly NodeState[]);
    expect(failures()).toHaveLength(1);
  });

  it('have one corruption for each property', () => {
    expect(new Set(cases.keys())).toEqual(new Set(Object.keys(corruptions)));
  });
});

describe('consistency models', () => {
  const create = [{ op: 'create', path: '/a' }, {}] as const;

  /** By system: inputs and outputs of consecutive calls. Only the last one is illegal. */
  const histories: Readonly<Record<string, readonly (readonly [unknown, unknown])[]>> = {
    redis: [
      [['set', 'a', 1], 'OK'],
      [['get', 'a'], 2],
    ],
    zookeeper: [create, create],
  };

  it.each(allScenarios.filter(({ model }) => model !== undefined))(
    '$name reports a violation',
    (scenario) => {
      const history = calls(
        (histories[systemOf(scenario)] ?? []).map(([input, output], client) => ({
          client,
          input,
          output,
          start: 10 * client,
          end: 10 * client + 5,
        })),
      );
      expect(checkModel(scenario, { history: () => history.slice(0, -1) }).violations).toEqual([]);
      expect(checkModel(scenario, { history: () => history }).violations).toMatchObject([
        { id: 'history/linearizability' },
      ]);
    },
  );
});

function systemOf({ name }: CompleteScenario): string {
  return name.replace(/-.*/, '');
}
