/** The member here is scripted. It makes its database files with detcd's state machine, and may edit them. */
import { describe, expect, it } from 'vitest';
import type { RequestOp } from '../../../../../core/api/kv.ts';
import {
  encodeRaftRequest,
  type RaftRequest,
  type RequestHeader,
} from '../../../../../core/api/raft_request.ts';
import { bigEndian64, type ByteString, toBytes } from '../../../../../core/base/bytes.ts';
import { noBugs } from '../../../../../core/bugs.ts';
import { bytes } from '../../../../../core/client/keys.ts';
import { EntryType, makeEntry } from '../../../../../core/raft/entry.ts';
import { ConfChangeType, makeConfChange } from '../../../../../core/raft/membership.ts';
import { encodeConfChange } from '../../../../../core/raft/wire.ts';
import { applyV3 } from '../../../../../core/server/apply.ts';
import { dbPath } from '../../../../../core/server/boot.ts';
import type { MemberConfig } from '../../../../../core/server/config.ts';
import { BackendSink, confChangeContext } from '../../../../../core/server/state.ts';
import { Backend, type BatchTx } from '../../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../../core/storage/backend/bucket_names.ts';
import { metaSlot, newestMeta } from '../../../../../core/storage/backend/page.ts';
import { finishedCompactKey } from '../../../../../core/store/mvcc/compaction.ts';
import { revisionKey } from '../../../../../core/store/mvcc/revision.ts';
import { memberConfigs } from '../../../../../sim/services/etcd/builtin/member/process.ts';
import { loadState } from '../../../../../sim/services/etcd/cluster/offline.ts';
import { Invariants } from '../../../../../sim/services/etcd/invariants/invariants.ts';
import {
  DatabaseInvariants,
  WrittenEntries,
} from '../../../../../sim/services/etcd/upstream/database_invariants.ts';
import { VirtualDisk } from '../../../../../sim/world/disk/disk.ts';
import { defaultDiskLatency } from '../../../../../sim/world/disk/faults.ts';
import { loadImage, silentHost } from '../../../../../sim/world/disk/image.ts';
import { RandomStream } from '../../../../../sim/world/random.ts';

const newDisk = () => new VirtualDisk(silentHost, defaultDiskLatency, new RandomStream('test'));
const put = (key: string, value = 'v'): RaftRequest => ({
  kind: 'put',
  put: { key: bytes(key), value: bytes(value) },
});
const remove = (key: string): RaftRequest => ({ kind: 'delete_range', delete_range: { key: bytes(key) } });
const compact = (revision: number): RaftRequest => ({ kind: 'compact', compact: { revision } });
const grant: RaftRequest = { kind: 'lease_grant', lease_grant: { ID: 7n, TTL: 10 } };
const changeAt = (main: number, isDelete = false): ByteString => revisionKey({ main, sub: 0 }, isDelete);
const finish = (tx: BatchTx, main: number) =>
  tx.put(Buckets.meta, finishedCompactKey, toBytes(changeAt(main)));

