/**
 * Injected durability bugs in the WAL and the database file: what a power loss leaves behind, and the order
 * of syncs.
 */
import { nodeId } from '../../core/base/ids.ts';
import { bytes } from '../../core/client/keys.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import type { InjectedBug } from './injected_bug.ts';
import { pickFollower, putNew, restartAfterCrash, servingMs, writer } from './steps.ts';
import { atEnd } from '../workloads/goals.ts';
import { untilMs } from '../workloads/timetable.ts';

/**
 * Builds a scenario in which a follower loses power at the given failpoint of a database commit, then
 * restarts.
 */
function halfCommitted(name: string, site: 'beforeSyncDataPages' | 'beforeSyncMetaPage'): EtcdScenario {
  return {
    name,
    description: 'A follower loses power in the middle of a commit of its database.',
    machines: { etcd: etcd({ members: 3 }) },
    clients: 1,
    durationMs: 4500,
    workload: writer('a', 10),
    *nemesis(nemesis) {
      const victim = yield* pickFollower(nemesis);
      nemesis.failpoint(victim, site);
      yield* restartAfterCrash(nemesis, victim);
    },
  };
}

const logCutAtAnyDamage: InjectedBug = {
  id: 'log-cut-at-any-damage',
  code: 'D1',
  source: 'the opposite of the bug in etcd #5230',
  versions: 'write-ahead logs in general (a common bug)',
  title: 'The log is truncated at any corruption',
  cause:
    'A crash can leave the last record of the write-ahead log (WAL) half written, or “torn”. It is safe to truncate that record at startup, because it was never acknowledged. With this bug, every checksum mismatch is treated as a torn last record, even in the middle of the log. A single bit flip then discards all later entries, which were synced and acknowledged long ago, and the member continues with the shorter log.',
  guarantee:
    'What a member acknowledged is on its disk after a restart, or the member does not start (Raft thesis 3.8).',
  check: 'raft/durable-state',
  missed:
    'The leader resends the discarded entries, so nothing is lost unless a majority of the members truncate their logs.',
  lesson: 'Repair only the kinds of damage that a crash can cause.',
  script: {
    schedule: [
      'One bit flips in an entry that a follower has stored and acknowledged.',
      'The follower loses power and restarts. It may refuse to start, but must not drop entries.',
    ],
    scenario: {
      name: 'bug-log-cut-at-any-damage',
      description: 'A bit flips in a follower’s log, and the follower restarts.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 4500,
      workload: writer('a', 20),
      *nemesis(nemesis) {
        const victim = yield* pickFollower(nemesis);
        nemesis.rotDisk(victim);
        yield* nemesis.sleep(500);
        yield* nemesis.bounce(victim, 100);
      },
    },
    seed: '2',
    hunt: ['bit-rot'],
  },
};

const tornTailIsFatal: InjectedBug = {
  id: 'torn-tail-is-fatal',
  code: 'D1',
  source: 'etcd #5230',
  versions: 'etcd before 3.0',
  title: 'A member does not start after a torn write',
  cause:
    'A power loss can leave the last record of the write-ahead log (WAL) partially written, with some sectors present and others zero. The record was never acknowledged, so the member should truncate it and start. With this bug, any checksum mismatch is fatal, and the member refuses to start although its disk behaved correctly.',
  guarantee: 'A member with a healthy disk can always restart (etcd: WAL repair).',
  check: 'storage/healthy-disk',
  missed:
    'The other members continue, and this member appears to have a broken disk. But after a power failure of the whole data center, all members may refuse to start.',
  lesson: 'The code that reads a file must handle every state in which a crash can leave it.',
  script: {
    schedule: [
      'A follower’s disk is slow, so a WAL write is always in flight.',
      'It loses power, and only some sectors of the last records reach the disk.',
      'It restarts.',
    ],
    scenario: {
      name: 'bug-torn-tail-is-fatal',
      description: 'A follower loses power while it writes its log.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 4500,
      workload: writer('x'.repeat(600), 20),
      *nemesis(nemesis) {
        const victim = yield* pickFollower(nemesis);
        nemesis.slowDisk(victim, { syncMinMs: 100, syncMeanMs: 10 });
        yield* nemesis.sleep(300);
        yield* nemesis.bounce(victim, 100, 'tear');
      },
      sometimes: {
        'a torn WAL tail was truncated': atEnd(({ services }) => services.etcd.facts.repairedBytes > 0),
      },
    },
    seed: '12',
    hunt: ['power-failure', 'crash-storm'],
  },
};

const members = 4;

/**
 * The leader is partitioned from `partitionMs` until `healMs`, which is long enough for another leader to be
 * elected.
 */
