/** Injected bugs in watches, including compactions and restarts that lose watch events. */
import { bytes } from '../../core/client/keys.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import type { InjectedBug } from './injected_bug.ts';
import { keepPutting, noFaults, putUntilOk, putAllUntilOk, waitForKey } from './steps.ts';
import { pinToOwnMember } from '../workloads/pinned.ts';
import { atEnd } from '../workloads/goals.ts';
import { untilMs } from '../workloads/timetable.ts';

const writer = 4;

/** By this time every member serves clients. */
const servingMs = 2500;

/** Three clients each watch on a different member. The fourth writes. */
function watchersAndWriter(startRevision: number): Workload {
  return function* workload(client): Script {
    yield* pinToOwnMember(client);
    yield* untilMs(client, servingMs);
    if (client.number === writer) return yield* keepPutting(client, 'a', 10);
    const start = startRevision === 0 ? {} : { start_revision: startRevision };
    yield* client.etcd.watch({ key: bytes('a'), ...start });
    yield* client.sleep(10_000);
  };
}

/**
 * Isolates a follower until it needs a snapshot. Its watcher stays connected, and the writer uses another
 * member.
 */
function* isolateUntilSnapshot(nemesis: EtcdNemesis): Script {
  yield* untilMs(nemesis, servingMs + 300);
  const [away = 0] = nemesis.followers().filter((member) => member !== 1);
  nemesis.isolate(away);
  yield* nemesis.sleep(500);
  nemesis.heal();
}

function behindSnapshot(name: string, description: string, startRevision = 0): EtcdScenario {
  return {
    name,
    description,
    machines: { etcd: etcd({ members: 3, snapshotCount: 15, catchUpEntries: 2 }) },
    clients: writer,
    durationMs: 3800,
    workload: watchersAndWriter(startRevision),
    nemesis: isolateUntilSnapshot,
    sometimes: {
      'a member with active watchers installed a snapshot': atEnd(
        ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
      ),
    },
  };
}

const watchProgressOvertakes: InjectedBug = {
  id: 'watch-progress-overtakes',
  code: 'W1',
  source: 'etcd #15220',
  versions: 'etcd 3.4, and 3.5.0 to 3.5.7',
  title: 'A progress notification overtakes events',
  cause:
    'A watch client can request a progress notification, or bookmark: a revision up to which the client has received every event. The server responded with the store’s current revision, even if some watchers on the stream had not yet received all events up to that revision. A watcher that was still catching up then received older events after the bookmark. With the fix, the server responds only when every watcher on the stream has caught up, and queues the response after their events.',
  guarantee:
    'After a bookmark, no event at or below its revision is delivered (etcd Watch API, bookmarkable).',
  check: 'watch/bookmarkable',
  missed:
    'A client that stays connected still gets every event once. Only a client that reconnects and resumes from the bookmark misses events, and the server shows no error.',
  lesson: 'Queue a bookmark behind the events that it covers, on the same stream.',
  script: {
    schedule: [
      'A client writes four revisions.',
      'It watches from the first of them and immediately requests progress.',
      'The server sends past events from a background loop that runs every 100 ms. The progress response must wait until that loop has sent them.',
    ],
    scenario: {
      name: 'bug-watch-progress-overtakes',
      description: 'A client requests progress on a watch that has not caught up yet.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 1,
      durationMs: 4000,
      *workload(client) {
        yield* putAllUntilOk(client, ['a', 'b', 'a', 'b']);
        const watch = yield* client.etcd.watch({ key: bytes('a'), range_end: bytes('c'), start_revision: 2 });
        yield* watch.progress();
        yield* client.sleep(1000);
      },
      nemesis: noFaults,
    },
    seed: '1',
    hunt: ['watch-behind-snapshots'],
  },
};

