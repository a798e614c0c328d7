import { describe, expect, it } from 'vitest';
import { type ErrorName, errors } from '../../../../../core/api/errors.ts';
import { tagged } from '../../../../../core/api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../../../../../core/api/watch.ts';
import { nsPerSecond } from '../../../../../core/limits.ts';
import { checkApi } from '../../../../../sim/services/etcd/checkers/api/check.ts';
import {
  type ApiRequest,
  type ApiResponse,
  ExchangeLog,
  type Route,
} from '../../../../../sim/services/etcd/checkers/api/exchanges.ts';
import { WatchStream } from '../../../../../sim/services/etcd/checkers/api/watch_streams.ts';

const settings = {
  founders: [1n, 2n],
  quotaBytes: 2 ** 31,
  tokenTtlSeconds: 300,
  learnersMax: 1,
  heartbeatMs: 100,
  electionMs: 1000,
  commitMs: 600,
  settleMs: 3000,
  hasSnapshots: false,
  compactsItself: false,
  fastPpm: 0,
  isDamaged: false,
  mayHashDifferently: (() => false) as (revision: number) => boolean,
  mayHaveJoined: false,
  hasHiddenWrites: false,
  hasHadFault: false,
  requestTimeoutMs: 7000,
  rejectsLoad: false,
  compactionBatchLimit: 1000,
  compactionPauseMs: 10,
  automaticCompactions: [] as { revision: number; callNs: number }[],
  tolerates: (() => false) as (issue: string) => boolean,
};
const timing = {
  roundMs: 1000,
  responseMs: 500,
  watchSyncMs: 220,
  watchBatchRevisions: 1000,
  hasFewWatchSlots: false,
  notificationMs: 5000,
};
const header = { cluster_id: 9n, member_id: 1n, revision: 5, raft_term: 2 };

interface Run {
  readonly log: ExchangeLog;
  readonly clock: { nowNs: number };
  readonly settings: typeof settings;
  readonly stream: WatchStream;
  readonly world: {
    disturbedNs: number;
    isLeader: boolean;
    voters: number;
    connected: number;
    isRead: boolean;
    n2DisturbedNs: number;
    reloadedNs: number;
    rolesChangedNs: number;
  };
}
type Step = (run: Run) => unknown;

function violated(steps: readonly Step[]): string[] {
  const clock = { nowNs: 2 * nsPerSecond };
  const world = {
    disturbedNs: 0,
    isLeader: true,
    voters: 5,
    connected: 5,
    isRead: true,
    n2DisturbedNs: 0,
    reloadedNs: 0,
    rolesChangedNs: 0,
  };
  const log = new ExchangeLog(clock, { voters: [1, 2] }, { ...timing });
  log.calm = {
    get hasHadFault() {
      return run.settings.hasHadFault;
    },
    settleNs: nsPerSecond,
    allCalmSinceNs: () => Infinity,
    disturbedNs: (member) => Math.max(world.disturbedNs, member === 2 ? world.n2DisturbedNs : 0),
    reloadedNs: () => world.reloadedNs,
    rolesChangedNs: () => world.rolesChangedNs,
    connectivity: () => ({ ...world }),
  };
  const stream = new WatchStream(log, { member: 1, token: undefined }, () => world.isRead);
  const run: Run = { log, clock, world, settings: { ...settings }, stream };
  for (const step of steps) step(run);
  return checkApi(log, run.settings).violations.map(({ id }) => id);
}

/** One exchange, by default with n1. `result` is an error or the body of the response. */
function call(
  kind: ApiRequest['kind'],
  body: object,
  result: ErrorName | object = {},
  route: Partial<Route> = {},
): Step {
  const own = { ...header, member_id: BigInt(route.member ?? 1) };
  const response =
    typeof result === 'string'
      ? errors[result]
      : 'code' in result
        ? result
        : tagged(kind, { header: own, ...result });
  return ({ log }) =>
    log.complete(
      log.begin({ member: 1, token: undefined, operation: 1, ...route }, tagged(kind, body) as ApiRequest),
      response as ApiResponse,
    );
}

