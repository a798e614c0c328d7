/** Bugs of users, roles and permissions, each with the story of a small cluster with auth turned on. */
import type { TxnRequest } from '../../core/api/kv.ts';
import type { ClientRequest } from '../../core/api/rpcs.ts';
import { bytes, endOfKeys, text } from '../../core/client/keys.ts';
import type { Attempt, PermissionChange } from '../../sim/services/etcd/checkers/recipes/permissions.ts';
import type { WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { etcd, type EtcdNemesis } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { judgeAuth } from '../workloads/auth.ts';
import { judgeLeases } from '../workloads/lease_holders.ts';
import type { PlantedBug } from './planted_bug.ts';
import { holdAndLetGo, nothing, surelyPut, surelyPutAll } from './steps.ts';

const password = bytes('secret');

/** Until it is done; doing what is done already is refused, which is as good. */
function* surelyDone(client: WorkloadClient, request: ClientRequest): Script {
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
  yield* surelyDone(client, { kind: 'user_add', user_add: { name: bytes(user), password } });
  yield* surelyDone(client, { kind: 'role_add', role_add: { name: bytes(role) } });
  const user_grant_role = { user: bytes(user), role: bytes(role) };
  yield* surelyDone(client, { kind: 'user_grant_role', user_grant_role });
}

/** Lets a role do everything with one key. */
function permit(role: string, key: string): ClientRequest {
  const perm = { permType: 'READWRITE', key: bytes(key), range_end: bytes('') } as const;
  return { kind: 'role_grant_permission', role_grant_permission: { name: bytes(role), perm } };
}

/** The client becomes root; each of the users may read and write the key of its own name, by a role of its own name. */
function* rule(client: WorkloadClient, users: readonly string[] = []): Script {
  yield* addUser(client, 'root', 'root');
  for (const user of users) {
    yield* addUser(client, user, user);
    const callNs = yield* client.etcd.now();
    yield* surelyDone(client, permit(user, user));
    const returnNs = yield* client.etcd.now();
    for (const access of ['read', 'write'] as const) {
      const change: PermissionChange = { user, key: user, access, allowed: true, callNs, returnNs };
      client.note('change', change);
    }
  }
  yield* surelyDone(client, { kind: 'auth_enable', auth_enable: {} });
  yield* signIn(client, 'root');
}

/** Writes down that a request between these times read or wrote the key. */
function noteSuccess(client: WorkloadClient, done: Omit<Attempt, 'succeeded'>): void {
  const attempt: Attempt = { ...done, succeeded: true };
  client.note('attempt', attempt);
}

/** When the members have elected a leader and the users are there; then nothing happens that is not in the script. */
const readyMs = 4000;

function* untilMs(client: WorkloadClient, ms: number): Script {
  yield* client.sleep(Math.max(0, ms - Math.floor((yield* client.etcd.now()) / 1_000_000)));
}

/** Time for the backend's commit of what was applied last, which comes every 100 ms. */
const committedMs = 500;
const restartedMs = readyMs + committedMs + 1500;

/** A follower, other than the one that the client talks to, starts again from its disk. */
function* restartFollower(story: EtcdNemesis): Script {
  yield* story.sleep(readyMs + committedMs);
  const [follower = 0] = story.followers().filter((member) => member !== 1);
  yield* story.bounce(follower, 200, 'drop');
}

const authAppliedTwice: PlantedBug = {
  id: 'auth-applied-twice',
  code: 'A1',
  source: 'etcd #11651',
  versions: 'etcd 3.4 up to 3.4.7, and before',
  title: 'A change of auth is applied twice',
  cause:
    'A member saves, with its data, up to which log entry the data goes, so that a restart does not apply an entry again. The writes of keys did that; changes of users, roles and permissions went into the same database without it. After a restart they were applied once more. Most of them are refused the second time, but granting a permission again counts as a change: that member’s auth revision ran ahead of the others’, and it refused writes, as signed in under an old revision, that all others did.',
  guarantee:
    'No two members apply the same entries with different results (Raft paper, State Machine Safety).',
  check: 'raft/state-machine-safety',
  missed:
    'Users, roles and permissions are the same everywhere, and the member is up. Keys differ from then on, write by write.',
  lesson: 'Whatever the log changes is saved together with the place in the log.',
  script: {
    schedule: [
      'Auth is on. Root gives a role a permission, and then nothing is written for a while.',
      'A follower, whose database has the permission by then, loses power and starts again.',
      'Root writes a key: every member must do the same with it.',
    ],
    scenario: {
      name: 'bug-auth-applied-twice',
      description: 'A member starts again after the last thing it applied gave a permission.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 7000,
      *workload(client) {
        yield* rule(client, ['ann']);
        yield* untilMs(client, readyMs);
        yield* surelyDone(client, permit('ann', 'another'));
        yield* untilMs(client, restartedMs);
        yield* client.etcd.put(bytes('ann'), bytes('x'));
        yield* client.sleep(200);
      },
      nemesis: restartFollower,
      sometimes: [],
    },
    seed: '1',
    hunt: ['auth-churn'],
  },
};

const permissionsNotReloaded: PlantedBug = {
  id: 'permissions-not-reloaded',
  code: 'A2',
  source: 'etcd #14571',
  versions: 'etcd 3.4.20 at a start, 3.5.5 after a snapshot',
  title: 'After a restart a member denies everything',
  cause:
    'What a user may do is worked out from its roles once and kept in memory, since it is asked for with every request. It was worked out when a request found it missing; then, to have no race between requests, only when auth was changed. A member that started with auth on had nothing in memory until the next change, and denied every user but root, also while it applied writes that the others allowed.',
  guarantee:
    'No two members apply the same entries with different results (Raft paper, State Machine Safety).',
  check: 'raft/state-machine-safety',
  missed:
    'The client gets its answer from another member, and its write is done there. The restarted member is healthy, up to date, and lacks the key.',
  lesson: 'A cache that is filled by changes must be filled once before the first of them.',
  script: {
    schedule: [
      'Auth is on, and a user has a key of his own.',
      'A follower loses power and starts again.',
      'The user writes his key: every member must do the same with it.',
    ],
    scenario: {
      name: 'bug-permissions-not-reloaded',
      description: 'A member starts again, and a user writes what he may.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 2,
      durationMs: 7000,
      *workload(client) {
        if (client.number === 1) return yield* rule(client, ['ann']);
        yield* signIn(client, 'ann');
        yield* untilMs(client, restartedMs);
        yield* client.etcd.put(bytes('ann'), bytes('x'));
        yield* client.sleep(200);
      },
      nemesis: restartFollower,
      sometimes: [],
    },
    seed: '1',
    hunt: ['auth-churn'],
  },
};

const awayMs = 1500;
const ledMs = readyMs + awayMs + 2500;

/** A follower comes back by a snapshot and is made leader. */
function* leadAfterSnapshot(story: EtcdNemesis): Script {
  yield* story.sleep(readyMs);
  const [away = 0] = story.followers().filter((member) => member !== 1);
  story.isolate(away);
  yield* story.sleep(awayMs);
  story.heal();
  yield* story.sleep(1500);
  yield* story.admin('moveLeader', away, story.leader());
}

const tokensOffAfterSnapshot: PlantedBug = {
  id: 'tokens-off-after-snapshot',
  code: 'A3',
  source: 'etcd #13172',
  versions: 'etcd 3.4 up to 3.4.18, 3.5 up to 3.5.4',
  title: 'After a snapshot no lease is revoked any more',
  cause:
    'With auth on, a leader revokes expired leases in the name of root, with a token it makes for itself. Whether tokens are in use was decided when auth was turned on, and at a start; a member that got its whole state as a snapshot took over the users and that auth is on, but left the tokens off. When it became leader, it could not sign, and no lease ended.',
  guarantee: 'A lease that nobody renews ends within its time to live and a short grace (etcd Lease API).',
  check: 'lease/holder-sees-expiry',
  missed:
    'Reads and writes of signed-in clients go on over the other members, and nothing is logged that a client would see: locks are just never given back.',
  lesson:
    'There are three ways into a state, by its changes, by a start and by a snapshot: all must end alike.',
  script: {
    schedule: [
      'Auth is on. A follower is cut off until the others have thrown away the log that it lacks, and comes back by a snapshot.',
      'The leader hands over to it.',
      'Root holds a key by a lease of two seconds and does not renew it: the key must go.',
    ],
    scenario: {
      name: 'bug-tokens-off-after-snapshot',
      description: 'A member that came back by a snapshot leads when a lease expires.',
      machines: { etcd: etcd({ members: 3, snapshotCount: 20, catchUpEntries: 3 }) },
      clients: 1,
      durationMs: 22_000,
      *workload(client) {
        yield* rule(client);
        yield* untilMs(client, readyMs + 200);
        for (let i = 0; i < 60; i++) yield* surelyPut(client, 'a', String(i));
        yield* untilMs(client, ledMs);
        yield* holdAndLetGo(client, 'held', 2);
      },
      nemesis: leadAfterSnapshot,
      check: judgeLeases,
      sometimes: [
        {
          goal: 'a member came back by a snapshot',
          when: ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
        },
        { goal: 'the leader changed', when: ({ services }) => services.etcd.facts.leaderTerms > 1 },
      ],
    },
    seed: '1',
    hunt: ['auth-trespass'],
  },
};

function* fillAndRule(client: WorkloadClient): Script {
  yield* surelyPutAll(client, ['ann', 'bob']);
  yield* rule(client, ['ann']);
}

const openEndAsSingleKey: PlantedBug = {
  id: 'open-end-as-single-key',
  code: 'A4',
  source: 'GHSA-xg4h-6gfc-h4m8',
  versions: 'etcd 3.5 up to 3.5.32, 3.6 up to 3.6.13, 3.7.0',
  title: 'A watch on everything is checked as one on a single key',
  cause:
    'A watch on a range without an end asks for the end “\\0”. The request was brought into the form that the store works with, where no end is an empty one, before it was checked; and to the check an empty end means the one key that the range begins with. Whoever could read that key could watch everything behind it. The right code checks the range as it was sent.',
  guarantee: 'Nobody reads or writes what no role of his allows (etcd, role-based access control).',
  check: 'auth/permissions-enforced',
  missed:
    'Every answer is right as data. Only who holds it against the permissions sees that it went to the wrong person.',
  lesson: 'Check what was asked, and do exactly what was checked: nothing may be rewritten in between.',
  script: {
    schedule: [
      'Auth is on, and a user may read the key of his own name and no other.',
      'He watches the range from this key on, without an end.',
      'He must be refused.',
    ],
    scenario: {
      name: 'bug-open-end-as-single-key',
      description: 'A user watches everything from his own key on.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 2,
      durationMs: 4000,
      *workload(client) {
        if (client.number === 1) return yield* fillAndRule(client);
        yield* signIn(client, 'ann');
        const callNs = yield* client.etcd.now();
        const watch = yield* client.etcd.watch({
          key: bytes('ann'),
          range_end: endOfKeys,
          start_revision: 1,
        });
        const heard = yield* watch.next(1000);
        if (heard?.kind !== 'events') return;
        const returnNs = yield* client.etcd.now();
        for (const { kv } of heard.events) {
          noteSuccess(client, { user: 'ann', key: text(kv.key), access: 'read', callNs, returnNs });
        }
      },
      nemesis: nothing,
      check: judgeAuth,
      sometimes: [],
    },
    seed: '1',
    hunt: ['auth-trespass'],
  },
};

function alone(success: TxnRequest['success']): TxnRequest {
  return { compare: [], success, failure: [] };
}

const txnHalfChecked: PlantedBug = {
  id: 'txn-half-checked',
  code: 'A5',
  source: 'CVE-2026-33343, CVE-2026-44283',
  versions: 'etcd 3.5 up to 3.5.29, 3.6 up to 3.6.10 (nested txns two releases earlier)',
  title: 'A txn within a txn is not checked',
  cause:
    'The check of a txn went through its operations and asked for each whether its keys are permitted. It knew gets, puts and deletes. A txn inside the txn, allowed since 3.3, was none of these and was passed over with everything in it; and of a put it looked at the key alone, not at the previous pair that it returns or at the lease that it hangs the key on. The right code checks every operation in full, however deep it is nested.',
  guarantee: 'Nobody reads or writes what no role of his allows (etcd, role-based access control).',
  check: 'auth/linearizability',
  missed:
    'Every member does the same, and the store is consistent. Nobody but an attacker sends such requests, so ordinary traffic never shows it.',
  lesson: 'A check by cases must refuse the case that it does not know.',
  script: {
    schedule: [
      'Auth is on, and a user may write the key of his own name and no other.',
      'He sends a txn whose only operation is another txn, which puts somebody else’s key.',
      'He must be refused.',
    ],
    scenario: {
      name: 'bug-txn-half-checked',
      description: 'A user writes another one’s key in a txn within a txn.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 2,
      durationMs: 4000,
      *workload(client) {
        if (client.number === 1) return yield* rule(client, ['ann']);
        yield* signIn(client, 'ann');
        const callNs = yield* client.etcd.now();
        const inner = alone([{ kind: 'put', put: { key: bytes('bob'), value: bytes('x') } }]);
        const done = yield* client.etcd.txn(alone([{ kind: 'txn', txn: inner }]));
        if (done.status !== 'ok') return;
        const returnNs = yield* client.etcd.now();
        noteSuccess(client, { user: 'ann', key: 'bob', access: 'write', callNs, returnNs });
      },
      nemesis: nothing,
      check: judgeAuth,
      sometimes: [],
    },
    seed: '1',
    hunt: ['auth-trespass'],
  },
};

export const authBugs: readonly PlantedBug[] = [
  authAppliedTwice,
  permissionsNotReloaded,
  tokensOffAfterSnapshot,
  openEndAsSingleKey,
  txnHalfChecked,
];