const watchBackInTime: InjectedBug = {
  id: 'watch-back-in-time',
  code: 'W2',
  source: 'etcd #15271',
  versions: 'etcd 3.4, and 3.5.0 to 3.5.7',
  title: 'A watch goes back in time',
  cause:
    'Each watcher records the next revision that it expects. For a watcher that had caught up and received changes as they happened, etcd updated that revision only when the watcher’s buffer was full. The stale value was harmless until a member that had been partitioned installed a snapshot. The member then made all its watchers catch up from their recorded revision, which was where they had started or last fallen behind, so they received old events again.',
  guarantee: 'Events arrive in revision order, each exactly once (etcd Watch API, ordered and unique).',
  check: 'watch/ordered',
  missed:
    'The store is correct on every member. Only a client whose stream stays open while its member installs a snapshot sees old events again.',
  lesson: 'Track delivery progress in the watcher, not in the store that it reads.',
  script: {
    schedule: [
      'One client watches on each of three members from the current revision, and a fourth writes.',
      'A follower is partitioned from the other members, while its client keeps watching.',
      'After the entries it lacks are compacted, it catches up from a snapshot.',
      'The watch on that follower must continue after the last event that it delivered.',
    ],
    scenario: behindSnapshot(
      'bug-watch-back-in-time',
      'A follower with a synced watcher catches up from a snapshot.',
    ),
    seed: '1',
    hunt: ['slow-readers'],
  },
};

/**
 * Enough watch responses to block the stream of a client that does not read. The transport's flow-control
 * window holds 32 responses, and the member buffers 128 more.
 */
const responsesToFill = 170;

function* listen(client: WorkloadClient): Script {
  yield* client.etcd.watch({ key: bytes('noise') });
  yield* waitForKey(client, 'compacted');
  yield* client.etcd.watch({ key: bytes('quiet'), start_revision: 2 });
  yield* client.sleep(10_000);
}

function* write(client: WorkloadClient): Script {
  yield* putAllUntilOk(client, ['quiet', 'quiet']);
  yield* client.sleep(500);
  let revision = 0;
  for (let i = 0; i < responsesToFill; i++) revision = yield* putUntilOk(client, 'noise');
  yield* client.etcd.compact(revision);
  yield* putUntilOk(client, 'compacted');
  yield* client.sleep(1500);
  yield* putUntilOk(client, 'quiet');
}

const watchSkipsStarved: InjectedBug = {
  id: 'watch-skips-starved',
  code: 'W3',
  source: 'etcd #17529',
  versions: 'etcd 3.4, and 3.5.0 to 3.5.12',
  title: 'A slow watcher silently misses compacted events',
  cause:
    'If a compaction removes events that a lagging watcher has not received yet, the server must cancel the watch. But when the watcher’s buffer was full because the client read slowly, the server dropped the cancellation message. It then advanced the watcher to the current revision and treated it as caught up. With the fix, the watcher stays marked as lagging, and the server retries the cancellation until it fits in the buffer.',
  guarantee:
    'A watch delivers every change from the requested revision on, or is cancelled (etcd Watch API, resumable and reliable).',
  check: 'watch/resumable',
  missed:
    'The server sees a live watcher whose events are in order. But a client that mirrors keys, such as a Kubernetes controller, keeps objects that were deleted long ago.',
  lesson: 'If a reader will miss events, keep trying to notify it until the notification is delivered.',
  script: {
    schedule: [
      'A client watches a busy key and stops reading, until the stream’s buffers are full.',
      'A compaction removes the busy key’s history, and also two changes of another, quiet key.',
      'On the same stream, the client watches the quiet key from its first revision. The watch must be cancelled, but the cancellation does not fit in the buffer.',
      'The client reads again, and the quiet key changes.',
    ],
    scenario: {
      name: 'bug-watch-skips-starved',
      description: 'A client that is not reading its stream starts a watch at a compacted revision.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 2,
      durationMs: 6500,
      workload: (client) => (client.number === 1 ? listen(client) : write(client)),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        yield* nemesis.sleep(400);
        nemesis.slowClient(1, true);
        yield* nemesis.sleep(4000);
        nemesis.slowClient(1, false);
      },
    },
    seed: '1',
    hunt: ['slow-readers'],
  },
};