const partitionMs = servingMs + 500;
const healMs = partitionMs + 4000;

function* leaderOf({ etcd }: WorkloadClient): Script<number> {
  const status = yield* etcd.call({ kind: 'status', status: {} }, { endpoint: nodeId(1) });
  return status.status === 'ok' && status.response.kind === 'status'
    ? Number(status.response.status.leader)
    : 1;
}

const logChainPerFile: InjectedBug = {
  id: 'log-chain-per-file',
  code: 'D2',
  source: 'the failure that etcd’s chained WAL checksums guard against',
  versions: 'write-ahead logs in general (a common bug)',
  title: 'A truncated WAL segment goes undetected',
  cause:
    'The write-ahead log (WAL) is split into files called segments. Its checksums form one chain: each segment starts with the final checksum of the previous segment, so the reader notices if a segment has lost its last records. With this bug, each segment is verified separately. The reader takes the zeros where the lost records were for the end of the segment, and continues with the next segment. If the lost records had replaced a deposed leader’s uncommitted entries, those old entries reappear in the middle of the log.',
  guarantee:
    'If two logs contain the same entry, they are identical up to that entry (Raft paper, Log Matching).',
  check: 'raft/log-matching',
  missed:
    'Entry indexes are consecutive, and every record matches its checksum. Raft compares only the ends of two logs, so it misses wrong entries in the middle.',
  lesson: 'Checksums of the parts do not verify the whole unless they are chained.',
  script: {
    schedule: [
      'A partitioned leader appends entries that no other member receives. A new leader writes different entries at those indexes.',
      'The partition heals while the old leader’s disk ignores fsync. The old leader writes the new leader’s entries at the end of a WAL segment, where they never become durable.',
      'The disk honours fsync again, so the next segment is fully durable.',
      'The old leader loses power and restarts.',
    ],
    scenario: {
      name: 'bug-log-chain-per-file',
      description: 'A deposed leader’s disk loses the end of one WAL segment but keeps the next segment.',
      machines: { etcd: etcd({ members, walSegmentBytes: 4096 }) },
      clients: 3,
      durationMs: 10_000,
      *workload(client) {
        yield* untilMs(client, servingMs);
        const leader = yield* leaderOf(client);
        // These puts reach only the old leader. The next leader writes other entries at the same indexes.
        yield* untilMs(client, partitionMs + 50);
        const put = { key: bytes(`lost${client.number}`), value: bytes('x') };
        yield* client.etcd.call({ kind: 'put', put }, { endpoint: nodeId(leader), timeoutMs: 100 });
        if (client.number > 1) return;
        // Write one entry that fills a segment, well before the old leader returns.
        yield* untilMs(client, healMs - 1000);
        yield* putNew(client, 'large', 1, 'x'.repeat(4000));
        yield* untilMs(client, healMs + 700);
        yield* putNew(client, 'next', 5, 'x'.repeat(1000));
      },
      *nemesis(nemesis) {
        yield* untilMs(nemesis, partitionMs);
        const leader = nemesis.leader();
        nemesis.isolate(leader);
        yield* nemesis.sleep(healMs - partitionMs);
        nemesis.diskFaults(leader, { lyingSync: true });
        nemesis.heal();
        yield* nemesis.sleep(500);
        nemesis.diskFaults(leader, {});
        yield* nemesis.sleep(1000);
        yield* nemesis.bounce(leader, 100, 'drop');
      },
    },
    seed: '1',
    hunt: [],
  },
};

const renameNotSynced: InjectedBug = {
  id: 'rename-not-synced',
  code: 'D3',
  source: 'etcd #6368',
  versions: 'etcd before 3.1',
  title: 'The rename of a WAL file is not synced',
  cause:
    'Each file of the write-ahead log (WAL), and at first startup the WAL directory itself, is created under a temporary name and renamed once its contents are durable. A rename is durable only after the parent directory is synced, and this bug omits that sync. Every fsync of the file succeeds and entries are acknowledged, but a power loss undoes the rename. The WAL is then missing, or lacks its newest file.',
  guarantee:
    'What a member acknowledged is on its disk after a restart (POSIX: fsync of the directory; Raft thesis 3.8).',
  check: 'storage/healthy-disk',
  missed:
    'Killing the process never exposes the bug, because the page cache survives. Even a power loss rarely does, because most file systems flush directories within seconds.',
  lesson: 'File contents and directory entries are made durable separately.',
  script: {
    schedule: [
      'A new cluster accepts writes.',
      'A follower loses power, and with it all unsynced directory entries.',
      'It restarts.',
    ],
    scenario: {
      name: 'bug-rename-not-synced',
      description: 'A member loses power for the first time.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 4500,
      workload: writer('a', 20),
      *nemesis(nemesis) {
        const victim = yield* pickFollower(nemesis);
        yield* nemesis.bounce(victim, 100, 'drop');
      },
    },
    seed: '1',
    hunt: ['crash-storm', 'power-failure'],
  },
};

