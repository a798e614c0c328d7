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
  const plan = { member: () => run.trace.lanes[whole.at] as number };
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

const hasRecord = (at: MemberStep, record: string): boolean =>
  stored(at).some((each) => each.endsWith(record));

/** The response that a lesson step's answer shows. */
const responseOf = (w: RunQuery) => step(w, 'response', w.shown).state.memory?.requests.at(-1)?.result;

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
    'n1 keeps its log in the write-ahead log (*WAL*), and its keys in the *backend*.': (w) => [
      w.members.join() === 'n1',
      w.before('write', /\.wal$/),
      hasRecord(step(w, 'request'), 'a = ant'),
    ],
    'c1 puts x = owl.': (w) => requested(w, 'put x = owl'),
    'Entry 11 goes to the WAL.': (w) => lastRecord(step(w, 'walWrite')).startsWith('11: put x = owl'),
    'So far it is only in the *page cache*, the operating system’s memory.': (w) =>
      lastRecord(step(w, 'walWrite')).endsWith('cached'),
  },
  {
    'n1 calls fsync, which copies the record from the page cache to the disk.': (w) => [
      w.is(w.at, 'n1 syncStart', /\.wal$/),
      lastRecord(step(w, 'walSynced')) === '11: put x = owl, durable',
    ],
    'After the fsync, n1 commits the entry, applies it and responds.': (w) => {
      const kinds = ['walSynced', 'commit', 'store', 'response'] as const;
      const [synced, committed, applied, responded] = kinds.map((kind) => step(w, kind).state.memory);
      return [
        synced?.commit === 10,
        committed?.commit === 11,
        committed?.applied === 10,
        applied?.applied === 11,
        applied?.requests[0]?.result === undefined,
        responded?.requests[0]?.result?.isError === false,
      ];
    },
    'The value waits in the *batch*, the backend’s changes in memory.': (w) => [
      !hasRecord(step(w, 'response'), 'x = owl'),
      step(w, 'response').state.memory?.batch.at(-1)?.value === 'owl',
    ],
  },
  {
    'The backend is a *B+tree* of *pages*.': (w) => step(w, 'response').state.database.leafCount > 1,
    'Soon n1 saves the batch.': (w) => w.ms(w.at, w.next('write', /db$/)) <= 100,
    'The old tree stays intact until one *meta page* switches to the copies.': (w) => {
      const { unsynced, pages } = step(w, 'pagesWrite').state.database;
      return [
        ...unsynced.map(({ id }) => (pages[id]?.kind ?? 'free') === 'free'),
        !hasRecord(step(w, 'metaWrite'), 'x = owl'),
        hasRecord(step(w, 'metaSynced'), 'x = owl'),
      ];
    },
    'The new tree records its last entry, 11, as the *consistent index*.': (w) => [
      step(w, 'metaWrite').state.database.consistentIndex === 10,
      step(w, 'metaSynced').state.database.consistentIndex === 11,
    ],
  },
  {
    'The power fails while n1 writes entry 12.': (w) => [
      w.is(w.at, 'n1 crash tear'),
      lastRecord(step(w, 'walWrite', w.last('requestDeliver'))) === '12: put y = pig, cached',
    ],
    'Some of its sectors on the disk are still zero: the record is *torn*.': (w) =>
      new Set(step(w, 'crash').state.wal.torn?.sectors).size === 2,
    'Its *checksum* (crc) is wrong.': (w) => {
      const { change } = step(w, 'readWal');
      const { stored: kept, computed } =
        (change.kind === 'readWal' ? change.cutOff?.checksums : undefined) ?? {};
      return [kept !== computed, lastEntry(step(w, 'readWal')) === '11: put x = owl'];
    },
    'It is in the last file and has a zeroed sector, so n1 assumes it was never synced.': (w) => [
      w.run.info.verdict.passed,
      w.all('c1 invoke unknown', /^put y = pig/).length,
    ],
    'Other damage, like a flipped bit, stops n1.': general,
  },
  {
    'A new term’s no-op took index 12.': (w) =>
      step(w, 'response').state.memory?.entries.find(({ index }) => index === 12)?.label === 'no-op',
    'n1 has acknowledged put z = yak, entry 13.': (w) => [
      lastEntry(step(w, 'response')) === '13: put z = yak',
      w.all('c1 invoke ok', /^put z = yak/).length,
    ],
    'The power fails before it saves the batch.': (w) =>
      w.all('write', /db$/, w.at, w.next('n1 crash')).length === 0,
    'The acknowledged put is missing.': (w) => !hasRecord(step(w, 'openBackend'), 'z = yak'),
    'The backend’s consistent index is still 11.': (w) =>
      step(w, 'openBackend').state.database.consistentIndex === 11,
  },
  {
    'The WAL was synced before the response, so it still has entry 13.': (w) => [
      lastRecord(step(w, 'response', w.last('responseSend'))) === '13: put z = yak, durable',
      lastEntry(step(w, 'readWal')) === '13: put z = yak',
    ],
    'It skips the entries up to 11, and applies 12.': (w) => [
      w.state('n1', w.next('n1 role leader') - 1).applied === 12,
      step(w, 'skip').state.memory?.applied === 11,
      step(w, 'skip').state.memory?.revision === step(w, 'openBackend').state.memory?.revision,
    ],
    'The commit index 13 was never synced, so entry 13 waits for an election.': (w) => [
      w.arg(w.at, 'commit') === 12,
      w.next('n1 role leader') < w.shown,
    ],
    'It brings z back {} later.': (w, time) => [
      time === w.time(),
      step(w, 'store').state.memory?.batch.at(-1)?.value === 'yak',
      w.after('c1 return ok', /^get z.*yak/),
    ],
  },
  {
    'A member syncs the WAL before it responds, and lets the backend lag behind.': general,
    'After a crash, it cuts off only a torn record, and applies the committed entries after the consistent index.':
      general,
  },
];