const compactionForgetsRevision: InjectedBug = {
  id: 'compaction-forgets-revision',
  code: 'W4',
  source: 'etcd #17780',
  versions: 'etcd 3.4.0 to 3.4.31 and 3.5.0 to 3.5.13',
  title: 'The revision decreases after a restart',
  cause:
    'At startup, a member takes the highest revision in its database as its current revision. If the latest change was a delete, a compaction at that revision removed its record (the tombstone). A compaction stores its revision in two markers, “scheduled” before it starts and “finished” when it is done, but startup read only “finished”. A member that crashed after removing the tombstone and before writing “finished” therefore resumed at a lower revision than clients had seen. The fix reads both markers, and keeps a tombstone that is at the compaction revision.',
  guarantee: 'The revision never decreases (etcd KV API, revision).',
  check: 'history/linearizability',
  missed:
    'Keys and values are correct. But two writes get the same revision, which breaks caches, watches and compare-and-swap by revision.',
  lesson: 'Before removing a record, persist any state that is derived from it.',
  script: {
    schedule: [
      'A client writes three keys and deletes the last one, so the newest revision is a delete.',
      'It compacts at that revision.',
      'The member crashes after the compaction has durably removed the old revisions, but before it is marked as finished.',
      'It restarts, and the client writes.',
    ],
    scenario: {
      name: 'bug-compaction-forgets-revision',
      description:
        'A member crashes after a compaction removes revisions and before it is marked as finished.',
      machines: {
        etcd: etcd({
          members: 1,
          // With this limit, the compaction commits its removals in their own batch, before it writes its
          // "finished" marker.
          compactionBatchLimit: 4,
        }),
      },
      clients: 1,
      durationMs: 4000,
      *workload(client) {
        yield* putAllUntilOk(client, ['a', 'b', 'c']);
        const deleted = yield* client.etcd.delete(bytes('c'));
        if (deleted.status === 'ok') yield* client.etcd.compact(deleted.response.header.revision);
        yield* client.sleep(500);
        yield* putUntilOk(client, 'a');
      },
      *nemesis(nemesis) {
        nemesis.failpoint(1, 'compactBeforeSetFinishedCompact');
        yield* nemesis.until(() => nemesis.leader() !== 0, 5000);
        yield* nemesis.until(() => !nemesis.isUp(1), 5000);
        nemesis.restart(1);
      },
    },
    seed: '1',
    hunt: ['cleaning-up'],
  },
};

const compactionDropsTombstone: InjectedBug = {
  id: 'compaction-drops-tombstone',
  code: 'W5',
  source: 'etcd #18089',
  versions: 'etcd 3.4, and 3.5.0 to 3.5.15',
  title: 'A delete at the compaction revision is lost',
  cause:
    'After a compaction at revision N, revision N is still readable, and a watch may start at N. Compaction reduced each key’s history to its latest put and removed all tombstones (the records of deletes), even a tombstone at exactly N. A watch that started at N therefore missed that delete. The fix removes only tombstones before N.',
  guarantee:
    'A watch that starts at an uncompacted revision receives every change from there on (etcd Watch API, resumable).',
  check: 'watch/resumable',
  missed:
    'Reads are correct at every available revision. Only a watch that starts exactly at the compaction revision misses the delete.',
  lesson: 'Test the boundary: “from this revision on” includes this revision.',
  script: {
    schedule: [
      'A client writes a key, deletes it, and writes another.',
      'It compacts at the revision of the delete, and waits until the removals are done.',
      'It starts a watch at that revision. The first event must be the delete.',
    ],
    scenario: {
      name: 'bug-compaction-drops-tombstone',
      description: 'A watch starts at the compaction revision, at which a key was deleted.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 1,
      durationMs: 4000,
      *workload(client) {
        const { etcd } = client;
        const all = { key: bytes('a'), range_end: bytes('z') };
        yield* putUntilOk(client, 'a');
        const deleted = yield* etcd.delete(bytes('a'));
        yield* putUntilOk(client, 'b');
        if (deleted.status !== 'ok') return;
        const { revision } = deleted.response.header;
        yield* etcd.compact(revision);
        yield* client.sleep(500);
        yield* etcd.watch({ ...all, start_revision: revision });
        yield* client.sleep(500);
      },
      nemesis: noFaults,
    },
    seed: '1',
    hunt: ['cleaning-up'],
  },
};

