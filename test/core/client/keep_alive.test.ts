import { describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import type { KeeperState, LeaseKeeper } from '../../../core/client/api.ts';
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

  it('retries until the TTL has passed, then reports the lease as lost', () => {
    const { world, lost } = keeping();
    world.respond(renewed);
    world.advance(2000);
    expect(world.sent.length).toBe(2);
    world.advance(1000 + keepAliveRetryMs);
    expect(world.sent.length).toBe(3);
    world.advance(2499);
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
    expect(world.sent.length).toBe(1);
  });

  it('lost() returns null on timeout', () => {
    const { world, keeper } = keeping();
    const other = world.run(world.etcd.keepAlive(8n, ttl));
    const waiting = world.run(other.result?.lost(50) ?? keeper.lost(50));
    world.advance(50);
    expect(waiting).toEqual({ done: true, result: null });
  });
});
