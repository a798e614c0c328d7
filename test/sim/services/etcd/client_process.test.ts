/** etcd's own clients as processes: their errors, and the faults of processes and clocks. */
import assert from 'node:assert';
import { describe, expect, it } from 'vitest';
import { bytes } from '../../../../core/client/keys.ts';
import { recipeLock } from '../../../../scenarios/etcd/recipe_lock.ts';
import { defaultNemesis } from '../../../../sim/faults/strategies/default_nemesis.ts';
import { describeTrigger } from '../../../../sim/faults/trigger.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { RunState } from '../../../../sim/run/scenario/scenario.ts';
import { etcd, type EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import type { WorkloadClient } from '../../../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../../../sim/world/script.ts';

/** Runs a user's scenario of one client, and returns its violations and its final state. */
function simulate(given: Partial<EtcdScenario>) {
  const seed = '1';
  let state!: RunState;
  const scenario = completeScenario(
    {
      machines: { etcd: etcd() },
      clients: 1,
      durationMs: 7000,
      *nemesis() {},
      ...given,
      check: (final: RunState) => void (state = final),
    },
    import.meta.filename,
  );
  const { info } = runScenario({ scenario, seed });
  const replay = () => runScenario({ scenario, seed, faultSchedule: info.faultSchedule }).info.digest;
  return { info, violations: info.verdict.violations, state, replay };
}

/** Takes a lease of 2 s, and writes and logs every 100 ms until the lease is lost. */
function* holder(client: WorkloadClient): Script {
  let grant = yield* client.etcd.leaseGrant(2);
  while (grant.status !== 'ok') {
    yield* client.sleep(100);
    grant = yield* client.etcd.leaseGrant(2);
  }
  const keeper = yield* client.etcd.keepAlive(grant.response.ID, 2);
  yield* client.etcd.watch({ key: bytes('a') });
  client.log('holds');
  while ((yield* keeper.state()).kind === 'kept') {
    yield* client.put('a', 'b');
    client.log('wrote');
    yield* client.sleep(100);
  }
  client.log('lost');
}

const timesOf = (state: RunState, topic: string): number[] => state.logs(topic).map(({ atMs }) => atMs);

describe('an error of a workload', { tags: 'slow' }, () => {
  const failing = (fail: (client: WorkloadClient) => unknown) =>
    simulate({
      durationMs: 2000,
      *workload(client) {
        while ((yield* client.put('a', 'b')).status !== 'ok') yield* client.sleep(100);
        fail(client);
      },
    }).violations;

  it.for([
    ['workload/assertion', () => assert.equal(1, 2)],
    ['workload/assertion', () => expect(1).toBe(2)],
    ['process/no-failure', () => JSON.parse('{')],
  ] as const)('violates %s, with its line', ([id, fail]) => {
    expect(failing(fail)).toMatchObject([
      { id, location: { file: expect.stringContaining('client_process.test.ts') } },
    ]);
  });

  it('is a usage error if it is a wrong call of the API', () => {
    expect(() => failing((client) => client.get(1 as never))).toThrow(/get\(\.\.\.\): expected/);
    expect(() => failing(() => bytes(undefined as never))).toThrow(/client_process\.test\.ts/);
  });
});

describe('a client', { tags: 'slow' }, () => {
  it('loses its lease in a pause, which is no outage', () => {
    const { violations, state, info, replay } = simulate({
      workload: holder,
      *nemesis(nemesis) {
        yield* nemesis.untilLog('holds');
        nemesis.pause('c1');
        yield* nemesis.sleep(3500);
        nemesis.resume('c1');
      },
    });
    const [heldMs = NaN] = timesOf(state, 'holds');
    expect(violations).toEqual([]);
    expect(timesOf(state, 'wrote')[0]).toBeCloseTo(heldMs + 3500);
    expect(timesOf(state, 'lost')).toHaveLength(1);
    expect(state.measure({ fromMs: heldMs - 1 }).longestOutageMs).toBe(0);
    expect(replay()).toBe(info.digest);
  });

  it.for(['kill', 'stop', 'crash'] as const)('stops renewing at a %s, and restarts its script', (how) => {
    const { violations, state, info, replay } = simulate({
      workload: holder,
      *nemesis(nemesis) {
        yield* nemesis.untilLog('holds');
        nemesis[how]('c1');
        yield* nemesis.sleep(3000);
        nemesis.restart('c1');
      },
    });
    const [firstMs = NaN, secondMs = NaN] = timesOf(state, 'holds');
    const calls = state.history({ fromMs: firstMs, toMs: firstMs + 3000 });
    expect(violations).toEqual([]);
    expect(secondMs).toBeGreaterThan(firstMs + 3000);
    // SIGTERM waits for the end of the turn.
    expect(calls.filter(({ kind }) => kind === 'put')).toHaveLength(how === 'stop' ? 1 : 0);
    expect(state.history({ fromMs: firstMs + 1, toMs: firstMs + 3000 })).toEqual([]);
    expect(replay()).toBe(info.digest);
  });

  it.for(['kill', 'pause', 'freezeClock'] as const)('is repaired by the recovery after %s', (how) => {
    const { violations, info } = simulate({
      workload: holder,
      durationMs: 3000,
      *nemesis(nemesis) {
        yield* nemesis.untilLog('wrote');
        nemesis[how]('c1');
      },
    });
    expect([violations, info.faultSchedule.length]).toEqual([[], 1]);
  });

  it('sleeps and times out by its own clock', () => {
    const { violations, state } = simulate({
      workload: holder,
      *nemesis(nemesis) {
        nemesis.clockDrift('c1', -500_000);
        yield* nemesis.untilLog('wrote');
        yield* nemesis.sleep(1000);
        nemesis.clockDrift('c1', 333_333);
        nemesis.partitionClient(1);
      },
    });
    const [firstMs = NaN, secondMs = NaN] = timesOf(state, 'wrote');
    expect(violations).toEqual([]);
    expect(secondMs - firstMs).toBeGreaterThan(200);
  });

  it('is paused past its lease by the default nemesis, unless it is exempt', () => {
    const strategies = ['pause-past-lease'];
    const losses = (exempt: string[]) => {
      const { violations, state } = simulate({ workload: holder, nemesis: { strategies, exempt } });
      expect(violations).toEqual([]);
      return timesOf(state, 'lost');
    };
    expect(losses([])).not.toEqual([]);
    expect(losses(['c1'])).toEqual([]);
  });

  it.each([
    ['pause-past-lease', 'pause'],
    ['lost-acquire', 'deafClient'],
  ])('gets %s from a script too, if that calls the default nemesis', (name, kind) => {
    const kindsWith = (exempt: string[]) =>
      simulate({
        workload: holder,
        nemesis: defaultNemesis({ strategies: [name], exempt }),
      }).info.faultSchedule.map((fault) => fault.kind);
    expect(kindsWith(['c1'])).toEqual([]);
    expect(kindsWith([])).toContain(kind);
    expect(simulate({ workload: holder }).info.faultSchedule).toEqual([]);
  });

  it("is no second holder if it learns of its lock only after its lease's end", () => {
    const late: unknown[] = [];
    const scenario: EtcdScenario = {
      ...recipeLock,
      durationMs: 8000,
      nemesis: { strategies: ['pause-past-lease'] },
      check(state) {
        late.push(...state.logs('lock-held').filter(({ atMs, sureUntilNs }) => sureUntilNs < atMs * 1e6));
        return recipeLock.check?.(state);
      },
    };
    for (const seed of ['2', '4'])
      expect(runScenario({ scenario, seed }).info.verdict.violations).toEqual([]);
    expect(late).not.toEqual([]);
  });

  it('loses the response to its first write after a grant, which has taken effect', () => {
    const { violations, state, info, replay } = simulate({
      workload: holder,
      nemesis: { strategies: ['lost-acquire'] },
    });
    const statuses = state.history({ kind: 'put' }).map(({ status }) => status);
    expect([violations, statuses.slice(0, 3)]).toEqual([[], ['unknown', 'ok', 'ok']]);
    expect(info.faultSchedule.map(({ kind }) => kind)).toContain('deafClient');
    expect(replay()).toBe(info.digest);
  });

  it('gives up a connection to a dead machine after 15 minutes', { tags: 'long' }, () => {
    const { state } = simulate({
      durationMs: 1_100_000,
      *workload(client) {
        for (;;) {
          if ((yield* client.put('a', 'b')).status !== 'ok') client.log('failed');
          yield* client.sleep(10_000);
        }
      },
      *nemesis(nemesis) {
        yield* nemesis.sleep(60_000);
        nemesis.crash('n3');
      },
    });
    expect(Math.round((timesOf(state, 'failed').at(-1) as number) / 100_000)).toBe(10);
  });
});

it("describes a fault at a client's response without a sender", () => {
  const { message } = describeTrigger({ machine: 4, kind: 'receive', text: 'put' }, () => 'c1');
  expect(message).toBe('just as c1 receives a response (put)');
});