const restartForgetsTombstone: InjectedBug = {
  id: 'restart-forgets-tombstone',
  code: 'W6',
  source: 'etcd #19179',
  versions: 'etcd 3.4, and 3.5.0 to 3.5.17',
  title: 'A restart loses a tombstone',
  cause:
    'At startup, a member rebuilds its in-memory key index from the revisions in its database. If a crash had interrupted a compaction after it removed a deleted key’s puts, the key’s only record was its tombstone (the record of the delete). The rebuild skipped tombstones of keys that it did not know. The resumed compaction then removed the tombstone because it was not in the index, even if it was at the compaction revision, where a watch may still start.',
  guarantee:
    'A watch that starts at an uncompacted revision receives every change from there on (etcd Watch API, resumable).',
  check: 'watch/resumable',
  missed:
    'The key is deleted either way, so all reads are correct. The other members keep the tombstone, so only watches on the restarted member miss the delete.',
  lesson: 'Recovery must handle every state that an interrupted cleanup can leave.',
  script: {
    schedule: [
      'A client writes four keys, deletes the first, and writes again.',
      'It compacts at the revision of the delete.',
      'The member crashes after the compaction removes the deleted key’s put, and before it reaches the tombstone.',
      'It restarts and finishes the compaction. The client watches from the compaction revision.',
    ],
    scenario: {
      name: 'bug-restart-forgets-tombstone',
      description:
        'A member crashes during a compaction that has removed a key’s puts but not reached its tombstone.',
      machines: {
        etcd: etcd({
          members: 1,
          // Three revisions per batch, so the tombstone is in the second batch.
          compactionBatchLimit: 3,
        }),
      },
      clients: 1,
      durationMs: 5000,
      *workload(client) {
        const { etcd } = client;
        yield* putAllUntilOk(client, ['a', 'b', 'c', 'd']);
        const deleted = yield* etcd.delete(bytes('a'));
        yield* putUntilOk(client, 'b');
        if (deleted.status !== 'ok') return;
        const { revision } = deleted.response.header;
        yield* etcd.compact(revision);
        yield* client.sleep(500);
        yield* putUntilOk(client, 'c');
        yield* etcd.watch({ key: bytes('a'), range_end: bytes('e'), start_revision: revision });
        yield* client.sleep(500);
      },
      *nemesis(nemesis) {
        nemesis.failpoint(1, 'compactBeforeSetFinishedCompact');
        yield* nemesis.until(() => nemesis.leader() !== 0, 5000);
        yield* nemesis.until(() => !nemesis.isUp(1), 5000);
        nemesis.restart(1);
      },
    },
    seed: '1',
    hunt: ['cleaning-up'],
  },
};

/** A revision that the writer never reaches. */
const farRevision = 10_000;

const watchFutureRewound: InjectedBug = {
  id: 'watch-future-rewound',
  code: 'W7',
  source: 'etcd #20221',
  versions: 'etcd 3.4, 3.5.0 to 3.5.21, and 3.6.0 to 3.6.1',
  title: 'A watch on a future revision receives earlier events',
  cause:
    'A watch may start at a future revision, and then waits until the store reaches that revision. When a member installed a snapshot, it made all its watchers catch up with the new store, and afterwards set each watcher to continue at the store’s next revision. For a watcher that was waiting for a future revision, this lowered the start revision, so it received events from long before the revision that it had requested. The fix never lowers a watcher’s start revision.',
  guarantee: 'A watch receives no event from before its start revision (etcd Watch API).',
  check: 'watch/start-revision',
  missed: 'The events are real, ordered and unique. The client just did not request them.',
  lesson: 'Catching up must never move a position backwards.',
  script: {
    schedule: [
      `One client watches on each of three members from the distant revision ${farRevision}, and a fourth writes.`,
      'A follower is partitioned until it can catch up only from a snapshot.',
      'The watch on that follower must keep waiting, and deliver no events.',
    ],
    scenario: behindSnapshot(
      'bug-watch-future-rewound',
      'A follower with a watch on a future revision catches up from a snapshot.',
      farRevision,
    ),
    seed: '1',
    hunt: ['slow-readers'],
  },
};

