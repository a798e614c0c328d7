/** Bugs of the log on the disk: what a power failure may leave of it, and in which order things become durable. */
import { nodeId } from '../../core/base/ids.ts';
import { bytes } from '../../core/client/keys.ts';
import type { WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import type { PlantedBug } from './planted_bug.ts';
import { pickFollower, putNew, restartWhenEnded, servingMs, untilMs, writer } from './steps.ts';

/** A follower loses power at this place of a commit of its database, and starts again. */
function halfCommitted(name: string, site: 'beforeSyncDataPages' | 'beforeSyncMetaPage'): EtcdScenario {
  return {
    name,
    description: 'A follower loses power in the middle of a commit of its database.',
    machines: { etcd: etcd({ members: 3 }) },
    clients: 1,
    durationMs: 4500,
    workload: writer('a', 10),
    *nemesis(story) {
      const victim = yield* pickFollower(story);
      story.failpoint(victim, site);
      yield* restartWhenEnded(story, victim);
    },
    sometimes: [],
  };
}

const logCutAtAnyDamage: PlantedBug = {
  id: 'log-cut-at-any-damage',
  code: 'D1',
  source: 'etcd #5230, planted the other way round',
  versions: 'a mistake of logs of every age',
  title: 'The log is cut wherever it is damaged',
  cause:
    'A crash can leave the last record of the log half written; at the next start it is cut off, because nobody can have been told of it. Here every record that does not fit its checksum is taken for such a torn tail. A bit that flipped in the middle of the log cuts off all entries behind it, which were synced and acknowledged long ago, and the member goes on with the shorter log as if it had never had more.',
  guarantee:
    'What a member acknowledged is on its disk after a restart, or the member does not start (Raft thesis 3.8).',
  check: 'raft/durable-state',
  missed:
    'The leader sends the entries again and all is well, unless the members that forgot are a majority: then acknowledged writes are gone.',
  lesson: 'A repair needs a reason to believe that it repairs what a crash can do.',
  script: {
    schedule: [
      'Of what a follower has in its log, and has acknowledged, one bit flips.',
      'It loses power and starts again. It may refuse to; it must not forget.',
    ],
    scenario: {
      name: 'bug-log-cut-at-any-damage',
      description: 'A bit of a follower’s log flips, and the follower starts again.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 4500,
      workload: writer('a', 20),
      *nemesis(story) {
        const victim = yield* pickFollower(story);
        story.rotDisk(victim);
        yield* story.sleep(500);
        yield* story.bounce(victim, 100);
      },
      sometimes: [],
    },
    seed: '2',
    hunt: ['bit-rot'],
  },
};

const tornTailIsFatal: PlantedBug = {
  id: 'torn-tail-is-fatal',
  code: 'D1',
  source: 'etcd #5230',
  versions: 'etcd before 3.0',
  title: 'A member does not start after a torn write',
  cause:
    'When the power goes, a record that was being written may be on the disk in part: some of its sectors are there, others are zero. Nothing was promised about it, and cutting it off is right. Here the checksum decides alone: the record is damage, and the member refuses to start, although its disk has kept every promise.',
  guarantee: 'A member whose disk kept everything can always start again (etcd: WAL repair).',
  check: 'storage/healthy-disk',
  missed:
    'The others go on, and the member looks like one with a broken disk; after a power failure of the whole room it may be all of them.',
  lesson: 'What a crash may leave is part of the format.',
  script: {
    schedule: [
      'A follower’s disk is slow, so that there is always something on its way to the log.',
      'It loses power: of the last records some sectors are there, and some are not.',
      'It starts again.',
    ],
    scenario: {
      name: 'bug-torn-tail-is-fatal',
      description: 'The power goes while a follower writes its log.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 4500,
      workload: writer('x'.repeat(600), 20),
      *nemesis(story) {
        const victim = yield* pickFollower(story);
        story.slowDisk(victim, { syncMinMs: 100, syncMeanMs: 10 });
        yield* story.sleep(300);
        yield* story.bounce(victim, 100, 'tear');
      },
      sometimes: [
        { goal: 'a torn tail was cut off', when: ({ services }) => services.etcd.facts.repairedBytes > 0 },
      ],
    },
    seed: '12',
    hunt: ['power-failure', 'crash-storm'],
  },
};

const members = 4;

/** When the leader is cut off, for so long that another is elected, and when it is back. */
const cutMs = servingMs + 500;
const backMs = cutMs + 4000;

function* leaderOf({ etcd }: WorkloadClient): Script<number> {
  const told = yield* etcd.call({ kind: 'status', status: {} }, { endpoint: nodeId(1) });
  return told.status === 'ok' && told.response.kind === 'status' ? Number(told.response.status.leader) : 1;
}

const logChainPerFile: PlantedBug = {
  id: 'log-chain-per-file',
  code: 'D2',
  source: 'what etcd’s checksum chain is for',
  versions: 'a mistake of logs of every age',
  title: 'A file of the log may lack its end',
  cause:
    'The checksums of the log form one chain: each file begins with the value that the file before ended with, so that a file which lost its last records does not fit the one that follows. Here each file is judged by itself. When the disk has lost the end of a file, the reader takes the zeros there for the file’s end and goes on with the next one. If the lost records had replaced older entries of a deposed leader, the older ones are back, in the middle of the log.',
  guarantee: 'Two logs with the same entry are the same up to there (Raft paper, Log Matching).',
  check: 'raft/log-matching',
  missed:
    'Indexes follow each other without a gap and every record fits its checksum; raft compares the end of logs only.',
  lesson: 'A checksum of parts says nothing about the whole; chain them.',
  script: {
    schedule: [
      'A leader is cut off with entries that nobody else gets; another leader writes others at their places.',
      'The cut heals while the old leader’s disk lies: what replaces its entries ends a file of its log, and is never made durable.',
      'The disk tells the truth again, and the next file is complete.',
      'The member loses power and starts again.',
    ],
    scenario: {
      name: 'bug-log-chain-per-file',
      description:
        'The disk of a deposed leader loses the end of one file of the log, and keeps the next file.',
      machines: { etcd: etcd({ members, walSegmentBytes: 4096 }) },
      clients: 3,
      durationMs: 10_000,
      *workload(client) {
        yield* client.sleep(servingMs);
        const leader = yield* leaderOf(client);
        // What nobody else gets: the next leader has other entries at these places.
        yield* untilMs(client, cutMs + 50);
        const put = { key: bytes(`lost${client.number}`), value: bytes('x') };
        yield* client.etcd.call({ kind: 'put', put }, { endpoint: nodeId(leader), timeoutMs: 100 });
        if (client.number > 1) return;
        // One entry that fills the file, long before the old leader is back.
        yield* untilMs(client, backMs - 1000);
        yield* putNew(client, 'large', 1, 'x'.repeat(4000));
        yield* untilMs(client, backMs + 700);
        yield* putNew(client, 'next', 5, 'x'.repeat(1000));
      },
      *nemesis(story) {
        yield* story.sleep(cutMs);
        const leader = story.leader();
        story.isolate(leader);
        yield* story.sleep(backMs - cutMs);
        story.diskFaults(leader, { lyingSync: true });
        story.heal();
        yield* story.sleep(500);
        story.diskFaults(leader, {});
        yield* story.sleep(1000);
        yield* story.bounce(leader, 100, 'drop');
      },
      sometimes: [],
    },
    seed: '1',
    hunt: [],
  },
};

const renameNotSynced: PlantedBug = {
  id: 'rename-not-synced',
  code: 'D3',
  source: 'etcd #6368',
  versions: 'etcd before 3.1',
  title: 'The log’s name is not durable',
  cause:
    'A file of the log, and the log’s directory at first, is made under a temporary name and renamed when its bytes are durable. A name is a part of its directory, which has to be synced for itself; here it is not. All syncs of the file succeed, entries are acknowledged, and a power loss takes the name: the log is gone, or ends with the file before.',
  guarantee:
    'What a member acknowledged is on its disk after a restart (POSIX: fsync of the directory; Raft thesis 3.8).',
  check: 'storage/healthy-disk',
  missed:
    'A process that ends and a machine that goes on lose nothing: killing members never shows it, and most file systems write names within seconds.',
  lesson: 'Bytes and names are made durable separately.',
  script: {
    schedule: [
      'A new cluster takes writes.',
      'A follower loses power, and with it all names that were not synced.',
      'It starts again.',
    ],
    scenario: {
      name: 'bug-rename-not-synced',
      description: 'A member loses power for the first time in its life.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 4500,
      workload: writer('a', 20),
      *nemesis(story) {
        const victim = yield* pickFollower(story);
        yield* story.bounce(victim, 100, 'drop');
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['crash-storm', 'power-failure'],
  },
};

const logReopensAtStart: PlantedBug = {
  id: 'log-reopens-at-start',
  code: 'D4',
  source: 'etcd #4903',
  versions: 'etcd before 3.0',
  title: 'The reopened log is written from its beginning',
  cause:
    'After a restart the log has been read to its end, and the next record belongs there. The file is opened anew for writing and the place is not carried over: new records overwrite the first ones of the file. The member works as before, because its log is in memory; what its disk holds is a log whose beginning is a later part of itself.',
  guarantee: 'A member whose disk kept everything can always start again (etcd: durability).',
  check: 'storage/healthy-disk',
  missed: 'One restart shows nothing. It takes a second one to read what was written after the first.',
  lesson: 'A test that restarts once tests reading; one that restarts twice tests writing.',
  script: {
    schedule: [
      'A follower loses power and starts again.',
      'It takes entries.',
      'It loses power and starts again.',
    ],
    scenario: {
      name: 'bug-log-reopens-at-start',
      description: 'A member starts again, writes, and starts again.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 5000,
      workload: writer('a', 20),
      *nemesis(story) {
        const victim = yield* pickFollower(story);
        yield* story.bounce(victim, 100);
        yield* story.sleep(800);
        yield* story.bounce(victim, 100);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['crash-storm'],
  },
};

const metaBeforeData: PlantedBug = {
  id: 'meta-before-data',
  code: 'D6',
  source: 'bbolt’s order of a commit',
  versions: 'a mistake of databases of every age',
  title: 'The root is written before what it points to',
  cause:
    'A commit of the database writes new pages, syncs them, then writes the meta page that names the new root, and syncs that. Here the order is turned round: the meta page first. A power loss between the two leaves a meta page that is valid in itself and points to pages that were never written, while the pages of the state before are free to be used.',
  guarantee: 'A commit is there as a whole or not at all (bbolt: ACID).',
  check: 'storage/healthy-disk',
  missed:
    'The window is one sync wide. Only a loss of what was not synced shows it; ending the process alone does not.',
  lesson: 'Write what is pointed to, sync, then write the pointer.',
  script: {
    schedule: [
      'A member commits its database.',
      'It loses power when the first step of a commit is durable and the second is not.',
      'It starts again.',
    ],
    scenario: halfCommitted('bug-meta-before-data', 'beforeSyncMetaPage'),
    seed: '1',
    hunt: ['failpoint-swarm', 'defrag-storm'],
  },
};

const pageFreedEarly: PlantedBug = {
  id: 'page-freed-early',
  code: 'D7',
  source: 'bbolt’s rule for free pages',
  versions: 'a mistake of databases of every age',
  title: 'A page is used again while somebody needs it',
  cause:
    'A transaction that replaces a page gives the old one up. Others may still need it: readers of the state before, and a start after a power loss, which falls back to that state as long as the new meta page is not durable. Here a page that a transaction gives up is free at once, and the same commit writes something else there. If the power goes before the commit’s end, the state to fall back to has been overwritten.',
  guarantee:
    'A page freed by a transaction is used again only when no state before it is needed (bbolt: ACID).',
  check: 'storage/healthy-disk',
  missed:
    'Every commit that comes to its end is right. Members here read a state within one step, so the reader that is left is the next start after a crash.',
  lesson:
    'A page is free when the last one who can see it is gone, and a crash can see the last durable state.',
  script: {
    schedule: [
      'A member commits its database, again and again.',
      'It loses power while the pages of a commit are written: some of them are there, and some are not.',
      'It starts again, from the commit before.',
    ],
    scenario: halfCommitted('bug-page-freed-early', 'beforeSyncDataPages'),
    seed: '2',
    hunt: ['failpoint-swarm', 'defrag-storm'],
  },
};

export const storageDiskBugs: readonly PlantedBug[] = [
  logCutAtAnyDamage,
  tornTailIsFatal,
  logChainPerFile,
  renameNotSynced,
  logReopensAtStart,
  metaBeforeData,
  pageFreedEarly,
];