function scriptedMember() {
  const [config] = memberConfigs({ members: 1, clients: 0, bugs: noBugs }) as [MemberConfig];
  const [disk, log, invariants] = [newDisk(), new WrittenEntries(), new Invariants(1, () => 'n1')];
  const state = loadState(Backend.open(newDisk(), 'db', { stepToken: 1 }), config);
  let index = 0;
  const owner = {
    number: 1,
    name: 'n1',
    disk,
    config,
    appliedIndex: () => index,
    emptyRevisions: new Set<number>(),
  };
  const database = new DatabaseInvariants(owner, invariants, log);
  const edit = (change: (tx: BatchTx) => void): void => {
    change(state.backend.lock());
    state.backend.unlock();
  };
  const imageAt = (consistentIndex: number): Uint8Array => {
    edit((tx) => tx.put(Buckets.meta, bytes('consistent_index'), bigEndian64(consistentIndex)));
    return state.backend.snapshot();
  };
  const pass = (kind: string, path: string) =>
    database.onBoundary({ machine: 1, kind, target: `/${path}`, text: '' });
  const sync = (path: string): void => {
    loadImage(disk, { directories: [], files: [] });
    pass('synced', path);
  };
  const write = (offset: number, data: Uint8Array): void => {
    disk.write(dbPath, offset, data);
    database.onWrite(disk.fileAt(dbPath) ?? expect.unreachable(), offset, data);
  };
  const append = (data: Uint8Array, type: EntryType = EntryType.normal) =>
    log.add(makeEntry(2, ++index, type, data));
  const member = {
    config,
    database,
    log,
    edit,
    append,
    counts: invariants.checkCounts,
    violations: () =>
      invariants.violations.map(({ invariant, description }) => ({ invariant, ...description })),
    /** Adds requests to the log, without applying them. */
    skip: (...requests: RaftRequest[]) =>
      requests.forEach((request) => append(encodeRaftRequest({ header: { ID: 1 }, request }))),
    apply: (...requests: RaftRequest[]): void => {
      member.skip(...requests);
      for (const request of requests)
        applyV3(state, { ID: 1 }, request, { index, nowNs: 0, isAwaited: false });
    },
    /** Logs a request with one header, and applies it with another. */
    applyAs: (logged: RequestHeader, applied: RequestHeader, request: RaftRequest): void => {
      append(encodeRaftRequest({ header: logged, request }));
      applyV3(state, applied, request, { index, nowNs: 0, isAwaited: false });
    },
    commit: (consistentIndex = index, syncsPages = true): void => {
      const image = imageAt(consistentIndex);
      const { txid, pageBytes } = newestMeta(image);
      write(0, image);
      if (syncsPages) sync(dbPath);
      const at = metaSlot(txid) * pageBytes;
      write(at, image.slice(at, at + pageBytes));
      sync(dbPath);
    },
    /** Writes the pages of a commit, and then the same meta page to a file that is no longer the database. */
    commitToReplaced: (): void => {
      const image = imageAt(index);
      const { txid, pageBytes } = newestMeta(image);
      write(0, image);
      const at = metaSlot(txid) * pageBytes;
      disk.write('replaced', 0, image);
      database.onWrite(disk.fileAt('replaced') ?? expect.unreachable(), at, image.slice(at, at + pageBytes));
    },
    /** Writes the current state to a temporary file, which it renames to each of `paths`. */
    replace: (paths: string[], consistentIndex = index, isSynced = true): void => {
      let from = 'member/snap/tmp';
      disk.write(from, 0, imageAt(consistentIndex));
      if (isSynced) sync(from);
      for (const path of paths) {
        disk.rename(from, path);
        pass('rename', (from = path));
      }
    },
    install: (consistentIndex = index) =>
      member.replace(
        [`member/snap/${index.toString(16).padStart(16, '0')}.snap.db`, dbPath],
        consistentIndex,
      ),
  };
  disk.makeDirectory('member');
  disk.makeDirectory('member/snap');
  edit((tx) =>
    [Buckets.members, Buckets.membersRemoved, Buckets.alarm].forEach((each) => tx.createBucket(each)),
  );
  database.onStart();
  member.apply(put('first'));
  member.commit();
  return member;
}