const logReopensAtStart: InjectedBug = {
  id: 'log-reopens-at-start',
  code: 'D4',
  source: 'etcd #4903',
  versions: 'etcd before 3.0',
  title: 'The reopened log is written from its beginning',
  cause:
    'After a restart, a member must append new records at the end of its write-ahead log (WAL). With this bug, it reopens the file for writing without seeking to the end, so new records overwrite the oldest ones. The member keeps working because its log is also in memory, but the file is now corrupt.',
  guarantee: 'A member with a healthy disk can always restart (etcd: durability).',
  check: 'storage/healthy-disk',
  missed:
    'The first restart looks fine. Only a second restart reads the records that were written after the first.',
  lesson: 'One restart tests reading the log. It takes two to test writing it.',
  script: {
    schedule: ['A follower loses power and restarts.', 'It appends entries.', 'It loses power and restarts.'],
    scenario: {
      name: 'bug-log-reopens-at-start',
      description: 'A member restarts, writes, and restarts again.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 5000,
      workload: writer('a', 20),
      *nemesis(nemesis) {
        const victim = yield* pickFollower(nemesis);
        yield* nemesis.bounce(victim, 100);
        yield* nemesis.sleep(800);
        yield* nemesis.bounce(victim, 100);
      },
    },
    seed: '1',
    hunt: ['crash-storm'],
  },
};

const metaBeforeData: InjectedBug = {
  id: 'meta-before-data',
  code: 'D6',
  source: 'the order in which bbolt (etcd’s storage engine) writes a commit',
  versions: 'databases in general (a common bug)',
  title: 'The meta page is written before the data pages',
  cause:
    'A database commit has two steps. It writes and syncs the new data pages, then writes and syncs the meta page, which points to the new root of the B+tree. With this bug, the meta page is written first. A power loss between the two steps leaves a valid meta page that points to pages that were never written, while the pages of the previous commit are marked as free.',
  guarantee: 'A commit is atomic (bbolt: ACID).',
  check: 'storage/healthy-disk',
  missed:
    'The database is vulnerable only for the duration of one sync, and only to a power loss. Killing the process does not lose unsynced data, so it does not expose the bug.',
  lesson: 'Write the data, sync, then write the pointer to it.',
  script: {
    schedule: [
      'A member commits a transaction to its database.',
      'It loses power after the first of the commit’s two steps is durable, and before the second is.',
      'It restarts.',
    ],
    scenario: halfCommitted('bug-meta-before-data', 'beforeSyncMetaPage'),
    seed: '1',
    hunt: ['failpoint-swarm', 'defrag-storm'],
  },
};

const pageFreedEarly: InjectedBug = {
  id: 'page-freed-early',
  code: 'D7',
  source: 'the rule by which bbolt (etcd’s storage engine) frees pages',
  versions: 'databases in general (a common bug)',
  title: 'A page is reused while it is still needed',
  cause:
    'The database is copy-on-write: a transaction that changes a page writes a new page and frees the old one. Readers of the previous commit may still need the old page. So does crash recovery, which falls back to the previous commit until the new commit is durable. With this bug, a freed page can be reused immediately, so the commit that frees it may overwrite it. A power loss during that commit then leaves neither the new state nor the previous one intact.',
  guarantee:
    'A page that a transaction frees is reused only when nothing needs the state from before that transaction (bbolt: ACID).',
  check: 'storage/healthy-disk',
  missed:
    'Every completed commit is correct. In detcd, a read never overlaps a commit, so only crash recovery reads the previous commit’s pages.',
  lesson: 'A page is free only when no reader can reach it, and crash recovery is one of the readers.',
  script: {
    schedule: [
      'A member commits transactions to its database repeatedly.',
      'It loses power during a commit, when only some of the pages are written.',
      'It restarts from the previous commit.',
    ],
    scenario: halfCommitted('bug-page-freed-early', 'beforeSyncDataPages'),
    seed: '2',
    hunt: ['failpoint-swarm', 'defrag-storm'],
  },
};

export const storageDiskBugs: readonly InjectedBug[] = [
  logCutAtAnyDamage,
  tornTailIsFatal,
  logChainPerFile,
  renameNotSynced,
  logReopensAtStart,
  metaBeforeData,
  pageFreedEarly,
];
