/**
 * Injected bugs in users, roles and permissions. Each has a scenario on a small cluster with auth enabled.
 */
import type { TxnRequest } from '../../core/api/kv.ts';
import type { ClientRequest } from '../../core/api/rpcs.ts';
import { bytes, endOfKeys, text } from '../../core/client/keys.ts';
import type { Attempt, PermissionChange } from '../../sim/services/etcd/checkers/recipes/permissions.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdNemesis } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { pinToOwnMember } from '../workloads/pinned.ts';
import { checkAuthAttempts } from '../workloads/auth.ts';
import { checkLeaseHolders } from '../workloads/lease_holders.ts';
import type { InjectedBug } from './injected_bug.ts';
import { putAndAwaitExpiry, noFaults, putUntilOk, putAllUntilOk } from './steps.ts';
import { atEnd } from '../workloads/goals.ts';
import { untilMs } from '../workloads/timetable.ts';

const password = bytes('secret');

/**
 * Retries the request until it succeeds. An error that contains "already", such as "user name already
 * exists", counts as success.
 */
function* callUntilOk(client: WorkloadClient, request: ClientRequest): Script {
  for (;;) {
    const done = yield* client.etcd.call(request);
    if (done.status === 'ok' || /already/.test(done.message)) return;
    yield* client.sleep(50);
  }
}

function* signIn(client: WorkloadClient, name: string): Script {
  const isIn = function* (): Script<boolean> {
    return (yield* client.etcd.authenticate(bytes(name), password)).status === 'ok';
  };
  while (!(yield* isIn())) yield* client.sleep(50);
}

function* addUser(client: WorkloadClient, user: string, role: string): Script {
  yield* callUntilOk(client, { kind: 'user_add', user_add: { name: bytes(user), password } });
  yield* callUntilOk(client, { kind: 'role_add', role_add: { name: bytes(role) } });
  const user_grant_role = { user: bytes(user), role: bytes(role) };
  yield* callUntilOk(client, { kind: 'user_grant_role', user_grant_role });
}

/** Builds a request that grants a role read and write access to one key. */
function permit(role: string, key: string): ClientRequest {
  const perm = { permType: 'READWRITE', key: bytes(key), range_end: bytes('') } as const;
  return { kind: 'role_grant_permission', role_grant_permission: { name: bytes(role), perm } };
}

/**
 * Creates the users, enables auth and signs in as root. Each user gets a role of the same name, which may
 * read and write the key of that name.
 */
function* enableAuth(client: WorkloadClient, users: readonly string[] = []): Script {
  yield* addUser(client, 'root', 'root');
  for (const user of users) {
    yield* addUser(client, user, user);
    const callNs = yield* client.etcd.now();
    yield* callUntilOk(client, permit(user, user));
    const returnNs = yield* client.etcd.now();
    for (const access of ['read', 'write'] as const) {
      const change: PermissionChange = { user, key: user, access, allowed: true, callNs, returnNs };
      client.log('change', change);
    }
  }
  yield* callUntilOk(client, { kind: 'auth_enable', auth_enable: {} });
  yield* signIn(client, 'root');
}

/** Records a successful read or write of a key, for the permission check. */
function noteSuccess(client: WorkloadClient, done: Omit<Attempt, 'succeeded'>): void {
  const attempt: Attempt = { ...done, succeeded: true };
  client.log('attempt', attempt);
}

/** By this time a leader is elected and the users exist. The scenarios start their steps at this time. */
const readyMs = 4000;

/**
 * Long enough for the backend database, which commits every 100 ms, to have committed the last applied entry.
 */
const committedMs = 500;
const restartedMs = readyMs + committedMs + 1500;

/** Crashes and restarts a follower other than n1. That does not disturb a client that is pinned to n1. */
function* restartFollower(nemesis: EtcdNemesis): Script {
  yield* untilMs(nemesis, readyMs + committedMs);
  const [follower = 0] = nemesis.followers().filter((member) => member !== 1);
  yield* nemesis.bounce(follower, 200, 'drop');
}

const authAppliedTwice: InjectedBug = {
  id: 'auth-applied-twice',
  code: 'A1',
  source: 'etcd #11651',
  versions: 'etcd 3.4.7 and earlier',
  title: 'An auth change is applied twice',
  cause:
    'A member stores the index of the last applied log entry with its data, so that it does not apply an entry again after a restart. Key writes updated this index, but changes to users, roles and permissions did not, so a restarted member applied those changes a second time. Most such changes fail the second time, but granting a permission again succeeds and increments the auth revision (a counter of auth changes). The restarted member’s auth revision was then higher than that of the other members. It rejected writes that the others accepted, because the writes were authenticated under an auth revision that it considered outdated.',
  guarantee:
    'No two members apply the same entries with different results (Raft paper, State Machine Safety).',
  check: 'raft/state-machine-safety',
  missed:
    'Without this check, the member looks healthy: it is up, and all members have the same users, roles and permissions. Only the keys diverge, a little more with each write.',
  lesson: 'Persist every state change atomically with its log index.',
  script: {
    schedule: [
      'Auth is enabled. Root grants a permission to a role, then nothing is written for a while.',
      'A follower saves the permission to its database, then loses power and restarts.',
      'Root writes a key. Every member must apply the write with the same result.',
    ],
    scenario: {
      name: 'bug-auth-applied-twice',
      description: 'A member restarts when the last entry it applied is a permission grant.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 7000,
      *workload(client) {
        yield* pinToOwnMember(client);
        yield* enableAuth(client, ['ann']);
        yield* untilMs(client, readyMs);
        yield* callUntilOk(client, permit('ann', 'another'));
        yield* untilMs(client, restartedMs);
        yield* client.etcd.put(bytes('ann'), bytes('x'));
        yield* client.sleep(200);
      },
      nemesis: restartFollower,
    },
    seed: '1',
    hunt: ['auth-churn'],
  },
};

