/** The streams of renewals and of watches under faults. The cases must hold on both implementations of etcd. */
import { expect, it } from 'vitest';
import { nodeId } from '../../../core/base/ids.ts';
import { bytes } from '../../../core/client/keys.ts';
import { openSession } from '../../../core/client/recipes/session.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { etcd, run, scenario } from '../../../sim/api/library.ts';
import type { EtcdNemesis, EtcdOptions } from '../../../sim/services/etcd/service.ts';

/** The time of the fault after the start of the workload. */
const faultMs = 4500;

function* untilFault(nemesis: EtcdNemesis) {
  const startNs = nemesis.nowNs;
  yield* nemesis.moveLeader('n1');
  yield* nemesis.sleep(faultMs - (nemesis.nowNs - startNs) / nsPerMs);
}

/** Returns how many of four holders, whose streams are on the follower n2, lose their keys by `afterMs`. */
function lostKeys(
  options: EtcdOptions,
  ttl: number,
  fault: (nemesis: EtcdNemesis) => void,
  afterMs = 1000 * ttl + 1500,
): number {
  let keys: readonly unknown[] = [];
  const { violations } = run(
    scenario({
      machines: { etcd: etcd(options) },
      clients: 4,
      durationMs: faultMs + afterMs + 500,
      *workload(client) {
        const key = bytes(`h${client.number}`);
        const startNs = yield* client.etcd.now();
        yield* client.sleep(faultMs - 2750 + 500 * client.number);
        yield* client.etcd.setEndpoints([2]);
        const opened = yield* openSession(client.etcd, ttl, 2000);
        if (opened.status !== 'ok') throw new Error('no session');
        yield* client.etcd.put(key, key, { lease: opened.value.lease });
        yield* client.etcd.setEndpoints([1, 2, 3]);
        yield* client.sleep(faultMs + afterMs - ((yield* client.etcd.now()) - startNs) / nsPerMs);
        const got = yield* client.etcd.get(key, { endpoint: nodeId(3) });
        client.log('key', { count: got.status === 'ok' ? got.response.count : null });
      },
      *nemesis(nemesis) {
        yield* untilFault(nemesis);
        fault(nemesis);
      },
      check: ({ logs }) => void (keys = logs('key').map(({ count }) => count)),
    }),
  );
  expect(violations).toEqual([]);
  expect(keys.filter((count) => count !== null)).toHaveLength(4);
  return keys.filter((count) => count === 0).length;
}

/** Returns the end of a watch on n3 that starts at `startMs`, while the other members are down. */
function watchEnd(options: EtcdOptions, downMs: number, startMs = faultMs - 1000) {
  let ends: readonly Readonly<Record<string, unknown>>[] = [];
  const { violations } = run(
    scenario({
      machines: { etcd: etcd(options) },
      clients: 1,
      durationMs: faultMs + 7000,
      *workload(client) {
        const startNs = yield* client.etcd.now();
        yield* client.etcd.setEndpoints([3]);
        yield* client.sleep(startMs);
        const watch = yield* client.etcd.watch({ key: bytes('w') });
        const update = yield* watch.next(faultMs + 6000 - startMs);
        client.log('end', { update, afterMs: ((yield* client.etcd.now()) - startNs) / nsPerMs - faultMs });
      },
      *nemesis(nemesis) {
        yield* untilFault(nemesis);
        for (const member of ['n1', 'n2']) nemesis.kill(member);
        yield* nemesis.sleep(downMs);
        for (const member of ['n1', 'n2']) nemesis.restart(member);
      },
      check: ({ logs }) => void (ends = logs('end')),
    }),
  );
  expect(violations).toEqual([]);
  expect(ends).toHaveLength(1);
  return { update: ends[0]?.['update'], afterMs: Number(ends[0]?.['afterMs']) };
}

/** Declares the tests. */
export function testStreams(base: EtcdOptions): void {
  const strict = { ...base, client: { requireLeader: true } };
  const closed = { kind: 'canceled', reason: 'etcdserver: no leader' };

  // The stream ends 3 to 5 s after the partition, and the last renewal is up to a third of the TTL older.
  it('a cut-off follower costs its holders a lease of 3 s, but not one of 10 s', () => {
    expect([3, 10].map((ttl) => lostKeys(base, ttl, (nemesis) => nemesis.isolate('n2')))).toEqual([4, 0]);
  });

  it.each([
    ['pause', 4],
    ['crash', 4],
    ['kill', 0],
    ['stop', 0],
  ] as const)('after a follower gets a %s, %d of its four holders lose their keys', (fault, lost) => {
    expect(lostKeys(base, 4, (nemesis) => nemesis[fault]('n2'))).toBe(lost);
  });

  it('a renewal that a follower has forwarded to a cut-off leader is stuck there', () => {
    const lost = lostKeys(base, 5, (nemesis) => nemesis.isolate('n1'), 9000);
    expect([1, 2]).toContain(lost);
  });

  it('a watch that requires a leader is closed 3 to 5 s after the quorum is lost', () => {
    const { update, afterMs } = watchEnd(strict, 6500);
    expect(update).toEqual(closed);
    expect(afterMs).toBeGreaterThan(2900);
    expect(afterMs).toBeLessThan(5100);
  });

  it('a member without a leader rejects such a watch at once', () => {
    const { update, afterMs } = watchEnd(strict, 6500, faultMs + 2500);
    expect([update, afterMs < 2600]).toEqual([closed, true]);
  });

  it('a watch stays open if the loss is short, or if it requires no leader', () => {
    expect([watchEnd(strict, 1000).update, watchEnd(base, 6500).update]).toEqual([null, null]);
  });

  it('a watch resumes after its member has lost power while it was stopping', () => {
    let hasWritten = false;
    const { violations } = run(
      scenario({
        machines: { etcd: etcd(base) },
        clients: 1,
        durationMs: faultMs + 2500,
        *workload(client) {
          yield* client.sleep(faultMs - 1000);
          yield* client.etcd.setEndpoints([3]);
          yield* client.etcd.watch({ key: bytes('a') });
          yield* client.sleep(2500);
          yield* client.etcd.setEndpoints([1]);
          hasWritten = (yield* client.put('a', '1')).status === 'ok';
        },
        *nemesis(nemesis) {
          yield* untilFault(nemesis);
          nemesis.stop('n3');
          yield* nemesis.sleep(1000);
          if (nemesis.isUp('n3')) yield* nemesis.bounce('n3', 100);
        },
      }),
    );
    // The recovery phase requires that the watch receives the write.
    expect([violations, hasWritten]).toEqual([[], true]);
  });
}
