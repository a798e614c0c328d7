/**
 * Any client request, and any entry proposed by a foreign member, must have the same result on every member.
 * That includes a member that replays its log after a restart and one that installs a snapshot.
 */
import { expect, it } from 'vitest';
import { encodeRaftRequest } from '../../../core/api/raft_request.ts';
import { type ByteString, emptyBytes, fromText, toBytes } from '../../../core/base/bytes.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import { emptyConfState, type Entry, EntryType, makeEntry, type Snapshot } from '../../../core/raft/entry.ts';
import { makeConfChange } from '../../../core/raft/membership.ts';
import { makeApp, makeProp, makeSnap } from '../../../core/raft/message.ts';
import { encodeConfChange } from '../../../core/raft/wire.ts';
import { leaseKey } from '../../../core/store/lease/lease.ts';
import { eventJson } from '../../../core/store/v2/event.ts';
import { encodeV2Request } from '../../../core/store/v2/request.ts';
import {
  anyClientRequest,
  type AnyKind,
  anyRequest,
  anyV2Request,
  usualKinds,
} from '../../../sim/services/etcd/workload/any_request.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import { entryOf } from '../../sim/services/etcd/raft_entry.ts';
import { runs } from '../../support/runs.ts';
import { LocalCluster } from './local_cluster.ts';
import type { LocalMember } from './local_member.ts';

function times(count: number, kind: AnyKind): AnyKind[] {
  return Array.from({ length: count }, () => kind);
}

/** Excluded kinds: membership changes could lose the quorum, and an alarm would block all key requests. */
const disturbing: ReadonlySet<AnyKind> = new Set(['member_remove', 'member_add', 'member_promote', 'alarm']);
const kinds: readonly AnyKind[] = [
  ...usualKinds.filter((kind) => !disturbing.has(kind)),
  ...times(10, 'put'),
  ...times(10, 'txn'),
  ...times(10, 'lease_grant'),
];

/** The state that members must agree on. v2 TTLs are omitted because they depend on the current time. */
function stateOf({ member }: LocalMember): unknown {
  const { state } = member;
  if (state === null) return null;
  const { store, auth, lessor, alarms, membership, v2 } = state;
  const leases = lessor.list().map(({ id, ttl, keys }) => ({ id, ttl, keys: [...keys].sort() }));
  return {
    revision: store.currentRevision,
    compacted: store.compactRevision,
    hash: store.hashKv().hash,
    digest: store.digest,
    leases: leases.sort((a, b) => (leaseKey(a.id) < leaseKey(b.id) ? -1 : 1)),
    auth: [auth.status(), auth.userList().map((name) => [name, auth.userGet(name)])],
    roles: auth.roleList().map((name) => [name, auth.roleGet(name)]),
    alarms: alarms.list('NONE'),
    members: [membership.list(), membership.removed(), membership.version],
    v2: eventJson(v2.get(fromText('/'), true, 0n)).replace(/"ttl":-?\d+,/g, ''),
  };
}

/** An arbitrary entry, such as an untrusted peer could propose. */
function anyEntry(random: RandomStream, id: number): Entry {
  const text = (): ByteString =>
    random.pick(['', '{', '{}', '[1]', '{"clientURLs":7}', '{"isLearner":true}'].map(fromText));
  const way = random.below(10);
  if (way === 0) {
    // Avoid the ids of existing members, so that the quorum stays intact.
    const [nodeId, type] = [random.pick([0, 77]) as NodeId, random.pick([1, 2, 3] as const)];
    const data = encodeConfChange(makeConfChange(type, nodeId, toBytes(text())), null);
    return makeEntry(0, 0, random.pick([1, 1, 2] as const), random.chance(1, 4) ? data.subarray(1) : data);
  }
  if (way === 1) return makeEntry(0, 0, 0, toBytes(text()));
  if (way < 4) {
    const paths = [
      '/0/version',
      '/0/members/1/attributes',
      '/0/members/x/attributes',
      '/1/a',
      `/1${'/a'.repeat(9000)}`,
    ];
    const path = fromText(random.pick(paths));
    return makeEntry(0, 0, 0, encodeV2Request({ ...anyV2Request(random), path, val: text() }));
  }
  const request = anyRequest(random, {
    hostilePercent: 50,
    sizeMax: random.chance(1, 9) ? 40_000 : 300,
    kinds,
  });
  const data = entryOf(request, id) ?? request.bytes;
  return makeEntry(0, 0, 0, random.chance(1, 9) ? data.subarray(random.below(data.length + 1)) : data);
}