export const mvcc: StatementChecks[] = [
  {
    'Each change gets the next number of one counter, its *revision*.': general,
    'The *key index* lists each key’s revisions.': (w) =>
      step(w, 'store')
        .state.memory?.keys.map(({ key, revisions }) => `${key}${revisions.length}`)
        .join() === 'x2,y1',
    'c1 puts x = dog.': (w) => requested(w, 'put x = dog'),
    'cat stays at revision 2, and dog gets revision 4.': (w) =>
      stored(step(w, 'metaSynced')).join() === '2: x = cat,3: y = ant,4: x = dog',
    'This is multi-version concurrency control, or *MVCC*.': general,
  },
  {
    'c1 asks for x as it was at revision 2, written @2.': (w) => requested(w, 'get x @2'),
    'The key index leads from x to revision 2, and the B+tree holds that record: x = cat.': (w) => {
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
    'A delete adds a *tombstone* (†), which ends y at revision 5.': (w) =>
      stored(step(w, 'metaSynced'))[3] === '5: y = null',
    'The record y = ant is still there, so a delete frees no space.': (w) => [
      stored(step(w, 'metaSynced')).includes('3: y = ant'),
      fileKb(step(w, 'metaSynced')) >= fileKb(step(w, 'request')),
    ],
  },
  {
    'After 12 more puts, the file has {} KB.': (w, kb) => [
      // A record also has the entry's header and the key.
      ...step(w, 'walWrite')
        .state.wal.records.filter(({ entry }) => entry?.label.startsWith('put') === true)
        .map(({ bytes }) => bytes > 700 && bytes < 800),
      w.all('invoke', /^put x/, w.last('invoke', /^delete/), w.at).length === 12,
      fileKb(step(w, 'request')) === Number(kb),
    ],
    'c1 requests a *compaction*, which discards the history before revision 17.': (w) => [
      requested(w, 'compact 17'),
      step(w, 'request').state.memory?.revision === 17,
    ],
    'Only the newest x is left.': (w) => stored(step(w, 'metaSynced', w.shown)).join() === '17: x = yak',
    'The file still has {} KB.': (w, kb) => fileKb(step(w, 'metaSynced', w.shown)) === Number(kb),
    'But 8 of its 11 pages are free for later writes.': (w) => {
      const { freeCount, pageCount } = step(w, 'metaSynced', w.shown).state.database;
      return [freeCount === 8, pageCount === 11];
    },
  },
  {
    'Once more, c1 asks for x as it was at revision 2.': (w) => requested(w, 'get x @2'),
    'It gets the error “required revision has been compacted”.': (w) =>
      step(w, 'response').state.memory?.requests.at(-1)?.result?.text ===
      'required revision has been compacted',
    'A member never substitutes another revision.': general,
  },
  {
    'c1 asks the leader for a *defragmentation*, which rewrites the backend’s file.': (w) => [
      requested(w, 'defragment'),
      w.laneName(w.at) === w.leader(),
    ],
    'The new file has no free page, and takes {} KB.': (w, kb) => [
      stored(step(w, 'defragRename')).join() === '17: x = yak',
      step(w, 'defragRename').state.database.freeCount === 0,
      fileKb(step(w, 'defragRename')) === Number(kb),
    ],
    'The followers’ files are unchanged.': (w) => [
      w.all('append', undefined, w.at, w.next('responseSend')).length === 0,
      ...w.inRole('follower').map((name) => w.after(`${name} rename`) + w.after(`${name} truncate`) === 0),
    ],
    'A member serves nothing meanwhile, so operators defragment one at a time.': general,
  },
  {
    'Every put adds a record, and so does every delete of an existing key.': general,
    'Compaction turns old records into free pages, and only defragmentation makes the file smaller.': general,
  },
];

export const isolation: StatementChecks[] = [
  {
    'c1 is adding up two accounts, and has read a = 60 at revision 2.': (w) => [
      w.before('c1 return ok', /^get a at revision 2/),
      step(w, 'response', firstRequest(w)).state.memory?.requests[0]?.result?.text === '60',
    ],
    'c2 moves 30 from a to b, in one indivisible *transaction*.': (w) =>
      w.before('c2 invoke ok', /^txn put a = 30, put b = 70/),
    'Both keys change in revision 3.': (w) =>
      stored(step(w, 'metaSynced')).slice(2).join() === '3: a = 30,3: b = 70',
    'Revision 2 stays as it was.': (w) =>
      stored(step(w, 'metaSynced')).slice(0, 2).join() === '2: a = 60,2: b = 40',
  },
  {
    'c1 now reads b, again at revision 2.': (w) => requested(w, 'get b @2'),
    'It reads 40, so its sum is correct.': (w) => responseOf(w)?.text === '40',
    'The newest b, 70, would count the transfer twice.': (w) =>
      step(w, 'request').state.memory?.revision === 3,
    'Reading everything at one revision gives *snapshot isolation*.': general,
  },
  {
    'c1 adds 1 to the 60 that it read.': (w) => requested(w, 'txn put a = 61'),
    'Its transaction has a condition: a is unchanged since revision 2.': (w) =>
      JSON.stringify(w.run.operations.byId(w.arg(w.at, 'operation'))?.request['compares']) ===
      '[{"target":"mod","result":"equal","key":"a","operand":2}]',
    'The condition is false, so nothing changes.': (w) => [
      responseOf(w)?.isConditionFalse === true,
      responseOf(w)?.revision === 3,
    ],
    'A plain put of 61 would undo half of the transfer: a *lost update*.': general,
    'c1 must read again, and retry.': general,
  },
  {
    'c2 has compacted the history before revision 3.': (w) => w.before('c2 invoke ok', /^compact/),
    'c1 reads b at revision 2 once more.': (w) => requested(w, 'get b @2'),
    'The read fails.': (w) => responseOf(w)?.text === 'required revision has been compacted',
    'etcd does not remember a reader between its requests, so compaction cannot wait for it.': general,
    'c1 must start over at a newer revision.': general,
  },
  {
    'Readers and writers do not block each other.': general,
    'Read at one revision, make a write depend on what you read, and compact only history that no reader needs.':
      general,
  },
];
