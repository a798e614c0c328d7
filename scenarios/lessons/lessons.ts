/** The runs that lessons are about (viz/lessons): small, calm, and with links so slow that a message is seen on its way. */
import { nodeId } from '../../core/base/ids.ts';
import { bytes, endOfKeys, prefixRange } from '../../core/client/keys.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { LinkParameters } from '../../sim/world/network.ts';
import type { Script } from '../../sim/world/script.ts';
import { disarmAlarms, noSpace } from '../workloads/space.ts';

// --- what they share

/** What the small stories of the lessons share: a network slow enough that every message can be seen, and a calm load. */

/** Every message takes 8 to 12 ms or so, and none overtakes another. */
const visibleLinks: Partial<LinkParameters> = {
  delayMinNs: 8 * nsPerMs,
  delayMeanNs: 2 * nsPerMs,
  reorderPer10k: 0,
};

/** Each client writes a key of its own, one value after the other, with a pause between them. */
function calmWriters(pauseMs: number): Workload {
  return function* (client): Script {
    for (let written = 1; ; written++) {
      yield* client.sleep(pauseMs);
      yield* client.put(`key${client.number}`, `v${written}`);
    }
  };
}

// --- empty cluster

/** What the page's live mode begins with: whatever happens in it is an intervention of somebody who looks on. */
export const emptyCluster: EtcdScenario = {
  name: 'empty-cluster',
  description: 'A cluster to which nothing happens but what is done to it by hand.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 2,
  durationMs: 10_000,
  *workload() {},
  *nemesis() {},
  sometimes: [],
};

// --- from zero

/** Nothing happens in them but what their story does. Messages are slow, and a member stands for election without asking first. */
function fromZero(
  name: string,
  sentence: string,
  [members, clients]: readonly [number, number],
  tell: (story: EtcdNemesis, leader: number) => Script,
): EtcdScenario {
  return {
    name,
    description: sentence,
    machines: { etcd: etcd({ members, preVote: false, knobs: { clientTimeoutMs: 1500 } }) },
    clients,
    durationMs: 12_000,
    links: { ...visibleLinks, delayMinNs: 35 * nsPerMs },
    *workload() {},
    *nemesis(story) {
      const leader = yield* story.untilLeader();
      yield* story.sleep(1000);
      yield* tell(story, leader);
    },
    sometimes: [],
  };
}

function* putX(story: EtcdNemesis, value: number, via: number, client = 1, waitMs = 600): Script {
  story.call(client, { kind: 'put', key: 'x', value: String(value), via });
  yield* story.sleep(waitMs);
}

const lessonsFromZero = [
  fromZero(
    'lesson-agree',
    'A member is cut off and misses a put; it is asked for its own copy, then for what all agree on.',
    [3, 2],
    function* (story, leader) {
      const [via = 1] = story.followers();
      yield* putX(story, 1, leader, 1, 1000);
      story.isolate(via);
      yield* story.sleep(400);
      yield* putX(story, 2, leader);
      story.call(2, { kind: 'get', key: 'x', via, serializable: true });
      yield* story.sleep(600);
      story.call(2, { kind: 'get', key: 'x', via });
    },
  ),
  fromZero(
    'lesson-one-dies',
    'A follower crashes, misses a put, and comes back.',
    [3, 1],
    function* (story, leader) {
      const [follower = 1] = story.followers();
      yield* putX(story, 1, leader, 1, 1000);
      story.crash(follower, 'keep');
      yield* story.sleep(400);
      yield* putX(story, 2, leader);
      story.restart(follower);
    },
  ),
  fromZero(
    'lesson-leader',
    'A leader is elected, gets a put by way of a follower, and crashes.',
    [3, 1],
    function* (story, leader) {
      yield* putX(story, 1, story.followers()[0] ?? 1, 1, 1600);
      story.crash(leader, 'keep');
    },
  ),
  fromZero(
    'lesson-term',
    'A leader is paused, and goes on when there is another one.',
    [3, 1],
    function* (story, leader) {
      yield* putX(story, 1, leader, 1, 1000);
      // Else the messages that waited for it would end its term in the moment in which it goes on.
      story.isolate(leader);
      story.pause(leader);
      yield* story.untilLeader(5000, leader);
      yield* story.sleep(600);
      story.resume(leader);
      yield* story.sleep(250);
      story.heal();
    },
  ),
  fromZero(
    'lesson-majority',
    'Five members: two crash and come back; then the leader and one more are cut off from the other three.',
    [5, 2],
    function* (story, leader) {
      const [near = 1, ...far] = story.followers();
      for (const member of far.slice(1)) story.crash(member, 'keep');
      yield* story.sleep(400);
      yield* putX(story, 1, leader);
      for (const member of far.slice(1)) story.restart(member);
      yield* story.sleep(1200);
      story.partition([leader, near], far);
      yield* story.sleep(150);
      yield* putX(story, 2, leader, 1, 1600);
      yield* story.untilLeader(5000, leader);
      yield* story.sleep(400);
      yield* putX(story, 3, story.leader(), 2, 800);
      story.heal();
    },
  ),
  // Behind the headline of the start page.
  fromZero(
    'lesson-leaders-die',
    'Five members take a put, lose their leader and elect another, again and again.',
    [5, 1],
    function* (story, first) {
      for (let value = 1, leader = first; leader !== 0; value++) {
        yield* putX(story, value, leader, 1, 900);
        story.crash(leader, 'keep');
        const next = yield* story.untilLeader(10_000, leader);
        yield* story.sleep(400);
        story.restart(leader);
        yield* story.sleep(700);
        leader = next;
      }
    },
  ),
];