describe('the state at a commit', () => {
  const effects: [string, RaftRequest][] = [
    ['change 3.0', put('a')],
    ['change 3.0 (delete first)', remove('first')],
    ['lease 7', grant],
    ['role', { kind: 'role_add', role_add: { name: bytes('r') } }],
    ['user', { kind: 'user_add', user_add: { name: bytes('u'), options: { no_password: true } } }],
    ['alarm', { kind: 'alarm', alarm: { action: 'ACTIVATE', alarm: 'NOSPACE', memberID: 1n } }],
    ['compacted revision', compact(2)],
  ];

  it.for(effects)('must have the effect of each entry: %s', ([, request]) => {
    const [correct, wrong] = [scriptedMember(), scriptedMember()];
    correct.apply(request);
    wrong.skip(request);
    for (const each of [correct, wrong]) each.commit();
    expect([correct.violations(), correct.counts.stateMachineSafety]).toEqual([[], 1]);
    expect(wrong.violations()).toMatchObject([{ invariant: 'stateMachineSafety' }]);
  });

  it.for(effects)('must not have the effect of a later entry: %s', ([item, request]) => {
    const member = scriptedMember();
    member.apply(request);
    member.commit(1);
    expect(member.violations()).toMatchObject([{ fields: { item: expect.stringContaining(item) } }]);
  });

  it.for([true, false])('must have an added member (stored: %s)', (isStored) => {
    const { config, append, edit, commit, violations } = scriptedMember();
    const { ids } = config;
    const added = { id: ids.local(0xabn), name: '', peerUrls: ['http://x'], clientUrls: [], isLearner: true };
    const change = makeConfChange(ConfChangeType.addLearnerNode, added.id);
    const context = confChangeContext(added, false, ids);
    append(encodeConfChange({ ...change, context }, ids), EntryType.confChange);
    if (isStored) edit((tx) => new BackendSink(tx, ids).onMember(added));
    commit();
    expect(violations()).toMatchObject(
      isStored ? [] : [{ fields: { item: 'learner ab (peers: http://x)' } }],
    );
  });

  it('is not compared across an index at which two leaders have written', () => {
    const { log, skip, apply, commit, violations, counts } = scriptedMember();
    skip(put('a'));
    log.add(makeEntry(3, 2, EntryType.normal, new Uint8Array()));
    commit();
    expect([violations(), counts.stateMachineSafety]).toEqual([[], 0]);
    apply(put('b'));
    commit();
    expect([violations(), counts.stateMachineSafety]).toEqual([[], 1]);
  });

  it('may lack a txn with a nested put under NOSPACE, which only newer releases reject', () => {
    const { apply, skip, commit, violations, counts } = scriptedMember();
    const txn = (operation: RaftRequest): RaftRequest => ({
      kind: 'txn',
      txn: { compare: [], success: [operation as RequestOp], failure: [] },
    });
    apply({ kind: 'alarm', alarm: { action: 'ACTIVATE', alarm: 'NOSPACE', memberID: 1n } });
    skip(txn(txn(put('a'))));
    commit();
    skip(txn(put('a')));
    commit();
    expect([violations(), counts.stateMachineSafety]).toEqual([[], 2]);
  });

  describe('with a user that may access all keys from a', () => {
    const [root, user] = [bytes('root'), bytes('u')];
    const header = { ID: 1, username: user, auth_revision: 7 };
    const txn = (key: string, end: string): RaftRequest => ({
      kind: 'txn',
      txn: {
        compare: [],
        success: [put(key) as RequestOp],
        failure: [{ kind: 'range', range: { key: bytes('f'), range_end: bytes(end) } }],
      },
    });
    /** Logs each request, and applies those that are marked. */
    function check(...requests: [RaftRequest, isApplied: boolean][]) {
      const member = scriptedMember();
      const perm = { permType: 'READWRITE', key: bytes('a'), range_end: bytes('\0') } as const;
      member.apply(
        { kind: 'role_add', role_add: { name: user } },
        { kind: 'role_grant_permission', role_grant_permission: { name: user, perm } },
        ...[root, user].flatMap((name): RaftRequest[] => [
          { kind: 'user_add', user_add: { name, options: { no_password: true } } },
          { kind: 'user_grant_role', user_grant_role: { user: name, role: name } },
        ]),
        { kind: 'auth_enable', auth_enable: {} },
      );
      member.commit();
      for (const [request, isApplied] of requests)
        member.applyAs(header, isApplied ? header : { ID: 1 }, request);
      member.commit();
      return { violations: member.violations().length, compared: member.counts.stateMachineSafety - 1 };
    }

    it.for([
      [true, true],
      [true, false],
      [false, true],
      [false, false],
    ] as const)('may have or lack each txn with an empty range: %s, %s', ([first, second]) => {
      expect(check([txn('a', 'b'), first], [txn('b', 'b'), second])).toEqual({ violations: 0, compared: 1 });
    });

    it('must have any other txn, even in the same commit', () => {
      expect(check([txn('a', 'g'), true])).toEqual({ violations: 0, compared: 1 });
      expect(check([txn('a', 'g'), false])).toEqual({ violations: 1, compared: 1 });
      expect(check([txn('a', 'b'), false], [txn('b', 'g'), false])).toEqual({ violations: 1, compared: 1 });
    });

    it('is not compared if the commit has too many outcomes', () => {
      const rejected = Array.from({ length: 6 }, (): [RaftRequest, boolean] => [txn('a', 'b'), false]);
      expect(check(...rejected.slice(1))).toEqual({ violations: 0, compared: 1 });
      expect(check(...rejected)).toEqual({ violations: 0, compared: 0 });
    });
  });

  it('may lack an invalid permission, which upstream rejects only when it applies the entry', () => {
    const { apply, skip, commit, violations, counts } = scriptedMember();
    const granting = (end: string): RaftRequest => ({
      kind: 'role_grant_permission',
      role_grant_permission: {
        name: bytes('r'),
        perm: { permType: 'READ', key: bytes('b'), range_end: bytes(end) },
      },
    });
    apply({ kind: 'role_add', role_add: { name: bytes('r') } });
    skip(granting('a'));
    commit();
    expect([violations(), counts.stateMachineSafety]).toEqual([[], 0]);
    skip(granting('c'));
    commit();
    expect(violations()).toMatchObject([{ invariant: 'stateMachineSafety' }]);
  });

  it.for([
    ['root', []],
    ['guest', [{ invariant: 'stateMachineSafety' }]],
  ] as const)(
    'may have a revocation from an old auth revision only if it is by root: %s',
    ([user, found]) => {
      const member = scriptedMember();
      const root = bytes('root');
      member.apply(
        grant,
        { kind: 'put', put: { key: bytes('a'), lease: 7n } },
        { kind: 'user_add', user_add: { name: root, options: { no_password: true } } },
        { kind: 'user_grant_role', user_grant_role: { user: root, role: root } },
        { kind: 'auth_enable', auth_enable: {} },
      );
      member.commit();
      member.applyAs(
        { ID: 1, username: bytes(user), auth_revision: 2 },
        { ID: 1, username: root, auth_revision: 3 },
        { kind: 'lease_revoke', lease_revoke: { ID: 7n } },
      );
      member.commit();
      expect(member.violations()).toMatchObject(found);
    },
  );

  it.for([
    ['../0', []],
    ['constructor', []],
    ['aGFzaA==', [{ invariant: 'stateMachineSafety' }]],
  ] as const)('lacks a new password hash only if it is invalid base64: %s', ([hash, found]) => {
    const { apply, skip, commit, violations, counts } = scriptedMember();
    const name = bytes('u');
    apply({ kind: 'user_add', user_add: { name, password: bytes('secret') } });
    skip({ kind: 'user_change_password', user_change_password: { name, hashedPassword: bytes(hash) } });
    commit();
    expect(violations()).toMatchObject(found);
    expect(counts.stateMachineSafety).toBe(1);
  });

  it('lacks an alarm of type NONE', () => {
    const { skip, commit, violations, counts } = scriptedMember();
    skip({ kind: 'alarm', alarm: { action: 'ACTIVATE', alarm: 'NONE', memberID: 1n } });
    commit();
    expect([violations(), counts.stateMachineSafety]).toEqual([[], 1]);
  });

  it('is also compared after a defragmentation, and after a snapshot', () => {
    const { skip, replace, install, violations } = scriptedMember();
    skip(grant);
    replace([dbPath]);
    skip(put('a'));
    install();
    expect(violations()).toMatchObject([
      { invariant: 'stateMachineSafety' },
      { invariant: 'stateMachineSafety' },
    ]);
  });
});