const permissionsNotReloaded: InjectedBug = {
  id: 'permissions-not-reloaded',
  code: 'A2',
  source: 'etcd #14571',
  versions: 'etcd 3.4.20 (after a restart) and 3.5.5 (after installing a snapshot)',
  title: 'A restarted member denies every request',
  cause:
    'A user’s permissions are computed from the user’s roles and cached, because every request needs them. Originally, a cache miss filled the cache. To avoid a race between requests, etcd was changed to fill the cache only when users, roles or permissions changed. A member that started with auth already enabled therefore had an empty cache until the next such change. It denied every user except root, even when it applied writes that the other members allowed.',
  guarantee:
    'No two members apply the same entries with different results (Raft paper, State Machine Safety).',
  check: 'raft/state-machine-safety',
  missed:
    'The client notices nothing, because its response comes from another member, where the write succeeds. The restarted member looks healthy and up to date, but lacks the written key.',
  lesson: 'A cache that is refreshed on change must also be filled at startup.',
  script: {
    schedule: [
      'Auth is enabled, and a user has access to one key.',
      'A follower loses power and restarts.',
      'The user writes the key. Every member must apply the write with the same result.',
    ],
    scenario: {
      name: 'bug-permissions-not-reloaded',
      description: 'A member restarts, then a user makes a permitted write.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 2,
      durationMs: 7000,
      *workload(client) {
        if (client.number === 1) return yield* enableAuth(client, ['ann']);
        yield* signIn(client, 'ann');
        yield* untilMs(client, restartedMs);
        yield* client.etcd.put(bytes('ann'), bytes('x'));
        yield* client.sleep(200);
      },
      nemesis: restartFollower,
    },
    seed: '2',
    hunt: ['auth-churn'],
  },
};

const awayMs = 1500;
const ledMs = readyMs + awayMs + 2500;

/** Isolates a follower until it needs a snapshot, lets it catch up, then makes it the leader. */
function* leadAfterSnapshot(nemesis: EtcdNemesis): Script {
  yield* untilMs(nemesis, readyMs);
  const [away = 0] = nemesis.followers().filter((member) => member !== 1);
  nemesis.isolate(away);
  yield* nemesis.sleep(awayMs);
  nemesis.heal();
  yield* nemesis.sleep(1500);
  yield* nemesis.admin('moveLeader', away, nemesis.leader());
}

const tokensOffAfterSnapshot: InjectedBug = {
  id: 'tokens-off-after-snapshot',
  code: 'A3',
  source: 'etcd #13172',
  versions: 'etcd 3.4.0 to 3.4.18 and 3.5.0 to 3.5.4',
  title: 'Leases are never revoked after a snapshot',
  cause:
    'With auth enabled, the leader revokes expired leases as the root user, with an auth token that it issues to itself. The component that issues tokens was enabled in only two places: at startup, and when auth was turned on. A member that installed a snapshot restored the users and the “auth enabled” flag, but left that component disabled. When this member became the leader, it could not issue the token, so it never revoked a lease.',
  guarantee: 'A lease that is not renewed expires within its TTL plus a short grace period (etcd Lease API).',
  check: 'lease/holder-sees-expiry',
  otherChecks: ['api/permissions'],
  missed:
    'Authenticated clients keep reading and writing through the other members and see no error. The only symptom is that locks tied to leases are never released.',
  lesson: 'Applying changes, restarting and installing a snapshot must all produce the same state.',
  script: {
    schedule: [
      'Auth is enabled. A follower is partitioned until the entries it lacks are compacted, then catches up from a snapshot.',
      'The leader transfers leadership to that follower.',
      'Root attaches a key to a 2 s lease and does not renew it. The key must be deleted.',
    ],
    scenario: {
      name: 'bug-tokens-off-after-snapshot',
      description: 'A lease expires under a leader that earlier caught up from a snapshot.',
      machines: { etcd: etcd({ members: 3, snapshotCount: 20, catchUpEntries: 3 }) },
      clients: 1,
      durationMs: 22_000,
      *workload(client) {
        yield* pinToOwnMember(client);
        yield* enableAuth(client);
        yield* untilMs(client, readyMs + 200);
        for (let i = 0; i < 60; i++) yield* putUntilOk(client, 'a', String(i));
        yield* untilMs(client, ledMs);
        yield* putAndAwaitExpiry(client, 'held', 2);
      },
      nemesis: leadAfterSnapshot,
      check: checkLeaseHolders,
      sometimes: {
        'a member caught up from a snapshot': atEnd(
          ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
        ),
        'the leader changed': atEnd(({ services }) => services.etcd.facts.leaderTerms > 1),
      },
    },
    seed: '1',
    hunt: ['auth-trespass'],
  },
};