// --- election

const lessonElection: EtcdScenario = {
  name: 'lesson-election',
  description: 'Three members start and elect a leader; it crashes, they elect another, and it comes back.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 1,
  durationMs: 8000,
  links: visibleLinks,
  workload: calmWriters(400),
  *nemesis(story) {
    const leader = yield* story.untilLeader();
    yield* story.sleep(1500);
    story.crash(leader, 'keep');
    yield* story.untilLeader(5000, leader);
    yield* story.sleep(800);
    story.restart(leader);
  },
  sometimes: [],
};

// --- replication

const lessonReplication: EtcdScenario = {
  name: 'lesson-replication',
  description: 'A client writes a value now and then; a follower misses some entries and gets them later.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 1,
  durationMs: 7000,
  links: visibleLinks,
  workload: calmWriters(250),
  *nemesis(story) {
    yield* story.untilLeader();
    const follower = story.followers().at(-1) ?? 1;
    yield* story.sleep(2000);
    story.isolate(follower);
    yield* story.sleep(700);
    story.heal();
  },
  sometimes: [],
};

// --- split vote

const lessonSplitVote: EtcdScenario = {
  name: 'lesson-split-vote',
  description:
    'Four members on a network as slow as their heartbeats are frequent: when the leader crashes, two of the other three stand at once.',
  machines: { etcd: etcd({ members: 4 }) },
  clients: 1,
  durationMs: 12_000,
  links: { delayMinNs: 100 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
  workload: calmWriters(500),
  *nemesis(story) {
    const leader = yield* story.untilLeader();
    yield* story.sleep(2000);
    story.crash(leader, 'keep');
    yield* story.untilLeader(8000, leader);
    yield* story.sleep(500);
    story.restart(leader);
  },
  sometimes: [],
};

// --- pre vote

function cutOffFollower(preVote: boolean): EtcdScenario {
  const what = preVote ? 'asks before it stands for election' : 'stands for election without asking';
  return {
    name: preVote ? 'lesson-prevote-on' : 'lesson-prevote-off',
    description: `A follower is cut off, ${what}, and comes back.`,
    machines: { etcd: etcd({ members: 3, preVote }) },
    clients: 2,
    durationMs: 11_000,
    links: visibleLinks,
    workload: calmWriters(300),
    *nemesis(story) {
      yield* story.untilLeader();
      const [follower = 1] = story.followers();
      yield* story.sleep(1000);
      story.isolate(follower);
      yield* story.sleep(5000);
      story.heal();
    },
    sometimes: [],
  };
}

const lessonPreVoteOff = cutOffFollower(false);
const lessonPreVoteOn = cutOffFollower(true);

// --- snapshot

const lessonSnapshot: EtcdScenario = {
  name: 'lesson-snapshot',
  description: 'A follower is cut off until the leader has thrown away the entries that it needs next.',
  machines: { etcd: etcd({ members: 3, snapshotCount: 20, catchUpEntries: 5 }) },
  clients: 3,
  durationMs: 9000,
  links: visibleLinks,
  workload: calmWriters(80),
  *nemesis(story) {
    yield* story.untilLeader();
    const [follower = 1] = story.followers();
    yield* story.sleep(1000);
    story.isolate(follower);
    yield* story.sleep(3000);
    story.heal();
  },
  sometimes: [],
};

// --- membership

/** Changes are taken only when all voters have been connected for 5 s. */
const connectedMs = 5500;

const lessonMembership: EtcdScenario = {
  name: 'lesson-membership',
  description: 'A fourth machine joins as a learner, catches up and is promoted; then the leader is removed.',
  machines: { etcd: etcd({ members: 3, spares: 1 }) },
  clients: 2,
  durationMs: 16_000,
  links: visibleLinks,
  workload: calmWriters(150),
  *nemesis(story) {
    yield* story.untilLeader();
    yield* story.sleep(connectedMs);
    const [spare = 4] = story.spares;
    yield* story.addMember(spare, 'addLearner');
    // Refused until the learner has caught up.
    for (let tries = 0; tries < 30 && story.isLearner(spare); tries++) {
      yield* story.sleep(150);
      yield* story.admin('promoteMember', spare, story.leader());
    }
    yield* story.sleep(connectedMs);
    const leader = story.leader();
    const [via = 1] = story.followers();
    yield* story.admin('removeMember', leader, via);
  },
  sometimes: [],
};

// --- watch resume

function* watchAll({ etcd }: WorkloadClient): Script {
  const watch = yield* etcd.watch({ ...prefixRange(bytes('key')), start_revision: 1 });
  for (;;) yield* watch.next(1000);
}

const lessonWatchResume: EtcdScenario = {
  name: 'lesson-watch-resume',
  description:
    'One client writes, another one watches; a process ends, a machine loses its power, and the watch goes on.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 2,
  durationMs: 9000,
  links: visibleLinks,
  workload: (client) => (client.number === 1 ? calmWriters(100)(client) : watchAll(client)),
  *nemesis(story) {
    yield* story.untilLeader();
    yield* story.sleep(1500);
    // With seed 1 the watch is at n3, and goes on at n1: first a process ends, then a machine loses its power.
    story.crash(3, 'keep', true);
    yield* story.sleep(700);
    story.restart(3);
    yield* story.sleep(1200);
    yield* story.bounce(1, 700, 'drop');
  },
  sometimes: [],
};

// --- lease expiry

const ttlSeconds = 2;
const lock = bytes('lock');

/** Holds the key as long as its lease lives. */
function* hold(client: WorkloadClient): Script {
  const { etcd } = client;
  for (;;) {
    const granted = yield* etcd.leaseGrant(ttlSeconds);
    if (granted.status === 'ok') {
      const lease = granted.response.ID;
      yield* etcd.put(lock, bytes('held by c1'), { lease });
      const keeper = yield* etcd.keepAlive(lease, ttlSeconds);
      yield* keeper.lost(60_000);
      return;
    }
    yield* client.sleep(100);
  }
}

/** Waits until the key is gone, and takes it. */
function* wait(client: WorkloadClient): Script {
  const { etcd } = client;
  const watch = yield* etcd.watch({ key: lock, start_revision: 1 });
  for (;;) {
    const answer = yield* watch.next(1000);
    if (answer?.kind === 'events' && answer.events.some(({ type }) => type === 'DELETE')) break;
  }
  yield* client.put('lock', 'held by c2');
}

const lessonLeaseExpiry: EtcdScenario = {
  name: 'lesson-lease-expiry',
  description:
    'A client holds a key by a lease of two seconds and is cut off; the lease ends, and the key goes with it.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 2,
  durationMs: 12_000,
  links: visibleLinks,
  workload: (client) => (client.number === 1 ? hold(client) : wait(client)),
  *nemesis(story) {
    yield* story.untilLeader();
    yield* story.sleep(4000);
    story.cutOffClient(1);
  },
  sometimes: [],
};

// --- v2 watch

/** More than the 1,000 that a member remembers for those who watch by the v2 API. */
const changes = 1200;
const changesPerTxn = 20;
/** Long enough for all of them. */
const awayMs = 4500;

/** Each txn is one revision with as many events as it has puts. */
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
  description: 'A watcher is cut off while 1,200 changes are made, and asks for them when it is back.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 2,
  durationMs: 12_000,
  links: visibleLinks,
  workload: (client) => (client.number === 1 ? write(client) : watchJobs(client)),
  *nemesis(story) {
    yield* story.untilLeader();
    yield* story.sleep(500);
    story.cutOffClient(2);
    yield* story.sleep(awayMs);
    story.heal();
  },
  sometimes: [],
};

