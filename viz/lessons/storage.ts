/** The lessons on storage. They play inside one member (viz/inside) instead of on the stage. */
import { compaction } from './experiments/compaction.ts';
import { powerCut } from './experiments/power_cut.ts';
import { insideView } from './inside_view.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import {
  arg,
  count,
  event,
  type EventFinder,
  itself,
  laneNameAt,
  laneOf,
  type Lesson,
  nsOf,
  onItsLane,
  type operationOf,
  type Scene,
  thereafter,
} from './lesson.ts';

/** The scenarios fill their stores until this time. */
const startNs = 5_000_000_000;
const camera = { beforeMs: 10, afterMs: 10 };

const request = event('requestDeliver', (run, at) => nsOf(run, at) > startNs);
const response = event('responseSend');

const isOfWal = (run: RunModel, at: number): boolean => run.trace.text(at, 0).endsWith('.wal');
const isOfBackend = (run: RunModel, at: number): boolean =>
  run.trace.text(at, 0).startsWith('member/snap/db');

const walSynced = event('syncDone', isOfWal);
const backendWrite = event('write', isOfBackend);
const backendSynced = onItsLane(event('syncDone', isOfBackend));
/** A commit of the backend syncs its data pages, and then its meta page. */
const batchCommitted = thereafter(backendSynced, backendSynced);

/** The member that receives the requests. */
const member = (run: RunModel): number => laneOf(run, request(run, -1));

/** Counts the events of the step's member between its question and its answer. */
const during = ({ run, at, shown }: Scene, find: EventFinder): number =>
  count(run, onItsLane(find), at, shown);

/** Returns the size that the writes up to the event `last` have given a file of the member. */
function sizeOf(run: RunModel, path: string, last: number): number {
  const write = event('write', (_, at) => laneOf(run, at) === member(run) && run.trace.text(at, 0) === path);
  let bytes = 0;
  for (let at = write(run, -1); at >= 0 && at <= last; at = write(run, at))
    bytes = Math.max(bytes, arg(run, at, 'write', 'offset') + arg(run, at, 'write', 'bytes'));
  return bytes;
}

const backendBytes = (run: RunModel, last: number): number => sizeOf(run, 'member/snap/db', last);
const copyBytes = (run: RunModel, last: number): number => sizeOf(run, 'member/snap/db.tmp.0', last);

/** Returns the client's record of the request that the event `at` delivers. */
function requestedAt(run: RunModel, at: number): ReturnType<typeof operationOf> {
  return run.operations.byId(arg(run, at, 'requestDeliver', 'operation'));
}

// --- Lesson: the write-ahead log

