import { describe, expect, it } from 'vitest';
import { bytes, prefixRange, text } from '../../../../core/client/keys.ts';
import { Barrier, DoubleBarrier } from '../../../../core/client/recipes/barrier.ts';
import { Election, LeaderObserver } from '../../../../core/client/recipes/election.ts';
import { FencedRegister, Mutex, ownedBy } from '../../../../core/client/recipes/lock.ts';
import { openSession } from '../../../../core/client/recipes/session.ts';
import type { WorkloadClient } from '../../../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../../../sim/world/script.ts';
import { ok, together } from './support.ts';

describe('a session', () => {
  it('stays alive while it is renewed, and deletes its keys when it is closed', () => {
    const seen: unknown[] = [];
    together('session', function* ({ etcd }) {
      const session = ok(yield* openSession(etcd, 2, 5000));
      yield* etcd.put(bytes('k'), bytes('v'), { lease: session.lease });
      yield* etcd.sleep(7000);
      seen.push(yield* session.isAlive());
      ok(yield* session.close(3000));
      seen.push(yield* session.isAlive());
      const got = yield* etcd.get(bytes('k'));
      seen.push(got.status === 'ok' && got.response.kvs.length);
      // Closing again is a no-op.
      seen.push((yield* session.close(3000)).status);
    });
    expect(seen).toEqual([true, false, 0, 'ok']);
  });

  it('expires after its TTL when it is abandoned', () => {
    const counts: number[] = [];
    together('abandoned', function* ({ etcd }) {
      const session = ok(yield* openSession(etcd, 2, 5000));
      yield* etcd.put(bytes('k'), bytes('v'), { lease: session.lease });
      yield* session.abandon();
      for (const ms of [1500, 3000]) {
        yield* etcd.sleep(ms);
        const got = yield* etcd.get(bytes('k'));
        counts.push(got.status === 'ok' ? got.response.kvs.length : -1);
      }
    });
    expect(counts).toEqual([1, 0]);
  });
});

describe('a mutex', () => {
  function* takes(client: WorkloadClient, delayMs: number, holdMs: number, log: string[]): Script {
    const { etcd, number } = client;
    yield* etcd.sleep(delayMs);
    const session = ok(yield* openSession(etcd, 5, 5000));
    const mutex = new Mutex(session, bytes('lock'));
    const ownership = ok(yield* mutex.lock(20_000));
    log.push(`c${number} in`);
    yield* etcd.sleep(holdMs);
    log.push(`c${number} out`);
    ok(yield* mutex.unlock(ownership, 3000));
  }

  it('is held by one client at a time, in arrival order', () => {
    const log: string[] = [];
    together(
      'mutex',
      (client) => takes(client, 1000, 300, log),
      (client) => takes(client, 1100, 300, log),
      (client) => takes(client, 1200, 300, log),
    );
    expect(log).toEqual(['c1 in', 'c1 out', 'c2 in', 'c2 out', 'c3 in', 'c3 out']);
  });

  it('issues increasing tokens, unlocks once, and tryLock neither waits nor leaves a key', () => {
    const seen: unknown[] = [];
    together('tokens', function* ({ etcd }) {
      const [one, two] = [ok(yield* openSession(etcd, 5, 5000)), ok(yield* openSession(etcd, 5, 5000))];
      const [mine, other] = [new Mutex(one, bytes('lock')), new Mutex(two, bytes('lock'))];
      const first = ok(yield* mine.lock(1000));
      seen.push((yield* other.tryLock()).status);
      const places = yield* etcd.range(prefixRange(bytes('lock/')));
      seen.push(places.status === 'ok' && places.response.kvs.length);
      // Locking again in the same session returns the same token.
      seen.push(ok(yield* mine.lock(1000)).token === first.token);
      seen.push(ok(yield* mine.unlock(first, 1000)), ok(yield* mine.unlock(first, 1000)));
      const second = ok(yield* other.lock(1000));
      seen.push(second.token > first.token);
    });
    expect(seen).toEqual(['timeout', 1, true, true, false, true]);
  });

  it('passes to the next waiter when the holder dies, and the old holder’s guarded writes fail', () => {
    const seen: unknown[] = [];
    together('dies', function* ({ etcd }) {
      const one = ok(yield* openSession(etcd, 2, 5000));
      const two = ok(yield* openSession(etcd, 5, 5000));
      const old = ok(yield* new Mutex(one, bytes('lock')).lock(1000));
      yield* one.abandon();
      const present = ok(yield* new Mutex(two, bytes('lock')).lock(20_000));
      for (const owner of [old, present]) {
        const put = { kind: 'put', put: { key: bytes('guarded'), value: bytes('v') } } as const;
        const written = yield* etcd.txn({ compare: [ownedBy(owner)], success: [put], failure: [] });
        seen.push(written.status === 'ok' && written.response.succeeded);
      }
    });
    expect(seen).toEqual([false, true]);
  });

  it('returns lost if the waiter’s own key was deleted while it waited', () => {
    let status = '';
    together(
      'own key',
      function* ({ etcd }) {
        const session = ok(yield* openSession(etcd, 5, 5000));
        ok(yield* new Mutex(session, bytes('lock')).lock(1000));
        yield* etcd.sleep(2000);
        // Both keys are deleted at one revision, as if the leases expired together.
        const { key, range_end } = prefixRange(bytes('lock/'));
        yield* etcd.delete(key, { range_end });
      },
      function* ({ etcd }) {
        const session = ok(yield* openSession(etcd, 5, 5000));
        yield* etcd.sleep(1000);
        ({ status } = yield* new Mutex(session, bytes('lock')).lock(20_000));
      },
    );
    expect(status).toBe('lost');
  });
});