// --- quota alarm

const members = 3;
const prefix = 'big/';

/** Writes until there is no room, reads, makes room as a person would, and writes again. */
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
  const now = yield* etcd.get(endOfKeys, { count_only: true });
  if (now.status === 'ok') yield* etcd.compact(now.response.header.revision, true);
  for (let member = 1; member <= members; member++) {
    yield* etcd.defragment(nodeId(member));
  }
}

const lessonQuotaAlarm: EtcdScenario = {
  name: 'lesson-quota-alarm',
  description:
    'A client fills the database up to its quota, is refused, makes room, disarms the alarm, and writes on.',
  machines: { etcd: etcd({ members, quotaBytes: 160 * 1024 }) },
  clients: 1,
  durationMs: 11_500,
  links: visibleLinks,
  workload: fillAndEmpty,
  *nemesis(story) {
    yield* story.untilLeader();
  },
  sometimes: [],
};

// --- lessons

/** Small stories for lessons, each about one thing. Not of the catalogue: they look for nothing. */
export const lessonScenarios: readonly EtcdScenario[] = [
  ...lessonsFromZero,
  lessonElection,
  lessonReplication,
  lessonSplitVote,
  lessonPreVoteOff,
  lessonPreVoteOn,
  lessonSnapshot,
  lessonMembership,
  lessonWatchResume,
  lessonLeaseExpiry,
  lessonV2Watch,
  lessonQuotaAlarm,
];
