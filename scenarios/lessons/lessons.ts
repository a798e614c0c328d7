/**
 * The scenarios behind the lessons in viz/lessons. They are small and lightly loaded, with links slow enough
 * to see messages in flight.
 */
import { nodeId } from '../../core/base/ids.ts';
import { bytes, prefixRange } from '../../core/client/keys.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { LinkParameters } from '../../sim/world/network.ts';
import type { Script } from '../../sim/world/script.ts';
import { pinned } from '../workloads/pinned.ts';
import { disarmAlarms, noSpace } from '../workloads/space.ts';
import { untilMs } from '../workloads/timetable.ts';
import { oneRegister } from '../bugs/steps.ts';

// --- shared settings

/**
 * Network settings that make messages easy to follow in the viewer: they take about 8 to 12 ms and are never
 * reordered.
 */
const visibleLinks: Partial<LinkParameters> = {
  delayMinNs: 8 * nsPerMs,
  delayMeanNs: 2 * nsPerMs,
  reorderPer10k: 0,
};

/** Each client writes successive values to its own key, with a pause between writes. */
function calmWriters(pauseMs: number): Workload {
  return function* (client): Script {
    for (let written = 1; ; written++) {
      yield* client.sleep(pauseMs);
      yield* client.put(`key${client.number}`, `v${written}`);
    }
  };
}

// --- empty cluster

/**
 * The scenario behind the viewer's "empty cluster", which is simulated in the browser while the user watches.
 * It has no workload and no nemesis: the user sends every request and injects every fault.
 */
export const emptyCluster: EtcdScenario = {
  name: 'empty-cluster',
  description: 'An idle cluster for injecting requests and faults by hand.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 2,
  durationMs: 10_000,
  *workload() {},
  *nemesis() {},
};

/** The same cluster with traffic. It has no nemesis either. */
export const busyCluster: EtcdScenario = {
  ...emptyCluster,
  name: 'busy-cluster',
  description: 'A cluster whose clients keep writing, for injecting faults by hand.',
  workload: calmWriters(300),
};

// --- introductory lessons

/**
 * Builds a scenario for a beginner lesson. It has no workload, so `script` sends all requests and injects all
 * faults. Messages are slow, and pre-vote is off.
 */
function introScenario(
  name: string,
  description: string,
  [members, clients]: readonly [number, number],
  script: (nemesis: EtcdNemesis, leader: number) => Script,
): EtcdScenario {
  return {
    name,
    description,
    machines: { etcd: etcd({ members, preVote: false, knobs: { clientTimeoutMs: 1500 } }) },
    clients,
    durationMs: 12_000,
    links: { ...visibleLinks, delayMinNs: 35 * nsPerMs },
    *workload() {},
    *nemesis(nemesis) {
      const leader = yield* nemesis.untilLeader();
      yield* nemesis.sleep(1000);
      yield* script(nemesis, leader);
    },
  };
}

function* putX(nemesis: EtcdNemesis, value: number, via: number, client = 1, waitMs = 600): Script {
  nemesis.call(client, { kind: 'put', key: 'x', value: String(value), via });
  yield* nemesis.sleep(waitMs);
}

