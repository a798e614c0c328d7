import { bytes } from '../../core/client/keys.ts';
import { compactionSites } from '../../core/store/mvcc/state.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import type { Workload } from '../../sim/services/etcd/workload/scenario.ts';
import { subjects } from '../listing/subjects.ts';
import { kubernetesMixes, kubernetesRange, kubernetesTraffic } from '../workloads/kubernetes_traffic.ts';
import { roles } from '../workloads/traffic.ts';
import { watchReaders } from '../workloads/watch_readers.ts';

const inTheMiddle = 'a member crashed during a compaction';

/** Compacts at the current revision or, as the API server does, at that of the round before. */
const compactor: Workload = function* (client): Script {
  const { etcd, random } = client;
  for (let previous = 1; ;) {
    yield* client.sleep(random.between(50, 500));
    const now = yield* etcd.get(bytes('compact_rev_key'));
    if (now.status !== 'ok') continue;
    const { revision } = now.response.header;
    yield* etcd.compact(random.pick([previous, revision]));
    previous = revision;
  }
};

function* crashInCompaction(nemesis: EtcdNemesis, member: number): Script {
  nemesis.failpoint(member, nemesis.random.pick(compactionSites), nemesis.random.below(3));
  if (yield* nemesis.untilDown(member, 1500)) nemesis.reached(inTheMiddle);
  yield* nemesis.sleepBetween(20, 500);
  nemesis.restart(member);
  yield* nemesis.untilCaughtUp(member, 2000);
}

/** Makes watch events back up in a member, until compactions overtake them. */
function* starveWatches(nemesis: EtcdNemesis, member: number): Script {
  const [forMs, site] = [nemesis.random.between(500, 4000), 'beforeSendWatchResponse'];
  if (nemesis.failpointSites('sleep').includes(site)) {
    const times = nemesis.random.pick([1, 5, 25]);
    nemesis.failpoint(member, site, 0, { sleepMs: forMs / times, times });
    return yield* nemesis.sleep(forMs);
  }
  const client = nemesis.random.between(1, nemesis.clientCount);
  nemesis.slowClient(client, true);
  yield* nemesis.sleep(forMs);
  nemesis.slowClient(client, false);
}

export const kubernetes: EtcdScenario = {
  name: 'kubernetes',
  subject: subjects.mixed,
  description:
    'The traffic of Kubernetes API servers: paged lists, watches and optimistic writes. The history is compacted in small batches, while members crash and watch streams back up.',
  machines: { etcd: etcd({ members: 3, snapshotCount: 200, compactionBatchLimit: 10 }) },
  clients: 8,
  durationMs: 15_000,
  workload: roles(
    [
      { clients: 1, workload: compactor },
      { clients: 3, workload: watchReaders({ ...kubernetesRange, offsetMax: 20, joining: 6 }) },
      { clients: 2, workload: kubernetesTraffic({ mix: kubernetesMixes.KubernetesCreateDelete }) },
    ],
    kubernetesTraffic({ mix: kubernetesMixes.Kubernetes, pauseMeanMs: 10 }),
  ),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(100, 800);
      const fault = nemesis.random.pick([crashInCompaction, starveWatches]);
      yield* fault(nemesis, nemesis.random.pick(nemesis.members));
    }
  },
  sometimes: { [inTheMiddle]: 'reported' },
};
