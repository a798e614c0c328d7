/** The lessons on storage. They play inside one member (viz/inside) instead of on the stage. */
import { compaction } from './experiments/compaction.ts';
import { powerCut } from './experiments/power_cut.ts';
import { type InsidePlan, playedInside } from './inside_view.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import {
  arg,
  becomes,
  between,
  count,
  event,
  type EventFinder,
  itself,
  laneOf,
  nsOf,
  onItsLane,
  type operationOf,
  type Scene,
  thereafter,
  findAll,
  leaderAt,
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

/** Returns the offsets of the writes to the backend in the range (after, last]. */
function offsetsWritten(run: RunModel, after: number, last: number): number[] {
  return findAll(run, backendWrite, after, last).map((at) => arg(run, at, 'write', 'offset'));
}

/** Returns the client's record of the request that the event `at` delivers. */
function requestedAt(run: RunModel, at: number): ReturnType<typeof operationOf> {
  return run.operations.byId(arg(run, at, 'requestDeliver', 'operation'));
}

// --- Lesson: the write-ahead log

const walPlan: InsidePlan = {
  member,
  parts: ['api', 'log', 'batch', 'cachedWal', 'cachedDb', 'wal', 'db'],
  stops: [
    ['request', 'walWrite', ['cachedWal', 'api']],
    ['walSync', 'response', ['wal', 'cachedWal', 'api', 'batch']],
    ['response', 'metaSynced', ['db']],
    ['crash', 'readWal', ['wal']],
    ['response', 'openBackend', ['db']],
    ['readWal', 'store', ['wal', 'log', 'batch']],
  ],
};

export const writeAheadLog = playedInside(walPlan, {
  id: 'wal',
  experiment: powerCut,
  title: 'The write-ahead log',
  summary: 'Follow one put down to the disk, cut the power twice, and watch the member recover.',
  runs: [{ name: 'one member', scenario: 'lesson-wal', seed: '21' }],
  steps: [
    {
      title: 'A put arrives',
      waits: 'a request',
      when: request,
      camera,
      text: 'n1 keeps its log in the write-ahead log (*WAL*), and its keys in the *backend*. c1 puts x = owl.',
      question: {
        prompt: 'Which file is written first?',
        choices: ['The backend', 'The WAL', 'Both at once'],
        right: 1,
      },
      reveal: event('write'),
      outcome: 'Entry 11 is in the page cache',
      answer:
        'Entry 11 goes to the WAL. So far it is only in the *page cache*, the operating system’s memory.',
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
      text: 'n1 calls fsync, which copies the record from the page cache to the disk.',
      question: {
        prompt: 'When does c1 get its response?',
        choices: ['During the fsync', 'Once the entry is applied', 'Once the backend is synced'],
        right: 1,
      },
      reveal: response,
      outcome: 'c1 has its response',
      answer:
        'After the fsync, n1 commits the entry, applies it and responds. The value waits in the *batch*, the backend’s changes in memory.',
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
      text: 'The backend is a *B+tree* of *pages*. Soon n1 saves the batch.',
      question: {
        prompt: 'How does x get into the tree?',
        choices: ['Its leaf is overwritten', 'Changed pages are copied', 'The whole file is rewritten'],
        right: 1,
      },
      reveal: batchCommitted,
      outcome: 'A new tree replaces the old one',
      answer:
        'The old tree stays intact until one *meta page* switches to the copies. The new tree records its last entry, 11, as the *consistent index*.',
      assert: {
        claim: 'The member synced the new pages first, and the meta page after them.',
        holds: ({ run, at, shown }) => {
          const pagesSynced = backendSynced(run, at);
          const [pages, meta] = [
            offsetsWritten(run, at, pagesSynced),
            offsetsWritten(run, pagesSynced, shown),
          ];
          // The meta pages are the first of the file.
          return pages.length > 0 && meta.length === 1 && Math.min(...pages) > Math.max(...meta);
        },
      },
    },
    {
      title: 'A power loss',
      waits: 'the power to fail',
      when: event('crash'),
      camera,
      text: 'The power fails while n1 writes entry 12. Some of its sectors on the disk are still zero: the record is *torn*.',
      question: {
        prompt: 'What does the restart do?',
        choices: ['It applies the remains', 'It drops the record', 'It gives up'],
        right: 1,
      },
      reveal: event('recovered'),
      outcome: 'The torn record is cut off',
      answer:
        'Its *checksum* (crc) is wrong. It is in the last file and has a zeroed sector, so n1 assumes it was never synced. Other damage, like a flipped bit, stops n1.',
      assert: {
        claim: 'The member shortened its WAL, and recovered 11 entries.',
        holds: (scene) =>
          arg(scene.run, scene.shown, 'recovered', 'entries') === 11 &&
          during(scene, event('truncate', isOfWal)) > 0,
      },
    },
    {
      title: 'Another power loss',
      waits: 'a third put',
      when: thereafter(request, response),
      camera,
      text: 'A new term’s no-op took index 12. n1 has acknowledged put z = yak, entry 13. The power fails before it saves the batch.',
      question: {
        prompt: 'Is z in the backend afterwards?',
        choices: ['Yes: it was acknowledged', 'Yes, but torn', 'No: the batch is gone'],
        right: 2,
      },
      reveal: event('recovered'),
      outcome: 'The backend lacks z',
      answer: 'The acknowledged put is missing. The backend’s consistent index is still 11.',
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
      text: 'The WAL was synced before the response, so it still has entry 13.',
      question: {
        prompt: 'Which entries does n1 apply at once?',
        choices: [
          'All of them, from the start',
          'New ones known to be committed',
          'All after the consistent index',
        ],
        right: 1,
      },
      reveal: event('apply', (run, at) => arg(run, at, 'apply', 'index') === 13),
      outcome: 'The WAL brings z back',
      answer: ({ run, at, shown }) =>
        t`It skips the entries up to 11, and applies 12. The commit index 13 was never synced, so entry 13 waits for an election. It brings z back ${between(run, at, shown)} later.`,
      assert: {
        claim: 'The member applied entry 12 before its election, entry 13 after it, and no earlier one.',
        holds: ({ run, at, shown }) => {
          const elected = becomes('leader')(run, at);
          const applied = (after: number, last: number): string =>
            findAll(run, event('apply'), after, last)
              .map((each) => arg(run, each, 'apply', 'index'))
              .join();
          return applied(at, elected) === '12' && applied(elected, shown) === '13';
        },
      },
    },
  ],
  end: 'A member syncs the WAL before it responds, and lets the backend lag behind. After a crash, it cuts off only a torn record, and applies the committed entries after the consistent index.',
});

