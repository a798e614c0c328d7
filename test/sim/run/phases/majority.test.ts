/** The first step of the recovery phase, in which a majority of a group must serve. */
import { describe, expect, it } from 'vitest';
import { callback, type Client, type Machine, refused, type Scenario } from '../../../../sim/api/browser.ts';
import type { MinorityState } from '../../../../sim/faults/minority_state.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { etcd } from '../../../../sim/services/etcd/service.ts';
import type { RunInfo } from '../../../../sim/trace/run_info.ts';
import { headlineOf } from '../../../../sim/trace/summary/headline.ts';
import { builtInProfiles } from '../../../../sim/services/profiles.ts';

const id = 'failover/majority-serves';

interface Design {
  /** The number of members that the primary must have received a heartbeat from, with itself. */
  quorum?: number;
  /** Whether a member counts only peers that receive its own heartbeats too. */
  checksQuorum?: boolean;
  publishes?: 'role' | 'epoch' | 'learner';
  /** The response of a member that is not the primary. */
  otherwise?: unknown;
}

/** The lowest member that seems alive is the primary. It serves writes if it has a quorum. */
const store = ({ quorum = 2, checksQuorum = true, publishes, otherwise = refused }: Design = {}) =>
  callback(
    ({ number, members, send, after, nowMs, show }: Machine) => {
      const [receivedMs, aliveMs] = [new Map<number, number>(), new Map<number, number>()];
      const recent = (times: Map<number, number>) =>
        members.filter((each) => each === number || nowMs() - (times.get(each) ?? -Infinity) < 700);
      const leads = () => recent(aliveMs)[0] === number && recent(aliveMs).length >= quorum;
      const beat = () => {
        for (const peer of members) if (peer !== number) send(peer, { received: recent(receivedMs) });
        const role = leads() ? 'leader' : publishes === 'learner' && number === 3 ? 'learner' : 'follower';
        if (publishes !== undefined)
          show({
            role,
            ...(publishes === 'epoch' && { epoch: 1 }),
            ...(publishes === 'learner' && { term: 1 }),
          });
        after(300, beat);
      };
      beat();
      return {
        onMessage({ received }: { received: number[] }, from: number) {
          receivedMs.set(from, nowMs());
          if (!checksQuorum || received.includes(number)) aliveMs.set(from, nowMs());
        },
        onRequest: (request, respond) => respond(request === 'status' || leads() ? 'ok' : otherwise),
      };
    },
    { count: 3 },
  );

const through = (members: number[], requests = ['write']) =>
  function* (client: Client) {
    for (;;) {
      yield* client.request(client.random.pick(members), client.random.pick(requests), { timeoutMs: 200 });
      yield* client.sleep(100);
    }
  };

const scenarioOf = (design: Design, more: Scenario = {}) =>
  completeScenario(
    {
      machines: { store: store(design) },
      workload: through([1, 2, 3]),
      clients: 1,
      durationMs: 4000,
      recoveryMs: 0,
      ...more,
    },
    'a.ts',
  );
const seeds = ['1', '2', '3', '4', '5', '6', '7', '8'];
const runAll = (design: Design, more?: Scenario): RunInfo[] => {
  const scenario = scenarioOf(design, more);
  return seeds.map((seed) => runScenario({ scenario, seed }).info);
};
const checkedWith = (state: MinorityState, design: Design, more: Scenario = {}) =>
  runAll(design, {
    *nemesis(nemesis) {
      nemesis.checkMajority('store', state);
      yield* nemesis.sleep(1);
    },
    ...more,
  });
const idsOf = (infos: RunInfo[]) => [
  ...new Set(infos.flatMap(({ verdict }) => verdict.violations.map((each) => each.id))),
];
const notesOf = (infos: RunInfo[]) =>
  [...new Set(infos.flatMap(({ warnings = [] }) => warnings.map(({ messageId }) => messageId)))].filter(
    (each) => each?.startsWith('majority/'),
  );
const statusOf = ({ verdict }: RunInfo) => verdict.checks.find((each) => each.id === id)?.status;

