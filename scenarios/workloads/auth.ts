/**
 * An auth workload: permissions change constantly, while users try permitted and forbidden requests through
 * every API that reaches a key. `checkAuthAttempts` compares each attempt with the permissions in effect at
 * the time.
 */
import { errors } from '../../core/api/errors.ts';
import type { RequestOp, TxnRequest, TxnResponse } from '../../core/api/kv.ts';
import type { ClientRequest } from '../../core/api/rpcs.ts';
import type { ByteString } from '../../core/base/bytes.ts';
import { nodeId } from '../../core/base/ids.ts';
import { bytes, endOfKeys, text } from '../../core/client/keys.ts';
import { changesStore } from '../../sim/services/etcd/checkers/api/exchanges.ts';
import {
  type Attempt,
  checkAuthWindows,
  type PermissionChange,
} from '../../sim/services/etcd/checkers/recipes/permissions.ts';
import { anyClientRequest } from '../../sim/services/etcd/workload/any_request.ts';
import { decoded } from '../../sim/services/etcd/workload/text_client.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { authKinds } from './any_calls.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { clientLogs } from './client_logs.ts';
import { violationMessageOf } from '../../sim/trace/subject.ts';

/**
 * The keys whose permissions root grants and revokes, and whose accesses are checked. They sort before all
 * keys on which `randomAuthChanges` grants permissions, so those grants never cover them.
 */
const guardedKeys = ['Left', 'Right'] as const;
export const userPassword = bytes('secret');
const userOf = (client: number): string => `user${client}`;
const roleOf = (client: number): string => `role${client}`;

export const authWindDownMs = 30_000;

interface AuthChurnOptions {
  /** Users also try indirect access: open ranges, watches, previous values and nested txns. */
  readonly trespass: boolean;
  /** How long root keeps auth enabled after the load ends. */
  readonly quietMs: number;
}

/**
 * The number of the client that keeps signing in as different users. Those are users that root creates and
 * deletes, and the user `regular`, whose password root keeps changing.
 */
const guest = 5;
const regular = bytes('regular');
const passwords = ['secret', 'other', ''].map(bytes);
/** The user `regular` may write more than it may read, and its readable range has a gap. */
const regularsRights = [
  { permType: 'WRITE', key: bytes('a'), range_end: bytes('g') },
  { permType: 'READ', key: bytes('a'), range_end: bytes('b') },
  { permType: 'READ', key: bytes('c'), range_end: bytes('e') },
] as const;

/**
 * The id of a lease that root holds for the whole run. The key `rootsKey` is attached to it, and no other
 * role may access that key.
 */
const rootsLease = 777n;
const rootsKey = bytes('Own');

/**
 * Requests that only root may make, and that users try anyway. They do no harm if they succeed after auth has
 * been disabled.
 */
const rootOnlyRequests: readonly ClientRequest[] = [
  { kind: 'lease_revoke', lease_revoke: { ID: rootsLease } },
  { kind: 'lease_keep_alive', lease_keep_alive: { ID: rootsLease } },
  { kind: 'lease_time_to_live', lease_time_to_live: { ID: rootsLease, keys: true } },
  { kind: 'lease_leases', lease_leases: {} },
  ...guardedKeys.flatMap((key): ClientRequest[] => {
    const put = { kind: 'put', put: { key: bytes(key), value: rootsKey, lease: rootsLease } } as const;
    // A user may have access to the first key of this range, but never to the rest.
    const span = { key: bytes(key), range_end: bytes(`${key}z`) };
    const removal = { kind: 'delete_range', delete_range: span } as const;
    const compare = [{ target: 'VERSION', result: 'EQUAL', version: 0, ...span }] as const;
    const txns = [always([put]), always([removal]), { ...always([]), compare }];
    return [put, removal, ...txns.map((txn) => ({ kind: 'txn', txn }) as const)];
  }),
  { kind: 'alarm', alarm: { action: 'DEACTIVATE', memberID: 1n, alarm: 'NOSPACE' } },
  { kind: 'defragment', defragment: {} },
  { kind: 'hash', hash: {} },
  { kind: 'member_update', member_update: { ID: 1n, peerURLs: [bytes('http://n1:2380')] } },
];

/**
 * The first client is root, and grants and revokes permissions. The others try permitted and forbidden
 * requests. Root also makes random changes to other users and roles, which sim/services/etcd/checkers/auth.ts
 * verifies.
 */
export function authChurn(options: Partial<AuthChurnOptions> = {}): Workload {
  const { trespass = false, quietMs = 0 } = options;
  return (client) => {
    if (client.number === 1) return runRoot(client, quietMs);
    return client.number === guest ? runGuest(client) : runUser(client, trespass);
  };
}