function* putKeysAndEnableAuth(client: WorkloadClient): Script {
  yield* putAllUntilOk(client, ['ann', 'bob']);
  yield* enableAuth(client, ['ann']);
}

const openEndAsSingleKey: InjectedBug = {
  id: 'open-end-as-single-key',
  code: 'A4',
  source: 'GHSA-xg4h-6gfc-h4m8',
  versions: 'etcd 3.5.0 to 3.5.32, 3.6.0 to 3.6.13, and 3.7.0',
  title: 'An open-ended watch is authorized as a single-key watch',
  cause:
    'An open-ended watch covers a key and every key after it. The client requests one by setting the range end to “\\0”. Before the permission check, etcd converted the request to the store’s internal format, in which an open end is an empty string. But the permission check reads an empty range end as “this key only”. A user who could read the first key could therefore watch every key after it. The fix checks the range as the client sent it.',
  guarantee: 'Users read and write only what their roles permit (etcd, role-based access control).',
  check: 'auth/permissions-enforced',
  missed:
    'The data in every response is correct. Only a comparison with the permissions shows that it went to the wrong user.',
  lesson: 'Authorize the request as sent, and execute exactly what was authorized.',
  script: {
    schedule: [
      'Auth is enabled, and a user may read only one key.',
      'The user watches the open-ended range that starts at this key.',
      'The request must be denied.',
    ],
    scenario: {
      name: 'bug-open-end-as-single-key',
      description: 'A user with access to one key watches every key from that one on.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 2,
      durationMs: 4000,
      *workload(client) {
        if (client.number === 1) return yield* putKeysAndEnableAuth(client);
        yield* signIn(client, 'ann');
        const callNs = yield* client.etcd.now();
        const watch = yield* client.etcd.watch({
          key: bytes('ann'),
          range_end: endOfKeys,
          start_revision: 1,
        });
        const response = yield* watch.next(1000);
        if (response?.kind !== 'events') return;
        const returnNs = yield* client.etcd.now();
        for (const { kv } of response.events) {
          noteSuccess(client, { user: 'ann', key: text(kv.key), access: 'read', callNs, returnNs });
        }
      },
      nemesis: noFaults,
      check: checkAuthAttempts,
    },
    seed: '1',
    hunt: ['auth-trespass'],
  },
};

function txnOf(success: TxnRequest['success']): TxnRequest {
  return { compare: [], success, failure: [] };
}

const txnHalfChecked: InjectedBug = {
  id: 'txn-half-checked',
  code: 'A5',
  source: 'CVE-2026-33343, CVE-2026-44283',
  versions:
    'etcd 3.5.0 to 3.5.29 and 3.6.0 to 3.6.10 (the check of nested txns was fixed two releases earlier)',
  title: 'A nested txn skips the permission check',
  cause:
    'The permission check for a txn (transaction) examined the keys of each get, put and delete in it. Since etcd 3.3, a txn can also contain another txn. The check had no case for that, so it skipped the nested txn and all its operations. The check of a put was incomplete too: it covered the written key, but not the previous value that the put can return or the lease that it can attach. The fix checks every operation in full, at any depth.',
  guarantee: 'Users read and write only what their roles permit (etcd, role-based access control).',
  check: 'auth/linearizability',
  missed:
    'All members behave the same and the store is consistent. Only an attacker sends such requests, so ordinary traffic never exposes the bug.',
  lesson: 'A permission check must deny any case that it does not recognize.',
  script: {
    schedule: [
      'Auth is enabled, and a user may write only one key.',
      'The user sends a txn that contains a nested txn, which puts another user’s key.',
      'The request must be denied.',
    ],
    scenario: {
      name: 'bug-txn-half-checked',
      description: 'A user writes another user’s key from a nested txn.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 2,
      durationMs: 4000,
      *workload(client) {
        if (client.number === 1) return yield* enableAuth(client, ['ann']);
        yield* signIn(client, 'ann');
        const callNs = yield* client.etcd.now();
        const inner = txnOf([{ kind: 'put', put: { key: bytes('bob'), value: bytes('x') } }]);
        const done = yield* client.etcd.txn(txnOf([{ kind: 'txn', txn: inner }]));
        if (done.status !== 'ok') return;
        const returnNs = yield* client.etcd.now();
        noteSuccess(client, { user: 'ann', key: 'bob', access: 'write', callNs, returnNs });
      },
      nemesis: noFaults,
      check: checkAuthAttempts,
    },
    seed: '1',
    hunt: ['auth-trespass'],
  },
};

export const authBugs: readonly InjectedBug[] = [
  authAppliedTwice,
  permissionsNotReloaded,
  tokensOffAfterSnapshot,
  openEndAsSingleKey,
  txnHalfChecked,
];