describe('the consistent index', () => {
  it('must not go back after a snapshot', () => {
    const { apply, install, commit, violations } = scriptedMember();
    apply(put('a'), put('b'));
    install();
    commit();
    expect(violations()).toEqual([]);
    commit(1);
    expect(violations()).toMatchObject([
      { invariant: 'consistentIndex', fields: { before: 3, consistentIndex: 1 } },
    ]);
  });

  it('must not be ahead of the applied index', () => {
    const { commit, violations } = scriptedMember();
    commit(2);
    expect(violations()).toMatchObject([{ messageId: 'storage/consistent-index-ahead' }]);
  });

  it('must have reached a snapshot that the member saves or installs', () => {
    const { database, skip, install, violations } = scriptedMember();
    database.onSnapshotSaved(1);
    expect(violations()).toEqual([]);
    skip(put('a'));
    database.onSnapshotSaved(2);
    install(1);
    const violation = { invariant: 'bootableDisk', fields: { consistentIndex: 1, expected: 2 } };
    expect(violations()).toMatchObject([violation, violation]);
  });
});

describe('a compaction', () => {
  /** Revision 5 is compacted. It deletes `a`, which the revisions 3 and 4 have written. */
  function compacting() {
    const member = scriptedMember();
    member.apply(put('a'), put('a'), remove('a'), compact(5));
    member.commit();
    return member;
  }

  it.for([
    [[changeAt(3), changeAt(4)], []],
    [[changeAt(3)], ['compactionRemoves']],
    [[changeAt(2), changeAt(3), changeAt(4)], ['keptRevisions']],
    [[changeAt(3), changeAt(4), changeAt(5, true)], ['keptRevisions']],
  ])('must remove exactly what no read or watch can reach (%#)', ([removed = [], expected]) => {
    const { edit, commit, violations } = compacting();
    edit((tx) => {
      for (const key of removed) tx.delete(Buckets.key, key as ByteString);
      finish(tx, 5);
    });
    commit();
    expect(violations().map(({ invariant }) => invariant)).toEqual(expected);
  });

  it('is pending work unless it runs or has finished', () => {
    const { database, edit, commit } = compacting();
    expect(database.findPendingWork(5, 9e9, 0)?.description.messageId).toBe('audit/lost-compaction');
    database.compactedNs = 9e9;
    expect(database.findPendingWork(5, 9e9, 0)).toBeNull();
    edit((tx) => finish(tx, 5));
    commit();
    expect(database.findPendingWork(5, 99e9, 0)).toBeNull();
  });
});

it('an applied revision is pending work until it is committed', () => {
  const { database, apply, commit } = scriptedMember();
  apply(put('a'));
  expect(database.findPendingWork(3, 0, 0)).toMatchObject({ violates: 'maintenance' });
  commit();
  expect(database.findPendingWork(3, 0, 0)).toBeNull();
});

it('pages must be synced before their meta page, and a file before its rename', () => {
  const { commit, replace, violations } = scriptedMember();
  commit(1, false);
  replace([dbPath], 1, false);
  expect(violations()).toMatchObject([
    { messageId: 'storage/commit-before-sync' },
    { messageId: 'storage/rename-before-sync' },
  ]);
});

it('does not take the last commit of a replaced database for one of its successor', () => {
  const member = scriptedMember();
  member.apply(put('a'));
  member.commitToReplaced();
  expect(member.violations()).toEqual([]);
  member.commit(undefined, false);
  expect(member.violations()).toMatchObject([{ messageId: 'storage/commit-before-sync' }]);
});
