import { expect, it } from 'vitest';
import { etcd, run, scenario } from '../../sim/api/library.ts';

const brieflySlow = scenario({
  machines: { etcd: etcd({ members: 3, triggeredFaults: false }) },
  clients: 1,
  durationMs: 8000,
  *workload(client) {
    for (;;) {
      yield* client.put('key', 'value');
      yield* client.sleep(1500);
    }
  },
  *nemesis(nemesis) {
    const leader = yield* nemesis.untilLeader();
    const follower = nemesis.followers().slice(0, 1);
    yield* nemesis.sleep(1000);
    nemesis.link(follower, [leader], { delayMinMs: 4000 });
    yield* nemesis.sleep(200);
    nemesis.link(follower, [leader], {});
  },
});

it(
  'the messages that wait behind a late one do not violate liveness, once the link is fast again',
  { tags: 'slow' },
  () => {
    const seeds = Array.from({ length: 12 }, (_, seed) => seed);
    expect(seeds.flatMap((seed) => run(brieflySlow, { seed }).violations)).toEqual([]);
  },
);
