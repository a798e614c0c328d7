import { describe, expect, it, vi } from 'vitest';
import { formatSummary } from '../../../../sim/report/summary_text.ts';
import { dbPath, walDirectory } from '../../../../core/server/boot.ts';
import { Backend } from '../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import { revisionKey } from '../../../../core/store/mvcc/revision.ts';
import { catalogue } from '../../../../scenarios/catalogue.ts';
import { nemesisRules } from '../../../../sim/faults/parameters.ts';
import { readCommitted, restoredDirectories } from '../../../../sim/services/etcd/cluster/offline.ts';
import type { EtcdNemesis, EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { VirtualDisk } from '../../../../sim/world/disk/disk.ts';
import { diskAfterCrash, loadImage } from '../../../../sim/world/disk/image.ts';
import { type Script, watchCalls } from '../../../../sim/world/script.ts';
import { force, restore, type Runbook, runbookCases, runRunbook, succeed } from './runbook_scenarios.ts';

const rebuilds = Object.entries({
  'a restore': restore(0),
  'a bump': restore(1e9),
  'a forced cluster': force,
});

describe('runbook steps', { tags: 'slow' }, () => {
  it.for(Object.entries(runbookCases))('%s', ([, test]) => void test({}));

  it('a backup must have what its member has acknowledged', () => {
    const run = runRunbook(function* (nemesis, cluster) {
      let old: Uint8Array | null = null;
      cluster.downloadSnapshot(1, -1, (database) => (old = database));
      yield* nemesis.sleep(1000);
      yield* nemesis.saveSnapshot(1);
      expect(cluster.clusterState.invariants.violations).toEqual([]);
      vi.spyOn(cluster, 'downloadSnapshot').mockImplementation((_via, _cause, receive) => receive(old));
      yield* nemesis.saveSnapshot(1);
    });
    expect(run.info.verdict.violations).toMatchObject([{ messageId: 'etcd/stale-backup' }]);
  });

  it('a forced cluster keeps what its database has beyond the commit index in the WAL', () => {
    const run = runRunbook(
      function* (nemesis) {
        nemesis.call(1, { kind: 'put', key: 'last', value: '1' });
        yield* nemesis.sleep(500);
        nemesis.crash(1, 'drop');
        yield* succeed(nemesis.forceNewCluster(1));
      },
      {},
      { workload: (client) => client.sleep(1) },
    );
    run.expectPass();
    expect([run.state.keys('last'), run.state.restores[0]?.lostWrites]).toEqual([{ last: '1' }, []]);
  });

  it('a large snapshot takes time, and the report counts the writes during its download as lost', () => {
    const { info, missingKeys } = runRunbook(
      (nemesis) => succeed(nemesis.saveSnapshot(), nemesis.restoreSnapshot()),
      { database: { sizeBytes: 2e8 } },
    );
    expect(missingKeys().length).toBeGreaterThan(15);
    expect(formatSummary(info).body.join('\n')).toContain(`writes lost: ${missingKeys().length} (put(k`);
  });

  it('a member that is wiped after a restore gets the restored keys', () => {
    const { violated } = runRunbook(
      function* (nemesis) {
        yield* succeed(nemesis.saveSnapshot());
        nemesis.inject({ kind: 'restoreSnapshot', bumpRevision: 0 });
        nemesis.crash(4);
        expect([nemesis.wipeDisk(4), nemesis.restart(4)]).toEqual([true, true]);
      },
      { members: 4 },
    );
    expect(violated).toEqual([]);
  });

  it('a restore after a failed save is inconclusive', () => {
    const { info } = runRunbook(function* (nemesis) {
      nemesis.kill(3);
      yield* nemesis.saveSnapshot(3);
      yield* nemesis.restoreSnapshot();
    });
    expect(info.warnings?.map(({ kind }) => kind)).toEqual(['lostSubject', 'lostSubject']);
  });

  it.for([
    [3, 'leftOut'],
    [2, 'lostSubject'],
  ] as const)('a failed step on n3, and then a success on n%i, is %s', ([member, kind]) => {
    const { info } = runRunbook(function* (nemesis) {
      nemesis.kill(3);
      expect(yield* nemesis.untilDown(3, Infinity)).toBe(true);
      yield* nemesis.defragment('n3');
      nemesis.restart(3);
      yield* succeed(nemesis.defragment(member));
    });
    expect(info.warnings).toMatchObject([{ kind, fields: { step: 'defragment(n3)' } }]);
  });

  it('a step that outlasts the fault phase is inconclusive', () => {
    const { info } = runRunbook((nemesis) => nemesis.rollingRestart('crash', 5000), {}, { durationMs: 5000 });
    expect(info.warnings).toMatchObject([{ kind: 'lostSubject', messageId: 'etcd/step-unfinished' }]);
  });

  it("a snapshot does not count as a program's use of data", () => {
    const { info } = runRunbook((nemesis) => succeed(nemesis.saveSnapshot()), {}, {
      rejectsVacuousPass: true,
    } as object);
    expect(info.activity?.exercised).toBeUndefined();
  });

  it("reads a data directory without its WAL's preallocation", () => {
    runRunbook(function* (nemesis, cluster) {
      const disk = diskAfterCrash(cluster.disk(1), 'keep', nemesis.random);
      const contents = readCommitted(disk);
      for (const name of disk.list(walDirectory)) disk.truncate(`${walDirectory}/${name}`, 64e6);
      const read = vi.spyOn(VirtualDisk.prototype, 'read');
      expect(readCommitted(disk)).toEqual(contents);
      expect(Math.max(...read.mock.calls.map(([, , length]) => length))).toBeLessThan(1e6);
      read.mockRestore();
      disk.replace();
      expect(readCommitted(disk)).toBeNull();
      yield* nemesis.sleep(1);
    }).expectPass();
  });

  it('names the error of a step that is still retrying', () => {
    const script: Runbook = function* (nemesis) {
      nemesis.kill(nemesis.followers()[0] as number);
      yield* nemesis.growCluster();
    };
    expect(runRunbook(script, { spares: 1 }, { durationMs: 6000 }).info.warnings).toMatchObject([
      { kind: 'lostSubject', fields: { error: 'etcdserver: unhealthy cluster' } },
    ]);
  });

  it('a restore and a new member copy a large database, which keeps its defragmented size', () => {
    const run = runRunbook(
      function* (nemesis, cluster) {
        yield* succeed(nemesis.defragment(1), nemesis.saveSnapshot(1), nemesis.restoreSnapshot());
        expect(cluster.clusterState.databaseSize?.paddingOf(2)).toBe(8e8);
      },
      { database: { sizeBytes: 1e9, inUseBytes: 8e8 } },
    );
    run.expectPass();
    run.expectReplay();
    const timeOf = (wanted: string) =>
      run.info.faultSchedule.find(({ kind }) => kind === wanted)?.atNs ?? NaN;
    expect(timeOf('restoreSnapshot') - timeOf('kill')).toBe(8e9);
    runRunbook(
      function* (nemesis) {
        expect(() => nemesis.replaceMember(4).next()).toThrow('n4 is a spare');
        yield* succeed(nemesis.growCluster());
        expect(nemesis.nowNs).toBeGreaterThan(15e9);
      },
      { spares: 1, database: { sizeBytes: 1e9 } },
    ).expectPass();
  });

  it('counts the election after a restore, although its leader and term are the same', () => {
    const { info } = runRunbook(
      (nemesis) => succeed(nemesis.saveSnapshot(), nemesis.restoreSnapshot(), nemesis.restoreSnapshot()),
      { members: 1 },
    );
    expect(info.summary.metrics?.['leaderChanges']).toBe(2);
  });

  it('waits for a leader as long as the election timeout needs', () => {
    runRunbook(
      function* (nemesis) {
        nemesis.kill(nemesis.leader());
        expect(yield* nemesis.untilLeader()).not.toBe(0);
      },
      { flags: '--election-timeout=12000' },
    ).expectPass();
  });

  it.for<[string, keyof EtcdNemesis, ...unknown[]]>([
    ['saveSnapshot()', 'restoreSnapshot'],
    ['bumpRevison', 'restoreSnapshot', { bumpRevison: 5 }],
    ['spares: 1', 'replaceMember', 2],
    ['no machine', 'forceNewCluster'],
    ['no machine', 'bridge', {}],
    ['compact()', 'compact', 5],
    ['`forceNewCluster`', 'restart', 1, { forceNewCluster: true }],
    ['`process`', 'isUp', 1, 5],
    ['`action`', 'inject', null],
    ['isolate(member)', 'isolate', 1, 500],
  ])('an error names %s for %s', ([text, name, ...args]) => {
    runRunbook(function* (nemesis) {
      const method = watchCalls(nemesis, nemesisRules(nemesis))[name] as (...args: unknown[]) => Script;
      expect(() => method(...args).next()).toThrow(text);
      yield* nemesis.sleep(1);
    }).expectPass();
  });
});

/** Reads from a member that has the bug `local-reads`, and has missed a write. */
function* staleRead(nemesis: EtcdNemesis): Script {
  const leader = yield* nemesis.untilLeader();
  const [follower = 0] = nemesis.followers();
  nemesis.version(follower, ['local-reads']);
  yield* nemesis.restartGracefully(follower, 0);
  yield* nemesis.sleep(1000);
  nemesis.isolate(follower);
  nemesis.call(1, { kind: 'put', key: 'x', value: '1', via: leader });
  yield* nemesis.sleep(100);
  nemesis.call(1, { kind: 'get', key: 'x', via: follower });
  yield* nemesis.sleep(100);
  nemesis.heal();
  nemesis.version(follower, []);
}

describe.for(rebuilds)('around %s', ([, rebuild]) => {
  it.for(['before', 'after'])('a stale read %s it fails', { tags: 'slow' }, (when) => {
    const script: Runbook = function* (nemesis, cluster) {
      if (when === 'before') yield* staleRead(nemesis);
      yield* rebuild(nemesis, cluster);
      while (nemesis.members.length < 3) yield* succeed(nemesis.growCluster());
      if (when === 'after') yield* staleRead(nemesis);
    };
    const { info, state } = runRunbook(script, { spares: 2 });
    const found = info.verdict.violations.filter(({ id }) => id === 'history/linearizability');
    expect(state.restores).toHaveLength(1);
    expect(found.map(({ atNs }) => atNs / 1e6 < (state.restores[0]?.atMs ?? 0))).toEqual([when === 'before']);
  });

  const workloads = ['hot-keys', 'multi-key-txns', 'lease-holders', 'kubernetes', 'auth-churn'];
  it.for(workloads)('the workload of %s passes', { tags: 'long' }, (name) => {
    const { workload, clients } = catalogue.find((each) => each.name === name) as Required<EtcdScenario>;
    for (let seed = 1; seed <= 5; seed++) runRunbook(rebuild, {}, { workload, clients }, seed).expectPass();
  });
});

describe.for([0, 1000])('with a bump of %i, a run fails', (bumpRevision) => {
  it('if the members lack a write that the snapshot has', { tags: 'slow' }, () => {
    const { violated } = runRunbook(function* (nemesis, cluster) {
      let older: Uint8Array = new Uint8Array();
      cluster.downloadSnapshot(1, -1, (database) => (older = database ?? older));
      yield* nemesis.sleep(300);
      yield* succeed(nemesis.saveSnapshot());
      nemesis.inject({ kind: 'restoreSnapshot', bumpRevision });
      const bumped = bumpRevision === 0 ? null : (cluster.restores[0]?.revision ?? 0) + bumpRevision;
      for (const [at, image] of restoredDirectories(older, 1n, [1n, 2n, 3n], bumped).entries()) {
        cluster.disk(at + 1).replace();
        loadImage(cluster.disk(at + 1), image);
      }
    });
    expect(violated).toContain('history/linearizability');
  });

  it('if a stale read is among the lost calls', { tags: 'slow' }, () => {
    const { violated, state } = runRunbook(function* (nemesis) {
      yield* succeed(nemesis.saveSnapshot());
      yield* staleRead(nemesis);
      yield* succeed(nemesis.restoreSnapshot({ bumpRevision }));
    });
    expect(state.restores[0]?.lostWrites).toContainEqual(expect.objectContaining({ keys: ['x'] }));
    expect(violated).toContain('history/linearizability');
  });
});

it('a snapshot that lacks a write fails, even if it is never restored', { tags: 'slow' }, () => {
  const { violated } = runRunbook(function* (nemesis, cluster) {
    const disk = diskAfterCrash(cluster.disk(1), 'keep', nemesis.random);
    const backend = Backend.open(disk, dbPath, { stepToken: 1 });
    backend.lock().delete(Buckets.key, revisionKey({ main: 2, sub: 0 }));
    backend.unlock();
    cluster.downloadSnapshot = (_via, _cause, receive) => receive(backend.snapshot());
    yield* succeed(nemesis.saveSnapshot());
  });
  expect(violated).toContain('history/linearizability');
});