export const writeAheadLog: Lesson = {
  id: 'wal',
  experiment: powerCut,
  title: 'The write-ahead log',
  summary: 'Follow one put down to the disk, cut the power twice, and watch the member recover.',
  runs: [{ name: 'one member', scenario: 'lesson-wal', seed: '1' }],
  view: insideView({
    member,
    stops: [
      ['request', 'walWrite', ['api', 'cachedWal', 'cachedDb']],
      ['walSync', 'response', ['cachedWal', 'wal', 'api', 'batch']],
      ['response', 'metaSynced', ['db', 'batch']],
      ['walWrite', 'readWal', ['cachedWal', 'wal', 'log']],
      ['response', 'openBackend', ['api', 'batch', 'db']],
      ['readWal', 'store', ['log', 'batch', 'db']],
    ],
  }),
  steps: [
    {
      title: 'A put arrives',
      waits: 'a request',
      when: request,
      camera,
      text: 'You are looking inside n1, the only member of its cluster. It stores its Raft log in the write-ahead log or *WAL*, which is one file so far. It stores its keys in another, a database called the *backend*. Now c1 sends put x = 2.',
      question: {
        prompt: 'Where does n1 write the put first?',
        choices: [
          'To the backend, so that reads can see it',
          'To the end of the WAL, as a log entry',
          'To both files, at the very same time',
        ],
        right: 1,
      },
      reveal: event('write'),
      answer:
        'It appends entry 14 to the WAL. The record only reaches the *page cache*, where the operating system keeps a file’s changes in memory.',
      assert: {
        claim: 'The first write after the request went to the WAL.',
        holds: ({ run, shown }) => isOfWal(run, shown),
      },
    },
    {
      title: 'Down to the disk',
      waits: 'the next system call',
      when: event('syncStart'),
      camera,
      text: 'The system call *fsync* copies a file’s changes from the page cache to the disk. Now n1 calls it on the WAL. Later it will *apply* the entry, which means that it carries out the put.',
      question: {
        prompt: 'When does c1 get its response?',
        choices: [
          'At once, while the fsync is still running',
          'When the entry is synced and applied',
          'When the backend is on the disk as well',
        ],
        right: 1,
      },
      reveal: response,
      answer:
        'After the fsync, n1 commits the entry, applies it and responds. The new value is not in the backend’s file yet. It waits in the *batch*, where the backend collects changes in memory.',
      assert: {
        claim: 'Before the response, the WAL was synced and the backend was not written.',
        holds: (scene) => during(scene, walSynced) === 1 && during(scene, backendWrite) === 0,
      },
    },
    {
      title: 'The batch',
      waits: 'the response',
      when: itself,
      camera,
      text: 'The backend’s file is divided into *pages* of 4 KB. They form a *B+tree*: a search tree whose leaves hold the records. Within 100 ms, n1 commits the batch to this file.',
      question: {
        prompt: 'How does x = 2 get into the tree?',
        choices: [
          'The page of its leaf is overwritten in place',
          'Changed pages are copied to unused ones',
          'The whole file is written a second time',
        ],
        right: 1,
      },
      reveal: batchCommitted,
      answer:
        'It writes four new pages and syncs them, so the old tree stays intact. Then a single *meta page* switches to the new tree. The same commit saves the *consistent index*, 14: the last entry whose change the backend contains.',
      assert: {
        claim: 'The commit wrote four pages and a meta page, and left the rest of the file alone.',
        holds: (scene) => during(scene, backendWrite) === 5,
      },
    },
    {
      title: 'A power loss',
      waits: 'another put',
      when: thereafter(request, event('write')),
      camera,
      text: 'Next, c1 sends put x = 3, and n1 writes it to the WAL as entry 15. The power fails before n1 calls fsync.',
      question: {
        prompt: 'At worst, where does the log end after the restart?',
        choices: [
          'At entry 15, because the write had succeeded',
          'At entry 14, the last one that was synced',
          'It is empty, because it was held in memory',
        ],
        right: 1,
      },
      reveal: event('recovered'),
      answer:
        'This power loss has wiped out the page cache, so the log ends at entry 14. No guarantee is broken, because c1 never got a response.',
      assert: {
        claim: 'The member recovered 14 entries, and had not responded to the put.',
        holds: (scene) =>
          arg(scene.run, scene.shown, 'recovered', 'entries') === 14 && during(scene, response) === 0,
      },
    },
    {
      title: 'Another power loss',
      waits: 'a third put',
      when: thereafter(request, response),
      camera,
      text: 'Now n1 leads again, and has acknowledged put x = 4 as entry 16. This time, the power fails before it commits the batch.',
      question: {
        prompt: 'Which value of x is in the backend at the restart?',
        choices: [
          '4, because n1 has acknowledged that put',
          '3, because that was the put before it',
          '2, from the last commit of a batch',
        ],
        right: 2,
      },
      reveal: event('recovered'),
      answer:
        'The backend has x = 2, and its consistent index is still 14. The acknowledged put is missing from it.',
      assert: {
        claim: 'The backend was not written between the response and the power loss.',
        holds: ({ run, at }) => count(run, backendWrite, at, event('crash')(run, at)) === 0,
      },
    },
    {
      title: 'Recovery',
      waits: 'the restart',
      when: itself,
      camera,
      text: 'The WAL was synced before the response, so it restores the log up to entry 16.',
      question: {
        prompt: 'Which entries does n1 apply to the backend now?',
        choices: [
          'All of them, starting again from entry 1',
          'Only those after its consistent index',
          'None, so c1 has to send its put again',
        ],
        right: 1,
      },
      reveal: event('apply', (run, at) => arg(run, at, 'apply', 'index') === 16),
      answer:
        'It skips the entries up to 14, which would otherwise take effect twice. As soon as it leads again, it applies entry 16, and x = 4 is back.',
      assert: {
        claim: 'After the restart, the member applied entries 15 and 16 and no earlier one.',
        holds: (scene) => during(scene, event('apply')) === 2,
      },
    },
  ],
  end: 'A member syncs the WAL before it responds, and lets the backend lag behind. After a crash, the consistent index tells it which entries to apply again.',
};

// --- Lesson: MVCC

const compactRequest = event(
  'requestDeliver',
  (run, at) => requestedAt(run, at)?.label.startsWith('compact') === true,
);

