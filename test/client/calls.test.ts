import { describe, expect, it } from 'vitest';
import { errorNames, errors, grpcCodes, outcomeOf } from '../../core/api/errors.ts';
import type { ClientRequest } from '../../core/api/rpcs.ts';
import { nodeId } from '../../core/base/ids.ts';
import { isReadOnly, reactionTo } from '../../core/client/calls.ts';
import { bytes } from '../../core/client/keys.ts';
import { clientRetryMs } from '../../core/limits.ts';
import { done, ScriptedCluster } from './scripted.ts';

const key = bytes('x');
const value = bytes('1');

describe('endpoints', () => {
  it('sticks to the first endpoint while it responds', () => {
    const world = new ScriptedCluster({ start: 1 });
    for (let i = 0; i < 3; i++) {
      const put = world.run(world.etcd.put(key, value));
      world.respond(done('put'));
      expect(put.result?.status).toBe('ok');
    }
    expect(world.route).toEqual([2, 2, 2]);
  });

  it('fails over once, even if two calls fail on the same endpoint', () => {
    const world = new ScriptedCluster();
    world.run(world.etcd.put(key, value));
    world.run(world.etcd.put(key, value));
    world.advance(1000);
    expect(world.client.endpoint).toBe(2);
  });

  it('uses only the given endpoint if a call specifies one', () => {
    const world = new ScriptedCluster();
    const call = world.run(world.etcd.get(key, { endpoint: nodeId(3) }));
    world.respond(errors.noLeader);
    expect(call.result).toMatchObject({ status: 'fail', error: errors.noLeader });
    const refused = world.run(world.etcd.put(key, value, { endpoint: nodeId(3) }));
    world.refuse();
    expect(refused.result?.status).toBe('fail');
    expect(world.route).toEqual([3, 3]);
    expect(world.client.endpoint).toBe(1);
  });
});

describe('retries', () => {
  it('a read fails over when a member is unavailable', () => {
    const world = new ScriptedCluster();
    const read = world.run(world.etcd.get(key));
    world.respond(errors.leaderChanged);
    expect(world.route).toEqual([1, 2]);
    world.respond(done('range', { kvs: [], more: false, count: 0 }));
    expect(read.result?.status).toBe('ok');
  });

  it('a txn is read-only only if it cannot write', () => {
    const range = { kind: 'range', range: { key } } as const;
    const put = { kind: 'put', put: { key, value } } as const;
    const txn = (success: (typeof range | typeof put)[]): ClientRequest => ({
      kind: 'txn',
      txn: { compare: [], success, failure: [] },
    });
    expect(isReadOnly(txn([range]))).toBe(true);
    expect(isReadOnly(txn([range, put]))).toBe(false);
  });

  it('a write fails over on a refused connection, with a backoff after each quorum of attempts', () => {
    const world = new ScriptedCluster();
    const put = world.run(world.etcd.put(key, value));
    world.refuse();
    expect(world.route).toEqual([1, 2]);
    world.refuse();
    expect(world.route).toEqual([1, 2]);
    world.advance(clientRetryMs);
    expect(world.route).toEqual([1, 2, 3]);
    world.respond(done('put'));
    expect(put.result?.status).toBe('ok');
  });

  it('a write is retried only if it was definitely not applied', () => {
    const world = new ScriptedCluster();
    const put = world.run(world.etcd.put(key, value));
    world.respond(errors.noLeader);
    expect(world.route).toEqual([1, 2]);
    world.respond(errors.timeout);
    expect(world.route).toEqual([1, 2]);
    expect(put.result).toMatchObject({ status: 'unknown', message: errors.timeout.message });
  });

  it.each(errorNames)('a write is not retried after "%s" unless that error means not applied', (name) => {
    const put: ClientRequest = { kind: 'put', put: { key, value } };
    const error = errors[name];
    if (outcomeOf(error) === 'unknown') expect(reactionTo(put, error)).toBe('giveUp');
    if (name === 'notSupportedForLearner') expect(reactionTo(put, error)).toBe('elsewhere');
    else if (error.code !== grpcCodes.UNAVAILABLE) expect(reactionTo(put, error)).not.toBe('elsewhere');
  });

  it('an error caused by the request itself is returned immediately', () => {
    const world = new ScriptedCluster();
    const read = world.run(world.etcd.get(key, { revision: 99 }));
    world.respond(errors.futureRevision);
    expect(read.result).toMatchObject({ status: 'fail', error: errors.futureRevision });
    expect(world.route).toEqual([1]);
    expect(world.client.endpoint).toBe(1);
  });

  it('a cluster-wide error causes no failover', () => {
    const add = { kind: 'member_add', member_add: { peerURLs: [value] } } as const;
    expect(reactionTo(add, errors.unhealthy)).toBe('giveUp');
    expect(reactionTo(add, errors.noLeader)).toBe('elsewhere');
  });

  it('a lease renewal is retried, but its outcome stays unknown if an earlier attempt may have succeeded', () => {
    const world = new ScriptedCluster();
    const renewal = world.run(world.etcd.leaseKeepAlive(5n));
    world.respond(errors.timeout);
    expect(world.route).toEqual([1, 2]);
    for (let i = 0; i < 100 && !renewal.done; i++) {
      world.refuse();
      world.advance(clientRetryMs);
    }
    expect(renewal.result).toMatchObject({ status: 'unknown' });
  });
});

describe('timeouts', () => {
  it('a write that times out has an unknown outcome, and a late response is ignored', () => {
    const world = new ScriptedCluster();
    const put = world.run(world.etcd.put(key, value));
    world.advance(999);
    expect(put.done).toBe(false);
    world.advance(1);
    expect(put.result).toEqual({ status: 'unknown', message: 'no response within 1000 ms', error: null });
    expect(world.client.endpoint).toBe(2);
    world.respond(done('put'));
    expect(world.observed).toEqual(['invoke 1 put by script', 'return 1 unknown']);
  });

  it('a read that times out fails definitely', () => {
    const world = new ScriptedCluster();
    const read = world.run(world.etcd.get(key, { timeoutMs: 50 }));
    world.advance(50);
    expect(read.result).toEqual({ status: 'fail', message: 'no response within 50 ms', error: null });
  });

  it('the timeout covers the whole call, not each attempt', () => {
    const world = new ScriptedCluster();
    const put = world.run(world.etcd.put(key, value));
    world.advance(900);
    world.respond(errors.noLeader);
    world.advance(100);
    expect(put.done).toBe(true);
    expect(put.result?.status).toBe('unknown');
  });

  it('a write that times out with no attempt in flight fails definitely', () => {
    const world = new ScriptedCluster();
    const put = world.run(world.etcd.put(key, value, { timeoutMs: 30 }));
    world.refuse();
    world.refuse();
    world.advance(10);
    expect(world.sent.length).toBe(2);
    world.advance(clientRetryMs - 10);
    world.refuse();
    world.refuse();
    world.advance(30);
    expect(put.result).toMatchObject({ status: 'fail', message: 'connection refused' });
    const sent = world.sent.length;
    world.advance(1000);
    expect(world.sent.length).toBe(sent);
  });

  it('sleep advances the client’s clock', () => {
    const world = new ScriptedCluster();
    const { etcd } = world;
    const slept = world.run(
      (function* () {
        yield* etcd.sleep(2.5);
        return yield* etcd.now();
      })(),
    );
    world.advance(2.4);
    expect(slept.done).toBe(false);
    world.advance(1);
    expect(slept.result).toBe(2_500_000);
  });
});