describe.each(['down', 'paused', 'partitioned', 'mute', 'deaf'] as const)('with a minority %s', (state) => {
  it('passes a group that fails over', { tags: 'slow' }, () => {
    const infos = checkedWith(state, {});
    expect(idsOf(infos)).toEqual([]);
    expect(infos.map(statusOf)).toEqual(seeds.map(() => 'passed'));
  });

  it('fails a group that needs all members, and names the one that was left out', { tags: 'slow' }, () => {
    const [{ verdict, faultSchedule }] = checkedWith(state, { quorum: 3 }) as [RunInfo];
    expect(verdict.violations).toMatchObject([
      {
        id,
        fields: { kind: 'write', minority: [{ fields: { state: { messageId: `majority/${state}` } } }] },
      },
    ]);
    expect(faultSchedule.some(({ inRecovery }) => inRecovery)).toBe(true);
    expect(verdict.violations.map((each) => headlineOf(each, builtInProfiles)?.message).join()).toMatch(
      /^A majority of store did not serve with store-\d /,
    );
  });
});

describe('the goal', () => {
  it('is missed by a deaf leader that does not step down', { tags: 'slow' }, () => {
    expect(idsOf(checkedWith('deaf', { checksQuorum: false }))).toEqual([id]);
    expect(idsOf(checkedWith('partitioned', { checksQuorum: false }))).toEqual([]);
  });

  it('must be met again without the leader of that time', { tags: 'slow' }, () => {
    const leftOutOf = ({ faultSchedule }: RunInfo) =>
      faultSchedule.flatMap((each) => (each.inRecovery && each.kind === 'kill' ? each.member : []));
    // Member 1 leads whenever it is up.
    const rounds = checkedWith('down', { publishes: 'role' }).map(leftOutOf);
    expect(rounds.map(([, second]) => second)).toEqual(seeds.map(() => 1));
    expect(rounds.some(([first]) => first !== 1)).toBe(true);
    expect(checkedWith('down', {}).map((each) => new Set(leftOutOf(each)).size)).toEqual(seeds.map(() => 2));
  });

  it('is checked with a deadline that ends before any operation counts', { tags: 'slow' }, () => {
    const short = { recoverWithinMs: 1500 };
    const infos = checkedWith('down', {}, short);
    expect([infos.map(statusOf), notesOf(infos)]).toEqual([seeds.map(() => 'passed'), []]);
    expect(checkedWith('down', { quorum: 3 }, short).map(statusOf)).toEqual(seeds.map(() => 'violated'));
  });

  it('is not met by another kind of operation', { tags: 'slow' }, () => {
    const workload = through([1, 2, 3], ['write', 'status']);
    expect(idsOf(checkedWith('down', { quorum: 3 }, { workload }))).toEqual([id]);
  });

  it('is not met by rejections, although they are the usual outcome', { tags: 'slow' }, () => {
    expect(idsOf(checkedWith('down', { quorum: 3, otherwise: { ok: false } }))).toEqual([id]);
    expect(idsOf(checkedWith('down', { otherwise: { ok: false } }))).toEqual([]);
  });

  it.each([[[1]], [[1, 3]]])(
    'is unchecked if the clients know only %j, and not the new leader',
    { tags: 'slow' },
    (members) => {
      const infos = checkedWith('down', { publishes: 'epoch' }, { workload: through(members) });
      expect(idsOf(infos)).toEqual([]);
      expect(notesOf(infos)).toEqual(['majority/untried']);
    },
  );

  it('is unchecked if the group has never served', () => {
    const infos = checkedWith('down', { quorum: 3 }, { durationMs: 2 });
    expect([idsOf(infos), notesOf(infos)]).toEqual([[], ['majority/never-served']]);
  });

  it('is a leader if there is no workload', { tags: 'slow' }, () => {
    const idle = { workload: undefined, clients: 0 } as never;
    expect(checkedWith('down', { publishes: 'epoch' }, idle).map(statusOf)).toEqual(
      seeds.map(() => 'passed'),
    );
    expect(checkedWith('down', { publishes: 'epoch', quorum: 3 }, idle)[0]?.verdict.violations).toMatchObject(
      [{ id, messageId: 'majority/no-leader' }],
    );
  });
});

