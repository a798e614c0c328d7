import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

const farLed = 'a member with high latency to all others was the leader';
const clogged = 'a clogged link delivered its backlog at once';

/** Gives every directed link its own latency, loss rate and duplication rate. */
function spread(nemesis: EtcdNemesis): void {
  for (const from of nemesis.members) {
    for (const to of nemesis.others(from)) {
      nemesis.link([from], [to], {
        delayMinMs: nemesis.random.between(0, 20),
        delayMeanMs: nemesis.random.between(1, 20),
        lossPer10k: nemesis.random.below(300),
        duplicatePer10k: nemesis.random.below(300),
      });
    }
  }
}

/** Gives one member low-bandwidth links with short queues, in both directions. */
function* narrow(nemesis: EtcdNemesis): Script {
  const [member = 1] = nemesis.some(1);
  const settings = { bytesPerSecond: nemesis.random.between(1500, 8000), queueBytes: 600, delayMinMs: 10 };
  nemesis.link([member], nemesis.others(member), settings);
  nemesis.link(nemesis.others(member), [member], settings);
  yield* nemesis.sleepBetween(1000, 3000);
}

/** Gives one member high-latency links. If it leads, every request is slow. */
function* far(nemesis: EtcdNemesis): Script {
  const [member = 1] = nemesis.some(1);
  nemesis.link([member], nemesis.others(member), { delayMinMs: 120, delayMeanMs: 20 });
  nemesis.link(nemesis.others(member), [member], { delayMinMs: 120, delayMeanMs: 20 });
  yield* nemesis.sleepBetween(1000, 3000);
  if (nemesis.leader() === member) nemesis.reached(farLed);
}

function* clog(nemesis: EtcdNemesis): Script {
  const from = nemesis.some(nemesis.random.between(1, 2));
  nemesis.clog(from, nemesis.others(...from), nemesis.random.between(100, 900));
  yield* nemesis.sleep(1000);
  nemesis.reached(clogged);
}

const faults = [narrow, narrow, far, clog] as const;

export const unevenLinks: EtcdScenario = {
  name: 'uneven-links',
  subject: subjects.network,
  description:
    'Each direction of each link has its own delay and loss. Some links have low bandwidth and drop messages when their queue is full, and some clog.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 4,
  durationMs: 20_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    spread(nemesis);
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.random.pick(faults)(nemesis);
      spread(nemesis);
      yield* nemesis.sleepBetween(200, 1000);
    }
  },
  sometimes: {
    [farLed]: 'reported',
    [clogged]: 'reported',
    'the queue of a low-bandwidth link overflowed': atEnd(
      ({ services }) => services.etcd.facts.queueFullDrops > 0,
    ),
  },
};