const nothing: Step = () => undefined;
const fault: Step = (run) => {
  run.world.disturbedNs = run.clock.nowNs;
  run.settings.hasHadFault = true;
};
const restart: Step = (run) => {
  fault(run);
  run.world.reloadedNs = run.clock.nowNs;
};
const election: Step = ({ world, clock }) => (world.rolesChangedNs = clock.nowNs);
const wait =
  (seconds: number): Step =>
  ({ clock, log }) => {
    clock.nowNs += seconds * nsPerSecond;
    log.reportOverdue();
  };
const observe =
  (changes: Partial<Run['world']>): Step =>
  ({ world }) =>
    Object.assign(world, changes);
/** A request without a response. */
const ask =
  (kind: ApiRequest['kind'], body: object, route: Partial<Route> = {}): Step =>
  ({ log }) =>
    log.begin({ member: 1, token: undefined, operation: 1, ...route }, tagged(kind, body) as ApiRequest);
const askPut = (route?: Partial<Route>): Step => ask('put', { key: 'a' }, route);
const askRenewal = ask('lease_keep_alive', { ID: 3n });
const tolerate = (issue: string): Step => configure({ tolerates: (each) => each === issue });
const configure =
  (changes: Partial<typeof settings>): Step =>
  (run) =>
    Object.assign(run.settings, changes);
const put = (result?: ErrorName | object, route?: Partial<Route>): Step =>
  call('put', { key: 'a' }, result, route);
const putOp = { kind: 'put', put: { key: 'a' } };
const txn = (...success: object[]) => ({ compare: [], success, failure: [] });
const nested = (...success: object[]) => ({ kind: 'txn', txn: txn(...success) });
const internal = { kind: 'error', code: 13, message: 'oops' };
const n2 = { member: 2 };

const member = (id: number, isLearner = false, port = 2380) => ({
  ID: BigInt(id),
  name: settings.founders.includes(BigInt(id)) ? `n${id}` : '',
  isLearner,
  peerURLs: [`http://n${id}:${port}`],
  clientURLs: [],
});
const members = (...more: object[]) => ({ members: [member(1), member(2), ...more] });
const learner = member(7, true);
const addLearner = call('member_add', learner, { member: learner, ...members(learner) });
const update = (after: object): Step => call('member_update', member(7, true, 1), members(after));
const status = (fields: object, route?: Partial<Route>): Step =>
  call(
    'status',
    {},
    { isLearner: false, errors: [], dbSize: 0, version: '3.5.0', dbSizeQuota: 0, ...fields },
    route,
  );

const noSpace = { alarm: 'NOSPACE', memberID: 1n };
const corrupt = { alarm: 'CORRUPT', memberID: 1n };
const alarm = (action: string, which: object): Step =>
  call('alarm', { action, ...which }, { alarms: [which] });
const alarms = (...listed: object[]): Step => call('alarm', {}, { alarms: listed });

const grant = call('lease_grant', { ID: 3n, TTL: 10 }, { ID: 3n, TTL: 10 });
const attach = (key: string): Step => call('put', { key, lease: 3n });
const leases = (...ids: bigint[]): Step => call('lease_leases', {}, { leases: ids.map((ID) => ({ ID })) });
const ttl = (fields: object): Step =>
  call('lease_time_to_live', { ID: 3n, keys: true }, { ID: 3n, TTL: 9, grantedTTL: 10, keys: [], ...fields });

const user = { token: 't' };
const enableAuth = [
  call('user_add', { name: 'u' }),
  call('user_grant_role', { user: 'u', role: 'r' }),
  call('role_grant_permission', { name: 'r', perm: { permType: 'READWRITE', key: 'a', range_end: '' } }),
  call('auth_enable', {}),
  call('authenticate', { name: 'u' }, user),
];

const send =
  (kind: WatchRequest['kind'], body: object): Step =>
  ({ stream }) =>
    stream.onRequest(tagged(kind, body) as WatchRequest);
const receive =
  (fields: object): Step =>
  ({ stream }) =>
    stream.onResponse({
      header,
      watch_id: 4,
      compact_revision: 0,
      cancel_reason: '',
      events: [],
      ...fields,
    } as unknown as WatchResponse);
const create = (fields: object = {}): Step => send('create', { key: 'a', watch_id: 4, ...fields });
const laterPut = put({ header: { ...header, revision: 6 } });
const tune =
  (changes: Partial<typeof timing>): Step =>
  ({ log }) =>
    Object.assign(log.timing, changes);
