/** What the clients see of one bad member. The cases must hold on both implementations of etcd. */
import { expect, it } from 'vitest';
import { nodeId } from '../../../core/base/ids.ts';
import { bytes } from '../../../core/client/keys.ts';
import type { EtcdNemesis, EtcdOptions } from '../../../sim/services/etcd/service.ts';
import { etcd, run, scenario } from '../../../sim/api/library.ts';

type Fault = (nemesis: EtcdNemesis, member: number) => void;

const pause: Fault = (nemesis, member) => nemesis.pause(member);
const crash: Fault = (nemesis, member) => nemesis.crash(member);
const isolate: Fault = (nemesis, member) => nemesis.isolate(member);

/** Returns the errors of a client's last 15 writes, and whether its watch still receives their events. */
function observe(options: EtcdOptions, fault: Fault, victim: 'leader' | 'follower', durationMs = 12_000) {
  let [messages, hasEvents]: [string[], boolean] = [[], false];
  const { violations } = run(
    scenario({
      machines: { etcd: etcd(options) },
      clients: 1,
      durationMs,
      *workload(client) {
        let isWatching = false;
        yield* client.etcd.setEndpoints([nodeId(1)]);
        const watch = yield* client.etcd.watch({ key: bytes('a'), created_notify: true });
        yield* watch.next(3000);
        yield* client.etcd.setEndpoints(Array.from({ length: client.members }, (_, at) => nodeId(at + 1)));
        yield* client.sleep(4000);
        for (;;) {
          const put = yield* client.etcd.put(bytes('a'), bytes('1'), { timeoutMs: 300 });
          const update = yield* watch.next(50);
          isWatching = update === null ? isWatching && put.status !== 'ok' : update.kind === 'events';
          client.log('write', { message: put.status === 'ok' ? 'ok' : put.message, isWatching });
          yield* client.sleep(50);
        }
      },
      *nemesis(nemesis) {
        yield* nemesis.moveLeader(victim === 'leader' ? 'n1' : 'n2');
        yield* nemesis.sleep(1000);
        fault(nemesis, 1);
      },
      check({ logs }) {
        const last = logs('write').slice(-15);
        messages = last.map(({ message }) => String(message));
        hasEvents = last.at(-1)?.['isWatching'] === true;
      },
    }),
  );
  expect(violations).toEqual([]);
  expect(messages).toHaveLength(15);
  return { failures: messages.filter((message) => message !== 'ok'), hasEvents };
}

/** Declares the tests. The watch is on the bad member. */
export function testBadMember(base: EtcdOptions): void {
  it.each<[string, Fault, 'leader' | 'follower', number]>([
    ['a frozen follower', pause, 'follower', 3],
    ['a frozen leader', pause, 'leader', 5],
    ['a follower without power', crash, 'follower', 5],
    ['a cut-off leader', isolate, 'leader', 3],
    [
      'a follower that the client cannot reach',
      (nemesis) => nemesis.partition(['n1'], ['c1']),
      'follower',
      3,
    ],
  ])('%s keeps its share of the writes, and its watch', (_, fault, victim, members) => {
    const { failures, hasEvents } = observe({ ...base, members }, fault, victim);
    expect([failures.length, hasEvents]).toEqual([15 / members, false]);
  });

  it.each(['stop', 'kill'] as const)('a member leaves the round after a %s', (how) => {
    const observed = observe(base, (nemesis, member) => nemesis[how](member), 'leader', 7000);
    expect(observed).toEqual({ failures: [], hasEvents: true });
  });

  it.each([
    ['frozen', pause, 16_000],
    ['without power', crash, 8000],
  ])('keep-alive drops a member that is %s', (_, fault, durationMs) => {
    const client = { keepAliveMs: 10_000, keepAliveTimeoutMs: 1000 };
    expect(observe({ ...base, client }, fault, 'follower', durationMs)).toEqual({
      failures: [],
      hasEvents: true,
    });
  });

  it('require-leader makes a cut-off member reject its writes at once, and end its watch', () => {
    expect(observe({ ...base, client: { requireLeader: true } }, isolate, 'follower', 9000)).toEqual({
      failures: Array.from({ length: 5 }, () => 'etcdserver: no leader'),
      hasEvents: false,
    });
  });
}
