/**
 * Injected durability bugs in the WAL and the database file: what a power loss leaves behind, and the order
 * of syncs.
 */
import { nodeId } from '../../core/base/ids.ts';
import { bytes } from '../../core/client/keys.ts';
import type { WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import type { InjectedBug } from './injected_bug.ts';
import { pickFollower, putNew, restartAfterCrash, servingMs, untilMs, writer } from './steps.ts';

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
    sometimes: [],
  };
}

const logCutAtAnyDamage: InjectedBug = {
  id: 'log-cut-at-any-damage',
  code: 'D1',
  source: 'etcd #5230, inverted',
  versions: 'a common bug in write-ahead logs',
  title: 'The log is truncated at any corruption',
  cause:
    'A crash can leave the last WAL record half written. It is safe to truncate that record at startup, because it was never acknowledged. With this bug every checksum mismatch is treated as a torn tail. A bit flip in the middle of the log discards all later entries, which were synced and acknowledged long ago, and the member continues with the shorter log.',
  guarantee:
    'What a member acknowledged is on its disk after a restart, or the member does not start (Raft thesis 3.8).',
  check: 'raft/durable-state',
  missed: 'The leader resends the entries, so nothing is lost unless a majority truncates its logs.',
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
      sometimes: [],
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
    'A power loss can leave a record partially written, with some sectors present and others zero. The record was never acknowledged, so truncating it is correct. With this bug any checksum mismatch is fatal, and the member refuses to start although its disk behaved correctly.',
  guarantee: 'A member with a healthy disk can always restart (etcd: WAL repair).',
  check: 'storage/healthy-disk',
  missed:
    'The others continue, and the member appears to have a broken disk. After a data center power failure, all members may be affected.',
  lesson: 'Every state that a crash can leave is part of the file format.',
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
      sometimes: [
        {
          goal: 'a torn WAL tail was truncated',
          when: ({ services }) => services.etcd.facts.repairedBytes > 0,
        },
      ],
    },
    seed: '12',
    hunt: ['power-failure', 'crash-storm'],
  },
};

const members = 4;

/** When the leader's partition starts and ends. It lasts long enough for another leader to be elected. */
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
  source: 'the purpose of etcd’s checksum chain',
  versions: 'a common bug in write-ahead logs',
  title: 'A truncated WAL segment goes undetected',
  cause:
    'WAL checksums form one chain: each segment starts with the final value of the previous one, so a segment that lost its last records does not match the next. With this bug each segment is verified separately. The reader treats the zeros at a lost tail as the end of the segment and continues with the next. If the lost records had overwritten a deposed leader’s entries, those entries reappear in the middle of the log.',
  guarantee:
    'If two logs contain the same entry, they are identical up to that entry (Raft paper, Log Matching).',
  check: 'raft/log-matching',
  missed:
    'Indexes are consecutive and every record matches its checksum. Raft compares only the ends of logs.',
  lesson: 'Checksums of the parts do not verify the whole unless they are chained.',
  script: {
    schedule: [
      'A partitioned leader appends entries that no other member receives. A new leader writes different entries at those indexes.',
      'The partition heals while the old leader’s disk ignores fsync. The replacement entries end a WAL segment and never become durable.',
      'The disk honours fsync again, and the next segment is complete.',
      'The member loses power and restarts.',
    ],
    scenario: {
      name: 'bug-log-chain-per-file',
      description: 'A deposed leader’s disk loses the end of one WAL segment but keeps the next segment.',
      machines: { etcd: etcd({ members, walSegmentBytes: 4096 }) },
      clients: 3,
      durationMs: 10_000,
      *workload(client) {
        yield* client.sleep(servingMs);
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
        yield* nemesis.sleep(partitionMs);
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
      sometimes: [],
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
    'Each WAL segment, and initially the WAL directory, is created under a temporary name and renamed once its contents are durable. The rename is durable only after the parent directory is synced, which this bug omits. Every fsync of the file succeeds and entries are acknowledged, but a power loss undoes the rename. The WAL is then missing, or ends at the previous segment.',
  guarantee:
    'What a member acknowledged is on its disk after a restart (POSIX: fsync of the directory; Raft thesis 3.8).',
  check: 'storage/healthy-disk',
  missed:
    'Killing a process never exposes it, because the page cache survives. Most file systems also flush directories within seconds.',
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
      sometimes: [],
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
    'After a restart, the next record belongs at the end of the WAL. With this bug the file is reopened for writing without seeking to the end, so new records overwrite the first ones. The member keeps working because its log is in memory, but the start of the file now holds later records.',
  guarantee: 'A member with a healthy disk can always restart (etcd: durability).',
  check: 'storage/healthy-disk',
  missed: 'One restart shows nothing. It takes a second one to read what was written after the first.',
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
      sometimes: [],
    },
    seed: '1',
    hunt: ['crash-storm'],
  },
};

const metaBeforeData: InjectedBug = {
  id: 'meta-before-data',
  code: 'D6',
  source: 'bbolt’s commit order',
  versions: 'a common bug in databases',
  title: 'The meta page is written before the data pages',
  cause:
    'A database commit writes and syncs the new pages, then writes and syncs the meta page that points to the new root. This bug writes the meta page first. A power loss between the two steps leaves a valid meta page that points to pages that were never written, while the previous state’s pages are marked free.',
  guarantee: 'A commit is atomic (bbolt: ACID).',
  check: 'storage/healthy-disk',
  missed: 'The window lasts one sync. Only losing unsynced data exposes it; killing the process does not.',
  lesson: 'Write the data, sync, then write the pointer to it.',
  script: {
    schedule: [
      'A member commits its database.',
      'It loses power when the first step of a commit is durable and the second is not.',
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
  source: 'bbolt’s rule for freeing pages',
  versions: 'a common bug in databases',
  title: 'A page is reused while it is still needed',
  cause:
    'A transaction that replaces a page frees the old one. Readers of the previous state may still need that page. So does crash recovery, which falls back to the previous state until the new meta page is durable. With this bug a freed page is reusable immediately, and the same commit overwrites it. A power loss during the commit then destroys the fallback state.',
  guarantee:
    'A page freed by a transaction is used again only when no state before it is needed (bbolt: ACID).',
  check: 'storage/healthy-disk',
  missed:
    'Every completed commit is correct. Simulated members finish each read within one step, so only crash recovery reads the previous state.',
  lesson: 'A page is free only when no reader can reach it, and crash recovery is one of the readers.',
  script: {
    schedule: [
      'A member commits its database repeatedly.',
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
