/**
 * The statements of the lessons on storage (see statement_checks.ts). Most are checked against the recording
 * of the member, which is also what the learner sees.
 */
import { lessonRecording } from '../../../viz/lessons/inside_view.ts';
import type { ChangeKind, MemberStep } from '../../../viz/model/member_recording.ts';
import type { RunModel } from '../../../viz/model/run_model.ts';
import { recordMember } from '../../../viz/worker/record_member.ts';
import type { RunQuery } from './run_query.ts';
import type { StatementChecks } from './statement_checks.ts';

const general = 'general';
const recordings = new Map<RunModel, readonly MemberStep[]>();

/** The first request of a lesson. The earlier ones fill the store. */
const firstRequest = (w: RunQuery): number =>
  w.all('requestDeliver').find((event) => (w.run.trace.timesNs[event] as number) > 5e9) ?? -1;

/** Returns the member's first step of a kind from the time of an event on. */
function step(w: RunQuery, kind: ChangeKind, event = w.at): MemberStep {
  const { run } = w;
  const whole = { run, runs: [run], at: firstRequest(w), shown: w.end };
  const plan = { member: () => run.trace.lanes[whole.at] as number, stops: [] };
  const steps = recordings.get(run) ?? recordMember(lessonRecording(plan, [whole], run)).steps;
  recordings.set(run, steps);
  const found = steps.find(
    ({ change, atNs }) => change.kind === kind && atNs >= (run.trace.timesNs[event] ?? 0),
  );
  if (found === undefined) throw new Error(`the recording has no step ${kind} after event ${event}`);
  return found;
}

/** The records in the durable B+tree, such as "2: x = 1". */
const stored = ({ state }: MemberStep): string[] =>
  state.database.leaves.flatMap(({ records }) =>
    records.map((each) => `${each.revision}: ${each.key} = ${each.value}`),
  );

const lastOfX = (at: MemberStep): string | undefined =>
  stored(at)
    .findLast((record) => record.includes(' x '))
    ?.slice(-1);

const requested = (w: RunQuery, label: string, event = w.at): boolean => {
  const { change } = step(w, 'request', event);
  return change.kind === 'request' && change.request.client === 'c1' && change.request.label === label;
};

const lastEntry = ({ state }: MemberStep): string => {
  const entry = state.memory?.entries.at(-1);
  return `${entry?.index}: ${entry?.label}`;
};

const lastRecord = ({ state }: MemberStep): string => {
  const { entry, isDurable } = state.wal.records.findLast((record) => record.entry !== undefined) ?? {};
  return `${entry?.index}: ${entry?.label}, ${isDurable === true ? 'durable' : 'cached'}`;
};

const fileKb = ({ state: { database } }: MemberStep): number =>
  (database.pageCount * database.pageBytes) / 1024;

