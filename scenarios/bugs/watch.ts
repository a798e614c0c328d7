/** Bugs of watches, and of compactions and restarts that take events from them. */
import { bytes } from '../../core/client/keys.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import type { PlantedBug } from './planted_bug.ts';
import { keepPutting, nothing, surelyPut, surelyPutAll, untilThere } from './steps.ts';

const writer = 4;

/** By then every member serves clients, so that each client stays with its own. */
const servingMs = 2500;

/** Three clients watch, at a member each; the fourth writes. */
function watchersAndWriter(startRevision: number): Workload {
  return function* workload(client): Script {
    yield* client.sleep(servingMs);
    if (client.number === writer) return yield* keepPutting(client, 'a', 10);
    const start = startRevision === 0 ? {} : { start_revision: startRevision };
    yield* client.etcd.watch({ key: bytes('a'), ...start });
    yield* client.sleep(10_000);
  };
}

/** A follower that the writer does not talk to is away until the log that it lacks is gone. Its clients stay with it. */
function* awayUntilSnapshot(story: EtcdNemesis): Script {
  yield* story.sleep(servingMs + 300);
  const [away = 0] = story.followers().filter((member) => member !== 1);
  story.isolate(away);
  yield* story.sleep(500);
  story.heal();
}

function behindSnapshot(name: string, sentence: string, startRevision = 0): EtcdScenario {
  return {
    name,
    description: sentence,
    machines: { etcd: etcd({ members: 3, snapshotCount: 15, catchUpEntries: 2 }) },
    clients: writer,
    durationMs: 3800,
    workload: watchersAndWriter(startRevision),
    nemesis: awayUntilSnapshot,
    sometimes: [
      {
        goal: 'a snapshot replaced the member under its watchers',
        when: ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
      },
    ],
  };
}

const watchProgressOvertakes: PlantedBug = {
  id: 'watch-progress-overtakes',
  code: 'W1',
  source: 'etcd #15220',
  versions: 'etcd 3.4, and 3.5 up to 3.5.7',
  title: 'A bookmark overtakes events',
  cause:
    'A client may ask its watch stream how far it has been told everything. The answer was the store’s present revision, whatever the stream’s watchers had been given: one that began in the past, and was still waiting for its round through history, got its old events after a bookmark that counted them in. The right code answers only when every watcher of the stream is up to date, and queues the answer behind the events.',
  guarantee:
    'After a bookmark no event at or below its revision is left to come (etcd Watch API, bookmarkable).',
  check: 'watch/bookmarkable',
  missed:
    'No event is lost or doubled for a client that stays. One that breaks off and resumes from the bookmark never hears of what was still to come, and nothing on the server looks wrong.',
  lesson: 'A bookmark is an answer of the same stream: it must queue behind the events.',
  script: {
    schedule: [
      'A client writes four revisions.',
      'It watches from the first of them, and asks for progress at once.',
      'The watcher waits up to 100 ms for its turn to read history; the answer must wait for that, too.',
    ],
    scenario: {
      name: 'bug-watch-progress-overtakes',
      description: 'A watch from the past is asked how far it is before its round has come.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 1,
      durationMs: 4000,
      *workload(client) {
        yield* surelyPutAll(client, ['a', 'b', 'a', 'b']);
        const watch = yield* client.etcd.watch({ key: bytes('a'), range_end: bytes('c'), start_revision: 2 });
        yield* watch.progress();
        yield* client.sleep(1000);
      },
      nemesis: nothing,
      sometimes: [],
    },
    seed: '1',
    hunt: ['watch-behind-snapshots'],
  },
};

const watchBackInTime: PlantedBug = {
  id: 'watch-back-in-time',
  code: 'W2',
  source: 'etcd #15271',
  versions: 'etcd 3.4, and 3.5 up to 3.5.7',
  title: 'A watch goes back in time',
  cause:
    'A watcher that is up to date gets changes as they happen, and nothing noted on it that it had got them: the revision it needs next was moved on only for those whose channel was full. That went well until a snapshot replaced the store of a member that had been cut off: all its watchers were put back among those that read from history, each from the revision it began with or was last behind at, and heard everything since then a second time.',
  guarantee:
    'Events come in the order of their revisions, and each comes once (etcd Watch API, ordered and unique).',
  check: 'watch/ordered',
  missed:
    'The store is right on every member. Only a client that listens at a member over the installation of a snapshot, on a stream that does not break, sees old events again.',
  lesson: 'What a watcher has been sent belongs to the watcher, not to the store it reads.',
  script: {
    schedule: [
      'A client watches at each of three members from now on, and another one writes.',
      'A follower is cut off from the other members, while its client goes on listening.',
      'When the others have thrown away the log that it lacks, it comes back by a snapshot.',
      'Its watcher must go on behind the last event that it was sent.',
    ],
    scenario: behindSnapshot(
      'bug-watch-back-in-time',
      'A follower with a watcher that is up to date comes back by a snapshot.',
    ),
    seed: '1',
    hunt: ['slow-readers'],
  },
};