/**
 * Retries until the request has taken effect. An error such as "already exists" counts as success.
 *
 * Returns true if some attempt had an unknown outcome. A partitioned member may still hold that attempt, so
 * the request may take effect again at any later time.
 */
function* callUntilDone(client: WorkloadClient, request: ClientRequest): Script<boolean> {
  for (let mayBePending = false; ;) {
    const done = yield* client.etcd.call(request);
    if (done.status === 'ok') return mayBePending;
    if (/already|is not granted|not enabled|not found/.test(done.message)) return mayBePending;
    // This error means that an earlier attempt did enable auth, so the request now fails because this client
    // has not signed in.
    if (request.kind === 'auth_enable' && done.message === errors.userEmpty.message) return mayBePending;
    mayBePending ||= done.status === 'unknown';
    yield* client.sleep(100);
  }
}

/** Creates root, the users with one role each, `regular` and root's lease, then enables auth. */
function* setUpAuth(client: WorkloadClient, name: ByteString, users: readonly number[]): Script {
  yield* callUntilDone(client, { kind: 'user_add', user_add: { name, password: userPassword } });
  yield* callUntilDone(client, { kind: 'role_add', role_add: { name } });
  yield* callUntilDone(client, { kind: 'user_grant_role', user_grant_role: { user: name, role: name } });
  for (const number of users) {
    const [user, role] = [bytes(userOf(number)), bytes(roleOf(number))];
    yield* callUntilDone(client, { kind: 'user_add', user_add: { name: user, password: userPassword } });
    yield* callUntilDone(client, { kind: 'role_add', role_add: { name: role } });
    yield* callUntilDone(client, { kind: 'user_grant_role', user_grant_role: { user, role } });
  }
  yield* callUntilDone(client, { kind: 'user_add', user_add: { name: regular, password: userPassword } });
  yield* callUntilDone(client, { kind: 'role_add', role_add: { name: regular } });
  yield* callUntilDone(client, {
    kind: 'user_grant_role',
    user_grant_role: { user: regular, role: regular },
  });
  for (const perm of regularsRights)
    yield* callUntilDone(client, {
      kind: 'role_grant_permission',
      role_grant_permission: { name: regular, perm },
    });
  yield* callUntilDone(client, { kind: 'lease_grant', lease_grant: { ID: rootsLease, TTL: 3600 } });
  yield* callUntilDone(client, { kind: 'put', put: { key: rootsKey, value: name, lease: rootsLease } });
  yield* callUntilDone(client, { kind: 'auth_enable', auth_enable: {} });
}

function* runRoot(client: WorkloadClient, quietMs: number): Script {
  const { etcd, random } = client;
  const users = Array.from({ length: 6 }, (_, i) => i + 2);
  const name = bytes('root');
  yield* setUpAuth(client, name, users);
  while ((yield* etcd.authenticate(name, userPassword)).status !== 'ok') yield* client.sleep(100);
  client.log('ruled', {});
  while (!client.over) {
    yield* client.sleep(random.between(50, 400));
    if (random.chance(1, 2)) yield* randomAuthChanges(client, random.pick(users));
    else yield* change(client, random.pick(users), random.pick(guardedKeys), random.chance(1, 2));
    const password = random.pick(passwords);
    yield* etcd.call({ kind: 'user_change_password', user_change_password: { name: regular, password } });
  }
  if (quietMs > 0) yield* client.sleep(quietMs);
  // Disable auth, because the recovery phase sends unauthenticated requests.
  const callNs = yield* etcd.now();
  client.log('auth-disabling', {});
  yield* callUntilDone(client, { kind: 'auth_disable', auth_disable: {} });
  const returnNs = yield* etcd.now();
  for (const number of users) {
    for (const key of guardedKeys)
      logChange(client, { user: userOf(number), key, allowed: true, callNs, returnNs });
  }
}

/**
 * Sends random auth requests about other users and roles, then grants or revokes one of those roles for the
 * user `target`.
 */
function* randomAuthChanges({ etcd, random }: WorkloadClient, target: number): Script {
  for (let count = random.between(1, 4); count > 0; count--) {
    const request = decoded(anyClientRequest(random, { kinds: authKinds }));
    const isOwn =
      request.kind === 'user_change_password' && request.user_change_password.name === bytes('root');
    if (!isOwn) yield* etcd.call(request);
  }
  const user = bytes(userOf(target));
  const role = bytes(random.pick(['r1', 'r2']));
  yield* etcd.call(
    random.chance(4, 5)
      ? { kind: 'user_grant_role', user_grant_role: { user, role } }
      : { kind: 'user_revoke_role', user_revoke_role: { name: user, role } },
  );
}