/** Proposes an arbitrary entry from a foreign member, unless validation rejects the message. */
function proposeForeign({ member, config }: LocalMember, random: RandomStream, id: number): void {
  const message = makeProp(config.id, 9 as NodeId, [anyEntry(random, id)]);
  if (member.invalidMessageReason(message) === null) member.onMessage(message);
}

function send(
  cluster: LocalCluster,
  random: RandomStream,
  count: number,
  alsoKinds: readonly AnyKind[] = [],
): void {
  for (let sent = 0; sent < count; sent++) {
    const leader = cluster.leader() ?? cluster.elect();
    const store = leader.member.store;
    const near = { revision: store?.currentRevision ?? 1, compacted: store?.compactRevision ?? 0 };
    const options = { hostilePercent: 50, sizeMax: 300, kinds: [...kinds, ...alsoKinds], ...near };
    const way = random.below(10);
    if (way < 6) leader.request(anyClientRequest(random, options));
    else if (way < 8) leader.member.onV2Request(leader.newRequest(), anyV2Request(random, options));
    else proposeForeign(leader, random, 1_000_000 + sent);
    cluster.run(random.below(30));
  }
}

it(
  'arbitrary entries produce the same state on every member, including after a restart or a snapshot',
  { tags: 'slow', timeout: 300_000 },
  () => {
    for (let seed = 1; seed <= runs(1, 60); seed++) {
      const random = new RandomStream(`${seed}/entries`);
      const cluster = new LocalCluster(3, { config: { snapshotCount: 30, catchUpEntries: 5 } });
      const leader = cluster.elect();
      const [restarted, late] = cluster.members.filter((member) => member !== leader) as [
        LocalMember,
        LocalMember,
      ];
      send(cluster, random, 20);
      late.isolated = true;
      send(cluster, random, 20);
      cluster.restart(restarted);
      send(cluster, random, 60);
      late.isolated = false;
      send(cluster, random, 20, times(20, 'alarm'));
      cluster.run(10_000);
      const [expected, ...others] = cluster.members.map((member) => stateOf(member));
      for (const other of others) expect(other, `seed ${seed}`).toEqual(expected);
      expect(
        cluster.members.flatMap(({ failures }) => failures),
        `seed ${seed}`,
      ).toEqual([]);
    }
  },
);

it('rejects messages with undecodable entries or snapshots before they reach Raft', () => {
  const { member, config } = new LocalCluster(3).elect();
  const to = config.id;
  const from = 9 as NodeId;
  const term = member.term;
  const junk = fromText('junk');
  const confState = { ...emptyConfState, voters: [to] };
  const snapshot = (data: Uint8Array): Snapshot => ({ data, metadata: { index: 99, term, confState } });
  const saved = member.state?.snapshotData() ?? emptyBytes;
  const name = 'n'.repeat(40_000) as ByteString;
  const longName = encodeRaftRequest({
    header: { ID: 1 },
    request: { kind: 'role_add', role_add: { name } },
  });
  const entries = [
    makeEntry(term, 99, EntryType.normal, toBytes(junk)),
    makeEntry(term, 99, EntryType.normal, longName),
    makeEntry(term, 99, EntryType.confChange, toBytes(junk)),
    makeEntry(term, 99, EntryType.confChange, encodeConfChange(makeConfChange(0, from, toBytes(junk)), null)),
    makeEntry(term, 99, EntryType.confChangeV2),
  ];
  for (const entry of entries) {
    expect(member.invalidMessageReason(makeProp(to, from, [entry]))).toContain('cannot be decoded');
    expect(member.invalidMessageReason(makeApp(to, from, term, term, 98, [entry], 0))).toContain(
      'cannot be decoded',
    );
  }
  expect(member.invalidMessageReason(makeSnap(to, from, term, snapshot(toBytes(junk))))).toContain(
    'cannot be decoded',
  );
  expect(member.invalidMessageReason(makeSnap(to, from, term, snapshot(saved)))).toBeNull();
  // The member's own proposal, forwarded back by a deposed leader.
  expect(member.invalidMessageReason(makeProp(to, to, [makeEntry(0, 0)]))).toBeNull();
  expect(member.invalidMessageReason(makeApp(to, to, term, term, 98, [], 0))).toBe(
    'its sender is missing or is this member',
  );
});