// --- Lesson: MVCC

const compactRequest = event(
  'requestDeliver',
  (run, at) => requestedAt(run, at)?.label.startsWith('compact') === true,
);

const mvccPlan: InsidePlan = {
  member,
  parts: ['api', 'index', 'db'],
  revisions: { last: 7 },
  stops: [
    ['request', 'metaSynced', ['index']],
    ['request', 'lookup', ['db', 'index']],
    ['request', 'metaSynced', ['db']],
    ['request', 'metaSynced', ['db']],
    ['request', 'response', ['api']],
    ['request', 'defragRename', ['db']],
  ],
};

export const mvcc = playedInside(mvccPlan, {
  id: 'mvcc',
  experiment: compaction,
  title: 'MVCC: revisions and compaction',
  summary: 'Why a database that only overwrites and deletes keeps growing, and what makes it shrink.',
  runs: [{ name: 'three members', scenario: 'lesson-mvcc', seed: '1' }],
  steps: [
    {
      title: 'A second put',
      waits: 'a request',
      when: request,
      camera,
      text: 'Each change gets the next number of one counter, its *revision*. The *key index* lists each key’s revisions. c1 puts x = dog.',
      question: {
        prompt: 'What happens to x = cat?',
        choices: ['It is overwritten', 'It stays readable', 'Only the WAL keeps it'],
        right: 1,
      },
      reveal: batchCommitted,
      outcome: 'The old value stays',
      answer:
        'cat stays at revision 2, and dog gets revision 4. This is multi-version concurrency control, or *MVCC*.',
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
      text: 'c1 asks for x as it was at revision 2, written @2.',
      question: {
        prompt: 'How does the member find that value?',
        choices: ['It replays its WAL', 'Through the key index', 'It undoes the last put'],
        right: 1,
      },
      reveal: response,
      outcome: 'At revision 2, x is cat',
      answer: 'The key index leads from x to revision 2, and the B+tree holds that record: x = cat.',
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
        choices: ['Two', 'Still three', 'Four'],
        right: 2,
      },
      reveal: batchCommitted,
      outcome: 'A delete adds a record',
      answer:
        'A delete adds a *tombstone* (†), which ends y at revision 5. The record y = ant is still there, so a delete frees no space.',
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
        t`After 12 more puts, the file has ${backendBytes(run, at) / 1024} KB. c1 requests a *compaction*, which discards the history before revision 17.`,
      question: {
        prompt: 'What happens to the file’s size?',
        choices: ['It shrinks', 'It stays the same', 'It grows by the tombstones'],
        right: 1,
      },
      // The first commit records that a compaction has begun, and the second one deletes the records.
      reveal: thereafter(batchCommitted, batchCommitted),
      outcome: 'Old revisions go, the size stays',
      answer: ({ run, shown }) =>
        t`Only the newest x is left. The file still has ${backendBytes(run, shown) / 1024} KB. But 8 of its 11 pages are free for later writes.`,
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
        choices: ['cat, from the WAL', 'yak, the oldest left', 'An error'],
        right: 2,
      },
      reveal: response,
      outcome: 'Revision 2 cannot be read',
      answer:
        'It gets the error “required revision has been compacted”. A member never substitutes another revision.',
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
      text: 'c1 asks the leader for a *defragmentation*, which rewrites the backend’s file.',
      question: {
        prompt: 'What does that free?',
        choices: ['More old revisions', 'Space on this member', 'Space on every member'],
        right: 1,
      },
      reveal: event('rename'),
      outcome: 'The file shrinks',
      answer: ({ run, shown }) =>
        t`The new file has no free page, and takes ${copyBytes(run, shown) / 1024} KB. The followers’ files are unchanged. A member serves nothing meanwhile, so operators defragment one at a time.`,
      assert: {
        claim: 'Only the leader replaced its file, and the new one is smaller.',
        holds: ({ run, at, shown }) =>
          laneOf(run, shown) === leaderAt(run, shown) &&
          count(run, event('rename'), at, run.trace.length) === 1 &&
          copyBytes(run, shown) < backendBytes(run, at),
      },
    },
  ],
  end: 'Every put adds a record, and so does every delete of an existing key. Compaction turns old records into free pages, and only defragmentation makes the file smaller.',
});