const introLessons = [
  introScenario(
    'lesson-agree',
    'A partitioned member misses a put, then receives a serializable read and a linearizable read.',
    [3, 2],
    function* (nemesis, leader) {
      const [via = 1] = nemesis.followers();
      yield* putX(nemesis, 1, leader, 1, 1000);
      nemesis.isolate(via);
      yield* nemesis.sleep(400);
      yield* putX(nemesis, 2, leader);
      nemesis.call(2, { kind: 'get', key: 'x', via, serializable: true });
      yield* nemesis.sleep(600);
      nemesis.call(2, { kind: 'get', key: 'x', via });
    },
  ),
  introScenario(
    'lesson-one-dies',
    'A follower crashes, misses a put, and restarts.',
    [3, 1],
    function* (nemesis, leader) {
      const [follower = 1] = nemesis.followers();
      yield* putX(nemesis, 1, leader, 1, 1000);
      nemesis.crash(follower, 'keep');
      yield* nemesis.sleep(400);
      yield* putX(nemesis, 2, leader);
      nemesis.restart(follower);
    },
  ),
  introScenario(
    'lesson-leader',
    'A leader is elected, receives a put through a follower, and crashes.',
    [3, 1],
    function* (nemesis, leader) {
      yield* putX(nemesis, 1, nemesis.followers()[0] ?? 1, 1, 1600);
      nemesis.crash(leader, 'keep');
    },
  ),
  introScenario(
    'lesson-term',
    'A leader is paused, and resumes after another is elected.',
    [3, 1],
    function* (nemesis, leader) {
      yield* putX(nemesis, 1, leader, 1, 1000);
      // Isolate the leader as well as pausing it. Otherwise the messages queued for it would make it step
      // down the moment it resumes.
      nemesis.isolate(leader);
      nemesis.pause(leader);
      yield* nemesis.untilLeader(5000, leader);
      yield* nemesis.sleep(600);
      nemesis.resume(leader);
      yield* nemesis.sleep(250);
      nemesis.heal();
    },
  ),
  introScenario(
    'lesson-majority',
    'Two of five members crash and restart. Then the leader and one follower are partitioned from the other three.',
    [5, 2],
    function* (nemesis, leader) {
      const [near = 1, ...far] = nemesis.followers();
      for (const member of far.slice(1)) nemesis.crash(member, 'keep');
      yield* nemesis.sleep(400);
      yield* putX(nemesis, 1, leader);
      for (const member of far.slice(1)) nemesis.restart(member);
      yield* nemesis.sleep(1200);
      nemesis.partition([leader, near], far);
      yield* nemesis.sleep(150);
      yield* putX(nemesis, 2, leader, 1, 1600);
      yield* nemesis.untilLeader(5000, leader);
      yield* nemesis.sleep(400);
      yield* putX(nemesis, 3, nemesis.leader(), 2, 800);
      nemesis.heal();
    },
  ),
  introScenario(
    'lesson-log',
    'Two clients put at once. Then both followers crash, and a put waits until one of them restarts.',
    [3, 2],
    function* (nemesis, leader) {
      const [first = 1, second = 2] = nemesis.followers();
      yield* putX(nemesis, 1, leader, 1, 0);
      yield* putX(nemesis, 2, first, 2, 1000);
      for (const follower of [first, second]) nemesis.crash(follower, 'keep');
      yield* nemesis.sleep(100);
      yield* putX(nemesis, 3, leader, 1, 400);
      nemesis.restart(first);
    },
  ),
  // The viewer's start page runs this without its nemesis, and the visitor injects the faults.
  {
    ...introScenario(
      'lesson-leaders-die',
      'A client keeps writing to five members, which repeatedly lose their leader and elect another.',
      [5, 1],
      function* (nemesis, first) {
        for (let leader = first; leader !== 0;) {
          nemesis.crash(leader, 'keep');
          const next = yield* nemesis.untilLeader(10_000, leader);
          yield* nemesis.sleep(400);
          nemesis.restart(leader);
          yield* nemesis.sleep(1600);
          leader = next;
        }
      },
    ),
    *workload(client): Script {
      yield* untilMs(client, 1600);
      for (let value = 1; ; value++) {
        yield* client.sleep(800);
        yield* client.put('x', String(value));
      }
    },
  } satisfies EtcdScenario,
];

// --- election

const lessonElection: EtcdScenario = {
  name: 'lesson-election',
  description: 'Three members elect a leader. It crashes, the others elect a new one, and it restarts.',
  machines: { etcd: etcd({ members: 3, preVote: false }) },
  clients: 1,
  durationMs: 8000,
  links: visibleLinks,
  workload: calmWriters(400),
  *nemesis(nemesis) {
    const leader = yield* nemesis.untilLeader();
    yield* nemesis.sleep(1500);
    nemesis.crash(leader, 'keep');
    yield* nemesis.untilLeader(5000, leader);
    yield* nemesis.sleep(800);
    nemesis.restart(leader);
  },
};