describe('a fenced register', () => {
  it('accepts a token only if it is at least the highest seen', () => {
    const seen: unknown[] = [];
    together('fence', function* ({ etcd }) {
      const register = new FencedRegister(etcd, bytes('register'));
      seen.push(ok(yield* register.read()));
      for (const token of [9, 9, 10, 9, 100, 20]) {
        seen.push(ok(yield* register.write(token, bytes(String(token)))).accepted);
      }
      seen.push(text(ok(yield* register.read()) ?? bytes('')));
    });
    expect(seen).toEqual([null, true, true, true, false, true, false, '100']);
  });
});

describe('an election', () => {
  it(
    'has one leader, whose proclamations are observed, and which cannot proclaim after resigning',
    { tags: 'slow' },
    () => {
      const seen: string[] = [];
      const statuses: string[] = [];
      together(
        'election',
        function* ({ etcd }) {
          const observer = new LeaderObserver(etcd, bytes('who'));
          while (!seen.includes('two')) {
            const leader = yield* observer.next(1000);
            if (leader !== null) seen.push(text(leader.value));
          }
        },
        function* ({ etcd }) {
          const session = ok(yield* openSession(etcd, 5, 5000));
          const election = new Election(session, bytes('who'));
          const leadership = ok(yield* election.campaign(bytes('one'), 5000));
          yield* etcd.sleep(3000);
          ok(yield* election.proclaim(leadership, bytes('one more')));
          yield* etcd.sleep(500);
          statuses.push(String(ok(yield* election.resign(leadership, 3000))));
          statuses.push((yield* election.proclaim(leadership, bytes('nobody'))).status);
        },
        function* ({ etcd }) {
          yield* etcd.sleep(2500);
          const session = ok(yield* openSession(etcd, 5, 5000));
          const election = new Election(session, bytes('who'));
          ok(yield* election.campaign(bytes('two'), 20_000));
          yield* etcd.sleep(1500);
        },
      );
      expect(seen).toEqual(['one', 'one more', 'two']);
      expect(statuses).toEqual(['true', 'lost']);
    },
  );
});

describe('barriers', () => {
  it('a barrier blocks waiters while it is held', () => {
    const log: string[] = [];
    together(
      'gate',
      function* ({ etcd }) {
        const barrier = new Barrier(etcd, bytes('gate'));
        yield* etcd.sleep(1000);
        while ((yield* barrier.hold()).status !== 'ok') yield* etcd.sleep(100);
        log.push(`again ${ok(yield* barrier.hold())}`);
        yield* etcd.sleep(3000);
        log.push('opens');
        log.push(`was closed ${ok(yield* barrier.release(3000))}`);
        log.push(`was closed ${ok(yield* barrier.release(3000))}`);
      },
      function* ({ etcd }) {
        yield* etcd.sleep(3000);
        log.push((yield* new Barrier(etcd, bytes('gate')).wait(100)).status);
        ok(yield* new Barrier(etcd, bytes('gate')).wait(20_000));
        log.push('passes');
      },
    );
    expect(log.filter((line) => line !== 'passes')).toEqual([
      'again false',
      'timeout',
      'opens',
      'was closed true',
      'was closed false',
    ]);
    expect(log.indexOf('passes')).toBeGreaterThan(log.indexOf('opens'));
  });

  it('a double barrier opens when the last participant enters, and again when the last leaves', () => {
    const log: string[] = [];
    const script = (comesMs: number, worksMs: number) =>
      function* ({ etcd, number }: WorkloadClient): Script {
        const session = ok(yield* openSession(etcd, 5, 8000));
        yield* etcd.sleep(comesMs);
        const barrier = new DoubleBarrier(session, bytes('work'), 2, bytes(`c${number}`));
        log.push('comes');
        ok(yield* barrier.enter(20_000));
        log.push('in');
        yield* etcd.sleep(worksMs);
        log.push('leaves');
        ok(yield* barrier.leave(20_000));
        log.push('out');
      };
    together('double', script(100, 1500), script(2000, 300));
    expect(log).toEqual(['comes', 'comes', 'in', 'in', 'leaves', 'leaves', 'out', 'out']);
  });
});
