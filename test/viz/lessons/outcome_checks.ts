/**
 * The checks of the steps' outcomes, which the stage shows as its headline at an answer. A lesson has one
 * entry for each step with an outcome, in the form that statement_checks.ts describes.
 */
import type { RunQuery } from './run_query.ts';
import type { StatementChecks } from './statement_checks.ts';

const [put, get] = [/^put /, /^get /];
const logged = (w: RunQuery, pattern: RegExp): boolean => w.is(w.shown, 'note', pattern);
const hold = (value: number, machines: number) => (w: RunQuery) =>
  w.holding(value, w.shown).length === machines;
const isCommitted = (w: RunQuery): boolean =>
  w.state(w.leader(), w.shown).commit === w.top(w.leader(), w.shown).index;
const withEntry = (w: RunQuery, index: string, term: number): string[] =>
  w.having({ index: Number(index), term }, w.shown);
const votersOfLeader = (w: RunQuery): number | undefined => w.view(w.leader(), w.shown).voters;
const fieldOf = (w: RunQuery, event: number, field: string): number =>
  Number(new RegExp(`"${field}":(\\d+)`).exec(w.text(event))?.[1]);

export const outcomeChecks: Readonly<Record<string, readonly StatementChecks[]>> = {
  agree: [
    { 'All three machines have x = 1': hold(1, 3) },
    { '{} still has x = 1': (w, it) => w.holding(1, w.shown).join() === it },
  ],
  'one-dies': [{ 'Two machines have x = 2': hold(2, 2) }, { 'All three machines have x = 2': hold(2, 3) }],
  majority: [{ 'All five machines have x = 3': hold(3, 5) }],
  log: [
    { 'All three logs have one order': (w) => w.having(w.top(w.leader(), w.shown), w.shown).length === 3 },
    { 'x = 3 is not committed': (w) => !isCommitted(w) },
    { 'x = 3 is committed': isCommitted },
  ],
  election: [
    { '{} asks for votes': (w, it) => w.is(w.shown, `${it} send MsgVote`) },
    {
      '{} wins with two votes': (w, it) => [
        w.leader(w.shown) === it,
        w.view(it, w.shown).votes?.granted === 2,
      ],
    },
    { '{} times out': (w, it) => w.is(w.shown, `${it} role candidate`) },
    { '{} follows the new leader': (w, it) => w.is(w.shown, `${it} role follower leader=${w.leader()}`) },
  ],
  'split-vote': [
    {
      'Three candidates in one term': (w) => w.during(`role candidate term=${w.arg(w.shown, 'term')}`) === 3,
    },
    { 'No candidate wins this term': (w) => !w.after(`role leader term=${w.arg(w.shown, 'term')}`) },
    {
      '{} wins the next term': (w, it) =>
        w.is(w.shown, `${it} role leader term=${w.arg(w.last('role follower'), 'term') + 1}`),
    },
  ],
  prevote: [
    { '{} has reached term {}': (w, it, term) => w.term(it, w.shown) === Number(term) },
    { '{} is still in the same term': (w, it) => [w.cutOff() === it, w.term(it, w.shown) === w.term(it)] },
    { '{} steps down': (w, it) => [w.leader() === it, w.role(it, w.shown) === 'follower'] },
    { 'The leader stays in place': (w) => w.leader(w.shown) === w.leader() },
  ],
  replication: [
    { 'The leader sends while it syncs': (w) => w.ms(w.shown, w.next(`${w.leader()} syncDone`, /wal/)) > 0 },
    { 'The entry is committed': isCommitted },
    { '{} learns of the commit': (w, it) => w.during(`${it} commit`) },
    { 'Two of three are enough': (w) => [isCommitted(w), w.is(w.shown, 'return ok', put)] },
    { '{} has caught up': (w, it) => w.top(it, w.shown).index >= w.state(w.leader(), w.shown).commit },
  ],
  snapshot: [
    {
      'Entries up to {} are discarded': (w, last) =>
        w.view(w.leader(), w.shown).log?.compactedIndex === Number(last),
    },
    { '{} sends a snapshot': (w, it) => w.is(w.shown, `${it} send MsgSnap`) },
    { '{} jumps to entry {}': (w, it, index) => w.is(w.shown, `${it} snapshotInstalled index=${index}`) },
    { '{} continues with entry {}': (w, it, index) => w.is(w.shown, `${it} apply index=${index}`) },
  ],
  membership: [
    { 'The quorum is still two of three': (w) => votersOfLeader(w) === 3 },
    { 'The quorum becomes three of four': (w) => votersOfLeader(w) === 4 },
    { '{} is the new leader': (w, it) => w.is(w.shown, `${it} role leader`) },
  ],
  'read-index': [
    {
      '{} reads a stale value': (w, it) => [
        w.is(w.shown, `${it} return ok`, get),
        w.arg(w.shown, 'revision') < w.arg(w.last('return ok', put, w.shown), 'revision'),
      ],
    },
    {
      'The read missed an earlier write': (w) =>
        w.arg(w.shown, 'revision') < w.arg(w.last('return ok', put), 'revision'),
    },
    { 'A majority confirms the leader': (w) => w.during(`${w.leader()} deliver MsgHeartbeatResp`) },
    { '{} gets no value': (w, it) => w.is(w.shown, `${it} return`, /^get .*no response/) },
  ],
  watch: [
    { 'c2 is at revision {}': (w, revision) => w.is(w.shown, `c2 watched revision=${revision}`) },
    { 'c2 reconnects right away': (w) => w.ms() < 100 },
    { 'c2 gives up after 11 s of silence': (w) => Math.round(w.ms() / 100) === 110 },
    { 'c2 catches up to revision {}': (w, revision) => w.is(w.shown, `c2 watched revision=${revision}`) },
  ],
  lease: [
    { 'c1 keeps renewing its lease': (w) => w.during('c1 return ok', /^renew/) === 2 },
    {
      'The lease and its key are gone': (w) => {
        const { leases = [], data } = w.view(w.leader(), w.shown);
        return [leases.length === 0, data?.values['lock'] === undefined];
      },
    },
    {
      'c2 holds the lock, with a lease': (w) => {
        const { leases, data } = w.view(w.leader(), w.shown);
        return [leases?.[0]?.keys.join() === 'lock', data?.values['lock'] === 'c2'];
      },
    },
  ],
  'v2-watch': [
    {
      'Change {} is discarded': (w, index) =>
        w.members.map((name) => (w.view(name, w.shown).history?.first ?? 0) > Number(index)),
    },
    { 'c6 gets an error': (w) => logged(w, /^c6 .*"refused":401/) },
    {
      'c6 skips changes {} to {}': (w, first, last) => [
        fieldOf(w, w.at, 'waitIndex') === Number(first),
        fieldOf(w, w.shown, 'waitIndex') === Number(last) + 1,
      ],
    },
    { 'c2 has every change': (w) => w.arg(w.shown, 'revision') === w.state(w.leader(), w.shown).revision },
  ],
  quota: [
    { 'The database is full': (w) => w.is(w.shown, 'return', /space exceeded/) },
    { 'The read succeeds': (w) => w.is(w.shown, 'return ok') },
    {
      'The files are small again': (w) =>
        w.members.map((name) => (w.view(name, w.shown).quota?.sizeBytes ?? Infinity) < 40_000),
    },
    { 'Puts succeed again': (w) => w.is(w.shown, 'return ok', put) },
  ],
  wal: [
    { 'Entry 11 is in the page cache': (w) => w.is(w.shown, 'write', /\.wal$/) },
    { 'c1 has its response': (w) => w.is(w.shown, 'responseSend to=c1') },
    { 'A new tree replaces the old one': (w) => w.during('syncDone', /db$/) === 2 },
    { 'The torn record is cut off': (w) => w.during('truncate', /\.wal$/) },
    { 'The backend lacks z': (w) => w.all('write', /db$/, w.at, w.next('crash')).length === 0 },
    { 'The WAL brings z back': (w) => w.is(w.shown, 'apply index=13') },
  ],
  fsync: [
    { 'An unsynced entry is acknowledged': (w) => !w.during(`${w.laneName(w.shown)} syncDone`) },
    {
      'Acknowledged entries are lost': (w) =>
        w.arg(w.shown, 'entries') < w.arg(w.last(`${w.laneName(w.at)} send MsgAppResp reject=0`), 'index'),
    },
    { 'The heartbeat makes {} panic': (w, it) => w.is(w.shown, `${it} failed`, /panic/) },
    {
      'No acknowledged entry is lost': (w) =>
        w.arg(w.shown, 'entries') >= w.arg(w.last(`${w.laneName(w.at)} send MsgAppResp reject=0`), 'index'),
    },
  ],
  mvcc: [
    { 'The old value stays': (w) => w.after('c1 return ok', /^get x.*cat/) },
    { 'At revision 2, x is cat': (w) => w.is(w.next('c1 return'), 'return ok', /cat/) },
    { 'A delete adds a record': (w) => w.during(`${w.leader()} apply revision=5`) },
    { 'Old revisions go, the size stays': (w) => !w.during('truncate') },
    { 'Revision 2 cannot be read': (w) => w.is(w.next('c1 return'), 'return', /compacted/) },
    { 'The file shrinks': (w) => w.is(w.shown, `${w.leader()} rename`) },
  ],
  isolation: [
    { 'Both keys change in one revision': (w) => w.during('apply revision=3') === 1 },
    { 'c1 still sees b = 40': (w) => w.is(w.next('c1 return'), 'return ok', /^get b at revision 2/) },
    { 'The condition stops the write': (w) => w.state('n1', w.shown).revision === 3 },
    { 'The reader’s revision is gone': (w) => w.is(w.next('c1 return'), 'return', /compacted/) },
  ],
  'log-conflict': [
    {
      'The logs differ from entry {}': (w, index) =>
        w.having({ index: Number(index), term: 2 }, w.shown).length === 1,
    },
    { '{} refuses its vote': (w, it) => w.is(w.shown, `${it} send MsgVoteResp reject=1`) },
    { '{} rejects the append': (w, it) => w.is(w.shown, `${it} send MsgAppResp reject=1`) },
    { '{} has the leader’s entries': (w, it) => w.having(w.top(w.leader()), w.shown).includes(it) },
  ],
  'figure-8': [
    { 'Entry {} is on only two members': (w, index) => withEntry(w, index, 2).length === 2 },
    {
      '{} has a different entry {}': (w, it, index) => [
        withEntry(w, index, w.term(it)).join() === it,
        withEntry(w, index, 2).length === 2,
      ],
    },
    { '{} commits entry {} too early': (w, it, index) => w.is(w.shown, `${it} commit index=${index}`) },
    {
      'Committed entry {} is overwritten': (w, index) => [
        w.before(`commit index=${index}`),
        withEntry(w, index, w.top(w.leader(), w.at - 1).term).length === 3,
      ],
    },
    {
      'Entry {} is safely committed': (w, index) => [
        w.arg(w.shown, 'index') > Number(index),
        withEntry(w, index, 2).length >= 3,
        w.run.info.verdict.passed,
      ],
    },
  ],
  redis: [
    { 'etcd does not acknowledge x': (w) => logged(w, /^c1 stored .*false/) },
    { 'Redis acknowledges x': (w) => logged(w, /^c1 stored .*true/) },
    { 'The acknowledged write is lost': (w) => w.holding(1, w.shown).length === 0 },
  ],
  zookeeper: [
    { 'c2 does not find x': (w) => logged(w, /^c2 found .*false/) },
    { 'c2 waits, and then finds x': (w) => [w.ms() > 100, logged(w, /^c2 found .*true/)] },
    { 'c2 waits, and then finds x': (w) => [w.ms() > 100, w.is(w.shown, 'c2 return ok', /= 1$/)] },
  ],
  multiraft: [
    { '{} leads the new range': (w, it) => w.view(it, w.shown).ranges?.at(-1)?.isLeader === true },
    { 'The transfer is rolled back': (w) => w.is(w.shown, 'return ok', /"ts": 0\b/) },
    { 'c2 sees the whole transfer': (w) => logged(w, /\[90,110\]/) },
  ],
  gossip: [
    { '{} suspects {}': (w, it, other) => w.is(w.shown, `${it} log`, new RegExp(`^${other} is suspect`)) },
    { '{} declares {} dead': (w, it, other) => w.is(w.shown, `${it} log`, new RegExp(`^${other} is dead`)) },
    { '{} is still a member': (w, it) => [w.role(it, w.shown) === 'down', votersOfLeader(w) === 5] },
  ],
};
