import { afterEach, describe, expect, it, vi } from 'vitest';
import { type ErrorResponse, errors } from '../../core/api/errors.ts';
import type { RequestOp } from '../../core/api/kv.ts';
import type { ClientRequest } from '../../core/api/rpcs.ts';
import type { WatchRequest } from '../../core/api/watch.ts';
import { type ByteString, emptyByteString, fromText } from '../../core/base/bytes.ts';
import { nodeId, requestId } from '../../core/base/ids.ts';
import { nsPerMs, nsPerSecond } from '../../core/limits.ts';
import type { WatchOptions } from '../../core/client/api.ts';
import { Calls } from '../../core/client/calls.ts';
import { Keepers } from '../../core/client/keepers.ts';
import { Watches } from '../../core/client/watches.ts';
import type { Disk } from '../../core/ports.ts';
import { MemoryStorage } from '../../core/raft/log.ts';
import { type Message, MessageType } from '../../core/raft/message.ts';
import { RawNode } from '../../core/raft/node.ts';
import { LeaseClock } from '../../core/server/leases.ts';
import { Corruption, MaintenanceRequests, Versions } from '../../core/server/maintenance.ts';
import { Member } from '../../core/server/member.ts';
import { type Invocation, PeerLinks } from '../../core/server/pending.ts';
import { RaftLoop } from '../../core/server/raft_loop.ts';
import { ClientRequests } from '../../core/server/requests.ts';
import { Running } from '../../core/server/running.ts';
import { SnapshotMaker } from '../../core/server/snapshots.ts';
import { Watches as MemberWatches } from '../../core/server/watches.ts';
import { Backend, ConsistentIndex } from '../../core/storage/backend/backend.ts';
import { Freelist } from '../../core/storage/backend/database.ts';
import { SnapDbs } from '../../core/storage/snap/snap_db.ts';
import { Snapshotter } from '../../core/storage/snap/snapshotter.ts';
import { Wal } from '../../core/storage/wal/wal.ts';
import { PermissionCache } from '../../core/store/auth/permissions.ts';
import { AuthStore } from '../../core/store/auth/store.ts';
import { SimpleTokens } from '../../core/store/auth/tokens.ts';
import { Lessor } from '../../core/store/lease/lessor.ts';
import { TimeHeap } from '../../core/store/lease/time_heap.ts';
import { MvccStore } from '../../core/store/mvcc/store.ts';
import { RangeTree } from '../../core/store/watch/watchable_store.ts';
import { WatchStream } from '../../core/store/watch/watch_stream.ts';
import { mixedRegisters, registers } from '../../scenarios/workloads/registers.ts';
import { Attempts, BookedTokens } from '../../sim/services/etcd/response_invariants.ts';
import { openRun, runScenario, type Run } from '../../sim/run/run.ts';
import {
  clusterOf,
  etcd,
  type EtcdNemesis,
  type EtcdOptions,
  type EtcdScenario,
} from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { troubled } from './one_trouble.ts';
import type { Workload } from '../../sim/services/etcd/scenario.ts';

const calm = troubled(
  function* () {
    // Nothing goes wrong by itself.
  },
  { durationMs: 20_000, clients: 1, workload: registers({ ...mixedRegisters, pauseMeanMs: 300 }) },
);

/** A follower's commit index is made to look as if it stood still, from 2 s on. */
function standingStill(meanwhile: (run: Run, member: number) => void): readonly string[] {
  const run = openRun({ scenario: calm, seed: '1' });
  run.runUntil(2 * nsPerSecond);
  const cluster = clusterOf(run);
  const follower = cluster.processes.find(({ member }) => member?.role === 'follower');
  if (!follower?.member) throw new Error('nobody follows');
  Object.defineProperty(follower.member, 'commitIndex', { value: follower.member.commitIndex });
  meanwhile(run, follower.number);
  run.runUntil(13 * nsPerSecond);
  return cluster.violations
    .filter(({ invariant }) => invariant === 'duties')
    .map(({ description }) => description.message);
}

describe('a member that does not get on', () => {
  it('is found after ten seconds', () => {
    const found = standingStill(() => undefined);
    expect(found).toHaveLength(1);
    expect(found[0]).toMatch(/^for 10 s n\d knows \d+ entries to be committed, and its leader knows more$/);
  });

  it('is excused by what stands in its way, for as long as that does', () => {
    const stall = ({ injector }: Run, member: number): unknown =>
      injector.apply({ kind: 'diskStall', member });
    expect(standingStill(stall)).toEqual([]);
  });
});

it('a leader without a quorum need not step down as long as old answers come once more', () => {
  const run = openRun({ scenario: calm, seed: '1' });
  run.runUntil(2 * nsPerSecond);
  const cluster = clusterOf(run);
  const leader = cluster.leader();
  const others = cluster.members.filter((member) => member !== leader);
  for (const member of others) cluster.injector.apply({ kind: 'pause', member });
  for (let ms = 2500; ms < 7000; ms += 500) {
    run.runUntil(ms * nsPerMs);
    for (const from of others)
      cluster.injector.apply({
        kind: 'forge',
        from,
        to: leader,
        type: 'MsgHeartbeatResp',
        last: 1,
        reaches: leader,
        percent: 100,
      });
  }
  expect(cluster.believesToLead(leader)).toBe(true);
  expect(cluster.violations).toEqual([]);
});

