import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import { subjects } from '../listing/subjects.ts';
import { etcdMixes, etcdTraffic } from '../workloads/etcd_traffic.ts';
import { atEnd } from '../workloads/goals.ts';
import { hasLogged } from '../workloads/client_logs.ts';

const futureRevisionRead = 'a lagging member received a read for a revision that it did not have yet';
const readBehind = 'a lagging member served a serializable read';

const { EtcdPut } = etcdMixes;

export const laggingFollowers: EtcdScenario = {
  name: 'lagging-followers',
  subject: subjects.mixed,
  description:
    'A read-heavy Zipfian workload, including MVCC reads at old revisions, while followers lag because of delayed messages or slow disks. Clients move to them from members that are ahead.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 6,
  durationMs: 25_000,
  workload: etcdTraffic({
    mix: { ...EtcdPut, get: 25, staleGet: 45, staleList: 15, put: 25 },
    keys: 100,
    keyChoice: { kind: 'zipfian' },
    pauseMeanMs: 20,
    onOutcome: (client, choice, { status, ...outcome }) => {
      if (status === 'fail' && 'message' in outcome && /future revision/.test(outcome.message))
        client.log('future-revision', { choice });
    },
  }),
  *nemesis(nemesis) {
    for (;;) {
      const leader = yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(300, 1500);
      const lagging = nemesis.some(2, nemesis.others(leader));
      const [first = 1] = lagging;
      // Make the members lag, either by holding back the peer messages sent to them or by slowing their
      // disks. Their outgoing messages and client traffic are not held.
      if (nemesis.random.chance(1, 2)) nemesis.hold(nemesis.others(...lagging), lagging);
      else for (const member of lagging) nemesis.slowDisk(member, { syncMinMs: 30, syncMeanMs: 250 });
      const behind = yield* nemesis.until(
        () => nemesis.commitIndex(nemesis.leader()) > nemesis.commitIndex(first) + 10,
        1500,
      );
      if (behind && nemesis.commitIndex(first) > 0) nemesis.reached(readBehind);
      // Force clients that have seen newer revisions onto the lagging members.
      for (let client = 1; client <= nemesis.clientCount; client++) {
        if (nemesis.random.chance(2, 3)) nemesis.partitionClient(client, nemesis.others(...lagging));
      }
      // Wait several seconds, because a client switches members only after a full timeout, and the next
      // member that it tries may be unreachable too.
      yield* nemesis.sleepBetween(2500, 5000);
      nemesis.heal();
      for (const member of lagging) nemesis.slowDisk(member, usualDisk);
      yield* nemesis.untilCaughtUp(first, 3000);
    }
  },
  sometimes: {
    [futureRevisionRead]: atEnd(hasLogged('future-revision')),
    [readBehind]: 'reported',
  },
};