/** What is on its way to a client that does not read, and then the stream's channel: 32 and 128. */
const answersToFill = 170;

function* listen(client: WorkloadClient): Script {
  yield* client.etcd.watch({ key: bytes('noise') });
  yield* untilThere(client, 'compacted');
  yield* client.etcd.watch({ key: bytes('quiet'), start_revision: 2 });
  yield* client.sleep(10_000);
}

function* write(client: WorkloadClient): Script {
  yield* surelyPutAll(client, ['quiet', 'quiet']);
  yield* client.sleep(500);
  let revision = 0;
  for (let i = 0; i < answersToFill; i++) revision = yield* surelyPut(client, 'noise');
  yield* client.etcd.compact(revision);
  yield* surelyPut(client, 'compacted');
  yield* client.sleep(1500);
  yield* surelyPut(client, 'quiet');
}

const watchSkipsStarved: PlantedBug = {
  id: 'watch-skips-starved',
  code: 'W3',
  source: 'etcd #17529',
  versions: 'etcd 3.4, and 3.5 up to 3.5.12',
  title: 'A slow watcher misses what was compacted',
  cause:
    'A watcher that lags behind a compaction can’t be given all its events any more, so it is cancelled. If its channel was full just then, because the client reads slowly, the cancellation found no room; the round went on, moved the watcher to the present revision as if it had been served, and counted it as up to date. The right code leaves it where it is and offers the cancellation again in the next round.',
  guarantee:
    'The first event of a watch is the first change at or behind the revision it asked for, and none is left out after it, or the watch is cancelled (etcd Watch API, resumable and reliable).',
  check: 'watch/resumable',
  missed:
    'Nothing looks wrong at the server: the watcher is alive, and its events are in order. A controller that mirrors keys keeps objects that were deleted long ago.',
  lesson:
    'A reader that can’t be given everything must be told so, however long it takes to get the word in.',
  script: {
    schedule: [
      'A client watches a busy key and reads nothing of its stream, until all of the stream’s room is taken.',
      'The busy key’s history is compacted, and with it two changes of a quiet key.',
      'On the same stream, the client watches the quiet key from its first change on: that can’t be served, and there is no room to say so.',
      'The client reads again, and the quiet key changes.',
    ],
    scenario: {
      name: 'bug-watch-skips-starved',
      description: 'A client that does not read its stream asks on it for what was compacted.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 2,
      durationMs: 6500,
      workload: (client) => (client.number === 1 ? listen(client) : write(client)),
      *nemesis(story) {
        yield* story.untilLeader();
        yield* story.sleep(400);
        story.slowClient(1, true);
        yield* story.sleep(4000);
        story.slowClient(1, false);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['slow-readers'],
  },
};

const compactionForgetsRevision: PlantedBug = {
  id: 'compaction-forgets-revision',
  code: 'W4',
  source: 'etcd #17780',
  versions: 'etcd 3.4 up to 3.4.31, 3.5 up to 3.5.13',
  title: 'The revision goes back over a restart',
  cause:
    'A member that starts finds its present revision as the highest that is stored. A compaction up to the present revision removed even that one, if it was a delete; it then lived on only in the mark of a finished compaction. If the member ended after the removal and before that mark, the mark of what was asked for was not consulted, and the member took up its work at an earlier revision than it had told its clients. The right code counts both marks, and keeps a delete at the very revision of the compaction.',
  guarantee: 'The revision only grows (etcd KV API, revision).',
  check: 'history/revisions',
  missed:
    'The keys and their values are right. A revision that was given to one write is given to another again, which breaks caches, watches and compare-and-swap by revision.',
  lesson: 'What a deletion proves by having been there must be written down before it is removed.',
  script: {
    schedule: [
      'A client writes three keys and deletes the last: the newest revision is that of a delete.',
      'It compacts at that revision.',
      'The member ends when what it removed is on its disk, and that the compaction is done is not.',
      'It starts again, and the client writes.',
    ],
    scenario: {
      name: 'bug-compaction-forgets-revision',
      description: 'A member ends between the removals of a compaction and the note that they are done.',
      machines: {
        etcd: etcd({
          members: 1,
          // The removals are done, and committed, in a step of their own.
          compactionBatchLimit: 4,
        }),
      },
      clients: 1,
      durationMs: 4000,
      *workload(client) {
        yield* surelyPutAll(client, ['a', 'b', 'c']);
        const deleted = yield* client.etcd.delete(bytes('c'));
        if (deleted.status === 'ok') yield* client.etcd.compact(deleted.response.header.revision);
        yield* client.sleep(500);
        yield* surelyPut(client, 'a');
      },
      *nemesis(story) {
        story.failpoint(1, 'compactBeforeSetFinishedCompact');
        yield* story.until(() => story.leader() !== 0, 5000);
        yield* story.until(() => !story.isUp(1), 5000);
        story.restart(1);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['cleaning-up'],
  },
};

const compactionDropsTombstone: PlantedBug = {
  id: 'compaction-drops-tombstone',
  code: 'W5',
  source: 'etcd #18089',
  versions: 'etcd 3.4 and 3.5, up to the releases of autumn 2024',
  title: 'A delete at the compacted revision is gone',
  cause:
    'A compaction at a revision leaves that revision readable, and a watch may begin there. A key’s history up to it was cut down to the newest put, and a delete was taken for something that leaves nothing to read, so it was removed even if it happened at the very revision of the compaction. The right code drops only deletes from before.',
  guarantee:
    'A watch that begins at a revision that is not compacted hears of every change from there on (etcd Watch API, resumable).',
  check: 'watch/resumable',
  missed:
    'Reads are right at every revision that may be asked for. Only a watch from exactly that revision misses exactly that event.',
  lesson: 'What a reader may ask for includes the boundary: “from here on” begins here.',
  script: {
    schedule: [
      'A client writes a key, deletes it, and writes another.',
      'It compacts at the revision of the delete, and waits until the removals are done.',
      'It watches from that revision on: the delete must come first.',
    ],
    scenario: {
      name: 'bug-compaction-drops-tombstone',
      description: 'A watch begins at the revision of a compaction, which deleted a key.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 1,
      durationMs: 4000,
      *workload(client) {
        const { etcd } = client;
        const all = { key: bytes('a'), range_end: bytes('z') };
        yield* surelyPut(client, 'a');
        const deleted = yield* etcd.delete(bytes('a'));
        yield* surelyPut(client, 'b');
        if (deleted.status !== 'ok') return;
        const { revision } = deleted.response.header;
        yield* etcd.compact(revision);
        yield* client.sleep(500);
        yield* etcd.watch({ ...all, start_revision: revision });
        yield* client.sleep(500);
      },
      nemesis: nothing,
      sometimes: [],
    },
    seed: '1',
    hunt: ['cleaning-up'],
  },
};

const restartForgetsTombstone: PlantedBug = {
  id: 'restart-forgets-tombstone',
  code: 'W6',
  source: 'etcd #19179',
  versions: 'etcd 3.4 and 3.5, up to the releases of early 2025',
  title: 'A restart loses sight of a delete',
  cause:
    'A start rebuilds the index of keys from the stored revisions, in order. If a compaction had already removed the puts of a key, the first that is seen of it is its delete; a delete of an unknown key was skipped. The compaction, taken up again, then found a stored delete that no key in the index wants, and removed it, although a watch may begin at it.',
  guarantee:
    'A watch that begins at a revision that is not compacted hears of every change from there on (etcd Watch API, resumable).',
  check: 'watch/resumable',
  missed:
    'The key is gone either way, so all reads are right, and members that were not interrupted keep the delete: only this member’s watchers miss it.',
  lesson: 'A recovery must cope with everything that an interrupted clean-up can leave behind.',
  script: {
    schedule: [
      'A client writes four keys, deletes the first, and writes on.',
      'It compacts at the revision of the delete.',
      'The member ends when the put of the deleted key is removed, before it has come to the delete.',
      'It starts again and finishes the compaction; the client watches from the compacted revision on.',
    ],
    scenario: {
      name: 'bug-restart-forgets-tombstone',
      description:
        'A member ends within a compaction that has removed a key’s puts and not looked at its delete.',
      machines: {
        etcd: etcd({
          members: 1,
          // Three revisions a step: the delete comes in the second.
          compactionBatchLimit: 3,
        }),
      },
      clients: 1,
      durationMs: 5000,
      *workload(client) {
        const { etcd } = client;
        yield* surelyPutAll(client, ['a', 'b', 'c', 'd']);
        const deleted = yield* etcd.delete(bytes('a'));
        yield* surelyPut(client, 'b');
        if (deleted.status !== 'ok') return;
        const { revision } = deleted.response.header;
        yield* etcd.compact(revision);
        yield* client.sleep(500);
        yield* surelyPut(client, 'c');
        yield* etcd.watch({ key: bytes('a'), range_end: bytes('e'), start_revision: revision });
        yield* client.sleep(500);
      },
      *nemesis(story) {
        story.failpoint(1, 'compactBeforeSetFinishedCompact');
        yield* story.until(() => story.leader() !== 0, 5000);
        yield* story.until(() => !story.isUp(1), 5000);
        story.restart(1);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['cleaning-up'],
  },
};

/** More than the writer gets to. */
const farRevision = 10_000;

const watchFutureRewound: PlantedBug = {
  id: 'watch-future-rewound',
  code: 'W7',
  source: 'etcd #20221',
  versions: 'etcd 3.5, and 3.6 up to 3.6.1',
  title: 'A watch on a future revision gets the past',
  cause:
    'A watch may begin at a revision that is still to come; it counts as up to date and waits. When a snapshot replaced the store, it was put among those that read from history like all others, and the round that brought it up to date set the revision it waits for back to the next one. From then on it got every event, long before the revision it had asked for. The right code never lowers what a watcher waits for.',
  guarantee: 'No event comes from before the revision that a watch asked for (etcd Watch API).',
  check: 'watch/start-revision',
  missed: 'The events are real, in order, and come once; the client just had not asked for them.',
  lesson: 'A request for the future is not a request for the present.',
  script: {
    schedule: [
      `A client watches at each of three members from revision ${farRevision} on, which is far away, and another one writes.`,
      'A follower is cut off from the other members until only a snapshot can bring it back.',
      'Its watcher must go on waiting.',
    ],
    scenario: behindSnapshot(
      'bug-watch-future-rewound',
      'A follower with a watcher that waits for the future comes back by a snapshot.',
      farRevision,
    ),
    seed: '1',
    hunt: ['slow-readers'],
  },
};

/** The member’s rounds through history are 100 ms apart: both watches are served by the same one. */
const bothWatchMs = 3000;

const watchNegativeStart: PlantedBug = {
  id: 'watch-negative-start',
  code: 'W8',
  source: 'etcd #20709',
  versions: 'etcd 3.5, and 3.6 up to 3.6.5',
  title: 'A watch from a negative revision starves the others',
  cause:
    'The revision that a watch begins at came from the client unchecked. A negative one counted as one of the past; but written as the bytes that revisions are stored under it sorts behind all others. The round that serves the watchers of the past reads history once for all of them, from the lowest revision that one of them needs: here it found nothing, and all watchers of the round counted as served.',
  guarantee:
    'The first event of a watch is the first change at or behind the revision it asked for (etcd Watch API, resumable).',
  check: 'watch/resumable',
  missed:
    'The client with the bad request notices little. It is the others, on other streams, whose watches begin with a gap.',
  lesson: 'What comes from outside is checked at the door, before it shares anything with others.',
  script: {
    schedule: [
      'A client writes a key three times.',
      'It watches it from the first of these revisions on, while another client watches from revision -1.',
      'The key changes once more.',
    ],
    scenario: {
      name: 'bug-watch-negative-start',
      description: 'One client watches from revision -1, another from revision 2, at the same time.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 2,
      durationMs: 5000,
      *workload(client) {
        if (client.number === 2) yield* surelyPutAll(client, ['a', 'a', 'a']);
        const nowMs = Math.floor((yield* client.etcd.now()) / 1_000_000);
        yield* client.sleep(bothWatchMs - nowMs);
        yield* client.etcd.watch({ key: bytes('a'), start_revision: client.number === 1 ? -1 : 2 });
        yield* client.sleep(500);
        if (client.number === 2) yield* surelyPut(client, 'a');
        yield* client.sleep(500);
      },
      nemesis: nothing,
      sometimes: [],
    },
    seed: '1',
    hunt: ['slow-readers'],
  },
};

const watchStartsLate: PlantedBug = {
  id: 'watch-starts-late',
  code: null,
  source: 'none',
  versions: 'none',
  title: 'A watch misses its first event',
  cause: 'A watcher that begins in the past reads history from behind the revision it asked for.',
  guarantee:
    'The first event is the first one at or behind the revision that was asked for (etcd API, resumable).',
  check: 'watch/resumable',
  missed: 'The events that come are all right.',
  lesson: 'The first event is part of the answer.',
  script: null,
};

const watchSplitsRevision: PlantedBug = {
  id: 'watch-splits-revision',
  code: null,
  source: 'none',
  versions: 'none',
  title: 'A revision’s events come in two answers',
  cause: 'The events of one txn are handed to the client an answer each.',
  guarantee: 'The events of one revision come in one answer (etcd API, atomic).',
  check: 'watch/atomic',
  missed: 'All events come, once, and in order.',
  lesson: 'A transaction is one revision, for those who watch as well.',
  script: null,
};

export const watchBugs: readonly PlantedBug[] = [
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