const compact = (revision: number, route?: Partial<Route>): Step =>
  ask('compact', { revision, physical: true }, route);
/** Each batch takes 100 ms. The puts, at revision 5, and their tombstones fill 20 batches. */
const manyVersions = [
  configure({ compactionBatchLimit: 10, compactionPauseMs: 80 }),
  ...Array.from({ length: 99 }, () => put()),
];
const deleteKey = call('delete_range', { key: 'a' }, { header: { ...header, revision: 6 }, deleted: 1 });
const created = receive({ created: true });
const rejected = receive({ created: true, canceled: true, watch_id: -1, cancel_reason: 'no' });

/** A pair is a step of the valid history, and the step that replaces it in the invalid one. */
const cases: Record<string, Record<string, readonly (Step | readonly [Step, Step])[]>> = {
  'api/membership': {
    'a new id is taken only after a member with that host': [
      [ask('member_add', { peerURLs: ['http://x:1'] }), nothing],
      call('member_add', { peerURLs: ['http://x:2'] }, 'memberExists'),
    ],
    'an update keeps a learner': [addLearner, [update(member(7, true, 1)), update(member(7, false, 1))]],
    'a member that has not started has no name': [
      addLearner,
      [update(member(7, true, 1)), update({ ...member(7, true, 1), name: 'n7' })],
    ],
    'an update changes the URLs': [addLearner, [update(member(7, true, 1)), update(learner)]],
    'a member lags only until it applies a later request': [
      addLearner,
      [nothing, put({}, n2)],
      call('member_list', {}, members(), n2),
    ],
    'a linearizable list does not lag': [
      addLearner,
      [call('member_list', {}, members(), n2), call('member_list', { linearizable: true }, members(), n2)],
    ],
    'only a change of unknown outcome may happen': [
      fault,
      [call('member_add', learner, 'timeout'), call('member_add', learner, 'unhealthy')],
      call('member_list', {}, members(learner)),
    ],
    'a change that was seen stays': [
      fault,
      call('member_add', learner, 'timeout'),
      [nothing, call('member_list', {}, members(learner))],
      call('member_list', {}, members()),
    ],
    'a learner serves no write': [
      addLearner,
      status({ isLearner: true }, { member: 7 }),
      [put('notSupportedForLearner', { member: 7 }), put({}, { member: 7 })],
    ],
    'a new learner says that it is one': [
      addLearner,
      [status({ isLearner: true }, { member: 7 }), status({}, { member: 7 })],
    ],
    'only a learner that has run is promoted': [
      addLearner,
      [configure({ mayHaveJoined: true }), nothing],
      call('member_promote', learner, members(member(7))),
    ],
    'only a new leader may not know a learner yet': [
      fault,
      addLearner,
      [election, nothing],
      call('member_promote', learner, 'memberNotFound'),
    ],
    'a learner cannot lead': [
      addLearner,
      [call('move_leader', { targetID: 2n }), call('move_leader', { targetID: 7n })],
    ],
    'one learner is not too many': [
      [addLearner, nothing],
      call('member_add', member(8, true), 'tooManyLearners'),
    ],
    '--max-learners allows a second learner': [
      [configure({ learnersMax: 1 }), configure({ learnersMax: 2 })],
      addLearner,
      call('member_add', member(8, true), 'tooManyLearners'),
    ],
    'a free URL is not taken': [
      [call('member_add', member(2), 'peerUrlExists'), call('member_add', member(8), 'peerUrlExists')],
    ],
  },
  'api/alarms': {
    'an alarm stays': [alarm('ACTIVATE', noSpace), fault, [alarms(noSpace), alarms()]],
    'the status has the alarms': [
      alarm('ACTIVATE', noSpace),
      [status({ errors: ['alarm:NOSPACE'] }), status({})],
    ],
    'NOSPACE blocks puts': [alarm('ACTIVATE', noSpace), [alarm('DEACTIVATE', noSpace), nothing], put({}, n2)],
    'NOSPACE blocks nested puts': [
      [nothing, alarm('ACTIVATE', noSpace)],
      call('txn', txn(nested(putOp)), { succeeded: true, responses: [] }),
    ],
    'a member that lags may miss the alarm only in a known issue': [
      [tolerate('lateAlarm'), nothing],
      alarm('ACTIVATE', noSpace),
      call('txn', txn(nested(putOp)), { succeeded: true, responses: [] }, n2),
    ],
    'NOSPACE allows deletes': [
      alarm('ACTIVATE', noSpace),
      [put('noSpace'), call('delete_range', { key: 'a' }, 'noSpace')],
    ],
    'CORRUPT blocks deletes': [[alarm('ACTIVATE', noSpace), alarm('ACTIVATE', corrupt)], deleteKey],
    'NOSPACE needs a small quota': [[configure({ quotaBytes: 9000 }), fault], alarms(noSpace)],
    'CORRUPT needs a damaged disk': [[configure({ isDamaged: true }), fault], alarms(corrupt)],
    'a full database takes no put': [
      configure({ quotaBytes: 9000 }),
      [status({ dbSize: 100 }), status({ dbSize: 9000 })],
      put(),
    ],
    'committed values fill the database': [
      configure({ quotaBytes: 9000 }),
      call('put', { key: 'a', value: 'x'.repeat(8000) }),
      [wait(0.5), wait(1)],
      call('put', { key: 'b', value: 'x'.repeat(2000) }),
    ],
    'a database that is still small was never full': [
      configure({ quotaBytes: 200_000 }),
      alarms(noSpace),
      status({ dbSize: 20_000, errors: ['alarm:NOSPACE'] }),
      [nothing, status({ dbSize: 20_000 }, n2)],
    ],
    'a rejection raises the alarm': [
      configure({ quotaBytes: 9000 }),
      put('noSpace'),
      [fault, nothing],
      alarms(),
    ],
  },
  'api/lease-listings': {
    'a lease is listed until it expires': [grant, [wait(10), wait(9)], leases()],
    'a lease without keys expires': [grant, [wait(12), wait(14)], leases(3n)],
    'an alarm before a grant does not keep the lease': [
      alarm('ACTIVATE', corrupt),
      alarm('DEACTIVATE', corrupt),
      wait(1),
      grant,
      wait(9),
      [alarm('ACTIVATE', corrupt), nothing],
      wait(5),
      leases(3n),
    ],
    'a new leader spreads the expiries of many leases': [
      [
        (run) =>
          Array.from({ length: 1500 }, (_, at) => ({ ID: BigInt(at + 10), TTL: 10 })).map((lease) =>
            call('lease_grant', lease, lease)(run),
          ),
        nothing,
      ],
      grant,
      fault,
      ttl({ TTL: 13 }),
    ],
    'a listed lease was granted': [[configure({ hasHiddenWrites: true }), fault], leases(3n)],
    'a revoked lease is not listed': [grant, [nothing, call('lease_revoke', { ID: 3n })], leases(3n)],
    'an expired lease does not return': [grant, wait(10), put(), [nothing, leases()], leases(3n)],
    'an attached key is listed': [grant, attach('a'), [ttl({ keys: ['a'] }), ttl({})]],
    'a detached key is not listed': [grant, attach('a'), [nothing, put()], ttl({ keys: ['a'] })],
    'the time to live falls under one leader': [grant, wait(5), [fault, nothing], ttl({})],
    'a dropped membership change restarts a lease': [
      grant,
      wait(5),
      [ask('member_add', learner), addLearner],
      ttl({}),
    ],
    'a renewal restores the time to live': [
      grant,
      wait(7),
      [nothing, call('lease_keep_alive', { ID: 3n }, { ID: 3n, TTL: 10 })],
      ttl({ TTL: 2 }),
    ],
    'the time to live is bounded': [grant, fault, [ttl({ TTL: 11 }), ttl({ TTL: 20 })]],
    'the time to live falls no faster than time passes': [grant, [wait(7), nothing], ttl({ TTL: 2 })],
    'a short TTL is raised': [
      [
        call('lease_grant', { TTL: 1 }, { ID: 3n, TTL: 2 }),
        call('lease_grant', { TTL: 1 }, { ID: 3n, TTL: 1 }),
      ],
    ],
    'a present key is found': [
      [nothing, put()],
      call('put', { key: 'a', ignore_value: true }, 'keyNotFound'),
    ],
  },
  'api/permissions': {
    'maintenance needs root': [
      ...enableAuth,
      [call('user_grant_role', { user: 'u', role: 'root' }), nothing],
      call('defragment', {}, {}, user),
    ],
    'an untranslated error has the same condition': [
      [call('auth_enable', {}), nothing],
      call('hash', {}, { ...internal, message: 'auth: user name is empty' }),
    ],
    'the simulator needs a user too': [...enableAuth, [status({}, user), status({}, { operation: 0 })]],
    'a watch needs its range': [
      ...enableAuth,
      [call('watch', { key: 'a' }, {}, user), call('watch', { key: 'a', range_end: 'c' }, {}, user)],
    ],
    'a revocation needs the keys': [
      grant,
      [attach('a'), attach('b')],
      ...enableAuth,
      call('lease_revoke', { ID: 3n }, {}, user),
    ],
    'a denial needs a reason': [
      ...enableAuth,
      [call('role_delete', { role: 'r' }), nothing],
      put('permissionDenied', user),
    ],
    'a new password ends a token': [
      ...enableAuth,
      [nothing, call('user_change_password', { name: 'u' })],
      status({}, user),
    ],
    'only a restart or a snapshot loses a token': [
      ...enableAuth,
      [restart, fault],
      put('invalidAuthToken', user),
    ],
    'an unused token expires': [...enableAuth, wait(200), [put({}, user), nothing], wait(200), put({}, user)],
    'a token lasts if the restart was just before its sign-in': [
      restart,
      wait(0.001),
      ...enableAuth,
      [restart, nothing],
      put('invalidAuthToken', user),
    ],
    'every member accepts a new token, except in a known issue': [
      [tolerate('earlyToken'), nothing],
      ...enableAuth,
      put('invalidAuthToken', { ...user, ...n2 }),
    ],
    'an old revision needs a change that the member had not applied': [
      ...enableAuth,
      [call('role_add', { name: 'x' }, {}, n2), call('role_add', { name: 'x' })],
      put('authOldRevision', user),
    ],
    'every role is listed, except in a known issue': [
      [tolerate('unlistedRole'), nothing],
      call('role_add', { name: '\xff' }),
      call('role_list', {}, { roles: [] }, { operation: 0 }),
    ],
    'a member has a token once it has caught up': [
      tolerate('earlyToken'),
      ...enableAuth,
      [nothing, put({}, { ...user, ...n2 })],
      put('invalidAuthToken', { ...user, ...n2 }),
    ],
    'the final listing has every user': [
      [nothing, call('user_add', { name: 'u' })],
      call('user_list', {}, { users: [] }, { operation: 0 }),
    ],
  },
  'watch/cancellation': {
    'a watch gets its id': [[create(), create({ watch_id: 5 })], created],
    'an id is unique': [create(), created, create(), [rejected, created]],
    'a rejection needs a reason': [[create({ range_end: 'a' }), create()], rejected],
    'a cancellation needs a request': [
      create(),
      created,
      [send('cancel', { watch_id: 4 }), nothing],
      receive({ canceled: true }),
    ],
    'a cancellation is confirmed': [
      create(),
      created,
      send('cancel', { watch_id: 4 }),
      create({ watch_id: 5 }),
      [receive({ canceled: true }), nothing],
      receive({ created: true, watch_id: 5 }),
    ],
    'previous values are optional': [
      [create({ prev_kv: true }), create()],
      created,
      receive({ events: [{ kv: { mod_revision: 6 }, prev_kv: {} }] }),
    ],
    'progress is optional': [[create({ progress_notify: true }), create()], created, receive({})],
  },
  'etcd/accurate-status': {
    'a status has the quota': [
      [2 ** 31, 0].map((dbSizeQuota) => status({ version: '3.6.6', dbSizeQuota })) as [Step, Step],
    ],
    'an old release may omit the quota': [
      [0, 5].map((dbSizeQuota) => status({ version: '3.6.5', dbSizeQuota })) as [Step, Step],
    ],
    "a status has at least its header's term": [[status({ raftTerm: 3 }), status({ raftTerm: 1 })]],
    'a hash names its revision': [
      [4, 5].map((hash_revision) => call('hash_kv', { revision: 4 }, { hash_revision })) as [Step, Step],
    ],
    ...Object.fromEntries(
      Object.entries({ cluster_id: 8n, member_id: 2n, raft_term: 1, revision: 4 }).map(([field, value]) => [
        `a header has the right ${field}`,
        [put(), [status({}), status({ header: { ...header, [field]: value } })]],
      ]),
    ),
  },
  'etcd/justified-rejections': {
    'a request is too large only near the limit': [
      [1_570_000, 100_000].map((bytes) =>
        call('put', { key: 'a', value: 'v'.repeat(bytes) }, 'requestTooLarge'),
      ) as [Step, Step],
    ],
    'a response is too large only with much data': [
      [configure({ hasHiddenWrites: true }), put()],
      call('range', { key: 'a' }, 'responseTooLarge'),
    ],
    'only an empty alarm is not given': [
      [{}, noSpace].map((which) => call('alarm', { action: 'ACTIVATE', ...which }, 'alarmNotGiven')) as [
        Step,
        Step,
      ],
    ],
    'a hash is compacted only after a compaction': [
      [call('compact', { revision: 4 }), call('compact', { revision: 2 })],
      call('hash_kv', { revision: 3 }, 'compacted'),
    ],
    'a hash of a past revision is not in the future': [
      put(),
      put(),
      [6, 5].map((revision) => call('hash_kv', { revision }, 'futureRevision')) as [Step, Step],
    ],
    'a transfer times out only after a while': [
      [fault, nothing],
      call('move_leader', { targetID: 2n }, 'timeoutLeaderTransfer'),
    ],
    "a caller's user is missing only after a deletion": [
      [call('user_delete', { name: 'u' }), nothing],
      call('defragment', {}, 'userNotFound', { token: 't' }),
    ],
    'an invalid request fails': [[call('put', { key: '' }, 'emptyKey'), call('put', { key: '' })]],
    'a valid request is not invalid': [fault, [put(), put('emptyKey')]],
    'an outage needs a fault': [put(), [fault, nothing], put('noLeader')],
    'only invalid text cannot be decoded': [
      [call('role_add', { name: '\xff' }, internal), call('role_add', { name: 'r' }, internal)],
    ],
    'an unknown error needs a fault': [[fault, nothing], put(internal)],
    'calm returns after a fault': [fault, [wait(0.9), wait(1.1)], put(internal)],
    'an idle connection may be broken long after a fault': [
      [fault, nothing],
      wait(10),
      put({ ...internal, code: 14 }),
    ],
    'a timeout takes its time': [[put('timeout', { deadlineNs: 2 * nsPerSecond }), put('timeout')]],
    'overload needs a low limit': [[configure({ rejectsLoad: true }), nothing], put('tooManyRequests')],
    'a leader drops proposals only during a transfer': [
      ask('move_leader', { targetID: 2n }),
      [wait(1), wait(4)],
      put('proposalDropped'),
    ],
    'a leader knows that it leads': [
      [observe({ isLeader: false }), nothing],
      call('move_leader', { targetID: 2n }, 'notLeader'),
    ],
    'four of five voters can add a member': [
      [observe({ connected: 3 }), observe({ connected: 4 })],
      call('member_add', learner, 'unhealthy'),
    ],
    'four of five voters can remove a member': [
      [observe({ connected: 3 }), observe({ connected: 4 })],
      call('member_remove', { ID: 2n }, 'memberNotEnoughStarted'),
    ],
    'a nested txn cannot write a key again, except in a known issue': [
      [tolerate('missedDuplicate'), nothing],
      call('txn', txn(putOp, nested(putOp)), { succeeded: true, responses: [] }),
    ],
  },
  'api/responsiveness': {
    'a request gets a response': [askPut(), [wait(0.4), wait(0.6)]],
    'a fault can lose a request': [askPut(), wait(0.1), [fault, nothing], wait(1)],
    'calm returns after a fault': [fault, [wait(0.9), wait(1.1)], askPut(), wait(1)],
    'without a fault, a member that is settling keeps a request': [
      observe({ disturbedNs: 1.9 * nsPerSecond }),
      [configure({ hasHadFault: true }), nothing],
      askPut(),
      wait(1),
    ],
    'only a fault can break an idle stream': [
      create(),
      created,
      [fault, observe({ disturbedNs: 2 * nsPerSecond })],
      wait(2),
      laterPut,
      wait(1),
    ],
    'a caller can give up early': [[askPut({ deadlineNs: 2.3 * nsPerSecond }), askPut()], wait(1)],
    'requests queue': [
      [(run) => Array.from({ length: 10 }, () => ask('member_remove', { ID: 9n })(run)), nothing],
      askPut(),
      wait(0.6),
    ],
    'only a concurrent membership change is dropped': [
      addLearner,
      [wait(0.1), wait(2)],
      ask('member_promote', learner),
      wait(1),
    ],
    'a backlog delays the requests before it': [
      askPut(),
      ({ log }) => log.onBacklog(50),
      [wait(1.4), wait(1.6)],
    ],
    'a backlog delays the requests after it': [
      ({ log }) => log.onBacklog(50),
      askPut(),
      [wait(1.4), wait(1.6)],
    ],
    'a compaction takes the time of its batches': [
      ...manyVersions,
      compact(5),
      wait(1),
      [wait(1.6), wait(1.8)],
    ],
    'a compaction leaves the later revisions alone': [...manyVersions, [compact(5), compact(4)], wait(1)],
    'only a physical compaction waits': [
      ...manyVersions,
      [compact(5), ask('compact', { revision: 5 })],
      wait(1),
    ],
    'a compaction waits for the one before': [
      ...manyVersions,
      call('compact', { revision: 5 }),
      [nothing, wait(3)],
      compact(6),
      wait(2),
    ],
    'a compaction waits for an automatic one': [
      ...manyVersions,
      [configure({ automaticCompactions: [{ revision: 5, callNs: 0 }] }), nothing],
      compact(4),
      wait(2),
    ],
    'a fault can make a member repeat a compaction': [
      ...manyVersions,
      call('compact', { revision: 5 }),
      wait(3),
      [fault, nothing],
      wait(1.1),
      compact(6),
      wait(2),
    ],
    'a fault can interrupt a long compaction': [
      ...manyVersions,
      compact(5),
      wait(1),
      [fault, nothing],
      wait(5),
    ],
    'a caller can give up during a long compaction': [
      ...manyVersions,
      [compact(5, { deadlineNs: 4 * nsPerSecond }), compact(5, { deadlineNs: 5 * nsPerSecond })],
      wait(1),
      wait(5),
    ],
    'a renewal can wait during a CORRUPT alarm': [
      [alarm('ACTIVATE', corrupt), alarm('ACTIVATE', noSpace)],
      askRenewal,
      wait(20),
    ],
    'a renewal waits for one retry after the alarm': [
      grant,
      alarm('ACTIVATE', corrupt),
      alarm('DEACTIVATE', corrupt),
      askRenewal,
      [wait(8), wait(9)],
    ],
    'a renewal waits for one retry after a disturbance': [
      grant,
      wait(10),
      fault,
      wait(2),
      askRenewal,
      [wait(7), wait(8)],
    ],
    'a disturbance drops no revocation before the expiry': [
      grant,
      [wait(10), wait(8)],
      fault,
      wait(2),
      askRenewal,
      wait(2),
    ],
    'a renewal postpones the expiry': [
      grant,
      wait(5),
      [nothing, call('lease_keep_alive', { ID: 3n }, { ID: 3n, TTL: 10 })],
      wait(5),
      fault,
      wait(2),
      askRenewal,
      wait(2),
    ],
    'a transfer starts an election, if every voter is calm': [
      observe({ voters: 2 }),
      [observe({ n2DisturbedNs: Infinity }), nothing],
      ask('move_leader', { targetID: 2n }),
      wait(1),
    ],
    'a forged token can wait': [...enableAuth, [askPut({ token: 'x.99' }), askPut(user)], wait(1)],
    'a watch is confirmed': [create(), [created, nothing], wait(1)],
    'a slow reader is owed nothing': [[observe({ isRead: false }), nothing], create(), wait(1)],
    'a closed stream is owed nothing': [create(), [({ stream }) => stream.close(), nothing], wait(1)],
    'a cancellation is confirmed': [
      create(),
      created,
      send('cancel', { watch_id: 4 }),
      [receive({ canceled: true }), nothing],
      wait(1),
    ],
    'a progress request gets a response': [
      create(),
      created,
      wait(1),
      send('progress', {}),
      [receive({ watch_id: -1 }), nothing],
      wait(1),
    ],
    'a new watch may be behind': [create(), created, [wait(0.1), wait(0.3)], send('progress', {}), wait(1)],
    'a filter can hide that a watch is behind, until it has had all its batches': [
      tune({ watchBatchRevisions: 1 }),
      create({ start_revision: 2, filters: ['NOPUT'] }),
      created,
      [wait(1), wait(1.2)],
      send('progress', {}),
      wait(1),
    ],
    'a filter can delay the next event': [
      tune({ watchBatchRevisions: 1 }),
      create({ start_revision: 2, filters: ['NODELETE'] }),
      created,
      laterPut,
      [wait(1.8), wait(1.9)],
    ],
    'a watch waits for a slot only while another one gets responses': [
      tune({ hasFewWatchSlots: true }),
      create(),
      created,
      wait(0.1),
      laterPut,
      create({ watch_id: 5 }),
      receive({ created: true, watch_id: 5, header: { ...header, revision: 6 } }),
      wait(1),
      [nothing, wait(1)],
    ],
    'an event from during a fault is owed once the stream responds again': [
      create(),
      created,
      laterPut,
      fault,
      wait(2),
      create({ watch_id: 5 }),
      receive({ created: true, watch_id: 5, header: { ...header, revision: 6 } }),
      [receive({ events: [{ kv: { mod_revision: 6 } }] }), nothing],
      wait(1),
    ],
    'a delete reaches its watches': [
      [create({ filters: ['NODELETE'] }), create()],
      created,
      deleteKey,
      wait(1),
    ],
    "a txn's executed put reaches its watches": [
      create(),
      created,
      [false, true].map((succeeded) =>
        call('txn', txn(putOp), { header: { ...header, revision: 6 }, succeeded, responses: [] }),
      ) as [Step, Step],
      wait(1),
    ],
    'a watch from the future has no progress': [
      [create({ start_revision: 6 }), create({ start_revision: 5 })],
      created,
      wait(1),
      send('progress', {}),
      wait(1),
    ],
    'a put reaches its watches': [
      create(),
      created,
      laterPut,
      [receive({ events: [{ kv: { mod_revision: 6 } }] }), nothing],
      wait(1),
    ],
    'a watch that is behind goes on': [
      create({ start_revision: 1 }),
      created,
      laterPut,
      [6, 3].map((mod_revision) => receive({ events: [{ kv: { mod_revision } }] })) as [Step, Step],
      wait(1),
    ],
    'a filter drops puts': [[create({ filters: ['NOPUT'] }), create()], created, laterPut, wait(1)],
    'an idle watch gets notifications': [
      create({ progress_notify: true }),
      created,
      wait(10),
      [receive({}), nothing],
      wait(10),
    ],
  },
};