// --- Lesson: a reader during writes

const isolationPlan: InsidePlan = {
  member,
  parts: ['api'],
  revisions: { last: 4, reader: { client: 'c1', revision: 2 } },
  stops: [
    ['request', 'response', ['api']],
    ['request', 'response', ['api']],
    ['request', 'response', ['api']],
    ['response', 'response', ['api']],
  ],
};

export const isolation = playedInside(isolationPlan, {
  id: 'isolation',
  title: 'MVCC: reading during writes',
  summary: 'How a slow reader sees one consistent state without a lock, and what can still make it fail.',
  runs: [{ name: 'one member', scenario: 'lesson-isolation', seed: '1' }],
  steps: [
    {
      title: 'A transfer',
      waits: 'a transfer',
      when: thereafter(request, request),
      camera,
      text: 'c1 is adding up two accounts, and has read a = 60 at revision 2. c2 moves 30 from a to b, in one indivisible *transaction*.',
      question: {
        prompt: 'Must c2 wait for c1?',
        choices: ['Yes: c1 has locked a', 'No: it adds a revision', 'No: c1 is aborted'],
        right: 1,
      },
      reveal: response,
      outcome: 'Both keys change in one revision',
      answer: 'Both keys change in revision 3. Revision 2 stays as it was.',
      assert: {
        claim: 'The transfer created exactly one revision, 3.',
        holds: ({ run, at }) => arg(run, event('apply')(run, at), 'apply', 'revision') === 3,
      },
    },
    {
      title: 'The second account',
      waits: 'the reader to continue',
      when: request,
      camera,
      text: 'c1 now reads b, again at revision 2.',
      question: {
        prompt: 'Which sum does it get?',
        choices: ['60 + 40', '60 + 70', 'None: the read fails'],
        right: 0,
      },
      reveal: response,
      outcome: 'c1 still sees b = 40',
      answer:
        'It reads 40, so its sum is correct. The newest b, 70, would count the transfer twice. Reading everything at one revision gives *snapshot isolation*.',
      assert: {
        claim: 'The read at revision 2 succeeded after the transfer.',
        holds: ({ run, at }) =>
          requestedAt(run, at)?.request['revision'] === 2 && requestedAt(run, at)?.response['count'] === 1,
      },
    },
    {
      title: 'The reader writes',
      waits: 'the reader to write',
      when: request,
      camera,
      text: 'c1 adds 1 to the 60 that it read. Its transaction has a condition: a is unchanged since revision 2.',
      question: {
        prompt: 'What is a afterwards?',
        choices: ['61', '31', '30'],
        right: 2,
      },
      reveal: response,
      outcome: 'The condition stops the write',
      answer:
        'The condition is false, so nothing changes. A plain put of 61 would undo half of the transfer: a *lost update*. c1 must read again, and retry.',
      assert: {
        claim: 'The transaction changed no key.',
        holds: ({ run, at }) => requestedAt(run, at)?.response['succeeded'] === false,
      },
    },
    {
      title: 'A compaction',
      waits: 'a compaction',
      when: thereafter(compactRequest, response),
      camera,
      text: 'c2 has compacted the history before revision 3. c1 reads b at revision 2 once more.',
      question: {
        prompt: 'What does it get?',
        choices: ['40: readers are protected', 'An error', '70, the newest value'],
        right: 1,
      },
      reveal: response,
      outcome: 'The reader’s revision is gone',
      answer:
        'The read fails. etcd does not remember a reader between its requests, so compaction cannot wait for it. c1 must start over at a newer revision.',
      assert: {
        claim: 'The read failed because its revision was compacted.',
        holds: ({ run, at }) => requestedAt(run, request(run, at))?.result.includes('compacted') === true,
      },
    },
  ],
  end: 'Readers and writers do not block each other. Read at one revision, make a write depend on what you read, and compact only history that no reader needs.',
});