describe('the default nemesis', () => {
  const nemesis = { faults: ['pause'] } as const;

  it.each([
    ['a declared group', undefined, { store: true }, [id], []],
    ['a group that publishes an epoch', 'epoch', {}, [id], []],
    ['a group that publishes only a role', 'role', {}, [id], []],
    ['an undeclared group', undefined, {}, [], ['majority/undeclared']],
    ['a group that is set to false', 'epoch', { store: false }, [], []],
  ] as const)('with %s that needs all members', { tags: 'slow' }, (_, publishes, failover, ids, notes) => {
    const infos = runAll({ quorum: 3, ...(publishes && { publishes }) }, { nemesis, failover });
    expect([idsOf(infos), notesOf(infos)]).toEqual([ids, notes]);
    expect(infos.some(({ verdict }) => verdict.passed)).toBe(true);
    const kinds = infos.flatMap(({ faultSchedule }) => faultSchedule.filter(({ inRecovery }) => inRecovery));
    expect(kinds.filter(({ kind }) => kind !== 'pause')).toEqual([]);
  });

  it('leaves a group alone that has an exempt member', { tags: 'slow' }, () => {
    const more = { nemesis: { ...nemesis, exempt: ['store-3'] }, failover: { store: true } };
    const infos = runAll({ quorum: 3 }, more);
    expect([idsOf(infos), notesOf(infos)]).toEqual([[], ['majority/exempt']]);
  });

  it('records the check, so that a replay has it under any seed', { tags: 'slow' }, () => {
    const scenario = scenarioOf({ quorum: 3 }, { nemesis, failover: { store: true } });
    const failed = seeds
      .map((seed) => runScenario({ scenario, seed }).info)
      .find(({ verdict }) => !verdict.passed) as RunInfo;
    const { seed, faultSchedule, digest } = failed;
    expect(runScenario({ scenario, seed, faultSchedule }).info.digest).toBe(digest);
    const alone = faultSchedule.filter(({ kind }) => kind === 'checkMajority');
    for (const other of seeds.slice(0, 3))
      expect(idsOf([runScenario({ scenario, seed: other, faultSchedule: alone }).info])).toEqual([id]);
  });
});

it("names the minority in the headline of etcd's step", () => {
  const when = {
    messageId: 'progress/quorum-only',
    message: '',
    fields: { quorum: ['n1', 'n2'], minority: ['n3'] },
  };
  expect(headlineOf({ id: 'etcd/progress', fields: { when } }, builtInProfiles)?.fields).toMatchObject({
    minority: ['n3'],
  });
  expect(headlineOf({ id: 'etcd/progress', fields: {} }, builtInProfiles)?.messageId).toBe(
    'headline/progress',
  );
});

it('reports a scripted check that it leaves out', () => {
  const infos = checkedWith('down', { quorum: 3 }, { failover: { store: false } });
  expect([idsOf(infos), notesOf(infos)]).toEqual([[], ['majority/no-candidate']]);
});

it('reports that a group with a learner was not checked', { tags: 'slow' }, () => {
  const infos = checkedWith('down', { quorum: 3, publishes: 'learner' });
  expect([idsOf(infos), notesOf(infos)]).toEqual([[], ['majority/unknown-voters']]);
});

it('tells a script to check a declared group', () => {
  const nemesis: Scenario['nemesis'] = function* (own) {
    yield* own.bounce(1, 100);
  };
  expect(notesOf(runAll({}, { nemesis, failover: { store: true } }))).toEqual(['majority/scripted']);
});

it.each([
  [{ failover: { stoer: true } }, /"stoer", but `machines` has store/],
  [{ machines: { etcd: etcd({ members: 2 }) }, failover: { etcd: true } }, /at least 3/],
  [{ machines: { two: callback(() => ({}), { count: 2 }) }, failover: { two: true } }, /at least 3/],
])('rejects a group that cannot be checked: %#', (more, error) => {
  expect(() => scenarioOf({}, more as Scenario)).toThrow(error);
});
