import { nodeId } from '../../core/base/ids.ts';
import { bytes } from '../../core/client/keys.ts';
import { nsPerMs } from '../../core/limits.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Workload } from '../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';

const wokeUpDeposed = 'a deposed leader resumed, and received messages of its own term';
const key = bytes('key');

/** The first clients read, each from one member whatever its state. The others write to any. */
const workload: Workload = function* (client): Script {
  const { etcd, random, number, members } = client;
  for (let count = 1; ; count++) {
    if (number <= members) yield* etcd.get(key, { endpoint: nodeId(number), timeoutMs: 300 });
    else yield* etcd.put(key, bytes(`c${number}.${count}`), { timeoutMs: 300 });
    yield* client.sleep(random.between(1, number <= members ? 30 : 200));
  }
};

/** Starts or ends a hold on each of the leader's links, in random order and at random times. */
function* changeLinks(nemesis: EtcdNemesis, leader: number, method: 'hold' | 'release'): Script {
  const links = nemesis.peers(leader).flatMap((peer) => [
    [peer, leader],
    [leader, peer],
  ]);
  const gapMsMax = nemesis.random.pick([10, 30, 100]);
  for (const [from = 0, to = 0] of nemesis.random.shuffle(links)) {
    yield* nemesis.sleepBetween(0, gapMsMax);
    nemesis[method]([from], [to]);
  }
}

export const lateMessages: EtcdScenario = {
  name: 'late-messages',
  subject: subjects.network,
  description:
    'The leader’s links are held one by one, and it is paused until it has been replaced. It then receives the old messages link by link, while clients read from every member with ReadIndex.',
  machines: { etcd: etcd({ members: 3, membersMin: 3, triggeredFaults: false }) },
  clients: 5,
  durationMs: 30_000,
  links: { delayMinNs: 3 * nsPerMs, delayMeanNs: 5 * nsPerMs },
  workload,
  *nemesis(nemesis) {
    for (;;) {
      yield* nemesis.sleepBetween(100, 400);
      const leader = yield* nemesis.untilLeader();
      if (leader === 0) continue;
      yield* changeLinks(nemesis, leader, 'hold');
      nemesis.pause(leader);
      const successor = yield* nemesis.untilLeader(4000, leader);
      yield* nemesis.sleepBetween(100, 600);
      if (successor !== 0 && nemesis.believesItLeads(leader)) nemesis.reached(wokeUpDeposed);
      nemesis.resume(leader);
      yield* changeLinks(nemesis, leader, 'release');
    }
  },
  sometimes: { [wokeUpDeposed]: 'reported' },
};
