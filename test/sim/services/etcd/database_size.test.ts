/** `etcd({ database })` on detcd's own etcd. */
import { describe, expect, it } from 'vitest';
import { etcd, type EtcdNemesis } from '../../../../sim/services/etcd/service.ts';
import { database, experiment, timeDefragmentation, timeSnapshot } from './own_cluster.ts';

it('rejects more bytes in use than the file has', () => {
  expect(() => etcd({ database: { sizeBytes: 1, inUseBytes: 2 } })).toThrow('`database.inUseBytes`');
});

describe('a modelled database', { tags: 'slow' }, () => {
  it('blocks only the member that defragments it', () => {
    expect(timeDefragmentation({ database })).toEqual({ seconds: [2, 1, 0], violations: [] });
    expect(timeDefragmentation({}).seconds).toEqual([0, 0, 0]);
  });

  it('takes time to send, and is sent again after a crash', () => {
    function* crash(nemesis: EtcdNemesis) {
      yield* nemesis.sleep(4000);
      yield* nemesis.bounce('n3', 10);
    }
    expect(timeSnapshot({ database })).toEqual({ seconds: 12, violations: [] });
    expect(timeSnapshot({ database }, crash).seconds).toBeGreaterThanOrEqual(16);
    expect(timeSnapshot({}).seconds).toBe(0);
  });

  it('may still be in transit when the recovery phase starts', () => {
    expect(timeSnapshot({ database: { ...database, sizeBytes: 2e9 } })).toEqual({
      seconds: NaN,
      violations: [],
    });
  });

  it('counts for the status and the quota until it is defragmented, even after a restart', () => {
    const seen: unknown[] = [];
    const { verdict } = experiment(
      { members: 1, database, flags: '--quota-backend-bytes=500000000' },
      {
        durationMs: 12_000,
        *nemesis(nemesis) {
          yield* nemesis.sleep(6000);
          yield* nemesis.bounce('n1', 10);
        },
        *workload(client) {
          for (const _ of ['before', 'after']) {
            yield* client.sleep(3500);
            const result = yield* client.etcd.call({ kind: 'status', status: {} });
            if (result.status === 'ok' && result.response.kind === 'status')
              seen.push(Math.floor(result.response.status.dbSize / 1e8));
            seen.push((yield* client.put('a', 'b')).status === 'ok');
            yield* client.etcd.call({ kind: 'defragment', defragment: {} }, { timeoutMs: 5000 });
            yield* client.etcd.call({
              kind: 'alarm',
              alarm: { action: 'DEACTIVATE', alarm: 'NOSPACE', memberID: 1n },
            });
          }
        },
      },
    );
    expect([seen, verdict.violations]).toEqual([[6, false, 2, true], []]);
  });
});