/**
 * Both watches start at this time, so that the same pass of the server's catch-up loop, which runs every 100
 * ms, serves both.
 */
const bothWatchMs = 3000;

const watchNegativeStart: InjectedBug = {
  id: 'watch-negative-start',
  code: 'W8',
  source: 'etcd #20709',
  versions: 'etcd 3.5.0 to 3.5.23, and 3.6.0 to 3.6.5',
  title: 'A watch from a negative revision makes other watches miss events',
  cause:
    'The server did not validate a watch’s start revision. A negative revision counted as a past revision, but its byte encoding sorts after all stored revisions. The server reads the history once for all watchers that need past events, starting at the lowest revision that any of them needs. Starting at the negative revision, that read found nothing, so all those watchers were treated as caught up without receiving their events.',
  guarantee:
    'A watch’s first event is the first change at or after its start revision (etcd Watch API, resumable).',
  check: 'watch/resumable',
  missed:
    'The client that sent the bad request notices little. The damage is to other clients, whose watches silently miss their first events.',
  lesson: 'Validate input at the entry point, before it can affect shared state.',
  script: {
    schedule: [
      'A client writes a key three times.',
      'It watches the key from the first of those revisions, while another client watches from revision -1.',
      'The key changes once more.',
    ],
    scenario: {
      name: 'bug-watch-negative-start',
      description: 'One client watches from revision -1, another from revision 2, at the same time.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 2,
      durationMs: 5000,
      *workload(client) {
        if (client.number === 2) yield* putAllUntilOk(client, ['a', 'a', 'a']);
        yield* untilMs(client, bothWatchMs);
        yield* client.etcd.watch({ key: bytes('a'), start_revision: client.number === 1 ? -1 : 2 });
        yield* client.sleep(500);
        if (client.number === 2) yield* putUntilOk(client, 'a');
        yield* client.sleep(500);
      },
      nemesis: noFaults,
    },
    seed: '1',
    hunt: ['slow-readers'],
  },
};

const watchStartsLate: InjectedBug = {
  id: 'watch-starts-late',
  code: null,
  source: 'none',
  versions: 'none',
  title: 'A watch misses its first event',
  cause:
    'A watcher that starts at a past revision begins reading the history one revision too late, so it misses the event at its start revision.',
  guarantee: 'The first event is the first one at or after the start revision (etcd API, resumable).',
  check: 'watch/resumable',
  missed: 'The events that do arrive are correct.',
  lesson: 'The start revision is inclusive.',
  script: null,
};

const watchSplitsRevision: InjectedBug = {
  id: 'watch-splits-revision',
  code: null,
  source: 'none',
  versions: 'none',
  title: 'One revision’s events are split across responses',
  cause:
    'A transaction that changes several keys produces several events with the same revision. With this bug, each of those events is sent in a separate watch response.',
  guarantee: 'All events of one revision arrive in one response (etcd API, atomic).',
  check: 'watch/atomic',
  missed: 'All events arrive, once and in order.',
  lesson: 'A transaction must be atomic for watchers too.',
  script: null,
};

export const watchBugs: readonly InjectedBug[] = [
  watchProgressOvertakes,
  watchBackInTime,
  watchSkipsStarved,
  compactionForgetsRevision,
  compactionDropsTombstone,
  restartForgetsTombstone,
  watchFutureRewound,
  watchNegativeStart,
  watchStartsLate,
  watchSplitsRevision,
];