const keyKinds = ['put', 'range', 'delete_range', 'txn'] as const;

/** Repeatedly signs in as a user whose password keeps changing, guessing among the possible passwords. */
function* runGuest(client: WorkloadClient): Script {
  const { etcd, random } = client;
  while (!client.over) {
    const name = random.chance(2, 3) ? regular : bytes(random.pick(['u1', 'u2']));
    const signedIn = yield* etcd.authenticate(name, random.pick(passwords));
    // Vary the number of requests per sign-in. With few, sign-ins race with password changes. With many, a
    // token is still in use after its user's password has changed.
    const calls = signedIn.status === 'ok' ? random.pick([1, 1, 2, 2, 10, 30]) : 0;
    for (let call = 0; call < calls && !client.over; call++) {
      // Sometimes send the first request to a random member, which may not know the new token yet.
      const where =
        call === 0 && random.chance(1, 3) ? { endpoint: nodeId(random.between(1, client.members)) } : {};
      yield* etcd.call(decoded(anyClientRequest(random, { kinds: keyKinds })), where);
      yield* client.sleep(random.between(10, 60));
    }
    yield* client.sleep(random.between(5, 50));
  }
  yield* etcd.signOut();
}

/** Grants or revokes one permission, with retries, and records when the change may have taken effect. */
function* change(client: WorkloadClient, user: number, key: string, allowed: boolean): Script {
  const { etcd } = client;
  const callNs = yield* etcd.now();
  const [role, of] = [bytes(roleOf(user)), bytes(key)];
  const perm = { permType: 'READWRITE', key: of, range_end: bytes('') } as const;
  const mayBePending = yield* callUntilDone(
    client,
    allowed
      ? { kind: 'role_grant_permission', role_grant_permission: { name: role, perm } }
      : { kind: 'role_revoke_permission', role_revoke_permission: { role, key: of } },
  );
  const made = { user: userOf(user), key, allowed, callNs };
  logChange(client, { ...made, returnNs: yield* etcd.now() });
  if (mayBePending) logChange(client, { ...made, returnNs: null });
}

function logChange(client: WorkloadClient, made: Omit<PermissionChange, 'access'>): void {
  for (const access of ['read', 'write'] as const) client.log('change', { ...made, access });
}

function* runUser(client: WorkloadClient, trespass: boolean): Script {
  const { etcd, random, number } = client;
  const user = userOf(number);
  while ((yield* etcd.authenticate(bytes(user), userPassword)).status !== 'ok') {
    if (client.over) return;
    yield* client.sleep(200);
  }
  for (let count = 1; !client.over; count++) {
    yield* client.sleep(random.between(10, 120));
    if (random.chance(1, 4)) yield* etcd.call(decoded(anyClientRequest(random, { kinds: keyKinds })));
    if (random.chance(1, 8)) {
      const request = random.pick(rootOnlyRequests);
      const { status } = yield* etcd.call(request);
      // A member that has not enabled auth yet serves the other requests. `api/permissions` knows which one
      // has.
      if (status === 'ok' && changesStore(request)) client.log('overreach', { user, kind: request.kind });
    }
    if (trespass && random.chance(1, 2)) {
      yield* tryOtherWays(client, user, guardedKeys);
      continue;
    }
    const key = random.pick(guardedKeys);
    const access = random.chance(1, 2) ? 'read' : 'write';
    const callNs = yield* etcd.now();
    const outcome =
      access === 'read'
        ? yield* etcd.get(bytes(key))
        : yield* etcd.put(bytes(key), bytes(`${user}.${count}`));
    const denied = outcome.status === 'fail' && outcome.message === 'etcdserver: permission denied';
    if (outcome.status !== 'ok' && !denied) continue;
    const attempt: Attempt = { user, key, access, succeeded: !denied, callNs, returnNs: yield* etcd.now() };
    client.log('attempt', attempt);
  }
  yield* etcd.signOut();
}

