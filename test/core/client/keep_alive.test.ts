import { describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import type { KeeperState, LeaseKeeper } from '../../../core/client/api.ts';
import { bytes } from '../../../core/client/keys.ts';
import { keepAliveRetryMs } from '../../../core/limits.ts';
import { done, ScriptedCluster } from './scripted.ts';

const ttl = 6;

interface Kept {
  readonly world: ScriptedCluster;
  readonly keeper: LeaseKeeper;
  /** Returns the current state of the lease keeper, which renews the lease in the background. */
  readonly state: () => KeeperState | undefined;
  /** Returns the state in which the lease keeper ended, or undefined while it is still renewing the lease. */
  readonly lost: () => KeeperState | null | undefined;
}

function keeping(): Kept {
  const world = new ScriptedCluster();
  const started = world.run(world.etcd.keepAlive(7n, ttl));
  const keeper = started.result;
  if (keeper === undefined) throw new Error('expected keepAlive to return immediately');
  const waiting = world.run(keeper.lost(100_000));
  return {
    world,
    keeper,
    state: () => world.run(keeper.state()).result,
    lost: () => waiting.result,
  };
}

const renewed = done('lease_keep_alive', { ID: 7n, TTL: ttl });

describe('a lease keeper', () => {
  it('renews immediately, and then every third of the TTL', () => {
    const { world, state } = keeping();
    for (let i = 1; i <= 4; i++) {
      expect(world.sent.length).toBe(i);
      world.respond(renewed);
      world.advance((ttl * 1000) / 3 - 1);
      expect(world.sent.length).toBe(i);
      world.advance(1);
    }
    expect(state()?.kind).toBe('kept');
    expect(world.last.request).toEqual({ kind: 'lease_keep_alive', lease_keep_alive: { ID: 7n } });
    expect(world.observed[0]).toBe('invoke 1 lease_keep_alive by keeper');
  });

  it('sends a renewal at the first tick after it is due', () => {
    const { world } = keeping();
    world.advance(1);
    world.respond(renewed);
    world.advance(2498);
    expect(world.sent.length).toBe(1);
    world.advance(1);
    expect(world.sent.length).toBe(2);
  });

  it('renews all leases on one stream that requires a leader, and opens the next after a pause', () => {
    const { world } = keeping();
    world.run(world.etcd.keepAlive(8n, ttl));
    world.advance(3200);
    world.break(1, errors.noLeader);
    expect(world.observed.slice(-2)).toEqual(['return 1 unknown', 'return 2 unknown']);
    world.advance(keepAliveRetryMs - 1);
    expect(world.streams).toHaveLength(1);
    world.advance(1);
    expect(world.sent).toMatchObject([1, 1, 2, 2].map((to) => ({ to, stream: to, requiresLeader: true })));
  });

  it('repeats a renewal once after a late response', () => {
    const { world, state } = keeping();
    for (const _ of [1, 2]) {
      world.advance(1000);
      world.respond(renewed);
    }
    expect([world.sent.length, state()]).toEqual([2, { kind: 'kept', untilNs: 7_000_000_000 }]);
  });

  it('opens the next stream with a new token if the member rejects the old one', () => {
    const world = new ScriptedCluster();
    world.run(world.etcd.authenticate(bytes('u'), bytes('p')));
    world.respond(done('authenticate', { token: 'old' }));
    world.run(world.etcd.keepAlive(7n, ttl));
    world.respond(errors.invalidAuthToken);
    world.respond(done('authenticate', { token: 'new' }));
    world.advance(keepAliveRetryMs);
    expect(world.streams).toMatchObject([{ token: 'old', closed: true }, { token: 'new' }]);
  });

  it('counts the TTL from the request, not from the response', () => {
    const { world, state } = keeping();
    expect(state()).toEqual({ kind: 'kept', untilNs: 0 });
    world.advance(300);
    world.respond(renewed);
    expect(state()).toEqual({ kind: 'kept', untilNs: ttl * 1_000_000_000 });
  });

  it('reports the lease as lost as soon as a member reports that it does not exist', () => {
    const { world, lost, state } = keeping();
    world.respond(renewed);
    world.advance(2000);
    world.respond(done('lease_keep_alive', { ID: 7n, TTL: 0 }));
    expect(lost()).toEqual({ kind: 'lost', reason: 'expired' });
    expect(state()).toEqual({ kind: 'lost', reason: 'expired' });
    const sent = world.sent.length;
    world.advance(100_000);
    expect(world.sent.length).toBe(sent);
  });

  it('waits for a silent member, and reports the lease as lost at the first sweep after the TTL', () => {
    const { world, lost } = keeping();
    world.advance(300);
    world.respond(renewed);
    world.advance(6699);
    expect(world.route).toEqual([1, 1]);
    expect(lost()).toBeUndefined();
    world.advance(1);
    expect(lost()).toEqual({ kind: 'lost', reason: 'silent' });
  });

  it('keeps the lease if a retry succeeds', () => {
    const { world, lost, state } = keeping();
    world.respond(errors.tooManyRequests);
    world.advance(keepAliveRetryMs);
    world.respond(renewed);
    expect(lost()).toBeUndefined();
    expect(state()).toEqual({ kind: 'kept', untilNs: keepAliveRetryMs * 1_000_000 + ttl * 1_000_000_000 });
  });

  it('stops renewing after stop()', () => {
    const { world, keeper, lost } = keeping();
    world.respond(renewed);
    world.run(keeper.stop());
    expect(lost()).toEqual({ kind: 'stopped' });
    world.advance(100_000);
    expect([world.sent.length, world.stream().closed]).toEqual([1, true]);
  });

  it('lost() returns null on timeout', () => {
    const { world, keeper } = keeping();
    const other = world.run(world.etcd.keepAlive(8n, ttl));
    const waiting = world.run(other.result?.lost(50) ?? keeper.lost(50));
    world.advance(50);
    expect(waiting).toEqual({ done: true, result: null });
  });
});