export const wal: StatementChecks[] = [
  {
    'You are looking inside n1, the only member of its cluster.': (w) => w.members.join() === 'n1',
    'It stores its Raft log in the write-ahead log or *WAL*, which is one file so far.': (w) =>
      new Set(w.all('write', /member\/wal\//).map((each) => w.text(each))).size === 1,
    'It stores its keys in another, a database called the *backend*.': (w) =>
      lastOfX(step(w, 'request')) === '1',
    'Now c1 sends put x = 2.': (w) => requested(w, 'put x = 2'),
    'It appends entry 14 to the WAL.': (w) => lastRecord(step(w, 'walWrite')).startsWith('14: put x = 2'),
    'The record only reaches the *page cache*, where the operating system keeps a file’s changes in memory.':
      (w) => lastRecord(step(w, 'walWrite')).endsWith('cached'),
  },
  {
    'The system call *fsync* copies a file’s changes from the page cache to the disk.': (w) =>
      lastRecord(step(w, 'walSynced')) === '14: put x = 2, durable',
    'Now n1 calls it on the WAL.': (w) => w.is(w.at, 'n1 syncStart', /\.wal$/),
    'Later it will *apply* the entry, which means that it carries out the put.': (w) =>
      w.after('n1 apply index=14'),
    'After the fsync, n1 commits the entry, applies it and responds.': (w) => {
      const kinds = ['walSynced', 'commit', 'store', 'response'] as const;
      const [synced, committed, applied, responded] = kinds.map((kind) => step(w, kind).state.memory);
      return [
        synced?.commit === 13,
        committed?.commit === 14,
        committed?.applied === 13,
        applied?.applied === 14,
        applied?.requests[0]?.result === undefined,
        responded?.requests[0]?.result?.isError === false,
      ];
    },
    'The new value is not in the backend’s file yet.': (w) => [
      lastOfX(step(w, 'response')) === '1',
      step(w, 'response').state.database.unsynced.length === 0,
    ],
    'It waits in the *batch*, where the backend collects changes in memory.': (w) =>
      step(w, 'response').state.memory?.batch.at(-1)?.value === '2',
  },
  {
    'The backend’s file is divided into *pages* of 4 KB.': (w) =>
      step(w, 'response').state.database.pageBytes === 4096,
    'They form a *B+tree*: a search tree whose leaves hold the records.': (w) =>
      step(w, 'response').state.database.leafCount > 1,
    'Within 100 ms, n1 commits the batch to this file.': (w) => w.ms(w.at, w.next('write', /db$/)) <= 100,
    'It writes four new pages and syncs them, so the old tree stays intact.': (w) => {
      const { unsynced, pages } = step(w, 'pagesWrite').state.database;
      return [
        unsynced.length === 4,
        ...unsynced.map(({ id }) => (pages[id]?.kind ?? 'free') === 'free'),
        lastOfX(step(w, 'metaWrite')) === '1',
      ];
    },
    'Then a single *meta page* switches to the new tree.': (w) => [
      step(w, 'metaWrite')
        .state.database.unsynced.map(({ kind }) => kind)
        .join() === 'meta',
      lastOfX(step(w, 'metaSynced')) === '2',
    ],
    'The same commit saves the *consistent index*, 14: the last entry whose change the backend contains.': (
      w,
    ) => [
      step(w, 'metaWrite').state.database.consistentIndex === 13,
      step(w, 'metaSynced').state.database.consistentIndex === 14,
    ],
  },
  {
    'Next, c1 sends put x = 3, and n1 writes it to the WAL as entry 15.': (w) => [
      requested(w, 'put x = 3'),
      lastRecord(step(w, 'walWrite')) === '15: put x = 3, cached',
    ],
    'The power fails before n1 calls fsync.': (w) =>
      w.all('syncStart', undefined, w.at, w.next('n1 crash')).length === 0,
    'This power loss has wiped out the page cache, so the log ends at entry 14.': (w) => [
      w.during('crash drop'),
      lastEntry(step(w, 'readWal')) === '14: put x = 2',
    ],
    'No guarantee is broken, because c1 never got a response.': (w) => [
      w.run.info.verdict.passed,
      w.all('c1 invoke unknown', /^put x = 3/).length,
    ],
  },
  {
    'Now n1 leads again, and has acknowledged put x = 4 as entry 16.': (w) => [
      w.leader() === 'n1',
      lastEntry(step(w, 'response')) === '16: put x = 4',
      w.all('c1 invoke ok', /^put x = 4/).length,
    ],
    'This time, the power fails before it commits the batch.': (w) =>
      w.all('write', /db$/, w.at, w.next('n1 crash')).length === 0,
    'The backend has x = 2, and its consistent index is still 14.': (w) => [
      lastOfX(step(w, 'openBackend')) === '2',
      step(w, 'openBackend').state.database.consistentIndex === 14,
    ],
    'The acknowledged put is missing from it.': (w) =>
      !stored(step(w, 'openBackend')).join().includes('x = 4'),
  },
  {
    'The WAL was synced before the response, so it restores the log up to entry 16.': (w) => [
      lastRecord(step(w, 'response', w.last('responseSend'))) === '16: put x = 4, durable',
      lastEntry(step(w, 'readWal')) === '16: put x = 4',
    ],
    'It skips the entries up to 14, which would otherwise take effect twice.': (w) => [
      step(w, 'skip').state.memory?.applied === 14,
      step(w, 'skip').state.memory?.revision === step(w, 'openBackend').state.memory?.revision,
    ],
    'As soon as it leads again, it applies entry 16, and x = 4 is back.': (w) => [
      w.ms(w.next('role leader'), w.shown) < 10,
      step(w, 'store').state.memory?.batch.at(-1)?.value === '4',
      w.after('c1 return ok', /^get x.*4/),
    ],
  },
  {
    'A member syncs the WAL before it responds, and lets the backend lag behind.': general,
    'After a crash, the consistent index tells it which entries to apply again.': general,
  },
];

export const mvcc: StatementChecks[] = [
  {
    'You are looking inside the leader, {}, which stores x = cat and y = ant.': (w, name) => [
      w.leader() === name,
      stored(step(w, 'request')).join() === '2: x = cat,3: y = ant',
    ],
    'Each request that changes keys gets the next number of one counter, its *revision*.': general,
    'The *key index* lists the revisions of each key.': (w) =>
      step(w, 'store')
        .state.memory?.keys.map(({ key, revisions }) => `${key}${revisions.length}`)
        .join() === 'x2,y1',
    'Now c1 sends put x = dog.': (w) => requested(w, 'put x = dog'),
    'The backend now has x = cat at revision 2, and x = dog at revision 4.': (w) =>
      stored(step(w, 'metaSynced')).join() === '2: x = cat,3: y = ant,4: x = dog',
    'Keeping old versions like this is called multi-version concurrency control, or *MVCC*.': general,
  },
  {
    'A client can also read a key as it was at an earlier revision.': general,
    'Now c1 asks for x as it was at revision 2.': (w) => requested(w, 'get x @2'),
    'First it confirms with ReadIndex that it still leads.': (w) => [
      w.during(`${w.leader()} deliver MsgHeartbeatResp`),
      step(w, 'readIndex').atNs < step(w, 'readConfirmed').atNs,
    ],
    'The key index then leads from x to revision 2, and the B+tree holds that record: x = cat.': (w) => {
      const { change, state } = step(w, 'lookup');
      return [
        change.kind === 'lookup' && change.revision === 2 && change.page === state.database.leaves[0]?.id,
        state.memory?.requests.at(-1)?.result?.text === 'cat',
      ];
    },
  },
  {
    'The backend holds three records.': (w) => stored(step(w, 'request')).length === 3,
    'Now c1 deletes y.': (w) => requested(w, 'delete y'),
    'A delete adds a *tombstone*, drawn as †, which says that y ends at revision 5.': (w) =>
      stored(step(w, 'metaSynced'))[3] === '5: y = null',
    'The record y = ant is still there, so a delete frees no space.': (w) => [
      stored(step(w, 'metaSynced')).includes('3: y = ant'),
      fileKb(step(w, 'metaSynced')) >= fileKb(step(w, 'request')),
    ],
  },
  {
    'After 12 more puts of x, each padded to 700 bytes, the file has grown to {} KB.': (w, kb) => [
      // A record also has the entry's header and the key.
      ...step(w, 'walWrite')
        .state.wal.records.filter(({ entry }) => entry?.label.startsWith('put') === true)
        .map(({ bytes }) => bytes > 700 && bytes < 800),
      w.all('invoke', /^put x/, w.last('invoke', /^delete/), w.at).length === 12,
      fileKb(step(w, 'request')) === Number(kb),
    ],
    'A *compaction* discards the history before a given revision.': general,
    'Now c1 compacts at the newest one, 17.': (w) => [
      requested(w, 'compact 17'),
      step(w, 'request').state.memory?.revision === 17,
    ],
    'Only the newest record of x is left, and y is gone with its tombstone.': (w) =>
      stored(step(w, 'metaSynced', w.shown)).join() === '17: x = yak',
    'The file still has {} KB.': (w, kb) => fileKb(step(w, 'metaSynced', w.shown)) === Number(kb),
    'But 8 of its 11 pages are now free, and later writes can reuse them.': (w) => {
      const { freeCount, pageCount } = step(w, 'metaSynced', w.shown).state.database;
      return [freeCount === 8, pageCount === 11];
    },
  },
  {
    'Once more, c1 asks for x as it was at revision 2.': (w) => requested(w, 'get x @2'),
    'It gets the error “required revision has been compacted”.': (w) =>
      step(w, 'response').state.memory?.requests.at(-1)?.result?.text ===
      'required revision has been compacted',
    'A member never substitutes another revision for the requested one.': general,
  },
  {
    'Finally, c1 asks the leader for a *defragmentation*, which rewrites the backend’s file.': (w) => [
      requested(w, 'defragment'),
      w.laneName(w.at) === w.leader(),
    ],
    'The new file has the same record and no free page, so it takes only {} KB.': (w, kb) => [
      stored(step(w, 'defragRename')).join() === '17: x = yak',
      step(w, 'defragRename').state.database.freeCount === 0,
      fileKb(step(w, 'defragRename')) === Number(kb),
    ],
    'The request does not go through the Raft log, so the followers’ files stay as large as they were.': (
      w,
    ) => [
      w.all('append', undefined, w.at, w.next('responseSend')).length === 0,
      ...w.inRole('follower').map((name) => w.after(`${name} rename`) + w.after(`${name} truncate`) === 0),
    ],
    'A member serves no reads or writes while it defragments, so operators do it one member at a time.':
      general,
  },
  {
    'Every put adds a record, and so does every delete of an existing key.': general,
    'Compaction turns old records into free pages, and only defragmentation makes the file smaller.': general,
  },
];
