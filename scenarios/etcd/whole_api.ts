import { defaultNemesis } from '../../sim/faults/strategies/default_nemesis.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { anyCallsAsAdmin } from '../workloads/admin_calls.ts';
import { hasLogged } from '../workloads/client_logs.ts';
import { atEnd } from '../workloads/goals.ts';

const [snapshotCount, catchUpEntries] = [20, 5];

/** Adds the spare as a learner, promotes it through any member, or removes it again. */
function* changeMembers(nemesis: EtcdNemesis, spare: number | undefined): Script {
  const { random } = nemesis;
  if (spare === undefined) return;
  if (nemesis.spares.includes(spare) && (yield* nemesis.addMember(spare, 'addLearner')) === 'ok')
    yield* nemesis.untilCaughtUp(spare, 1000);
  if (nemesis.members.includes(spare) && random.chance(2, 3))
    yield* nemesis.admin(random.pick(['promoteMember', 'promoteMember', 'removeMember']), spare);
}

/** Waits briefly until a power loss could tear a write to the WAL or to the database. */
function* untilSync(nemesis: EtcdNemesis, machine: number): Script {
  const target = nemesis.random.pick(['wal', 'wal', 'db']);
  // Most records fit into one sector of 512 bytes, which is written whole or not at all.
  const where = (): boolean => nemesis.disk(machine).syncingBytes > 1024;
  yield* nemesis.untilBoundary({ machine, kind: 'sync', target, where }, 600);
}

/** Only a leader uses some of the state that a member has loaded, such as its leases. */
function* promoteSometimes(nemesis: EtcdNemesis, member: number): Script {
  yield* nemesis.untilCaughtUp(member, 1000);
  const leader = nemesis.leader();
  if (leader !== 0 && nemesis.random.chance(1, 2)) nemesis.sendAdmin('moveLeader', member, leader);
}

/** Makes a member load its state from its disk or from a snapshot. */
function* reload(nemesis: EtcdNemesis): Script {
  const { random } = nemesis;
  const member = random.pick(nemesis.members);
  const downMs = random.pick([50, 1000]);
  if (random.chance(1, 3)) yield* nemesis.restartGracefully(member, downMs);
  else {
    yield* untilSync(nemesis, member);
    yield* nemesis.bounce(member, downMs, random.pick(['tear', 'tear', 'random']));
  }
  yield* promoteSometimes(nemesis, member);
}

/** Makes a follower install a snapshot while its clients stay connected. */
function* fallBehind(nemesis: EtcdNemesis): Script {
  const [member] = nemesis.some(1, nemesis.followers());
  if (member === undefined) return yield* reload(nemesis);
  nemesis.partition([member], nemesis.peers(member));
  yield* nemesis.sleepBetween(400, 900);
  const leader = nemesis.leader();
  const lackingEntries =
    snapshotCount + catchUpEntries - nemesis.commitIndex(leader) + nemesis.commitIndex(member);
  if (leader !== 0 && lackingEntries > 0) nemesis.flood(leader, Math.min(lackingEntries, 100));
  yield* nemesis.sleep(50);
  // Otherwise TCP would deliver the missing entries after all.
  nemesis.resetConnections([member], nemesis.peers(member));
  nemesis.heal();
  yield* promoteSometimes(nemesis, member);
}

/** Leaves only what is on the disks. */
function* losePower(nemesis: EtcdNemesis): Script {
  const { members } = nemesis;
  yield* untilSync(nemesis, nemesis.random.pick(members));
  for (const member of members) nemesis.crash(member, nemesis.random.pick(['tear', 'drop']));
  yield* nemesis.sleep(50);
  for (const member of members) nemesis.restart(member);
}

/** The downloaded database is checked like a read. */
function* downloadSnapshot(nemesis: EtcdNemesis): Script {
  const member = nemesis.random.pick(nemesis.members);
  nemesis.inject({ kind: 'maintain', member, task: 'saveSnapshot' });
  yield* nemesis.sleep(50);
}

const steps: readonly (typeof changeMembers)[] = [
  reload,
  reload,
  reload,
  fallBehind,
  fallBehind,
  fallBehind,
  losePower,
  changeMembers,
  changeMembers,
];

export const wholeApi: EtcdScenario = {
  name: 'whole-api',
  subject: subjects.mixed,
  description:
    'Clients send a random subset of all requests, with any options and under changing users, while members join, restart and install snapshots.',
  machines: {
    etcd: etcd({
      members: 3,
      spares: 1,
      snapshotCount,
      catchUpEntries,
      // Otherwise a leader would send only one snapshot in a run.
      releaseDelayAfterSnapshotMs: 0,
      // A short run then has several WAL segments, compaction batches, fragments and progress notifications.
      walSegmentBytes: 10_000,
      compactionBatchLimit: 10,
      compactionPauseMs: 100,
      watchResponseBytesMax: 150,
      watchProgressIntervalMs: 1000,
      // Two watches of one stream then suffice to block one of them.
      watchChannelSlots: 1,
      // With the strict check, no member could be added within 5 s of a start.
      strictReconfiguration: false,
      // The others leave little time in which requests succeed.
      triggeredFaults: 'failpoints',
      // It is about no single request or fault.
      needs: [],
    }),
  },
  clients: 4,
  durationMs: 10_000,
  windDownMs: 60_000,
  workload: anyCallsAsAdmin,
  waitsForIo: true,
  *nemesis(nemesis) {
    const {
      random,
      spares: [spare],
    } = nemesis;
    // This member learns of the first users, and perhaps that auth is on, only from a snapshot.
    if (nemesis.members.length > 2 && random.chance(1, 3)) yield* fallBehind(nemesis);
    // The first steps come after a calm stretch each, so that there is new state to lose.
    for (let left = random.pick([2, 4, Infinity]); left > 0; left--) {
      yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(400, 1400);
      if (random.chance(1, 3)) yield* downloadSnapshot(nemesis);
      yield* random.pick(steps)(nemesis, spare);
    }
    // A long outage or pause would take most of the run's CPU time.
    yield* defaultNemesis({ strategies: ['!long-outage', '!pause-past-lease', '!lost-acquire'] })(nemesis);
  },
  sometimes: {
    'auth was enabled': atEnd(hasLogged('auth_enable')),
    'a member was updated': atEnd(hasLogged('member_update')),
    'a member caught up from a snapshot': atEnd(({ services }) => services.etcd.facts.snapshotsInstalled > 0),
  },
};
