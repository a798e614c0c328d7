import { describe, expect, it } from 'vitest';
import { connectionLost, errors } from '../../../core/api/errors.ts';
import { nodeId } from '../../../core/base/ids.ts';
import { bytes } from '../../../core/client/keys.ts';
import { done, ScriptedCluster } from './scripted.ts';

const key = bytes('x');
const put = (world: ScriptedCluster, timeoutMs = 1000) => world.run(world.etcd.put(key, key, { timeoutMs }));

describe('round robin', () => {
  it('keeps a member in the round whose requests time out or fail', () => {
    const world = new ScriptedCluster({ start: 1 });
    for (let i = 0; i < 6; i++) {
      put(world);
      if (i === 1) world.respond(errors.noLeader);
      world.advance(60_000);
    }
    expect(world.route).toEqual([2, 3, 1, 2, 3, 1]);
    expect(world.connections.map(({ pings }) => pings)).toEqual([0, 0, 0]);
  });

  it('skips a member until its new connection is ready', () => {
    const world = new ScriptedCluster();
    world.connection(2).onClosed();
    for (let i = 0; i < 3; i++) put(world);
    world.connection(2).onAlive();
    put(world);
    expect(world.route).toEqual([1, 3, 1, 2]);
  });

  it('makes the requests and watches of a pinned client wait for its member', () => {
    const world = new ScriptedCluster();
    world.run(world.etcd.setEndpoints([nodeId(2)]));
    world.connection(2).onClosed();
    put(world);
    world.run(world.etcd.watch({ key }));
    expect([...world.sent, ...world.streams]).toEqual([]);
    world.connection(2).onAlive();
    expect([...world.sent, ...world.streams]).toMatchObject([{ to: 2 }, { to: 2 }]);
  });
});

describe('a connection that drains', () => {
  function draining(options = {}) {
    const world = new ScriptedCluster(options);
    const old = world.connection(1);
    world.run(world.etcd.setEndpoints([nodeId(1)]));
    world.run(world.etcd.watch({ key }));
    world.run(world.etcd.keepAlive(5n, 600));
    world.respond(done('lease_keep_alive', { ID: 5n, TTL: 600 }));
    world.run(world.etcd.setEndpoints([1, 2].map(nodeId)));
    old.onClosed();
    return { world, old, open: () => world.streams.filter(({ closed }) => !closed).map(({ to }) => to) };
  }

  it('keeps its streams, even if its successor is closed', () => {
    const { world, old, open } = draining();
    world.connection(1).onAlive();
    world.connection(1).isRetransmitting = true;
    world.client.balancer.reconnect();
    world.advance(1000);
    expect([old.pings, old.isClosed, open()]).toEqual([1, false, [1, 1]]);
  });

  it('is closed by `reconnect` if it is broken', () => {
    const { world, old, open } = draining();
    old.isRetransmitting = true;
    world.client.balancer.reconnect();
    world.advance(1000);
    expect([old.isClosed, open()]).toEqual([true, [2, 2]]);
  });

  it('is closed by keep-alive if it falls silent', () => {
    const { world, old, open } = draining({ keepAliveMs: 10_000, keepAliveTimeoutMs: 2000 });
    world.advance(11_000);
    old.onAlive();
    world.advance(11_000);
    expect([old.pings, open()]).toEqual([2, [1, 1]]);
    world.advance(2000);
    expect(open()).toEqual([2, 2]);
  });
});

describe('the reconnect backoff', () => {
  /** Returns the waits between attempts to connect that are all refused. */
  function waitsMs(world: ScriptedCluster, count: number): number[] {
    return Array.from({ length: count }, () => {
      const refused = world.connection(1);
      refused.onClosed();
      while (world.connection(1) === refused) world.advance(10);
      return Math.round(world.connection(1).atMs - refused.atMs);
    });
  }

  it('grows to two minutes, and starts again after a success', () => {
    const world = new ScriptedCluster();
    // The scripted random source always draws the lowest jitter, which is -20%.
    const waits = waitsMs(world, 14);
    expect(waits.slice(0, 4)).toEqual([0, 1000, 1280, 2048]);
    expect(Math.round((waits.at(-1) ?? 0) / 1000)).toBe(96);
    world.connection(1).onAlive();
    expect(waitsMs(world, 2)[1]).toBe(1000);
  });

  it('is limited by backoffMaxMs', () => {
    expect(waitsMs(new ScriptedCluster({ backoffMaxMs: 100 }), 4)).toEqual([0, 100, 80, 80]);
  });

  it('follows a handshake that gets no response for 20 s', () => {
    const world = new ScriptedCluster();
    world.connection(1).onClosed();
    const silent = world.connection(1);
    world.advance(30_000);
    expect([silent.isClosed, world.connection(1).atMs]).toEqual([true, 21_000]);
  });
});

describe('keep-alive', () => {
  const options = { keepAliveMs: 10_000, keepAliveTimeoutMs: 2000 };

  it('moves a watch from a member that ignores a ping, and pings no unused connection', () => {
    const world = new ScriptedCluster(options);
    const first = world.connection(1);
    world.run(world.etcd.watch({ key }));
    world.advance(11_000);
    first.onAlive();
    world.advance(11_999);
    expect([first.pings, first.isClosed]).toEqual([2, false]);
    world.advance(10);
    expect(world.streams).toMatchObject([{ to: 1, closed: true }, { to: 2 }]);
    expect(world.connection(3).pings).toBe(0);
  });

  it('closes a connection after the timeout alone if TCP cannot deliver a request', () => {
    const world = new ScriptedCluster(options);
    world.connection(1).isRetransmitting = true;
    const [lost, slow] = [put(world, 5000), put(world, 5000)];
    world.advance(2000);
    expect(lost.result).toMatchObject({ status: 'unknown', error: connectionLost });
    world.respond(done('put'));
    expect(slow.result?.status).toBe('ok');
  });
});
