import { describe, expect, it } from 'vitest';
import { clientLogs } from '../../../../scenarios/workloads/client_logs.ts';
import { bytes } from '../../../../core/client/keys.ts';
import { done, failure } from '../../../../core/client/recipes/attempt.ts';
import { recipeConfig } from '../../../../scenarios/etcd/recipe_config.ts';
import { recipeLock } from '../../../../scenarios/etcd/recipe_lock.ts';
import { lockParts, lockWorkload } from '../../../../scenarios/workloads/recipes_lock.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { etcd, type EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import type { WorkloadRecord } from '../../../../sim/run/scenario/scenario.ts';
import { verbatim } from '../../../../sim/base/message.ts';

/** A scenario without faults, in which each client records three entries. */
function quiet(over: Partial<EtcdScenario>): EtcdScenario {
  return {
    name: 'quiet',
    description: 'Nothing happens.',
    machines: { etcd: etcd({ members: 1 }) },
    clients: 2,
    durationMs: 3000,
    *workload(client) {
      for (let i = 0; i < 3; i++) {
        yield* client.sleep(100);
        client.log('here', { i });
      }
    },
    *nemesis(nemesis) {
      yield* nemesis.sleep(1);
    },
    ...over,
  };
}

describe('a scenario’s custom checks', () => {
  it('see all client records in order, and are part of the verdict', () => {
    let seen: WorkloadRecord | null = null;
    const check: NonNullable<EtcdScenario['check']> = (observed) => {
      seen = observed;
      const violations = [{ ...verbatim('a client was present'), atNs: 5 }];
      return [
        { id: 'none', guarantee: 'no client is present', violations },
        { id: 'all', guarantee: 'all clients are present', detail: verbatim('2 clients'), violations: [] },
      ];
    };
    const { verdict } = runScenario({ scenario: quiet({ check }), seed: '1' }).info;
    expect(verdict.passed).toBe(false);
    const own = verdict.checks.filter(({ id }) => id === 'none' || id === 'all');
    expect(own.map(({ status }) => status)).toEqual(['violated', 'passed']);
    expect(verdict.violations).toMatchObject([{ id: 'none', message: 'a client was present', atNs: 5 }]);
    const { logs, clients, woundDown } = seen as unknown as WorkloadRecord;
    expect([clients, woundDown]).toEqual([2, false]);
    expect(logs('here').map(({ machine, i }) => [machine, i])).toEqual([
      ['c1', 0],
      ['c2', 0],
      ['c1', 1],
      ['c2', 1],
      ['c1', 2],
      ['c2', 2],
    ]);
  });

  it('see the fields as they were logged, and the exact time', () => {
    let seen: WorkloadRecord | null = null;
    const scenario = quiet({
      clients: 1,
      *workload(client) {
        yield* client.sleep(1234.567891);
        const fields = { untilNs: Infinity, nowNs: yield* client.etcd.now(), items: [1] };
        client.log('held', fields);
        client.log('held again');
        fields.items.push(2);
      },
      check: (observed) => void (seen = observed),
    });
    runScenario({ scenario, seed: '1' });
    const [line, ...others] = clientLogs(seen as unknown as WorkloadRecord, 'held');
    expect(others).toEqual([]);
    expect(line?.data).toEqual({ untilNs: Infinity, nowNs: line?.ns, items: [1] });
  });

  it('cannot be given fields that are not an object', () => {
    const scenario = quiet({
      *workload(client) {
        yield* client.sleep(1);
        client.log('items', [1]);
      },
    });
    expect(() => runScenario({ scenario, seed: '1' })).toThrow('client.log(): expected an object');
  });

  it('can define coverage goals over client records', () => {
    const sometimes: EtcdScenario['sometimes'] = {
      'six lines': ({ logs }) => logs('here').length === 6,
      'seven lines': ({ logs }) => logs('here').length === 7,
    };
    const { info } = runScenario({ scenario: quiet({ sometimes }), seed: '1' });
    expect(info.sometimes.map(({ reached }) => reached)).toEqual([true, false]);
  });

  it('run after the clients finish, if windDownMs allows', () => {
    const ends = (windDownMs: number): WorkloadRecord => {
      let seen: WorkloadRecord | null = null;
      const scenario = quiet({
        windDownMs,
        *workload(client) {
          while (!client.over) yield* client.sleep(100);
          yield* client.sleep(2000);
          client.log('end');
        },
        check: (observed) => {
          seen = observed;
          return [];
        },
      });
      runScenario({ scenario, seed: '1' });
      return seen as unknown as WorkloadRecord;
    };
    const enough = ends(5000);
    expect([enough.woundDown, enough.logs('end').length]).toEqual([true, 2]);
    expect(enough.logs('end').every(({ atMs }) => atMs * 1e6 > enough.healedNs)).toBe(true);
    const short = ends(500);
    expect([short.woundDown, short.logs('end').length]).toEqual([false, 0]);
  });

  it('give a replay the same verdict as the original run', { tags: 'slow' }, () => {
    const write: typeof lockParts.write = function* (etcd, _, value) {
      const put = yield* etcd.put(bytes('protected'), bytes(value));
      return put.status === 'ok'
        ? done({ accepted: true, revision: put.response.header.revision })
        : failure(put);
    };
    const durationMs = 6000;
    const broken = { ...recipeLock, workload: lockWorkload({ ...lockParts, write }) };
    for (const scenario of [broken, recipeConfig]) {
      const { info } = runScenario({ scenario, seed: '1', durationMs });
      const { faultSchedule } = info;
      const again = runScenario({ scenario, seed: '1', durationMs, faultSchedule }).info;
      expect(again.digest).toBe(info.digest);
      expect(again.verdict).toEqual(info.verdict);
      expect(again.sometimes).toEqual(info.sometimes);
    }
  });
});