export const mvcc: Lesson = {
  id: 'mvcc',
  experiment: compaction,
  title: 'MVCC: revisions and compaction',
  summary: 'Why a database that only overwrites and deletes keeps growing, and what makes it shrink.',
  runs: [{ name: 'three members', scenario: 'lesson-mvcc', seed: '1' }],
  view: insideView({
    member,
    showsRevisions: true,
    stops: [
      ['request', 'metaSynced', ['index', 'db']],
      ['request', 'lookup', ['api']],
      ['request', 'metaSynced', ['db']],
      ['request', 'metaSynced', ['db']],
      ['request', 'response', ['api']],
      ['request', 'defragRename', ['db']],
    ],
  }),
  steps: [
    {
      title: 'A second put',
      waits: 'a request',
      when: request,
      camera,
      text: ({ run, at }) =>
        t`You are looking inside the leader, ${laneNameAt(run, at)}, which stores x = cat and y = ant. Each request that changes keys gets the next number of one counter, its *revision*. The *key index* lists the revisions of each key. Now c1 sends put x = dog.`,
      question: {
        prompt: 'What happens to the old value of x?',
        choices: [
          'It is overwritten with the new value',
          'It stays, under its own revision',
          'It stays only in the WAL, as an entry',
        ],
        right: 1,
      },
      reveal: batchCommitted,
      answer:
        'The backend now has x = cat at revision 2, and x = dog at revision 4. Keeping old versions like this is called multi-version concurrency control, or *MVCC*.',
      assert: {
        claim: 'The put created revision 4.',
        holds: ({ run, at }) => arg(run, onItsLane(event('apply'))(run, at), 'apply', 'revision') === 4,
      },
    },
    {
      title: 'Reading the past',
      waits: 'a read',
      when: request,
      camera,
      text: 'A client can also read a key as it was at an earlier revision. Now c1 asks for x as it was at revision 2.',
      question: {
        prompt: 'How does the leader find that value?',
        choices: [
          'It replays the entries of its WAL up to revision 2',
          'Through the key index, and then the B+tree',
          'It takes the newest value and undoes the last put',
        ],
        right: 1,
      },
      reveal: response,
      answer:
        'First it confirms with ReadIndex that it still leads. The key index then leads from x to revision 2, and the B+tree holds that record: x = cat.',
      assert: {
        claim: 'The read was served without writing to any file.',
        holds: (scene) => during(scene, event('write')) === 0,
      },
    },
    {
      title: 'A delete',
      waits: 'a delete',
      when: request,
      camera,
      text: 'The backend holds three records. Now c1 deletes y.',
      question: {
        prompt: 'How many records does it hold afterwards?',
        choices: [
          'Two: the record of y is removed',
          'Three: the record of y is emptied',
          'Four: a record for y is added',
        ],
        right: 2,
      },
      reveal: batchCommitted,
      answer:
        'A delete adds a *tombstone*, drawn as †, which says that y ends at revision 5. The record y = ant is still there, so a delete frees no space.',
      assert: {
        claim: 'The delete created revision 5.',
        holds: ({ run, at }) => arg(run, onItsLane(event('apply'))(run, at), 'apply', 'revision') === 5,
      },
    },
    {
      title: 'Compaction',
      waits: 'many more puts',
      when: compactRequest,
      camera,
      text: ({ run, at }) =>
        t`After 12 more puts of x, each padded to 700 bytes, the file has grown to ${backendBytes(run, at) / 1024} KB. A *compaction* discards the history before a given revision. Now c1 compacts at the newest one, 17.`,
      question: {
        prompt: 'What happens to the size of the file?',
        choices: [
          'It shrinks to the pages that are still in use',
          'It stays the same, with more free pages',
          'It grows by one tombstone for each old record',
        ],
        right: 1,
      },
      // The first commit records that a compaction has begun, and the second one deletes the records.
      reveal: thereafter(batchCommitted, batchCommitted),
      answer: ({ run, shown }) =>
        t`Only the newest record of x is left, and y is gone with its tombstone. The file still has ${backendBytes(run, shown) / 1024} KB. But 8 of its 11 pages are now free, and later writes can reuse them.`,
      assert: {
        claim: 'The compaction neither truncated nor extended the file.',
        holds: (scene) =>
          during(scene, event('truncate')) === 0 &&
          backendBytes(scene.run, scene.at) === backendBytes(scene.run, scene.shown),
      },
    },
    {
      title: 'The same read',
      waits: 'another read',
      when: request,
      camera,
      text: 'Once more, c1 asks for x as it was at revision 2.',
      question: {
        prompt: 'What does it get?',
        choices: [
          'The value cat, which is recovered from the WAL',
          'The oldest value that is left, which is yak',
          'An error, because that revision is gone',
        ],
        right: 2,
      },
      reveal: response,
      answer:
        'It gets the error “required revision has been compacted”. A member never substitutes another revision for the requested one.',
      assert: {
        claim: 'The read failed because its revision was compacted.',
        holds: ({ run, at }) => requestedAt(run, at)?.result.includes('compacted') === true,
      },
    },
    {
      title: 'Defragmentation',
      waits: 'one more request',
      when: request,
      camera,
      text: 'Finally, c1 asks the leader for a *defragmentation*, which rewrites the backend’s file.',
      question: {
        prompt: 'What does that free?',
        choices: [
          'Old revisions that the compaction has missed',
          'Disk space, on this one member only',
          'Disk space, on every member of the cluster',
        ],
        right: 1,
      },
      reveal: event('rename'),
      answer: ({ run, shown }) =>
        t`The new file has the same record and no free page, so it takes only ${copyBytes(run, shown) / 1024} KB. The request does not go through the Raft log, so the followers’ files stay as large as they were. A member serves no reads or writes while it defragments, so operators do it one member at a time.`,
      assert: {
        claim: 'Only the leader replaced its file, and the new one is smaller.',
        holds: ({ run, at, shown }) =>
          count(run, event('rename'), at, run.trace.length) === 1 &&
          copyBytes(run, shown) < backendBytes(run, at),
      },
    },
  ],
  end: 'Every put adds a record, and so does every delete of an existing key. Compaction turns old records into free pages, and only defragmentation makes the file smaller.',
};