it('a watch that falls silent is told at the end', () => {
  const run = openRun({ scenario: calm, seed: '1', durationMs: 2000 });
  const cluster = clusterOf(run);
  const [client] = cluster.clients;
  cluster.injector.apply({ kind: 'call', client: 1, request: { kind: 'watch', key: '', prefix: true } });
  run.runUntil(2 * nsPerSecond);
  // What comes on its streams is lost from now on, and no connection ends.
  Object.defineProperty(client, 'frame', { value: () => undefined });
  const { violations } = run.close().info.verdict;
  expect(violations.find(({ id }) => id === 'etcd/convergence')?.message).toMatch(
    /^watch 1 of c1 fell silent: it never heard of revision \d+$/,
  );
});

describe('a mistake that has done no harm yet', () => {
  afterEach(() => void vi.restoreAllMocks());

  type Route = (this: unknown, invocation: Invocation) => unknown;

  const nothing = (): undefined => undefined;
  const requests = ClientRequests.prototype as unknown as Record<
    'refuse' | 'route' | 'refusedForSpace',
    () => unknown
  >;
  const writer: Workload = function* (client) {
    for (;;) {
      yield* client.put('a', 'b');
      yield* client.sleep(150);
    }
  };

  const oneMember = (options: EtcdOptions = {}) => ({ etcd: etcd({ members: 1, ...options }) });

  /** What is found within so many seconds, in a cluster of one with one client unless it says otherwise. */
  function found(seconds: number, change: Partial<EtcdScenario>): string {
    const run = openRun({
      scenario: { ...calm, machines: oneMember(), workload: writer, ...change },
      seed: '1',
    });
    run.runUntil(seconds * nsPerSecond);
    return clusterOf(run)
      .violations.map(({ invariant, description }) => `${invariant}: ${description.message}`)
      .join('\n');
  }

  it('a start that does not wait for the sync of its log', () => {
    vi.spyOn(RaftLoop.prototype, 'start').mockImplementation(nothing);
    const bounced = troubled(function* (story) {
      yield* story.sleep(50);
      yield* story.bounce(1, 10);
    });
    expect(found(3, { nemesis: bounced.nemesis })).toMatch(/^syncedStart: n1 applies an entry before/);
  });

  it('a snapshot of which the log has no record', () => {
    vi.spyOn(Wal.prototype, 'saveSnapshot').mockImplementation(nothing);
    expect(found(3, { machines: oneMember({ snapshotCount: 3 }) })).toMatch(
      /^bootableDisk: n1 .* start from entry 0/,
    );
  });

  it('a clean stop that does not wait for the backend', () => {
    vi.spyOn(Backend.prototype, 'commit').mockImplementation(function (this: Backend, token) {
      const { disk, path } = this as unknown as { disk: Disk; path: string };
      if (token !== undefined) disk.sync(path, token);
    });
    const stopped = troubled(function* (story) {
      yield* story.sleep(50);
      story.stop(1);
    });
    expect(found(3, { nemesis: stopped.nemesis })).toMatch(
      /^bootableDisk: n1 has stopped .* backend would hold/,
    );
  });

  it('a leader that stood still and renews at once', () => {
    const stoodStill = troubled(
      function* (story) {
        const leader = story.leader();
        yield* story.sleep(500);
        story.pause(leader);
        yield* story.sleep(1000);
        story.resume(leader);
      },
      {
        clients: 3,
        *workload(client) {
          const { etcd, number } = client;
          const ID = BigInt(number);
          for (;;) {
            yield* etcd.call({ kind: 'lease_grant', lease_grant: { ID, TTL: 60 } });
            for (let i = 0; i < 5; i++) {
              yield* etcd.call({ kind: 'lease_keep_alive', lease_keep_alive: { ID } });
              yield* client.sleep(200);
            }
          }
        },
        durationMs: 4000,
      },
    );
    expect(found(4, stoodStill)).toBe('');
    vi.spyOn(Running.prototype, 'leadsSurely').mockReturnValue(true);
    expect(found(4, stoodStill)).toMatch(/^leadersRenew: n\d renewed a lease after it stood still/);
  });

  it('a watch that is resumed at another revision', () => {
    const watches = Watches.prototype as unknown as { wake(watch: { nextRevision: number }): void };
    vi.spyOn(watches, 'wake').mockImplementation((watch) => void watch.nextRevision--);
    const sentences = found(4, {
      *nemesis(story) {
        yield* story.sleep(3000);
        story.stop(1);
      },
      *workload(client) {
        const { etcd } = client;
        yield* client.sleep(2500);
        yield* etcd.watch({ key: fromText('a'), start_revision: 50 });
        yield* client.sleep(5000);
      },
    });
    expect(sentences).toMatch(/^resumedWatches: c1 resumes watch 1 at revision 49, .* next is 50/);
  });

  it('no commit of the backend, and no snapshot', () => {
    vi.spyOn(Backend.prototype, 'onInterval').mockImplementation(nothing);
    vi.spyOn(SnapshotMaker.prototype, 'isDue').mockReturnValue(false);
    const sentences = found(9, { machines: oneMember({ snapshotCount: 3 }) });
    expect(sentences).toMatch(/housekeeping: for 4.1 s n1 keeps changes from its backend's file/);
    expect(sentences).toMatch(/housekeeping: for 4 s n1 is more than 3 entries past its snapshot/);
  });

  it('old files that stay', () => {
    const kept = { walSegmentBytes: 300, walFilesKept: 1, snapshotFilesKept: 1, purgeIntervalMs: 100 };
    const member = { ...kept, snapshotCount: 5 };
    expect(found(9, { machines: oneMember(member) })).toBe('');
    vi.spyOn(Wal.prototype, 'purge').mockReturnValue(0);
    vi.spyOn(Snapshotter.prototype, 'purge').mockReturnValue([]);
    const sentences = found(9, { machines: oneMember(member) });
    expect(sentences).toMatch(/housekeeping: .* keeps the log file/);
    expect(sentences).toMatch(/housekeeping: .* keeps the snapshot/);
  });

  it('a log that is not cut after a snapshot', () => {
    vi.spyOn(MemoryStorage.prototype, 'compact').mockImplementation(nothing as never);
    expect(found(3, { machines: oneMember({ snapshotCount: 5, catchUpEntries: 2 }) })).toMatch(
      /^housekeeping: n1 keeps entry \d+ in memory after its snapshot/,
    );
  });

  it('a request that is left lying while all is well', () => {
    vi.spyOn(requests, 'route').mockImplementation(nothing);
    expect(found(7, {})).toMatch(/^duties: for 0.3 s n1 leaves the put of call \d+ unanswered/);
  });

  describe('of a client', () => {
    const workload: Workload = function* (client) {
      const watch = yield* client.etcd.watch({ key: fromText('a') });
      for (;;) {
        yield* client.put('a', 'b');
        for (let i = 0; i < 2; i++) yield* watch.next(100);
      }
    };

    it('that tells of an end that did not come', () => {
      expect(found(4, { workload })).toBe('');
      vi.spyOn(Watches.prototype, 'next').mockImplementationOnce(() => ({ kind: 'canceled', reason: '' }));
      expect(found(4, { workload })).toMatch(
        /^handedOn: c1 reads its end from watch 1, and what came next is/,
      );
    });

    it('whose wait has no end', () => {
      vi.spyOn(Watches.prototype, 'onWaitTimeout').mockImplementation(nothing);
      expect(found(4, { workload })).toMatch(/^duties: for 0.3 s c1 waits on, though its time is up/);
    });
  });

  it('a request for progress that gets no answer', () => {
    const workload: Workload = function* (client) {
      yield* client.put('a', 'b');
      yield* client.sleep(2500);
      const watch = yield* client.etcd.watch({ key: fromText('a') });
      yield* client.put('a', 'b');
      yield* client.sleep(100);
      yield* watch.progress();
    };
    expect(found(5, { workload })).toBe('');
    vi.spyOn(WatchStream.prototype, 'requestProgress').mockReturnValue(false);
    expect(found(5, { workload })).toMatch(/^neededRefusals: n1 does not tell how far its watchers are/);
  });

  it('a refusal without its reason', () => {
    vi.spyOn(requests, 'refuse').mockReturnValue(errors.notSupportedForLearner);
    expect(found(1, {})).toMatch(/^neededRefusals: n1 refuses a put with ".* for learner", which is not so/);
  });

  const asking = (...all: ClientRequest[]): Partial<EtcdScenario> => ({
    *workload(client) {
      yield* client.sleep(2500);
      for (const request of all) yield* client.etcd.call(request);
    },
  });
  const put = { kind: 'put', put: { key: fromText('a') } } as const;

  it.each([errors.timeout, errors.stopped, errors.noLeader, errors.duplicateKey])(
    '"$message" that is not so',
    (error) => {
      vi.spyOn(requests, 'refuse').mockReturnValue(error);
      expect(found(3, asking(put))).toContain(
        `neededRefusals: n1 refuses a put with "${error.message}", which is not so`,
      );
    },
  );

  it('a leader that compacts by itself does not fill its log while it is corrupt', () => {
    const alarm = { kind: 'alarm', alarm: { action: 'ACTIVATE', memberID: 1n, alarm: 'CORRUPT' } } as const;
    const member = { autoCompaction: { mode: 'periodic', ms: 200 } } as const;
    const run = openRun({
      scenario: { ...calm, machines: oneMember(member), ...asking(put, alarm) },
      seed: '1',
    });
    const [early, late] = [3, 4].map((seconds) => {
      run.runUntil(seconds * nsPerSecond);
      return clusterOf(run).processes[0]?.member?.commitIndex;
    });
    expect(late).toBe(early);
  });

  it('a write that does not fit, and is taken', () => {
    const full = { ...asking(put), machines: oneMember({ quotaBytes: 1 }) };
    expect(found(3, full)).toBe('');
    vi.spyOn(requests, 'refusedForSpace').mockReturnValue(false);
    expect(found(3, full)).toMatch(
      /^neededRefusals: n1 takes a put that it must refuse with ".*space exceeded"$/,
    );
  });

  it('a txn that may write a key twice, and is taken', () => {
    const txn = (success: RequestOp[], failure: RequestOp[]) =>
      ({ kind: 'txn', txn: { compare: [], success, failure } }) as const;
    const all = {
      kind: 'delete_range',
      delete_range: { key: fromText('a'), range_end: fromText('b') },
    } as const;
    vi.spyOn(requests, 'refuse').mockReturnValue(null);
    expect(found(3, asking(txn([txn([put], [put, txn([], [])])], [all, all])))).toBe('');
    expect(found(3, asking(txn([], [all, txn([], [put])])))).toMatch(
      /^neededRefusals: n1 takes a txn .*duplicate key/,
    );
  });

  it('a request that is forgotten, though much is wrong', () => {
    const lossy = {
      ...asking(put),
      links: { lossPer10k: 1 },
      machines: oneMember({ requestTimeoutMs: 500 }),
    };
    vi.spyOn(requests, 'route').mockImplementation(nothing);
    expect(found(4, lossy)).toMatch(
      /^duties: for 0.5 s n1 leaves call \d+ unanswered, and its time is over$/,
    );
  });

  it('a lease that is granted for longer than was asked', () => {
    const { grant } = Lessor.prototype as {
      grant: (this: unknown, ...args: Parameters<Lessor['grant']>) => ReturnType<Lessor['grant']>;
    };
    vi.spyOn(Lessor.prototype, 'grant').mockImplementation(function (this: unknown, id, ttl, nowNs) {
      return grant.call(this, id, ttl + 1, nowNs);
    });
    const sentence = found(3, asking({ kind: 'lease_grant', lease_grant: { ID: 7n, TTL: 60 } }));
    expect(sentence).toBe('ownState: n1 tells as its time to live 61, and has 60');
  });

  describe('of a client whose member is down for a while', () => {
    const bounced: Partial<EtcdScenario> = {
      *nemesis(story) {
        yield* story.sleep(3000);
        story.stop(1);
        yield* story.sleep(500);
        story.restart(1);
      },
      *workload(client) {
        yield* client.sleep(2500);
        yield* client.etcd.watch({ key: fromText('a') });
        yield* writer(client);
      },
    };

    it('is none if it asks again', () => expect(found(8, bounced)).toBe(''));

    it('that does not ask again', () => {
      vi.spyOn(Calls.prototype, 'onRetry').mockImplementation(nothing);
      expect(found(8, bounced)).toMatch(/^attempts: c1, call \d+: it is given up, and there was time/);
    });

    it('that opens no new stream', () => {
      vi.spyOn(Watches.prototype, 'onReopen').mockImplementation(nothing);
      expect(found(8, bounced)).toMatch(/^duties: for 0.5 s c1 asks nobody for watch 1/);
    });
  });

  it('a client that asks again for a watch that is over', () => {
    const late: Partial<EtcdScenario> = {
      *nemesis(story) {
        yield* story.sleep(3500);
        story.stop(1);
      },
      *workload(client) {
        const { etcd } = client;
        yield* client.sleep(2500);
        for (const value of 'abc') yield* client.put('a', value);
        yield* etcd.call({ kind: 'compact', compact: { revision: 4 } });
        for (const start_revision of [2, 4]) yield* etcd.watch({ key: fromText('a'), start_revision });
        yield* client.sleep(5000);
      },
    };
    expect(found(4, late)).toBe('');
    const watches = Watches.prototype as unknown as { live(): unknown[] };
    vi.spyOn(watches, 'live').mockImplementation(function (this: { watches: Map<number, unknown> }) {
      return [...this.watches.values()];
    });
    expect(found(4, late)).toMatch(/^resumedWatches: c1 resumes a watch that is over/);
  });

  it('a leader that drops a change of the members for nothing', () => {
    const adding: Partial<EtcdScenario> = {
      machines: oneMember({ spares: 1 }),
      *nemesis(story) {
        yield* story.sleep(3000);
        story.ask('addLearner', 2, 1);
      },
    };
    expect(found(4, adding)).toBe('');
    vi.spyOn(RawNode.prototype, 'proposeConfChange').mockImplementation(function (this: RawNode) {
      return this.propose(new Uint8Array());
    });
    expect(found(4, adding)).toMatch(/^singleChanges: n1 drops a change of the members at entry \d+/);
  });

  it('a deposed leader that goes on measuring leases', () => {
    const handedOver: Partial<EtcdScenario> = {
      machines: { etcd: etcd({ members: 3 }) },
      *nemesis(story) {
        const leader = yield* story.untilLeader();
        yield* story.sleep(500);
        story.ask('moveLeader', story.followers()[0] ?? 0, leader);
      },
    };
    expect(found(4, handedOver)).toBe('');
    vi.spyOn(LeaseClock.prototype, 'demote').mockImplementation(nothing);
    expect(found(4, handedOver)).toMatch(/^duties: for 0.3 s n\d does not lead, and lets leases run out/);
  });

  it('a sign-in that is left lying', () => {
    const signIn = asking({
      kind: 'authenticate',
      authenticate: { name: fromText('a'), password: fromText('b') },
    });
    expect(found(5, signIn)).toBe('');
    vi.spyOn(requests, 'route').mockImplementation(nothing);
    expect(found(5, signIn)).toMatch(/^duties: for 0.3 s n1 leaves the authenticate of call/);
    // It would begin anew each time.
    let revision = 0;
    vi.spyOn(AuthStore.prototype, 'revision', 'get').mockImplementation(() => ++revision);
    expect(found(5, signIn)).toBe('');
  });

  it('a defragmentation that is done, and never answered', () => {
    const defragment = asking({ kind: 'defragment', defragment: {} });
    expect(found(12, defragment)).toBe('');
    vi.spyOn(MaintenanceRequests.prototype, 'onSynced').mockImplementation(nothing);
    expect(found(12, defragment)).toMatch(
      /^duties: for 0.5 s n1 leaves call \d+ unanswered, and its time is over/,
    );
  });

  it('more bytes in use than there are', () => {
    vi.spyOn(Backend.prototype, 'sizeInUseBytes', 'get').mockReturnValue(1e9);
    expect(found(3, asking({ kind: 'status', status: {} }))).toMatch(
      /^ownState: n1 tells as its bytes in use/,
    );
  });

  it('a copy of the backend that lacks what a compaction has left, and a compaction that is forgotten', () => {
    const compacting: Partial<EtcdScenario> = {
      *workload(client) {
        yield* client.sleep(2500);
        for (const value of 'abc') yield* client.put('a', value);
        yield* client.etcd.call({ kind: 'compact', compact: { revision: 3 } });
      },
    };
    expect(found(3, compacting)).toBe('');
    vi.spyOn(Backend.prototype, 'hash').mockReturnValue(0);
    expect(found(3, compacting)).toBe("audited: n1's backend has change 3.0, and a copy of it has not");
    vi.spyOn(MvccStore.prototype, 'compacting', 'get').mockReturnValue(false);
    expect(found(4, compacting)).toMatch(/^audited: on n1 the compaction at revision 3 is neither done nor/);
  });

  it('a client that keeps a lease, and does not renew it', () => {
    const workload: Workload = function* ({ etcd }) {
      yield* etcd.sleep(3000);
      yield* etcd.call({ kind: 'lease_grant', lease_grant: { ID: 7n, TTL: 3 } });
      yield* etcd.keepAlive(7n, 3);
      yield* etcd.sleep(5000);
    };
    expect(found(6, { workload })).toBe('');
    vi.spyOn(Keepers.prototype, 'onRenew').mockImplementation(nothing);
    expect(found(6, { workload })).toBe('duties: for 0.7 s c1 keeps lease 7, and does not renew it');
    vi.spyOn(Keepers.prototype, 'onOutcome').mockImplementation(nothing);
    expect(found(6, { workload })).toMatch(/^attempts: c1, call \d+: .* the client takes no notice/);
  });

  it('a watch that has asked for progress, and is told of none', () => {
    const idle: Partial<EtcdScenario> = {
      machines: oneMember({ knobs: { watchProgressIntervalMs: 500 } }),
      *workload({ etcd }) {
        yield* etcd.sleep(2500);
        yield* etcd.watch({ key: fromText('a'), progress_notify: true });
        yield* etcd.sleep(9000);
      },
    };
    expect(found(10, idle)).toBe('');
    vi.spyOn(WatchStream.prototype, 'tickProgress').mockImplementation(nothing);
    expect(found(10, idle)).toMatch(/^duties: for 4 s watch 1 of c1 is told of no progress/);
  });

  it.each([
    [MessageType.heartbeat, /duties: for 0.5 s n\d leads, and has sent no heartbeat/],
    [MessageType.app, /duties: n\d keeps entry \d+ from n\d, which has all before it/],
  ])('a leader that holds back messages of type %d', (type, sentence) => {
    const { send } = Running.prototype as { send: (this: Running, message: Message) => void };
    vi.spyOn(Running.prototype, 'send').mockImplementation(function (this: Running, message) {
      if (message.type !== type || this.ports.clock.nowNs() < 2.5 * nsPerSecond) send.call(this, message);
    });
    expect(found(4, { machines: { etcd: etcd({ members: 3 }) } })).toMatch(sentence);
  });

  it('a door that would refuse what peers really say', () => {
    vi.spyOn(Member.prototype, 'untruthOf').mockReturnValue('it is too good');
    const run = openRun({ scenario: calm, seed: '1' });
    Object.assign(clusterOf(run).world, { wireMode: true });
    run.runUntil(2 * nsPerSecond);
    expect(clusterOf(run).violations[0]?.description.message).toMatch(
      /^n\d refuses a Msg\w+ with "it is too good"/,
    );
  });

  it('a transfer of the lead that is not begun', () => {
    const { nemesis } = troubled(function* (story) {
      yield* story.sleep(1000);
      story.ask('moveLeader', story.followers()[0] ?? 0, story.leader());
    });
    expect(found(5, { machines: { etcd: etcd({ members: 3 }) }, nemesis })).toBe('');
    vi.spyOn(RawNode.prototype, 'transferLeader').mockImplementation(nothing as never);
    expect(found(5, { machines: { etcd: etcd({ members: 3 }) }, nemesis })).toMatch(
      /^duties: n\d is to hand over to n\d, and does not begin$/,
    );
  });

  it('a member that stands for election while its leader lives', () => {
    const { tick } = RawNode.prototype as { tick: (this: RawNode) => void };
    vi.spyOn(RawNode.prototype, 'tick').mockImplementation(function (this: RawNode) {
      if (this.role === 'follower' && this.leader !== 0) this.raft.electionElapsed += 20;
      tick.call(this);
    });
    expect(found(3, { machines: { etcd: etcd({ members: 3 }) } })).toMatch(
      /^leaderStays: n\d stands for election \d+ ms after it heard/,
    );
  });

  it('a heap of leases that is out of order', () => {
    const leases = asking(...[9, 5].map((TTL) => ({ kind: 'lease_grant', lease_grant: { TTL } }) as const));
    vi.spyOn(TimeHeap.prototype as unknown as { siftUp(at: number): number }, 'siftUp').mockImplementation(
      (at) => at,
    );
    expect(found(3, leases)).toMatch(/^audited: on n1 the times of leases are out of order/);
  });

  it('a tree of ranges that does not know its highest end', () => {
    const tree = new RangeTree<null>();
    for (const [low = '', high = ''] of ['az', 'bz', 'cz']) tree.add(fromText(low), fromText(high), null);
    expect(tree.isInOrder).toBe(true);
    Object.assign((tree as unknown as { root: object }).root, { high: 'd', maxHigh: 'd' });
    expect(tree.isInOrder).toBe(false);
  });

  it('a snapshot that names other members than there are', () => {
    const { begin } = SnapshotMaker.prototype as {
      begin: (this: unknown, ...args: Parameters<SnapshotMaker['begin']>) => void;
    };
    vi.spyOn(SnapshotMaker.prototype, 'begin').mockImplementation(function (this: unknown, state, backend) {
      begin.call(this, { ...state, confState: { ...state.confState, learners: [nodeId(2)] } }, backend);
    });
    expect(found(3, { machines: oneMember({ snapshotCount: 3 }) })).toMatch(
      /^oneMembership: as of entry \d+ n1 knows the members n1, .*learner/,
    );
  });

  it('a file of the log that is named before it is synced', () => {
    const { step } = Wal.prototype as { step: (this: Wal, submit: () => void) => void };
    vi.spyOn(Wal.prototype, 'step').mockImplementation(function (this: Wal, submit) {
      if (!String(submit).includes('sync(making')) step.call(this, submit);
    });
    expect(found(3, { machines: oneMember({ walSegmentBytes: 300 }) })).toMatch(
      /^bootableDisk: n1 gives .*wal its name before/,
    );
  });

  it('followers that never hear of each other', () => {
    expect(found(8, { machines: { etcd: etcd({ members: 3 }) } })).toBe('');
    vi.spyOn(PeerLinks.prototype, 'due').mockReturnValue([]);
    expect(found(8, { machines: { etcd: etcd({ members: 3 }) } })).toMatch(
      /^duties: for 1 s n\d hears nothing of n\d, and all is well/,
    );
  });

  describe('in a change of the members', () => {
    const changing = (change: (story: EtcdNemesis, leader: number) => Script): Partial<EtcdScenario> => ({
      machines: { etcd: etcd({ members: 3, spares: 1 }) },
      *nemesis(story) {
        yield* story.sleep(9000);
        yield* change(story, story.leader());
      },
    });

    it.each(['addLearner', 'removeMember'] as const)('%s is taken while a voter is silent', (request) => {
      const risky = changing(function* (story, leader) {
        const [down = 0, up = 0] = story.followers();
        story.crash(down);
        yield* story.sleep(3000);
        story.ask(request, request === 'addLearner' ? 4 : up, leader);
      });
      expect(found(15, risky)).toBe('');
      vi.spyOn(PeerLinks.prototype, 'connectedSince').mockReturnValue(true);
      expect(found(15, risky)).toMatch(/^neededRefusals: n\d takes a member \w+ .*unhealthy cluster/);
    });

    const unstarted = changing(function* (story, leader) {
      yield* story.admin('addLearner', 4, leader);
      story.ask('promoteMember', 4, leader);
    });

    it('it is refused while all is well', () => {
      expect(found(12, unstarted)).toBe('');
      vi.spyOn(PeerLinks.prototype, 'connectedSince').mockReturnValue(false);
      expect(found(12, unstarted)).toMatch(/^neededRefusals: n\d refuses a member add .*unhealthy cluster/);
    });

    it('is none if who refuses has just started again', () => {
      for (const waitMs of [0, 30, 60]) {
        const bounced = changing(function* (story) {
          const [follower = 0] = story.followers();
          yield* story.sleep(1000 + waitMs);
          yield* story.bounce(follower, 1, 'keep');
          yield* story.sleep(30);
          story.ask('addLearner', 4, follower);
        });
        expect(found(11, bounced)).toBe('');
      }
    });

    it('is none if a voter has no machine', () => {
      const workload: Workload = function* ({ etcd }) {
        for (const host of ['a', 'b']) {
          yield* etcd.sleep(9000);
          yield* etcd.call({
            kind: 'member_add',
            member_add: { peerURLs: [fromText(`http://${host}:2380`)] },
          });
        }
      };
      expect(found(19, { machines: { etcd: etcd({ members: 3 }) }, workload })).toBe('');
    });

    it('the promotion of a learner without entries is taken', () => {
      const { route } = ClientRequests.prototype as unknown as { route: Route };
      vi.spyOn(requests as unknown as { route: Route }, 'route').mockImplementation(function (
        this: unknown,
        invocation,
      ) {
        return invocation.request.kind === 'member_promote' ? undefined : route.call(this, invocation);
      });
      expect(found(12, unstarted)).toMatch(
        /^neededRefusals: n\d takes a member promote .*in sync with leader/,
      );
    });
  });

  it('a half-made file that a start leaves lying', () => {
    const leftBy = (): string => {
      const run = openRun({ scenario: { ...calm, machines: oneMember(), workload: writer }, seed: '1' });
      const cluster = clusterOf(run);
      run.runUntil(nsPerSecond);
      cluster.processes[0]?.disk.write('member/snap/db.tmp', 0, Uint8Array.of(1));
      cluster.injector.apply({ kind: 'crash', member: 1, mode: 'keep' });
      cluster.injector.apply({ kind: 'restart', member: 1 });
      run.runUntil(9 * nsPerSecond);
      return cluster.violations.map(({ description }) => description.message).join();
    };
    expect(leftBy()).toBe('');
    vi.spyOn(SnapDbs.prototype, 'removeOrphans').mockReturnValue(0);
    expect(leftBy()).toBe('for 4 s n1 keeps the half-made file db.tmp');
  });

  it('a leader that compares nobody’s data with its own', () => {
    const comparing = { machines: { etcd: etcd({ members: 3, corruptCheckMs: 1000 }) } };
    expect(found(9, comparing)).toBe('');
    vi.spyOn(Corruption.prototype, 'onTimer').mockImplementation(nothing);
    expect(found(9, comparing)).toMatch(/^housekeeping: for 5 s n\d has not compared its data/);
  });

  const watching = (options: WatchOptions): Partial<EtcdScenario> => ({
    *workload(client) {
      yield* client.sleep(2500);
      for (let i = 0; i < 3; i++) yield* client.put('a', 'b'.repeat(80));
      yield* client.etcd.watch(options);
      yield* client.sleep(5000);
    },
  });

  it('an answer to a watch that is not split', () => {
    const large = watching({ key: fromText('a'), start_revision: 1, fragment: true });
    const small = { ...large, machines: oneMember({ watchResponseBytesMax: 100 }) };
    expect(found(4, small)).toBe('');
    const { request } = MemberWatches.prototype as {
      request: (this: unknown, id: number, it: WatchRequest) => void;
    };
    vi.spyOn(MemberWatches.prototype, 'request').mockImplementation(function (this: unknown, id, asked) {
      request.call(
        this,
        id,
        asked.kind === 'create' ? { ...asked, create: { ...asked.create, fragment: false } } : asked,
      );
    });
    expect(found(4, small)).toMatch(/^boundedQueues: n1 has 243 bytes in one answer to a watch/);
  });

  it('a watch that is refused, and nobody is told', () => {
    const empty = watching({ key: fromText('b'), range_end: fromText('a') });
    expect(found(4, empty)).toBe('');
    vi.spyOn(Watches.prototype as unknown as { triesNewToken(): boolean }, 'triesNewToken').mockReturnValue(
      true,
    );
    expect(found(4, empty)).toMatch(/^duties: for 0.5 s c1 asks nobody for watch 1/);
  });

  it('a watch that is taken before the cluster has a version', () => {
    const early: Partial<EtcdScenario> = {
      machines: { etcd: etcd({ members: 3 }) },
      *workload({ etcd }) {
        yield* etcd.watch({ key: fromText('a') });
        yield* etcd.sleep(5000);
      },
    };
    expect(found(3, early)).toBe('');
    vi.spyOn(MemberWatches.prototype, 'open').mockImplementation(nothing);
    expect(found(3, early)).toMatch(/^neededRefusals: n\d takes a watch that it must refuse/);
  });

  it('a compaction that a snapshot has ended is answered at once', () => {
    const overtaken: Partial<EtcdScenario> = {
      machines: {
        etcd: etcd({
          members: 3,
          snapshotCount: 10,
          catchUpEntries: 1,
          compactionPauseMs: 5000,
          requestTimeoutMs: 2500,
        }),
      },
      *nemesis(story) {
        yield* story.sleep(3000);
        if (story.leader() === 1) story.ask('moveLeader', 2, 1);
        // n1 applies the compaction a second and a half after the others, and is sent a snapshot when only they are done.
        yield* story.sleep(500);
        story.cutOneWay([2, 3], [1], ['MsgApp']);
        yield* story.sleep(2000);
        story.heal();
        yield* story.sleep(3600);
        story.isolate(1);
        story.flood(story.leader(), 50);
        yield* story.sleep(100);
        story.heal();
      },
      *workload({ etcd }) {
        yield* etcd.sleep(4000);
        const compact = { revision: 1, physical: true };
        yield* etcd.call({ kind: 'compact', compact }, { endpoint: nodeId(1) });
      },
    };
    expect(found(12, overtaken)).toBe('');
  });

  it('a token that outlives its user', () => {
    const [name, password] = [fromText('root'), fromText('secret')];
    const other = fromText('u');
    const workload: Workload = function* (client) {
      const { etcd } = client;
      yield* client.sleep(2500);
      for (const each of [name, other])
        yield* etcd.call({ kind: 'user_add', user_add: { name: each, password } });
      yield* etcd.call({ kind: 'user_grant_role', user_grant_role: { user: name, role: name } });
      yield* etcd.call({ kind: 'auth_enable', auth_enable: {} });
      for (const each of [other, name]) yield* etcd.authenticate(each, password);
      yield* etcd.call({ kind: 'user_delete', user_delete: { name: other } });
    };
    expect(found(4, { workload })).toBe('');
    vi.spyOn(BookedTokens.prototype, 'invalidateUser').mockImplementation(nothing);
    expect(found(4, { workload })).toMatch(/^audited: on n1 a token of u has outlived his password/);
  });

  it('tokens that anybody can guess', () => {
    const name = fromText('root');
    const workload: Workload = function* ({ etcd }) {
      yield* etcd.sleep(2500);
      yield* etcd.call({ kind: 'user_add', user_add: { name, password: name } });
      yield* etcd.call({ kind: 'user_grant_role', user_grant_role: { user: name, role: name } });
      yield* etcd.call({ kind: 'auth_enable', auth_enable: {} });
      for (let i = 0; i < 2; i++) yield* etcd.authenticate(name, name);
    };
    expect(found(4, { workload })).toBe('');
    vi.spyOn(SimpleTokens.prototype, 'newSimpleToken').mockReturnValue(name);
    expect(found(4, { workload })).toMatch(/^audited: on n1 two tokens differ only by their numbers/);
  });

  it('a right that outlives the role by which its user had it', () => {
    const [root, user, role, key] = ['root', 'u', 'r', 'k'].map(fromText) as [
      ByteString,
      ByteString,
      ByteString,
      ByteString,
    ];
    const workload: Workload = function* (client) {
      const { etcd } = client;
      yield* client.sleep(2500);
      for (const name of [root, user])
        yield* etcd.call({ kind: 'user_add', user_add: { name, password: root } });
      yield* etcd.call({ kind: 'role_add', role_add: { name: role } });
      const perm = { permType: 'WRITE', key, range_end: emptyByteString } as const;
      yield* etcd.call({ kind: 'role_grant_permission', role_grant_permission: { name: role, perm } });
      yield* etcd.call({ kind: 'user_grant_role', user_grant_role: { user, role } });
      yield* etcd.call({ kind: 'user_grant_role', user_grant_role: { user: root, role: root } });
      yield* etcd.call({ kind: 'auth_enable', auth_enable: {} });
      yield* etcd.authenticate(root, root);
      yield* client.sleep(1500);
      yield* etcd.call({ kind: 'user_revoke_role', user_revoke_role: { name: user, role } });
    };
    expect(found(6, { workload })).toBe('');
    vi.spyOn(PermissionCache.prototype, 'reset').mockImplementation(function (this: unknown, state) {
      Object.assign(this as object, { state });
    });
    expect(found(6, { workload })).toMatch(
      /^audited: on n1 what u may do to the key k is not what his roles say/,
    );
  });

  it('pages that are never used again', () => {
    vi.spyOn(Freelist.prototype, 'release').mockImplementation(nothing);
    const { violations } = runScenario({
      scenario: { ...calm, machines: oneMember(), durationMs: 4000 },
      seed: '1',
    }).info.verdict;
    expect(violations[0]?.message).toContain('pages that nobody reads are not used again');
  });

  it('a member that never says its name', () => {
    vi.spyOn(Versions.prototype, 'publish').mockImplementation(nothing);
    expect(found(19, {})).toMatch(/^duties: for 16 s n1 has not told the others its name/);
  });

  it('a removal that is taken, though it leaves no quorum of those that have run', () => {
    const workload: Workload = function* (client) {
      yield* client.sleep(2500);
      yield* client.etcd.call({ kind: 'member_remove', member_remove: { ID: 1n } });
    };
    expect(found(3, { workload })).toBe('');
    vi.spyOn(Member.prototype, 'onRequest').mockImplementation(nothing);
    expect(found(3, { workload })).toMatch(/^neededRefusals: n1 takes a member remove .* not enough started/);
  });

  it('an entry that takes the lock of the backend twice, so that a commit may come between', () => {
    const index = new ConsistentIndex();
    index.stage({ index: 1, term: 1 });
    index.onLockForApply();
    expect(() => index.onLockForApply()).toThrow('under one lock');
  });

  it('a lease that is not listed', () => {
    vi.spyOn(Lessor.prototype, 'list').mockReturnValue([]);
    const sentences = found(3, {
      *workload(client) {
        const { etcd } = client;
        yield* client.sleep(2500);
        yield* etcd.call({ kind: 'lease_grant', lease_grant: { ID: 7n, TTL: 60 } });
        yield* etcd.call({ kind: 'lease_leases', lease_leases: {} });
      },
    });
    expect(sentences).toBe('ownState: n1 tells as its leases none, and has 7');
  });

  it('a token that is forgotten before its time, or refused before its entry', () => {
    const isOver: boolean[] = [];
    const tokens = new BookedTokens({ below: () => 0 }, 5, {
      passwordOf: nothing,
      hasApplied: (index) => index <= 9,
      onAsked: (isKnown, each) => isKnown || isOver.push(each),
    });
    tokens.enable();
    tokens.assign({ username: fromText('u'), revision: 1, index: 9, simpleToken: fromText('t'), nowNs: 0 });
    expect(tokens.info(fromText('t.9'), 1, 4 * nsPerSecond)).not.toBeNull();
    vi.spyOn(SimpleTokens.prototype, 'info').mockReturnValue(null);
    for (const second of [8, 9]) tokens.info(fromText('t.9'), 1, second * nsPerSecond);
    for (const token of ['u.10', 'u.9']) tokens.info(fromText(token), 1, 0);
    expect(isOver).toEqual([false, true, false, true]);
  });
});

describe('a call, by its attempts', () => {
  const key = fromText('a');
  const put: ClientRequest = { kind: 'put', put: { key, value: key } };
  const get: ClientRequest = { kind: 'range', range: { key } };

  /** Its one attempt was refused after 1 s of its 2. */
  function refused(request: ClientRequest, error: ErrorResponse, isFixed = false): Attempts {
    const attempts = new Attempts(request, 0, 2 * nsPerSecond, isFixed);
    attempts.onSent(requestId(1));
    attempts.onAnswer(error, nsPerSecond);
    return attempts;
  }

  it('is sent again only where that can do no harm', () => {
    expect(
      refused(put, errors.timeout).onSent(requestId(2))?.({ client: 'c1', operation: 1 }).messageId,
    ).toBe('client/unsafe-retry');
    expect(refused(put, errors.noLeader).onSent(requestId(2))).toBe(null);
    expect(refused(get, errors.timeout).onSent(requestId(2))).toBe(null);
  });

  it.each([
    [put, errors.timeout, 'unknown', null],
    [put, errors.timeout, 'fail', 'client/false-failure'],
    [put, errors.leaseNotFound, 'fail', null],
    [put, errors.noLeader, 'fail', 'client/gave-up-early'],
    [get, errors.timeout, 'unknown', 'client/false-unknown'],
  ] as const)('is given up as what it is: %#', (request, error, status, wrong) => {
    expect(
      refused(request, error).onGivenUp(status, nsPerSecond, -Infinity)?.({ client: 'c1', operation: 1 })
        .messageId ?? null,
    ).toBe(wrong);
  });

  it('need not go on if it is for one member, or waits for a token', () => {
    expect(refused(put, errors.noLeader, true).onGivenUp('fail', nsPerSecond, -Infinity)).toBe(null);
    expect(refused(put, errors.noLeader).onGivenUp('fail', nsPerSecond, Infinity)).toBe(null);
  });
});