// --- replication

const lessonReplication: EtcdScenario = {
  name: 'lesson-replication',
  description: 'A client writes occasionally. A follower misses some entries and catches up later.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 1,
  durationMs: 7000,
  links: visibleLinks,
  workload: pinned(calmWriters(250)),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    const follower = nemesis.followers().at(-1) ?? 1;
    yield* nemesis.sleep(2000);
    nemesis.isolate(follower);
    yield* nemesis.sleep(700);
    nemesis.heal();
  },
};

// --- conflicting logs

const lessonConflict: EtcdScenario = {
  name: 'lesson-conflict',
  description:
    'A partitioned leader appends entries that are never committed. It returns when its successor has crashed.',
  machines: { etcd: etcd({ members: 3, preVote: false }) },
  clients: 4,
  durationMs: 13_000,
  links: visibleLinks,
  *workload() {},
  *nemesis(nemesis) {
    const first = yield* nemesis.untilLeader();
    yield* nemesis.sleep(500);
    nemesis.isolate(first);
    for (const client of [1, 2, 3]) yield* putX(nemesis, client, first, client, 20);
    const second = yield* nemesis.untilLeader(5000, first);
    yield* nemesis.sleep(300);
    // Meanwhile the first leader campaigns until its term is the highest, so only its log counts against it.
    yield* putX(nemesis, 4, second, 4, 3500);
    nemesis.crash(second, 'keep');
    // A follower ignores vote requests for one election timeout after the last message from its leader.
    yield* nemesis.sleep(1000);
    nemesis.heal();
  },
};

// --- split vote

const lessonSplitVote: EtcdScenario = {
  name: 'lesson-split-vote',
  description:
    'Four members on a network whose latency equals the heartbeat interval. When the leader crashes, two of the others campaign at once.',
  machines: { etcd: etcd({ members: 4, preVote: false }) },
  clients: 1,
  durationMs: 12_000,
  links: { delayMinNs: 100 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
  workload: calmWriters(500),
  *nemesis(nemesis) {
    const leader = yield* nemesis.untilLeader();
    yield* nemesis.sleep(2000);
    nemesis.crash(leader, 'keep');
    yield* nemesis.untilLeader(8000, leader);
    yield* nemesis.sleep(500);
    nemesis.restart(leader);
  },
};

// --- pre vote

function isolatedFollower(preVote: boolean): EtcdScenario {
  const what = preVote ? 'requests pre-votes before it campaigns' : 'campaigns without a pre-vote';
  return {
    name: preVote ? 'lesson-prevote-on' : 'lesson-prevote-off',
    description: `A follower is partitioned, ${what}, and rejoins.`,
    machines: { etcd: etcd({ members: 3, preVote }) },
    clients: 2,
    durationMs: 11_000,
    links: visibleLinks,
    workload: calmWriters(300),
    *nemesis(nemesis) {
      yield* nemesis.untilLeader();
      const [follower = 1] = nemesis.followers();
      yield* nemesis.sleep(1000);
      nemesis.isolate(follower);
      yield* nemesis.sleep(5000);
      nemesis.heal();
    },
  };
}

const lessonPreVoteOff = isolatedFollower(false);
const lessonPreVoteOn = isolatedFollower(true);

// --- snapshot

const lessonSnapshot: EtcdScenario = {
  name: 'lesson-snapshot',
  description: 'A follower is partitioned until the leader has compacted the entries that it needs.',
  machines: { etcd: etcd({ members: 3, snapshotCount: 20, catchUpEntries: 5 }) },
  clients: 3,
  durationMs: 9000,
  links: visibleLinks,
  workload: pinned(calmWriters(45)),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    const [follower = 1] = nemesis.followers();
    yield* nemesis.sleep(1000);
    nemesis.isolate(follower);
    yield* nemesis.sleep(3000);
    nemesis.heal();
  },
};

// --- membership

/** etcd accepts a membership change only after all voters have been connected for 5 s. */
const connectedMs = 5500;