describe.each(Object.entries(cases))('%s', (id, rows) => {
  it.each(Object.entries(rows))('%s', (_, steps) => {
    const history = (choice: 0 | 1): Step[] =>
      steps.map((step) => (typeof step === 'function' ? step : step[choice]));
    expect(violated(history(0))).toEqual([]);
    expect(violated(history(1))).toEqual([id]);
  });
});

it("bounds a hash's compacted revision by the store's", () => {
  const counts = [-2, -1, 5, 6].map(
    (compact_revision) => violated([call('hash_kv', {}, { compact_revision })]).length,
  );
  expect(counts).toEqual([1, 0, 0, 1]);
});

it('requires one hash for the same revisions, unless the release is known to have several', () => {
  const hashKv = (revision: number, compact_revision: number, hash: number, route = {}): Step =>
    call('hash_kv', { revision }, { compact_revision, hash }, route);
  const seconds = [hashKv(5, 2, 7, n2), hashKv(4, 2, 8), hashKv(5, 3, 8), hashKv(5, 2, 8, n2)];
  expect(seconds.map((second) => violated([hashKv(0, 2, 7), second]))).toEqual([
    [],
    [],
    [],
    ['etcd/accurate-status'],
  ]);
  const excusing = (excused: number): string[] =>
    violated([
      configure({ mayHashDifferently: (each) => each === excused }),
      hashKv(0, 2, 7),
      hashKv(5, 2, 8),
    ]);
  expect([excusing(5), excusing(4)]).toEqual([[], ['etcd/accurate-status']]);
});

it('reports a frequent violation once, and the others too', () => {
  expect(violated([...enableAuth, status({}), status({}), leases()])).toEqual([
    'api/permissions',
    'api/permissions',
  ]);
});
