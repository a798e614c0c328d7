import { afterEach, describe, expect, it, vi } from 'vitest';
import { type ErrorResponse, errors } from '../../../../core/api/errors.ts';
import type { RequestOp } from '../../../../core/api/kv.ts';
import type { ClientRequest } from '../../../../core/api/rpcs.ts';
import type { WatchRequest } from '../../../../core/api/watch.ts';
import { type ByteString, emptyByteString, fromText } from '../../../../core/base/bytes.ts';
import { nodeId, requestId } from '../../../../core/base/ids.ts';
import { nsPerMs, nsPerSecond } from '../../../../core/limits.ts';
import type { WatchOptions } from '../../../../core/client/api.ts';
import { Calls } from '../../../../core/client/calls.ts';
import { Keepers } from '../../../../core/client/keepers.ts';
import { Watches } from '../../../../core/client/watches.ts';
import type { Disk } from '../../../../core/ports.ts';
import { MemoryStorage } from '../../../../core/raft/log.ts';
import { type Message, MessageType } from '../../../../core/raft/message.ts';
import { RawNode } from '../../../../core/raft/node.ts';
import type { Ready } from '../../../../core/raft/ready.ts';
import { LeaseClock } from '../../../../core/server/leases.ts';
import {
  CorruptionChecker,
  MaintenanceRequests,
  VersionMonitor,
} from '../../../../core/server/maintenance.ts';
import { Member } from '../../../../core/server/member.ts';
import { type Invocation, PeerLinks } from '../../../../core/server/pending.ts';
import { RaftLoop } from '../../../../core/server/raft_loop.ts';
import { ClientRequests } from '../../../../core/server/requests.ts';
import { RunningMember } from '../../../../core/server/running.ts';
import { SnapshotMaker } from '../../../../core/server/snapshots.ts';
import { Watches as MemberWatches } from '../../../../core/server/watches.ts';
import { Backend, BatchTx, ConsistentIndex } from '../../../../core/storage/backend/backend.ts';
import { Freelist } from '../../../../core/storage/backend/database.ts';
import { SnapDbs } from '../../../../core/storage/snap/snap_db.ts';
import { Snapshotter } from '../../../../core/storage/snap/snapshotter.ts';
import { Wal } from '../../../../core/storage/wal/wal.ts';
import { PermissionCache } from '../../../../core/store/auth/permissions.ts';
import { AuthStore } from '../../../../core/store/auth/store.ts';
import { SimpleTokens } from '../../../../core/store/auth/tokens.ts';
import { Lessor } from '../../../../core/store/lease/lessor.ts';
import { TimeHeap } from '../../../../core/store/lease/time_heap.ts';
import { MvccStore } from '../../../../core/store/mvcc/store.ts';
import { RangeTree } from '../../../../core/store/watch/watchable_store.ts';
import { WatchStream } from '../../../../core/store/watch/watch_stream.ts';
import { pinned } from '../../../../scenarios/workloads/pinned.ts';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import { Attempts, TrackedTokens } from '../../../../sim/services/etcd/invariants/response_invariants.ts';
import { CallRecorder } from '../../../../sim/services/etcd/clients/call_recorder.ts';
import { decodeRunFile, encodeRunFile } from '../../../../sim/trace/codec.ts';
import { openRun, runScenario, type Run } from '../../../../sim/run/run.ts';
import {
  clusterOf,
  type EtcdNemesis,
  type EtcdOptions,
  type EtcdScenario,
} from '../../../../sim/services/etcd/service.ts';
import type { Script } from '../../../../sim/world/script.ts';
import { scenarioWith } from './fault_scenario.ts';
import type { Workload } from '../../../../sim/services/etcd/workload/scenario.ts';
import { earlyEtcd } from './early_etcd.ts';
import { VirtualDisk } from '../../../../sim/world/disk/disk.ts';

const calm = scenarioWith(
  function* () {
    // No faults.
  },
  { durationMs: 20_000, clients: 1, workload: registers({ ...mixedRegisters, pauseMeanMs: 300 }) },
);

/** Freezes a follower's visible commit index at 2 s. Returns the resulting liveness violations. */
function withFrozenCommitIndex(meanwhile: (run: Run, member: number) => void): readonly string[] {
  const run = openRun({ scenario: calm, seed: '1' });
  run.runUntil(2 * nsPerSecond);
  const cluster = clusterOf(run);
  const follower = cluster.processes.find(({ member }) => member?.role === 'follower');
  if (!follower?.member) throw new Error('the cluster has no follower');
  Object.defineProperty(follower.member, 'commitIndex', { value: follower.member.commitIndex });
  meanwhile(run, follower.number);
  run.runUntil(13 * nsPerSecond);
  return cluster.violations
    .filter(({ invariant }) => invariant === 'liveness')
    .map(({ description }) => description.message);
}

describe('a member that makes no progress', () => {
  it('is reported after ten seconds', { tags: 'slow' }, () => {
    const found = withFrozenCommitIndex(() => undefined);
    expect(found).toHaveLength(1);
    expect(found[0]).toMatch(/^for 10 s, n\d has stayed at commit index \d+ although its leader is ahead$/);
  });

  it('is exempt while a fault blocks it', { tags: 'slow' }, () => {
    const stall = ({ injector }: Run, member: number): unknown =>
      injector.apply({ kind: 'diskStall', member });
    expect(withFrozenCommitIndex(stall)).toEqual([]);
  });
});