const lessonMembership: EtcdScenario = {
  name: 'lesson-membership',
  description: 'A fourth machine joins as a learner, catches up and is promoted. Then the leader is removed.',
  machines: { etcd: etcd({ members: 3, spares: 1 }) },
  clients: 2,
  durationMs: 16_000,
  links: visibleLinks,
  workload: calmWriters(150),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    yield* nemesis.sleep(connectedMs);
    const [spare = 4] = nemesis.spares;
    yield* nemesis.addMember(spare, 'addLearner');
    // The promotion is rejected until the learner has caught up.
    for (let tries = 0; tries < 30 && nemesis.isLearner(spare); tries++) {
      yield* nemesis.sleep(150);
      yield* nemesis.admin('promoteMember', spare, nemesis.leader());
    }
    yield* nemesis.sleep(connectedMs);
    const leader = nemesis.leader();
    const [via = 1] = nemesis.followers();
    yield* nemesis.admin('removeMember', leader, via);
  },
};

// --- read index

/** The load is light, because under a heavy one `local-reads` serves stale values before the partition. */
const lessonReads: EtcdScenario = {
  name: 'lesson-reads',
  description:
    'A follower is partitioned from the other members while its client reads a key that other clients write.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 6,
  durationMs: 2500,
  workload: oneRegister(3, 100),
  *nemesis(nemesis) {
    yield* nemesis.sleep(500);
    nemesis.isolate(nemesis.followers()[0] ?? 1);
  },
};

// --- watch resume

function* watchAll({ etcd }: WorkloadClient): Script {
  const watch = yield* etcd.watch({ ...prefixRange(bytes('key')), start_revision: 1 });
  for (;;) yield* watch.next(1000);
}

const lessonWatchResume: EtcdScenario = {
  name: 'lesson-watch-resume',
  description: 'One client writes and another watches. The watch survives a process crash and a power loss.',
  machines: { etcd: etcd({ members: 3, client: { keepAliveMs: 10_000, keepAliveTimeoutMs: 1000 } }) },
  clients: 2,
  durationMs: 17_000,
  links: visibleLinks,
  workload: (client) => (client.number === 1 ? calmWriters(100)(client) : watchAll(client)),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    yield* nemesis.sleep(1500);
    // The watch starts on n2 and resumes on n3. Crash n2's process, then cut n3's power.
    nemesis.crash(2, 'keep', true);
    yield* nemesis.sleep(700);
    nemesis.restart(2);
    yield* nemesis.sleep(1200);
    nemesis.crash(3, 'drop');
  },
};

// --- lease expiry

const ttlSeconds = 2;
const lock = bytes('lock');

/**
 * Takes the lock, and renews its lease until that fails. The transaction creates the key only if it does not
 * exist, so of several clients only one succeeds.
 */
function* hold(client: WorkloadClient): Script {
  const { etcd } = client;
  for (; ; yield* client.sleep(100)) {
    const granted = yield* etcd.leaseGrant(ttlSeconds);
    if (granted.status !== 'ok') continue;
    const lease = granted.response.ID;
    const taken = yield* etcd.txn({
      compare: [{ target: 'CREATE', result: 'EQUAL', key: lock, create_revision: 0 }],
      success: [{ kind: 'put', put: { key: lock, value: bytes(`c${client.number}`), lease } }],
      failure: [],
    });
    if (taken.status !== 'ok' || !taken.response.succeeded) continue;
    const keeper = yield* etcd.keepAlive(lease, ttlSeconds);
    yield* keeper.lost(60_000);
    return;
  }
}

/** Waits until the key is deleted, then takes the lock. */
function* wait(client: WorkloadClient): Script {
  const watch = yield* client.etcd.watch({ key: lock, start_revision: 1 });
  for (;;) {
    const response = yield* watch.next(1000);
    if (response?.kind === 'events' && response.events.some(({ type }) => type === 'DELETE')) break;
  }
  yield* hold(client);
}

const lessonLeaseExpiry: EtcdScenario = {
  name: 'lesson-lease-expiry',
  description:
    'A client holds a key with a 2 s lease and is partitioned. The lease expires and the key is deleted.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 2,
  durationMs: 12_000,
  links: visibleLinks,
  workload: (client) => (client.number === 1 ? hold(client) : wait(client)),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    yield* nemesis.sleep(4000);
    nemesis.partitionClient(1);
  },
};

