/** Provokes known issues in real releases, which shows that the evidence of their causes is recorded. */
import { describe, expect, it } from 'vitest';
import { loader } from '../../../../../cli/shared/run_selection.ts';
import { nodeId } from '../../../../../core/base/ids.ts';
import { bytes } from '../../../../../core/client/keys.ts';
import { checkLeaseLifetimes, expireOneLease } from '../../../../../scenarios/workloads/lease_handovers.ts';
import { steadyWrites } from '../../../../../scenarios/workloads/steady_writes.ts';
import { runScenario } from '../../../../../sim/run/run.ts';
import { runResultOf, verdictOf } from '../../../../../sim/run/verdict/verdict.ts';
import {
  etcd,
  type EtcdNemesis,
  type EtcdOptions,
  type EtcdScenario,
} from '../../../../../sim/services/etcd/service.ts';
import { sumKnownFailures } from '../../../../../sim/trace/known_failure.ts';
import type { Script } from '../../../../../sim/world/script.ts';
import { get, put } from '../../../../core/server/requests.ts';
import { hasGo } from '../../../runtimes/go/support.ts';

function runWith(options: EtcdOptions, parts: Partial<EtcdScenario>, bugs: string[] = []) {
  const machines = { etcd: etcd({ version: '3.6', triggeredFaults: false, ...options }) };
  const given = {
    machines,
    clients: parts.workload ? 1 : 0,
    durationMs: 8000,
    nemesis: { faults: [] },
    ...parts,
  };
  const { info } = runScenario({ scenario: loader.loadObject(given, 'known.ts'), seed: '1', bugs });
  return {
    outcome: verdictOf([runResultOf(info)], 'sample').outcome,
    violated: info.verdict.violations.map(({ id }) => id),
    known: info.verdict.knownFailures?.map(({ entry }) => entry.cause?.['issue']),
    avoided: info.warnings?.map(({ fields }) => fields['issue']),
  };
}

const only = (issue: string) => ({ violated: [], known: [issue] });
const snapshots = { snapshotCount: 10, catchUpEntries: 2, releaseDelayAfterSnapshotMs: 0 };

function* forceSnapshot(nemesis: EtcdNemesis, member: number): Script {
  nemesis.partition([member], nemesis.peers(member));
  nemesis.flood(nemesis.leader(), 50);
  yield* nemesis.sleep(700);
  nemesis.resetConnections([member], nemesis.peers(member));
  nemesis.heal();
}

