import { bytes, prefixRange } from '../../core/client/keys.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { roles } from '../workloads/traffic.ts';
import { atEnd } from '../workloads/goals.ts';
import { hasLogged } from '../workloads/client_logs.ts';

const prefix = 'log/';
const all = prefixRange(bytes(prefix));

/** Writes a few keys, deletes some of them, and compacts at the revision of the last delete. */
function cleaner(): Workload {
  return function* clean(client): Script {
    const { etcd, random } = client;
    for (let round = 1; ; round++) {
      const keys = Array.from({ length: random.between(2, 8) }, (_, i) =>
        bytes(`${prefix}${round % 3}.${i}`),
      );
      for (const key of keys) yield* etcd.put(key, bytes(String(round)));
      let deleted = 0;
      for (const key of keys.slice(random.below(keys.length))) {
        const gone = yield* etcd.delete(key);
        if (gone.status === 'ok') deleted = gone.response.header.revision;
      }
      if (deleted > 0) yield* etcd.compact(deleted);
      yield* client.sleep(random.between(200, 1500));
    }
  };
}

/** Watches from the oldest revision that is still available. */
function lateReaders(): Workload {
  return function* read(client): Script {
    for (;;) yield* watchFromCompaction(client);
  };
}

function* watchFromCompaction(client: WorkloadClient): Script {
  const { etcd, random } = client;
  const probe = yield* etcd.watch({ ...all, start_revision: 1 });
  const first = yield* probe.next(300);
  yield* probe.cancel();
  if (first?.kind !== 'compacted') return;
  const watch = yield* etcd.watch({ ...all, start_revision: first.compactRevision });
  client.log('edge', { revision: first.compactRevision });
  yield* etcd.sleep(random.between(150, 600));
  yield* watch.cancel();
}

/**
 * Writes occasionally, so that the store also has revisions after those at which the `cleaner` workload
 * deletes and compacts.
 */
function backgroundWriter(): Workload {
  return function* write(client): Script {
    for (let count = 1; ; count++) {
      yield* client.sleep(client.random.between(100, 800));
      yield* client.etcd.put(bytes(`${prefix}diary`), bytes(String(count)));
    }
  };
}

const midway = 'a member crashed partway through the removals of a compaction';

const sites = [
  'compactAfterCommitScheduledCompact',
  'compactBeforeCommitBatch',
  'compactAfterCommitBatch',
  'compactBeforeSetFinishedCompact',
] as const;

export const cleaningUp: EtcdScenario = {
  name: 'cleaning-up',
  subject: subjects.compaction,
  description:
    'A client deletes keys and compacts at its last delete. Other clients watch from exactly that revision, and members crash during the compaction.',
  machines: {
    etcd: etcd({
      members: 3,
      needs: ['compactionBatchLimit'],
      // Small batches, so that a compaction takes several commits.
      compactionBatchLimit: 3,
    }),
  },
  clients: 5,
  durationMs: 20_000,
  workload: roles(
    [
      { clients: 1, workload: cleaner() },
      { clients: 1, workload: backgroundWriter() },
    ],
    lateReaders(),
  ),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(100, 800);
      const member = nemesis.random.pick(nemesis.members);
      nemesis.failpoint(member, nemesis.random.pick(sites), nemesis.random.below(3));
      if (!(yield* nemesis.until(() => !nemesis.isUp(member), 3000))) continue;
      nemesis.reached(midway);
      yield* nemesis.sleepBetween(50, 500);
      nemesis.restart(member);
      yield* nemesis.untilCaughtUp(member, 2000);
    }
  },
  sometimes: {
    [midway]: 'reported',
    'a watch began at the revision of a compaction': atEnd(hasLogged('edge')),
  },
};