it('a leader without a quorum need not step down while old responses are replayed', { tags: 'slow' }, () => {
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
  expect(cluster.believesItLeads(leader)).toBe(true);
  expect(cluster.violations).toEqual([]);
});

it('a watch that stops receiving events is reported at the end', { tags: 'slow' }, () => {
  const run = openRun({ scenario: calm, seed: '1', durationMs: 2000 });
  const cluster = clusterOf(run);
  const [client] = cluster.clients;
  cluster.injector.apply({ kind: 'call', client: 1, request: { kind: 'watch', key: '', prefix: true } });
  run.runUntil(2 * nsPerSecond);
  // Drop all stream frames from now on, without closing any connection.
  Object.defineProperty(client, 'frame', { value: () => undefined });
  cluster.injector.apply({ kind: 'call', client: 1, request: { kind: 'put', key: 'a', value: '1' } });
  const { violations } = run.close().info.verdict;
  expect(violations.find(({ id }) => id === 'etcd/convergence')?.message).toMatch(
    /^watch 1 of c1 never received revision \d+$/,
  );
});

describe('the invariants detect a latent bug', () => {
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

  const oneMember = (options: EtcdOptions = {}) => ({ etcd: earlyEtcd({ members: 1, ...options }) });

  /** Returns the violations after `seconds`, by default in a cluster with one member and one client. */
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

  it('a huge revision, whose trace can still be saved', { tags: 'slow' }, () => {
    const onReturn = Reflect.get(CallRecorder.prototype, 'onReturn');
    vi.spyOn(CallRecorder.prototype, 'onReturn').mockImplementation(function (
      this: CallRecorder,
      id,
      outcome,
    ) {
      if (outcome.status === 'ok' && outcome.response.kind === 'put')
        Reflect.set(outcome.response.put, 'header', { revision: 2 ** 62 });
      onReturn.call(this, id, outcome);
    });
    const scenario = { ...calm, machines: oneMember(), workload: writer, durationMs: 2000 };
    const saved = decodeRunFile(encodeRunFile(runScenario({ scenario, seed: '1' })));
    expect(saved.info.verdict.violations.length).toBeGreaterThan(0);
  });

  it('a start that does not sync its log', () => {
    vi.spyOn(RaftLoop.prototype, 'start').mockImplementation(nothing);
    const bounced = scenarioWith(function* (nemesis) {
      yield* nemesis.sleep(50);
      yield* nemesis.bounce(1, 10);
    });
    expect(found(3, { nemesis: bounced.nemesis })).toMatch(/^syncedStart: n1 applies an entry before/);
  });

  it("a start that does not sync its log's directory", () => {
    // oxlint-disable-next-line typescript/unbound-method
    const { syncDirectory } = VirtualDisk.prototype;
    vi.spyOn(VirtualDisk.prototype, 'syncDirectory').mockImplementation(function (
      this: VirtualDisk,
      path,
      token,
    ) {
      syncDirectory.call(this, path === 'member/wal' ? '' : path, token);
    });
    const bounced = scenarioWith(function* (nemesis) {
      yield* nemesis.sleep(50);
      yield* nemesis.bounce(1, 10);
    });
    expect(found(3, { nemesis: bounced.nemesis })).toMatch(/^syncedStart: n1 /);
  });

  it.each([
    ['votes in term', (ready: Ready) => ready.entries.length === 0],
    ['acknowledges entry', (ready: Ready) => (ready.entries[0]?.term ?? 0) > 1],
  ])('a member that %s without a sync', { tags: 'slow' }, (action, skipsSync) => {
    const ready = Reflect.get(RawNode.prototype, 'ready');
    vi.spyOn(RawNode.prototype, 'ready').mockImplementation(function (this: RawNode) {
      const result = ready.call(this);
      return skipsSync(result) ? Object.assign(result, { mustSync: false }) : result;
    });
    expect(found(3, { machines: { etcd: earlyEtcd({ members: 3 }) } })).toMatch(
      new RegExp(`^logFirst: n\\d ${action}`),
    );
  });

  it('a snapshot that is not recorded in the WAL', () => {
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
    const stopped = scenarioWith(function* (nemesis) {
      yield* nemesis.sleep(50);
      nemesis.stop(1);
    });
    expect(found(3, { nemesis: stopped.nemesis })).toMatch(
      /^bootableDisk: n1 has stopped .* backend would hold/,
    );
  });

  it('a leader that renews a lease right after a pause', { tags: 'slow' }, () => {
    const pausedLeader = scenarioWith(
      function* (nemesis) {
        const leader = nemesis.leader();
        yield* nemesis.sleep(500);
        nemesis.pause(leader);
        yield* nemesis.sleep(1000);
        nemesis.resume(leader);
      },
      {
        clients: 3,
        *workload(client) {
          const { etcd, number } = client;
          const ID = BigInt(number);
          // Each member has a client, so a renewal is waiting when the leader resumes.
          const options = { endpoint: nodeId(number) };
          const grant = { kind: 'lease_grant', lease_grant: { ID, TTL: 60 } } as const;
          while ((yield* etcd.call(grant, options)).status !== 'ok') yield* client.sleep(50);
          for (;;) {
            yield* etcd.call({ kind: 'lease_keep_alive', lease_keep_alive: { ID } }, options);
            yield* client.sleep(200);
          }
        },
        durationMs: 4000,
      },
    );
    expect(found(4, pausedLeader)).toBe('');
    vi.spyOn(RunningMember.prototype, 'isConfirmedLeader').mockReturnValue(true);
    expect(found(4, pausedLeader)).toMatch(/^leadersRenew: n\d renewed a lease after a pause/);
  });

  it('a watch that is resumed at the wrong revision', () => {
    const watches = Watches.prototype as unknown as { wake(watch: { nextRevision: number }): void };
    vi.spyOn(watches, 'wake').mockImplementation((watch) => void watch.nextRevision--);
    const messages = found(4, {
      *nemesis(nemesis) {
        yield* nemesis.sleep(3000);
        nemesis.stop(1);
      },
      *workload(client) {
        const { etcd } = client;
        yield* client.sleep(2500);
        yield* etcd.watch({ key: fromText('a'), start_revision: 50 });
        yield* client.sleep(5000);
      },
    });
    expect(messages).toMatch(/^resumedWatches: c1 resumes watch 1 at revision 49 instead of 50/);
  });

  it('no backend commits and no snapshots', () => {
    vi.spyOn(Backend.prototype, 'onInterval').mockImplementation(nothing);
    vi.spyOn(SnapshotMaker.prototype, 'isDue').mockReturnValue(false);
    const messages = found(9, { machines: oneMember({ snapshotCount: 3 }) });
    expect(messages).toMatch(/maintenance: for 4.1 s, n1 has not committed its pending backend changes/);
    expect(messages).toMatch(/maintenance: for 4 s, n1 has been more than 3 entries past its snapshot/);
  });

  it('old files that are not purged', { tags: 'slow' }, () => {
    const kept = { walSegmentBytes: 300, walFilesKept: 1, snapshotFilesKept: 1, purgeIntervalMs: 100 };
    const member = { ...kept, snapshotCount: 5 };
    expect(found(9, { machines: oneMember(member) })).toBe('');
    vi.spyOn(Wal.prototype, 'purge').mockReturnValue(0);
    vi.spyOn(Snapshotter.prototype, 'purge').mockReturnValue([]);
    const messages = found(9, { machines: oneMember(member) });
    expect(messages).toMatch(/maintenance: .* has not purged the obsolete WAL segment/);
    expect(messages).toMatch(/maintenance: .* has not purged the obsolete snapshot/);
  });

  it('a log that is not compacted after a snapshot', () => {
    vi.spyOn(MemoryStorage.prototype, 'compact').mockImplementation(nothing as never);
    expect(found(3, { machines: oneMember({ snapshotCount: 5, catchUpEntries: 2 }) })).toMatch(
      /^maintenance: n1 keeps entry \d+ in memory after its snapshot/,
    );
  });

  it('a request that is ignored although no fault is active', () => {
    vi.spyOn(requests, 'route').mockImplementation(nothing);
    expect(found(7, {})).toMatch(/^liveness: for 0.3 s, n1 has not responded to the put of call \d+/);
  });

  describe('in a client', () => {
    const workload: Workload = function* (client) {
      const watch = yield* client.etcd.watch({ key: fromText('a') });
      for (;;) {
        yield* client.put('a', 'b');
        for (let i = 0; i < 2; i++) yield* watch.next(100);
      }
    };

    it('that invents a cancellation', { tags: 'slow' }, () => {
      expect(found(4, { workload })).toBe('');
      vi.spyOn(Watches.prototype, 'next').mockImplementationOnce(() => ({ kind: 'canceled', reason: '' }));
      expect(found(4, { workload })).toMatch(
        /^watchDelivery: c1 reads a cancellation from watch 1, but the next response was/,
      );
    });

    it('that ignores its timeout', () => {
      vi.spyOn(Watches.prototype, 'onWaitTimeout').mockImplementation(nothing);
      expect(found(4, { workload })).toMatch(/^liveness: for 0.3 s, c1 has kept waiting after its timeout/);
    });
  });

  it('a watch progress request that gets no response', () => {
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
    expect(found(5, { workload })).toMatch(/^justifiedRejections: n1 ignores a watch progress request/);
  });

  it('an unjustified rejection', () => {
    vi.spyOn(requests, 'refuse').mockReturnValue(errors.notSupportedForLearner);
    expect(found(1, {})).toMatch(
      /^justifiedRejections: n1 rejects a put with ".* for learner", but that reason does not apply/,
    );
  });

  const sending = (...all: ClientRequest[]): Partial<EtcdScenario> => ({
    *workload(client) {
      yield* client.sleep(2500);
      for (const request of all) yield* client.etcd.call(request);
    },
  });
  const put = { kind: 'put', put: { key: fromText('a') } } as const;

  it.each([errors.timeout, errors.stopped, errors.noLeader, errors.duplicateKey])(
    'an unjustified "$message"',
    (error) => {
      vi.spyOn(requests, 'refuse').mockReturnValue(error);
      expect(found(3, sending(put))).toContain(
        `justifiedRejections: n1 rejects a put with "${error.message}", but that reason does not apply`,
      );
    },
  );

  it('control: auto-compaction does not fill the log during a CORRUPT alarm', () => {
    const alarm = { kind: 'alarm', alarm: { action: 'ACTIVATE', memberID: 1n, alarm: 'CORRUPT' } } as const;
    const member = { autoCompaction: { mode: 'periodic', ms: 200 } } as const;
    const run = openRun({
      scenario: { ...calm, machines: oneMember(member), ...sending(put, alarm) },
      seed: '1',
    });
    const [early, late] = [3, 4].map((seconds) => {
      run.runUntil(seconds * nsPerSecond);
      return clusterOf(run).processes[0]?.member?.commitIndex;
    });
    expect(late).toBe(early);
  });

  it('a write that is accepted beyond the quota', () => {
    const full = { ...sending(put), machines: oneMember({ quotaBytes: 1 }) };
    expect(found(3, full)).toBe('');
    vi.spyOn(requests, 'refusedForSpace').mockReturnValue(false);
    expect(found(3, full)).toMatch(
      /^justifiedRejections: n1 accepts a put that it must reject with ".*space exceeded"$/,
    );
  });

  it('an accepted txn that may write a key twice', () => {
    const txn = (success: RequestOp[], failure: RequestOp[]) =>
      ({ kind: 'txn', txn: { compare: [], success, failure } }) as const;
    const all = {
      kind: 'delete_range',
      delete_range: { key: fromText('a'), range_end: fromText('b') },
    } as const;
    vi.spyOn(requests, 'refuse').mockReturnValue(null);
    expect(found(3, sending(txn([txn([put], [put, txn([], [])])], [all, all])))).toBe('');
    expect(found(3, sending(txn([], [all, txn([], [put])])))).toMatch(
      /^justifiedRejections: n1 accepts a txn .*duplicate key/,
    );
  });

  it('a request that never times out, even during a fault', () => {
    const lossy = {
      ...sending(put),
      links: { lossPer10k: 1 },
      machines: oneMember({ requestTimeoutMs: 500 }),
    };
    vi.spyOn(requests, 'route').mockImplementation(nothing);
    expect(found(4, lossy)).toMatch(
      /^liveness: for 0.5 s, n1 has not responded to call \d+ after its timeout$/,
    );
  });

  it('a lease that is granted with a longer TTL than requested', () => {
    const { grant } = Lessor.prototype as {
      grant: (this: unknown, ...args: Parameters<Lessor['grant']>) => ReturnType<Lessor['grant']>;
    };
    vi.spyOn(Lessor.prototype, 'grant').mockImplementation(function (this: unknown, id, ttl, nowNs) {
      return grant.call(this, id, ttl + 1, nowNs);
    });
    const change = sending({ kind: 'lease_grant', lease_grant: { ID: 7n, TTL: 60 } });
    const run = openRun({
      scenario: { ...calm, machines: oneMember(), ...change, durationMs: 3000 },
      seed: '1',
    });
    expect(run.close().info.verdict.violations).toMatchObject([
      { id: 'api/lease-listings', fields: { field: 'TTL', reported: '61' } },
    ]);
  });

  describe('in a client whose member becomes unavailable', { tags: 'long' }, () => {
    const bounced: Partial<EtcdScenario> = {
      *nemesis(nemesis) {
        yield* nemesis.sleep(3000);
        nemesis.stop(1);
        yield* nemesis.sleep(500);
        nemesis.restart(1);
      },
      *workload(client) {
        yield* client.sleep(2500);
        yield* client.etcd.watch({ key: fromText('a') });
        yield* writer(client);
      },
    };

    it('control: a client that retries passes', () => expect(found(8, bounced)).toBe(''));

    it('that does not retry', () => {
      // A change of leader fails the pending reads. A client with one endpoint pauses before each retry.
      const moved: Partial<EtcdScenario> = {
        machines: { etcd: earlyEtcd({ members: 3 }) },
        *nemesis(nemesis) {
          for (const member of [1, 2, 3, 2, 3]) {
            const leader = yield* nemesis.untilLeader();
            yield* nemesis.sleep(300);
            yield* nemesis.admin('moveLeader', member, leader);
          }
        },
        workload: pinned(function* (client) {
          for (;;) yield* client.get('a');
        }),
      };
      expect(found(8, moved)).toBe('');
      vi.spyOn(Calls.prototype, 'onRetry').mockImplementation(nothing);
      expect(found(8, moved)).toMatch(/^attempts: c1, call \d+: the client gave up although there was time/);
    });

    it('that opens no new stream', () => {
      vi.spyOn(Watches.prototype, 'onReopen').mockImplementation(nothing);
      expect(found(8, bounced)).toMatch(/^liveness: for 0.5 s, c1 has not tried to resume watch 1/);
    });
  });

  it('a client that resumes a canceled watch', () => {
    const late: Partial<EtcdScenario> = {
      *nemesis(nemesis) {
        yield* nemesis.sleep(3500);
        yield* nemesis.bounce(1, 10);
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
    expect(found(7, late)).toBe('');
    const watches = Watches.prototype as unknown as { live(): unknown[] };
    vi.spyOn(watches, 'live').mockImplementation(function (this: { watches: Map<number, unknown> }) {
      return [...this.watches.values()];
    });
    expect(found(7, late)).toMatch(/^resumedWatches: c1 resumes a canceled watch/);
  });

  it('a leader that drops a membership change without reason', () => {
    const adding: Partial<EtcdScenario> = {
      machines: oneMember({ spares: 1 }),
      *nemesis(nemesis) {
        yield* nemesis.sleep(3000);
        nemesis.sendAdmin('addLearner', 2, 1);
      },
    };
    expect(found(4, adding)).toBe('');
    vi.spyOn(RawNode.prototype, 'proposeConfChange').mockImplementation(function (this: RawNode) {
      return this.propose(new Uint8Array());
    });
    expect(found(4, adding)).toMatch(/^singleChanges: n1 drops a membership change at entry \d+/);
  });

  it('a deposed leader that keeps expiring leases', { tags: 'slow' }, () => {
    const handedOver: Partial<EtcdScenario> = {
      machines: { etcd: earlyEtcd({ members: 3 }) },
      *nemesis(nemesis) {
        const leader = yield* nemesis.untilLeader();
        yield* nemesis.sleep(500);
        nemesis.sendAdmin('moveLeader', nemesis.followers()[0] ?? 0, leader);
      },
    };
    expect(found(4, handedOver)).toBe('');
    vi.spyOn(LeaseClock.prototype, 'demote').mockImplementation(nothing);
    expect(found(4, handedOver)).toMatch(
      /^liveness: for 0.3 s, n\d has been expiring leases although it is not the leader/,
    );
  });

  it('an authentication request that is ignored', () => {
    const signIn = sending({
      kind: 'authenticate',
      authenticate: { name: fromText('a'), password: fromText('b') },
    });
    expect(found(5, signIn)).toBe('');
    vi.spyOn(requests, 'route').mockImplementation(nothing);
    expect(found(5, signIn)).toMatch(
      /^liveness: for 0.3 s, n1 has not responded to the authenticate of call/,
    );
    // If the auth revision keeps changing, the member legitimately restarts the request each time, so no
    // violation is reported.
    let revision = 0;
    vi.spyOn(AuthStore.prototype, 'revision', 'get').mockImplementation(() => ++revision);
    expect(found(5, signIn)).toBe('');
  });

  it('a defragmentation that finishes without a response', () => {
    const defragment = sending({ kind: 'defragment', defragment: {} });
    expect(found(12, defragment)).toBe('');
    vi.spyOn(MaintenanceRequests.prototype, 'onSynced').mockImplementation(nothing);
    expect(found(12, defragment)).toMatch(
      /^liveness: for 0.5 s, n1 has not responded to call \d+ after its timeout/,
    );
  });

  it('a status with more bytes in use than the database has', () => {
    vi.spyOn(Backend.prototype, 'sizeInUseBytes', 'get').mockReturnValue(1e9);
    expect(found(3, sending({ kind: 'status', status: {} }))).toMatch(
      /^ownState: n1 reports its bytes in use/,
    );
  });

  it('an incomplete backend copy after a compaction, and a lost compaction', () => {
    const compacting: Partial<EtcdScenario> = {
      *workload(client) {
        yield* client.sleep(2500);
        for (const value of 'abc') yield* client.put('a', value);
        yield* client.etcd.call({ kind: 'compact', compact: { revision: 3 } });
      },
    };
    expect(found(3, compacting)).toBe('');
    vi.spyOn(Backend.prototype, 'hash').mockReturnValue(0);
    expect(found(3, compacting)).toBe("audited: n1's backend has change 3.0, but a copy of it does not");
    vi.spyOn(MvccStore.prototype, 'compacting', 'get').mockReturnValue(false);
    expect(found(4, compacting)).toMatch(
      /^audited: on n1, the compaction at revision 3 is neither finished nor/,
    );
  });

  it('a client that does not renew a kept lease', () => {
    const workload: Workload = function* ({ etcd }) {
      yield* etcd.sleep(3000);
      yield* etcd.call({ kind: 'lease_grant', lease_grant: { ID: 7n, TTL: 3 } });
      yield* etcd.keepAlive(7n, 3);
      yield* etcd.sleep(5000);
    };
    expect(found(6, { workload })).toBe('');
    const keepers = Keepers.prototype as unknown as { renew: () => void };
    const { renew } = keepers;
    vi.spyOn(keepers, 'renew').mockImplementation(nothing).mockImplementationOnce(renew);
    expect(found(6, { workload })).toBe('liveness: for 0.7 s, c1 has been late in renewing lease 7');
    vi.spyOn(keepers, 'renew').mockImplementation(renew);
    vi.spyOn(Keepers.prototype, 'onOutcome').mockImplementation(nothing);
    expect(found(6, { workload })).toMatch(/^attempts: c1, call \d+: the client ignored the TTL/);
  });

  it('a watch that gets no progress notifications', () => {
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
    expect(found(10, idle)).toMatch(/^liveness: for 4 s, watch 1 of c1 has had no progress notification/);
  });

  it.each([
    [MessageType.heartbeat, /liveness: for 0.5 s, the leader n\d has sent no heartbeat/],
    [MessageType.app, /liveness: n\d did not send entry \d+ to n\d, which has all earlier entries/],
  ])('a leader that does not send messages of type %d', (type, expected) => {
    const { send } = RunningMember.prototype as { send: (this: RunningMember, message: Message) => void };
    vi.spyOn(RunningMember.prototype, 'send').mockImplementation(function (this: RunningMember, message) {
      if (message.type !== type || this.ports.clock.nowNs() < 2.5 * nsPerSecond) send.call(this, message);
    });
    expect(found(4, { machines: { etcd: earlyEtcd({ members: 3 }) } })).toMatch(expected);
  });

  it('message validation that rejects genuine peer messages', () => {
    vi.spyOn(Member.prototype, 'invalidMessageReason').mockReturnValue('it is too good');
    const run = openRun({ scenario: calm, seed: '1' });
    Object.assign(clusterOf(run).clusterState, { wireMode: true });
    run.runUntil(2 * nsPerSecond);
    expect(clusterOf(run).violations[0]?.description.message).toMatch(
      /^n\d rejects a Msg\w+ with "it is too good"/,
    );
  });

  it('a leadership transfer that never starts', { tags: 'slow' }, () => {
    const transfer = scenarioWith(function* (nemesis) {
      yield* nemesis.sleep(1000);
      nemesis.sendAdmin('moveLeader', nemesis.followers()[0] ?? 0, nemesis.leader());
    });
    const fields = { machines: { etcd: earlyEtcd({ members: 3 }) }, nemesis: transfer.nemesis };
    expect(found(5, fields)).toBe('');
    vi.spyOn(RawNode.prototype, 'transferLeader').mockImplementation(nothing as never);
    expect(found(5, fields)).toMatch(
      /^liveness: n\d accepted a leadership transfer to n\d, but did not start it$/,
    );
  });

  it('a member that campaigns while its leader is alive', () => {
    const { tick } = RawNode.prototype as { tick: (this: RawNode) => void };
    vi.spyOn(RawNode.prototype, 'tick').mockImplementation(function (this: RawNode) {
      if (this.role === 'follower' && this.leader !== 0) this.raft.electionElapsed += 20;
      tick.call(this);
    });
    expect(found(3, { machines: { etcd: earlyEtcd({ members: 3 }) } })).toMatch(
      /^leaderStability: n\d campaigns only \d+ ms after a message from its leader/,
    );
  });

  it('a lease heap that is out of order', () => {
    const leases = sending(...[9, 5].map((TTL) => ({ kind: 'lease_grant', lease_grant: { TTL } }) as const));
    vi.spyOn(TimeHeap.prototype as unknown as { siftUp(at: number): number }, 'siftUp').mockImplementation(
      (at) => at,
    );
    expect(found(3, leases)).toMatch(/^audited: on n1 the lease expiry or checkpoint heap is out of order/);
  });

  it('a range tree with a wrong maximum', () => {
    const tree = new RangeTree<null>();
    for (const [low = '', high = ''] of ['az', 'bz', 'cz']) tree.add(fromText(low), fromText(high), null);
    expect(tree.isInOrder).toBe(true);
    Object.assign((tree as unknown as { root: object }).root, { high: 'd', maxHigh: 'd' });
    expect(tree.isInOrder).toBe(false);
  });

  it('a snapshot with the wrong members', () => {
    const { begin } = SnapshotMaker.prototype as {
      begin: (this: unknown, ...args: Parameters<SnapshotMaker['begin']>) => void;
    };
    vi.spyOn(SnapshotMaker.prototype, 'begin').mockImplementation(function (this: unknown, state, backend) {
      begin.call(this, { ...state, confState: { ...state.confState, learners: [nodeId(2)] } }, backend);
    });
    expect(found(3, { machines: oneMember({ snapshotCount: 3 }) })).toMatch(
      /^oneMembership: at entry \d+, n1 has the members n1, .*learner/,
    );
  });

  it('a WAL segment that is renamed before it is synced', () => {
    const { step } = Wal.prototype as { step: (this: Wal, submit: () => void) => void };
    vi.spyOn(Wal.prototype, 'step').mockImplementation(function (this: Wal, submit) {
      if (!String(submit).includes('sync(tempPath')) step.call(this, submit);
    });
    expect(found(3, { machines: oneMember({ walSegmentBytes: 300 }) })).toMatch(
      /^bootableDisk: n1 renames a file to .*wal before syncing it/,
    );
  });

  it('followers that send each other no link heartbeats', { tags: 'slow' }, () => {
    expect(found(8, { machines: { etcd: earlyEtcd({ members: 3 }) } })).toBe('');
    vi.spyOn(PeerLinks.prototype, 'due').mockReturnValue([]);
    expect(found(8, { machines: { etcd: earlyEtcd({ members: 3 }) } })).toMatch(
      /^liveness: for 1 s, n\d has received nothing from n\d although no fault is active/,
    );
  });

  describe('in a membership change', { tags: 'long' }, () => {
    const changing = (change: (nemesis: EtcdNemesis, leader: number) => Script): Partial<EtcdScenario> => ({
      machines: { etcd: earlyEtcd({ members: 3, spares: 1 }) },
      *nemesis(nemesis) {
        yield* nemesis.sleep(9000);
        yield* change(nemesis, nemesis.leader());
      },
    });

    it.each(['addLearner', 'removeMember'] as const)('%s is accepted while a voter is silent', (request) => {
      const risky = changing(function* (nemesis, leader) {
        const [down = 0, up = 0] = nemesis.followers();
        nemesis.crash(down);
        yield* nemesis.sleep(3000);
        nemesis.sendAdmin(request, request === 'addLearner' ? 4 : up, leader);
      });
      expect(found(15, risky)).toBe('');
      vi.spyOn(PeerLinks.prototype, 'connectedSince').mockReturnValue(true);
      expect(found(15, risky)).toMatch(/^justifiedRejections: n\d accepts a member \w+ .*unhealthy cluster/);
    });

    const unstarted = changing(function* (nemesis, leader) {
      yield* nemesis.admin('addLearner', 4, leader);
      nemesis.sendAdmin('promoteMember', 4, leader);
    });

    it('it is rejected although the cluster is healthy', () => {
      expect(found(12, unstarted)).toBe('');
      vi.spyOn(PeerLinks.prototype, 'connectedSince').mockReturnValue(false);
      expect(found(12, unstarted)).toMatch(
        /^justifiedRejections: n\d rejects a member add .*unhealthy cluster/,
      );
    });

    it('control: a member that has just restarted may reject it', () => {
      for (const waitMs of [0, 30, 60]) {
        const bounced = changing(function* (nemesis) {
          const [follower = 0] = nemesis.followers();
          yield* nemesis.sleep(1000 + waitMs);
          yield* nemesis.bounce(follower, 1, 'keep');
          yield* nemesis.sleep(30);
          nemesis.sendAdmin('addLearner', 4, follower);
        });
        expect(found(11, bounced)).toBe('');
      }
    });

    it('control: it may be rejected if a voter has no machine', () => {
      const workload: Workload = function* ({ etcd }) {
        for (const host of ['a', 'b']) {
          yield* etcd.sleep(9000);
          yield* etcd.call({
            kind: 'member_add',
            member_add: { peerURLs: [fromText(`http://${host}:2380`)] },
          });
        }
      };
      expect(found(19, { machines: { etcd: earlyEtcd({ members: 3 }) }, workload })).toBe('');
    });

    it('the promotion of a learner without entries is accepted', () => {
      const { route } = ClientRequests.prototype as unknown as { route: Route };
      vi.spyOn(requests as unknown as { route: Route }, 'route').mockImplementation(function (
        this: unknown,
        invocation,
      ) {
        return invocation.request.kind === 'member_promote' ? undefined : route.call(this, invocation);
      });
      expect(found(12, unstarted)).toMatch(
        /^justifiedRejections: n\d accepts a member promote .*in sync with leader/,
      );
    });
  });

  it('a temporary file that survives a restart', { tags: 'slow' }, () => {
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
    expect(leftBy()).toBe('for 4 s, n1 has not removed the temporary file db.tmp');
  });

  it('a leader that never runs the corruption check', { tags: 'slow' }, () => {
    const comparing = { machines: { etcd: earlyEtcd({ members: 3, corruptCheckMs: 1000 }) } };
    expect(found(9, comparing)).toBe('');
    vi.spyOn(CorruptionChecker.prototype, 'onTimer').mockImplementation(nothing);
    expect(found(9, comparing)).toMatch(/^maintenance: for 5 s, n\d has not run the corruption check/);
  });

  const watching = (options: WatchOptions): Partial<EtcdScenario> => ({
    *workload(client) {
      yield* client.sleep(2500);
      for (let i = 0; i < 3; i++) yield* client.put('a', 'b'.repeat(80));
      yield* client.etcd.watch(options);
      yield* client.sleep(5000);
    },
  });

  it('a large watch response that is not fragmented', () => {
    const large = watching({ key: fromText('a'), start_revision: 1, fragment: true });
    const small = { ...large, machines: oneMember({ watchResponseBytesMax: 100 }) };
    expect(found(4, small)).toBe('');
    const { request } = MemberWatches.prototype as {
      request: (this: unknown, id: number, it: WatchRequest) => void;
    };
    vi.spyOn(MemberWatches.prototype, 'request').mockImplementation(function (this: unknown, id, original) {
      request.call(
        this,
        id,
        original.kind === 'create'
          ? { ...original, create: { ...original.create, fragment: false } }
          : original,
      );
    });
    expect(found(4, small)).toMatch(/^boundedQueues: n1 has 243 bytes in one watch response/);
  });

  it('a rejected watch that the client neither reports nor retries', () => {
    const empty = watching({ key: fromText('b'), range_end: fromText('a') });
    expect(found(4, empty)).toBe('');
    vi.spyOn(Watches.prototype as unknown as { triesNewToken(): boolean }, 'triesNewToken').mockReturnValue(
      true,
    );
    expect(found(4, empty)).toMatch(/^liveness: for 0.5 s, c1 has not tried to resume watch 1/);
  });

  it('a watch that is accepted before the cluster has a version', () => {
    const early: Partial<EtcdScenario> = {
      machines: { etcd: earlyEtcd({ members: 3 }) },
      *workload({ etcd }) {
        yield* etcd.watch({ key: fromText('a') });
        yield* etcd.sleep(5000);
      },
    };
    expect(found(3, early)).toBe('');
    vi.spyOn(MemberWatches.prototype, 'open').mockImplementation(nothing);
    expect(found(3, early)).toMatch(/^justifiedRejections: n\d accepts a watch that it must reject/);
  });

  it('control: a compaction that a snapshot interrupts gets a prompt response', { tags: 'slow' }, () => {
    const overtaken: Partial<EtcdScenario> = {
      machines: {
        etcd: earlyEtcd({
          members: 3,
          snapshotCount: 10,
          catchUpEntries: 1,
          compactionPauseMs: 5000,
          requestTimeoutMs: 2500,
        }),
      },
      *nemesis(nemesis) {
        yield* nemesis.sleep(3000);
        if (nemesis.leader() === 1) nemesis.sendAdmin('moveLeader', 2, 1);
        // Make n1 apply the compaction 1.5 s after the other members. It then receives a snapshot at a time
        // when they have finished compacting and it has not.
        yield* nemesis.sleep(500);
        nemesis.partitionOneWay([2, 3], [1], ['MsgApp']);
        yield* nemesis.sleep(2000);
        nemesis.heal();
        yield* nemesis.sleep(3600);
        nemesis.isolate(1);
        nemesis.flood(nemesis.leader(), 50);
        yield* nemesis.sleep(100);
        nemesis.heal();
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
    vi.spyOn(TrackedTokens.prototype, 'invalidateUser').mockImplementation(nothing);
    expect(found(4, { workload })).toMatch(
      /^audited: on n1, a token of u is still valid after the password changed/,
    );
  });

  it('a user that is only in memory', () => {
    const name = fromText('u');
    const adding = sending({ kind: 'user_add', user_add: { name, password: name } });
    expect(found(4, adding)).toBe('');
    const { put: store } = BatchTx.prototype as { put: BatchTx['put'] };
    vi.spyOn(BatchTx.prototype, 'put').mockImplementation(function (this: BatchTx, bucket, key, value) {
      if (key !== name) store.call(this, bucket, key, value);
    });
    expect(found(4, adding)).toMatch(/^audited: .* has user \(name "u", password ".*", roles \[\]/);
  });

  it('guessable tokens', () => {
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
    expect(found(4, { workload })).toMatch(/^audited: on n1, two tokens differ only in their log index/);
  });

  it('a permission that outlives the role that granted it', () => {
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
      /^audited: on n1, the access of u to the key k does not match the user's roles/,
    );
  });

  it('pages that are never reused', () => {
    vi.spyOn(Freelist.prototype, 'release').mockImplementation(nothing);
    const { violations } = runScenario({
      scenario: { ...calm, machines: oneMember(), durationMs: 4000 },
      seed: '1',
    }).info.verdict;
    expect(violations[0]?.message).toContain('pages that no reader needs are not reused');
  });

  it('a member that never publishes its name', { tags: 'slow' }, () => {
    vi.spyOn(VersionMonitor.prototype, 'publish').mockImplementation(nothing);
    expect(found(19, {})).toMatch(/^liveness: for 16 s, n1 has not published its name/);
  });

  it('an accepted removal that leaves no quorum of started members', () => {
    const workload: Workload = function* (client) {
      yield* client.sleep(2500);
      yield* client.etcd.call({ kind: 'member_remove', member_remove: { ID: 1n } });
    };
    expect(found(3, { workload })).toBe('');
    vi.spyOn(Member.prototype, 'onRequest').mockImplementation(nothing);
    expect(found(3, { workload })).toMatch(
      /^justifiedRejections: n1 accepts a member remove .* not enough started/,
    );
  });

  it('an entry that locks the backend twice, which allows a commit in between', () => {
    const index = new ConsistentIndex();
    index.stage({ index: 1, term: 1 });
    index.onLockForApply();
    expect(() => index.onLockForApply()).toThrow('under one lock');
  });

  it('a lease that is not listed', () => {
    vi.spyOn(Lessor.prototype, 'list').mockReturnValue([]);
    const messages = found(3, {
      *workload(client) {
        const { etcd } = client;
        yield* client.sleep(2500);
        yield* etcd.call({ kind: 'lease_grant', lease_grant: { ID: 7n, TTL: 60 } });
        yield* etcd.call({ kind: 'lease_leases', lease_leases: {} });
      },
    });
    expect(messages).toBe('ownState: n1 reports its leases as none, but actually has 7');
  });

  it('a token that is forgotten before it expires, or rejected before its entry is applied', () => {
    const isOver: boolean[] = [];
    const tokens = new TrackedTokens({ below: () => 0 }, 5, {
      passwordOf: nothing,
      hasApplied: (index) => index <= 9,
      onTokenPresented: (isKnown, each) => isKnown || isOver.push(each),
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

describe('the retry checker', () => {
  const key = fromText('a');
  const put: ClientRequest = { kind: 'put', put: { key, value: key } };
  const get: ClientRequest = { kind: 'range', range: { key } };

  /** Returns a call with a 2 s timeout whose only attempt was rejected after 1 s. */
  function refused(request: ClientRequest, error: ErrorResponse, isFixed = false): Attempts {
    const attempts = new Attempts(request, 0, 2 * nsPerSecond, isFixed);
    attempts.onSent(requestId(1));
    attempts.onResponse(error, nsPerSecond);
    return attempts;
  }

  it('allows only safe retries', () => {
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
    [put, errors.noLeader, 'fail', null],
    [get, errors.noLeader, 'fail', 'client/gave-up-early'],
    [get, errors.timeout, 'unknown', 'client/false-unknown'],
  ] as const)('checks the reported outcome: %#', (request, error, status, expectedId) => {
    expect(
      refused(request, error).onGivenUp(status, nsPerSecond, -Infinity)?.({ client: 'c1', operation: 1 })
        .messageId ?? null,
    ).toBe(expectedId);
  });

  it('requires no retry if the call is pinned to a member or waits for a token', () => {
    expect(refused(put, errors.noLeader, true).onGivenUp('fail', nsPerSecond, -Infinity)).toBe(null);
    expect(refused(put, errors.noLeader).onGivenUp('fail', nsPerSecond, Infinity)).toBe(null);
  });
});