describe.runIf(hasGo)('upstream etcd', () => {
  it('loses writes if a power loss undoes the rename of a snapshot, and only then', () => {
    const losing = (mode: 'drop' | 'keep'): Partial<EtcdScenario> => ({
      durationMs: 2500,
      *workload(client) {
        for (let i = 0; i < 15; i++) {
          yield* client.etcd.put(bytes(`k${i}`), bytes('v'), { endpoint: nodeId(1) });
          yield* client.sleep(100);
        }
      },
      *nemesis(nemesis) {
        yield* nemesis.moveLeader(1);
        yield* forceSnapshot(nemesis, 2);
        yield* nemesis.untilBoundary({ machine: 2, kind: 'log', text: 'closed old backend file' });
        yield* nemesis.bounce(2, 50, mode);
      },
    });
    expect(runWith(snapshots, losing('drop'))).toMatchObject({
      outcome: 'inconclusive',
      known: ['etcd-22498'],
    });
    expect(runWith(snapshots, losing('drop'), ['etcd-22498']).violated).toContain(
      'raft/state-machine-safety',
    );
    expect(runWith(snapshots, losing('keep'))).toMatchObject({ outcome: 'passed', known: undefined });
    const own = { ...losing('drop'), check: () => 'wrong' };
    expect(runWith(snapshots, own).outcome).toBe('inconclusive');
    expect(runWith(snapshots, own, ['etcd-22498']).violated).toContain('scenario/check');
  });

  it('does not take a second copy of a snapshot for an undone rename', () => {
    const result = runWith(snapshots, {
      durationMs: 7000,
      check: () => 'wrong',
      *workload(client) {
        yield* client.etcd.put(bytes('k'), bytes('v'), { endpoint: nodeId(1) });
      },
      *nemesis(nemesis) {
        yield* nemesis.moveLeader(1);
        yield* forceSnapshot(nemesis, 2);
        yield* nemesis.untilBoundary({ machine: 2, kind: 'log', text: 'received and saved database' });
        nemesis.partition([2], nemesis.peers(2));
        yield* nemesis.sleep(300);
        nemesis.resetConnections([2], nemesis.peers(2));
        nemesis.heal();
        yield* nemesis.sleep(2000);
        yield* nemesis.bounce(2, 50, 'keep');
      },
    });
    expect(result).toMatchObject({ outcome: 'failed', violated: ['scenario/check'], known: undefined });
  });

  it('changes the hash of a revision without keys, and of no other', () => {
    const hashing = (...keys: string[]): Partial<EtcdScenario> => ({
      durationMs: 500,
      *workload({ etcd: client }) {
        for (const key of keys) yield* client.put(bytes(key), bytes('v'));
        const revision = keys.length + 2;
        yield* client.compact(revision - 1, true);
        yield* client.delete(bytes('a'));
        yield* client.call({ kind: 'hash_kv', hash_kv: { revision } });
        yield* client.compact(revision, true);
        yield* client.call({ kind: 'hash_kv', hash_kv: { revision } });
      },
    });
    const alone = { members: 1 };
    expect(runWith(alone, hashing('a'))).toMatchObject({ violated: [], avoided: ['etcd-empty-hash'] });
    expect(runWith(alone, hashing('a'), ['etcd-empty-hash']).violated).toEqual(['etcd/accurate-status']);
    expect(runWith(alone, hashing('a', 'b'), ['etcd-empty-hash']).violated).toEqual([]);
  });

  it('cuts a renewal short that races with a checkpoint', () => {
    const result = runWith(
      { members: 1, leaseCheckpoints: true, leaseCheckpointMs: 4000, knobs: { clientTimeoutMs: 9000 } },
      {
        durationMs: 20_000,
        *workload(client) {
          const granted = yield* client.etcd.leaseGrant(12);
          if (granted.status !== 'ok') return;
          yield* client.sleep(3500);
          yield* client.etcd.leaseKeepAlive(granted.response.ID);
          yield* client.sleep(10_000);
          yield* client.etcd.leaseKeepAlive(granted.response.ID);
        },
        *nemesis(nemesis) {
          yield* nemesis.sleep(1000);
          nemesis.failpoint(1, 'beforeCheckpointInLeaseRenew', 0, { sleepMs: 1200 });
        },
      },
    );
    expect(result).toMatchObject(only('etcd-short-renewal'));
  });

  it.for(['3.6', '3.7'])('%s cuts a renewal short during a leadership transfer', (version) => {
    const endpoint = nodeId(1);
    const progress = { hasCheckpoint: false };
    const result = runWith(
      { version, leaseCheckpoints: true, leaseCheckpointMs: 4000 },
      {
        durationMs: 18_000,
        *workload(client) {
          yield* client.sleep(1000);
          const granted = yield* client.etcd.leaseGrant(7);
          if (granted.status !== 'ok') return;
          const renewal = {
            kind: 'lease_keep_alive',
            lease_keep_alive: { ID: granted.response.ID },
          } as const;
          yield* client.sleep(5000);
          progress.hasCheckpoint = true;
          yield* client.sleep(300);
          yield* client.etcd.call(renewal, { endpoint });
          yield* client.sleep(6000);
          yield* client.etcd.call(renewal, { endpoint });
        },
        *nemesis(nemesis) {
          yield* nemesis.moveLeader(1);
          while (!progress.hasCheckpoint) yield* nemesis.sleep(10);
          nemesis.partition([2], [1, 3]);
          yield* nemesis.admin('moveLeader', 2, 1);
          nemesis.heal();
        },
      },
    );
    expect(result).toMatchObject(only('etcd-transfer-renewal'));
  });

  it('does not find a lease behind a backlog', () => {
    const result = runWith(
      { messageBytesMax: 1 },
      {
        clients: 9,
        durationMs: 4000,
        *workload(client) {
          while (!client.over) {
            const granted = yield* client.etcd.leaseGrant(600);
            if (granted.status === 'ok') yield* client.etcd.leaseKeepAlive(granted.response.ID);
          }
        },
        *nemesis(nemesis) {
          nemesis.failpoint(yield* nemesis.untilLeader(), 'raftBeforeSave', 0, { sleepMs: 40, times: 1000 });
        },
      },
    );
    expect(result).toMatchObject(only('etcd-early-renewal'));
  });

  it('blocks its Raft loop after late ReadIndex responses', () => {
    const endpoint = nodeId(3);
    let hasRead = false;
    const result = runWith(
      {},
      {
        durationMs: 14_000,
        *workload(client) {
          yield* client.sleep(500);
          yield* client.etcd.call(get('a'), { endpoint, timeoutMs: 9000 });
          hasRead = true;
          // The member is calm again after 1 s, and blocked for 2 s.
          yield* client.sleep(1150);
          yield* client.etcd.call(put('a', 'b'), { endpoint, timeoutMs: 9000 });
        },
        *nemesis(nemesis) {
          yield* nemesis.moveLeader(1);
          nemesis.hold([3], [1]);
          yield* nemesis.sleep(4000);
          // The member's retries arrive one by one, so that each response has a Ready of its own.
          for (let left = 30; left > 0; left -= Number(hasRead)) {
            nemesis.letThrough([3], [1], { first: 1 });
            yield* nemesis.sleep(2);
          }
          nemesis.heal();
        },
      },
    );
    expect(result).toMatchObject(only('etcd-read-index-stall'));
  });

  it('purges its last valid snapshot', () => {
    const result = runWith(
      {
        members: 1,
        flags: '--max-snapshots=1 --max-wals=1',
        snapshotCount: 100,
        walSegmentBytes: 5000,
        purgeIntervalMs: 500,
      },
      {
        workload: steadyWrites({ intervalMs: 10 }),
        *nemesis(nemesis) {
          yield* nemesis.sleep(5000);
          for (let count = 0; count < 2; count++) {
            nemesis.failpoint(1, 'raftBeforeWALSaveSnapshot', 0, 'keep');
            yield* nemesis.untilDown(1, 3000);
            nemesis.restart(1);
            yield* nemesis.sleep(1);
          }
        },
      },
    );
    expect(result).toMatchObject(only('etcd-orphan-snapshot'));
  });

  it('is slow while a second voter joins', () => {
    const verdicts = ['1', '2', '3', '4'].map(
      (seed) => runScenario({ scenario: loader.load('calm-changes'), seed, etcd: '3.6' }).info.verdict,
    );
    expect(verdicts.flatMap(({ violations }) => violations)).toEqual([]);
    expect(sumKnownFailures(verdicts)).toMatchObject([{ entry: { cause: { issue: 'etcd-18385' } } }]);
  });

  it('confirms a watch after its first event', () => {
    const result = runWith(
      { members: 1 },
      {
        clients: 4,
        durationMs: 6000,
        *workload(client) {
          for (let count = 0; !client.over; count++) {
            if (client.number === 1) yield* client.put('key', String(count));
            else {
              const watch = yield* client.etcd.watch({ key: bytes('key') });
              yield* watch.next(100);
              yield* watch.cancel();
            }
          }
        },
        *nemesis(nemesis) {
          nemesis.preempt(1, { oneIn: 50, stallMs: 10, forMs: 6000 });
          yield* nemesis.sleep(1);
        },
      },
    );
    expect(result).toMatchObject(only('etcd-late-confirmation'));
  });

  it('omits the prev_kv of a first event', () => {
    const result = runWith(
      { members: 1 },
      {
        clients: 3,
        durationMs: 60_000,
        *workload(client) {
          for (const value of ['1', '2']) yield* client.put('key', value);
          while (!client.over) {
            const watch = yield* client.etcd.watch({ key: bytes('key'), start_revision: 2, prev_kv: true });
            yield* watch.next(1000);
            yield* watch.cancel();
          }
        },
        *nemesis(nemesis) {
          yield* nemesis.sleep(500);
          nemesis.preempt(1, { oneIn: 100, stallMs: 200, forMs: 60_000 });
        },
      },
    );
    expect(result).toMatchObject(only('etcd-missing-prev-kv'));
  });

  it('cancels an idle watch after a snapshot', () => {
    const result = runWith(
      { ...snapshots, watchProgressIntervalMs: 200 },
      {
        clients: 3,
        *workload(client) {
          const watch = yield* client.etcd.watch({ key: bytes('idle'), progress_notify: true });
          for (const value of ['1', '2', '3', '4']) yield* client.put('key', value);
          yield* client.etcd.compact(5);
          while (!client.over) if ((yield* watch.next(100))?.kind === 'compacted') return;
        },
        *nemesis(nemesis) {
          for (const member of nemesis.followers()) {
            yield* nemesis.sleep(1500);
            yield* forceSnapshot(nemesis, member);
          }
        },
      },
    );
    expect(result).toMatchObject(only('etcd-needless-cancel'));
  });

  it('panics after two snapshots', () => {
    const result = runWith(snapshots, {
      *nemesis(nemesis) {
        const [member = 0] = nemesis.followers();
        nemesis.failpoint(member, 'applyBeforeOpenSnapshot', 0, { sleepMs: 4000 });
        yield* forceSnapshot(nemesis, member);
        yield* nemesis.sleep(1000);
        yield* forceSnapshot(nemesis, member);
      },
    });
    expect(result).toMatchObject(only('etcd-18055'));
  });

  it('retries a dropped revocation late', () => {
    const result = runWith(
      {},
      {
        durationMs: 24_000,
        workload: (client) => expireOneLease(client, 'key', 2),
        check: checkLeaseLifetimes,
        *nemesis(nemesis) {
          yield* nemesis.sleep(500);
          const [member = 0] = nemesis.followers();
          nemesis.crash(member);
          for (; ; yield* nemesis.sleep(100))
            nemesis.inject({ kind: 'admin', request: 'moveLeader', member, via: nemesis.leader() });
        },
      },
    );
    expect(result).toMatchObject(only('etcd-slow-revoke'));
  });

  it('cannot start with a gap in its WAL', () => {
    const settings = {
      members: 1,
      snapshotCount: 5,
      walSegmentBytes: 1000,
      walFilesKept: 1,
      purgeIntervalMs: 500,
    };
    const result = runWith(settings, {
      durationMs: 20_000,
      *workload(client) {
        for (; !client.over; yield* client.sleep(30)) yield* client.put('key', 'value'.repeat(100));
      },
      *nemesis(nemesis) {
        for (;;) {
          yield* nemesis.untilLog('purged');
          yield* nemesis.sleep(1);
          yield* nemesis.bounce(1, 20);
          yield* nemesis.sleep(300);
        }
      },
    });
    expect(result).toMatchObject(only('etcd-purge-gap'));
  });

  it('3.7 applies a rejected update of peer URLs when it restarts', () => {
    const parts: Partial<EtcdScenario> = {
      durationMs: 4000,
      *workload(client) {
        const peerURLs = [bytes('http://n2:2380'), bytes('http://n1:2380')];
        yield* client.sleep(500);
        // A run in which no update succeeds would be inconclusive.
        for (const urls of [peerURLs.slice(0, 1), peerURLs])
          yield* client.etcd.call({ kind: 'member_update', member_update: { ID: 2n, peerURLs: urls } });
        yield* client.etcd.call(put('a', 'b'));
      },
      *nemesis(nemesis) {
        yield* nemesis.sleep(2500);
        yield* nemesis.bounce(2, 100);
      },
    };
    const issue = 'etcd-rejected-update';
    expect(runWith({ version: '3.7' }, parts, [issue]).violated).toContain('raft/state-machine-safety');
    expect(runWith({ version: '3.7' }, parts)).toMatchObject({
      violated: [],
      avoided: expect.arrayContaining([issue]),
    });
    expect(runWith({ version: '3.6' }, parts).outcome).toBe('passed');
  });

  it('does not wait for a lost snapshot, unless that issue is enabled', () => {
    const parts: Partial<EtcdScenario> = {
      durationMs: 5000,
      *nemesis(nemesis) {
        const [member = 0] = nemesis.followers();
        yield* forceSnapshot(nemesis, member);
        yield* nemesis.untilLog('receiving database snapshot');
        nemesis.stallDisk(member);
        yield* nemesis.sleep(300);
        yield* nemesis.bounce(member, 100);
      },
    };
    expect(runWith(snapshots, parts)).toMatchObject({
      violated: [],
      avoided: expect.arrayContaining(['etcd-lost-snapshot']),
    });
    expect(runWith(snapshots, parts, ['etcd-lost-snapshot']).outcome).toBe('failed');
  });

  it('is inconclusive without a request, a fault or a setting of the scenario', () => {
    const outcomeOf = (options: EtcdOptions, parts: Partial<EtcdScenario> = {}, bugs: string[] = []) =>
      runWith({ members: 1, ...options }, { durationMs: 2000, ...parts }, bugs).outcome;
    const compacting: Partial<EtcdScenario> = {
      *workload(client) {
        const { status } = yield* client.etcd.compact(0);
        client.log(status);
      },
      check: ({ logs }) => logs('ok').length === 1,
    };
    const failing: Partial<EtcdScenario> = {
      *nemesis(nemesis) {
        nemesis.asDrawn().inject({ kind: 'failpoint', member: 1, site: 'unknownSite', skip: 0 });
        yield* nemesis.sleep(1);
      },
    };
    expect([outcomeOf({}, compacting), outcomeOf({}, failing), outcomeOf({ pageBytes: 1024 })]).toEqual([
      'inconclusive',
      'inconclusive',
      'inconclusive',
    ]);
    expect([outcomeOf({}, compacting, ['etcd-zero-compaction']), outcomeOf({ needs: [] }, failing)]).toEqual([
      'passed',
      'passed',
    ]);
    expect(() => outcomeOf({ needs: ['defrag'] })).toThrow('`needs` has "defrag"');
  });
});
