import { describe, expect, it } from 'vitest';
import { errorNames, errors } from '../../../core/api/errors.ts';
import type { ClientRequest } from '../../../core/api/rpcs.ts';
import { nodeId } from '../../../core/base/ids.ts';
import { isReadOnly, reactionTo } from '../../../core/client/calls.ts';
import { bytes } from '../../../core/client/keys.ts';
import { clientRetryMs } from '../../../core/limits.ts';
import { done, ScriptedCluster } from './scripted.ts';

const key = bytes('x');
const value = bytes('1');

describe('endpoints', () => {
  it('uses only the given endpoint if a call specifies one', () => {
    const world = new ScriptedCluster();
    const call = world.run(world.etcd.get(key, { endpoint: nodeId(3) }));
    world.respond(errors.noLeader);
    expect(call.result).toMatchObject({ status: 'fail', error: errors.noLeader });
    const refused = world.run(world.etcd.put(key, value, { endpoint: nodeId(3) }));
    world.refuse();
    expect(refused.result?.status).toBe('fail');
    expect(world.sent).toMatchObject([
      { to: 3, isDirect: true },
      { to: 3, isDirect: true },
    ]);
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

  it('a write that a closed connection refused goes to the next member', () => {
    const world = new ScriptedCluster();
    const put = world.run(world.etcd.put(key, value));
    world.refuse();
    world.refuse();
    expect(world.route).toEqual([1, 2, 3]);
    world.respond(done('put'));
    expect(put.result?.status).toBe('ok');
  });

  it('a read pauses after each majority of attempts, and gives up after 100', () => {
    const world = new ScriptedCluster({ timeoutMs: 10_000 });
    const read = world.run(world.etcd.get(key));
    world.respond(errors.noLeader);
    world.respond(errors.noLeader);
    expect(world.route).toEqual([1, 2]);
    for (let i = 0; i < 200 && !read.done; i++) {
      world.advance(clientRetryMs);
      world.respond(errors.noLeader);
    }
    expect(world.sent).toHaveLength(100);
    expect(read.result).toMatchObject({ status: 'fail', error: errors.noLeader });
  });

  it.each(errorNames)('a write is retried after "%s" only if a learner has rejected it', (name) => {
    const put: ClientRequest = { kind: 'put', put: { key, value } };
    expect(reactionTo(put, errors[name], 3) === 'retry').toBe(name === 'notSupportedForLearner');
    expect(reactionTo(put, errors[name], 1)).not.toBe('retry');
  });

  it.each<[ClientRequest, string]>([
    [{ kind: 'txn', txn: { compare: [], success: [], failure: [] } }, 'giveUp'],
    [{ kind: 'authenticate', authenticate: { name: key, password: key } }, 'giveUp'],
    [{ kind: 'member_add', member_add: { peerURLs: [value] } }, 'giveUp'],
    [{ kind: 'lease_grant', lease_grant: { TTL: 5, ID: 7n } }, 'giveUp'],
    [{ kind: 'lease_grant', lease_grant: { TTL: 5, ID: 0n } }, 'retry'],
    [{ kind: 'lease_revoke', lease_revoke: { ID: 7n } }, 'retry'],
    [{ kind: 'member_list', member_list: {} }, 'retry'],
  ])('repeats the requests that clientv3 repeats: %#', (request, reaction) => {
    expect(reactionTo(request, errors.timeout)).toBe(reaction);
  });

  it('an error caused by the request itself is returned immediately', () => {
    const world = new ScriptedCluster();
    const read = world.run(world.etcd.get(key, { revision: 99 }));
    world.respond(errors.futureRevision);
    expect(read.result).toMatchObject({ status: 'fail', error: errors.futureRevision });
    expect(world.route).toEqual([1]);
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
    const read = world.run(world.etcd.get(key));
    world.advance(900);
    world.respond(errors.noLeader);
    world.advance(100);
    expect(world.route).toEqual([1, 2]);
    expect(read.result?.status).toBe('fail');
  });

  it('a write that times out with no attempt in flight fails definitely', () => {
    const world = new ScriptedCluster();
    const put = world.run(world.etcd.put(key, value, { timeoutMs: 30 }));
    for (let i = 0; i < 3; i++) world.refuse();
    world.advance(30);
    expect(put.result).toMatchObject({ status: 'fail', message: 'connection refused' });
    world.connection(1).onAlive();
    expect(world.sent).toHaveLength(3);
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