// --- v2 watch

/** The number of changes to write. It exceeds the 1,000 events that the v2 API keeps for watchers. */
const changes = 1200;
const changesPerTxn = 20;
/** How long the watching client is partitioned. It is long enough for all the changes to be written. */
const awayMs = 4500;

/**
 * Writes all the changes, `changesPerTxn` puts at a time. Each txn creates one revision, with one watch event
 * per put.
 */
function* write(client: WorkloadClient): Script {
  const { etcd } = client;
  for (let first = 0; first < changes;) {
    const puts = Array.from({ length: changesPerTxn }, (_, i) => ({
      kind: 'put' as const,
      put: { key: bytes(`job/${i}`), value: bytes(`change ${first + i}`) },
    }));
    const done = yield* etcd.txn({ compare: [], success: puts, failure: [] });
    if (done.status === 'ok') first += changesPerTxn;
    yield* client.sleep(5);
  }
}

function* watchJobs({ etcd }: WorkloadClient): Script {
  const handle = yield* etcd.watch({ ...prefixRange(bytes('job/')), start_revision: 1 });
  for (;;) yield* handle.next(1000);
}

const lessonV2Watch: EtcdScenario = {
  name: 'lesson-v2-watch',
  description: 'A watcher is partitioned during 1,200 changes, and requests them when it reconnects.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 2,
  durationMs: 12_000,
  links: visibleLinks,
  workload: (client) => (client.number === 1 ? write(client) : watchJobs(client)),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    yield* nemesis.sleep(500);
    nemesis.partitionClient(2);
    yield* nemesis.sleep(awayMs);
    nemesis.heal();
  },
};

// --- quota alarm

const members = 3;
const prefix = 'big/';

/** Writes until the quota is exceeded, reads, frees space as an operator would, and writes again. */
function* fillAndEmpty(client: WorkloadClient): Script {
  const { etcd } = client;
  for (let count = 1; ; count++) {
    yield* client.sleep(20);
    const put = yield* etcd.put(bytes(`${prefix}${count % 40}`), bytes('x'.repeat(1000)));
    if (put.status === 'ok' || put.message !== noSpace) continue;
    yield* client.sleep(300);
    yield* etcd.get(bytes(`${prefix}1`));
    yield* client.sleep(300);
    yield* makeRoom(client);
    yield* client.sleep(300);
    yield* disarmAlarms(client);
  }
}

function* makeRoom({ etcd }: WorkloadClient): Script {
  yield* etcd.call({ kind: 'delete_range', delete_range: prefixRange(bytes(prefix)) });
  const now = yield* etcd.get(bytes(`${prefix}1`));
  if (now.status === 'ok') yield* etcd.compact(now.response.header.revision, true);
  for (let member = 1; member <= members; member++) {
    yield* etcd.defragment(nodeId(member));
  }
}

const lessonQuotaAlarm: EtcdScenario = {
  name: 'lesson-quota-alarm',
  description:
    'A client fills the database to its quota, has a write rejected, frees space, disarms the alarm, and writes again.',
  machines: { etcd: etcd({ members, quotaBytes: 160 * 1024 }) },
  clients: 1,
  durationMs: 11_500,
  links: visibleLinks,
  workload: fillAndEmpty,
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
  },
};

// --- The list of all lesson scenarios

/**
 * The lesson scenarios, each about one concept. They are not in the catalogue, because they do not search for
 * bugs.
 */
export const lessonScenarios: readonly EtcdScenario[] = [
  ...introLessons,
  lessonElection,
  lessonReplication,
  lessonConflict,
  lessonSplitVote,
  lessonPreVoteOff,
  lessonPreVoteOn,
  lessonSnapshot,
  lessonMembership,
  lessonReads,
  lessonWatchResume,
  lessonLeaseExpiry,
  lessonV2Watch,
  lessonQuotaAlarm,
];