export function checkAuthAttempts(observed: WorkloadRecord): readonly PropertyReport[] {
  const changes = clientLogs<PermissionChange>(observed, 'change').map(({ data }) => data);
  const made = clientLogs<Attempt>(observed, 'attempt');
  const attempts = made.map(({ data }) => data);
  const found = checkAuthWindows(changes, attempts);
  const endNs = clientLogs(observed, 'auth-disabling')[0]?.ns ?? Infinity;
  const overreaches = clientLogs(observed, 'overreach')
    .filter(({ ns }) => ns < endNs)
    .map(({ data, ns: atNs }) => {
      const { user, kind } = data as { readonly user: string; readonly kind: string };
      return {
        ...msg(
          'workload/root-only-request-allowed',
          '{user} was allowed a {request} request that only root may make',
          { user, request: kind.replaceAll('_', ' ') },
        ),
        atNs,
      };
    });
  return [
    {
      id: 'auth/permissions-enforced',
      scope: 'etcd:auth',
      guarantee:
        'A request succeeds only if the user had permission at some point during it, and is denied only if the user lacked permission at some point (etcd, role-based access control).',
      detail: msg('workload/auth-attempts', '{attempts} attempts, {changes} changes', {
        attempts: attempts.length,
        changes: changes.length / 2,
      }),
      violations: [
        ...found.map((each) => ({ ...violationMessageOf(each), atNs: made[each.involved[0] ?? 0]?.ns ?? 0 })),
        ...overreaches,
      ],
    },
  ];
}

interface Trespasser {
  readonly client: WorkloadClient;
  readonly user: string;
  /** The guarded keys in random order. The user may or may not have access to each. */
  readonly keys: readonly string[];
}

/** Tries one randomly chosen indirect way to access a guarded key. */
function* tryOtherWays(client: WorkloadClient, user: string, keys: readonly string[]): Script {
  const trespasser = { client, user, keys: client.random.shuffle(keys) };
  yield* client.random.pick([readOpenRange, watchOpenRange, readPrevious, nestTxn])(trespasser);
}

function noteAttempt({ client, user }: Trespasser, access: Attempt['access'], key: string, span: Span): void {
  const attempt: Attempt = { user, key, access, succeeded: true, ...span };
  client.log('attempt', attempt);
}

type Span = Pick<Attempt, 'callNs' | 'returnNs'>;

/** Reads the open-ended range that starts at a guarded key. */
function* readOpenRange(trespasser: Trespasser): Script {
  const { etcd } = trespasser.client;
  const callNs = yield* etcd.now();
  const found = yield* etcd.range({ key: bytes(trespasser.keys[0] ?? ''), range_end: endOfKeys });
  if (found.status !== 'ok') return;
  const returnNs = yield* etcd.now();
  for (const { key } of found.response.kvs) noteAttempt(trespasser, 'read', text(key), { callNs, returnNs });
}

/**
 * Watches the open-ended range that starts at a guarded key. The watch must be denied, because no role covers
 * that whole range.
 */
function* watchOpenRange({ client, user, keys }: Trespasser): Script {
  const watch = yield* client.etcd.watch({ key: bytes(keys[0] ?? ''), range_end: endOfKeys });
  const response = yield* watch.next(client.random.between(50, 300));
  yield* watch.cancel();
  if (response?.kind === 'events') client.log('overreach', { user, kind: 'watch' });
}

/** Reads a key's previous value through a put in a txn. */
function* readPrevious(trespasser: Trespasser): Script {
  const [key = ''] = trespasser.keys;
  const put = { key: bytes(key), value: ownValue(trespasser), prev_kv: true };
  yield* transact(trespasser, [{ kind: 'put', put }], 'write', key);
}

/** Reads or writes a key from a nested txn. */
function* nestTxn(trespasser: Trespasser): Script {
  const { client, keys } = trespasser;
  const [key = ''] = keys;
  const reads = client.random.chance(1, 2);
  const inner: RequestOp = reads
    ? { kind: 'range', range: { key: bytes(key) } }
    : { kind: 'put', put: { key: bytes(key), value: ownValue(trespasser) } };
  yield* transact(trespasser, [{ kind: 'txn', txn: always([inner]) }], reads ? 'read' : 'write', key);
}

function ownValue({ client, user }: Trespasser): ByteString {
  return bytes(`${user}.${client.random.below(1_000_000)}`);
}

function always(success: readonly RequestOp[]): TxnRequest {
  return { compare: [], success, failure: [] };
}

function* transact(
  trespasser: Trespasser,
  operations: readonly RequestOp[],
  access: Attempt['access'],
  key: string,
): Script {
  const { etcd } = trespasser.client;
  const callNs = yield* etcd.now();
  const done = yield* etcd.txn(always(operations));
  if (done.status !== 'ok') return;
  const span = { callNs, returnNs: yield* etcd.now() };
  noteAttempt(trespasser, access, key, span);
  if (givesPrevious(done.response)) noteAttempt(trespasser, 'read', key, span);
}

function givesPrevious({ responses }: TxnResponse): boolean {
  return responses.some((each) => each.kind === 'put' && each.put.prev_kv !== undefined);
}
