/**
 * Triggered faults: faults that are injected right after a member does something risky, in addition to the
 * scenario's nemesis. A nemesis picks random times, so it rarely hits the few milliseconds in which a member
 * is vulnerable.
 *
 *     trigger    n2 grants a vote in a term that it already knew
 *     fault      it loses power within the next millisecond, and again while it recovers
 *
 * Each run draws from its seed which triggers it waits for, and how many occurrences it skips. The faults are
 * recorded in the fault schedule like any others, so a replay draws nothing. A scenario whose properties hold
 * only without extra faults must leave `triggeredFaults` off.
 */
import { nsPerMs } from '../../../../core/limits.ts';
import { snapDirectory } from '../../../../core/server/boot.ts';
import {
  crashModes,
  isolate,
  pauseLeader,
  powerLosses,
  reconnect,
  restartSoon,
} from '../../../faults/strategies/member_faults.ts';
import { usualDisk } from '../../../faults/nemesis.ts';
import type { Strategy } from '../../../faults/strategy.ts';
import { defaultDiskLatency } from '../../../world/disk/faults.ts';
import type { Script } from '../../../world/script.ts';
import type { Nemesis } from '../../../faults/nemesis.ts';
import type { EtcdNemesisMethods } from './nemesis.ts';
import type { Trigger } from '../state/cluster_state.ts';

type EtcdNemesis = Nemesis & EtcdNemesisMethods;

/** The value of `EtcdOptions.triggeredFaults`. */
export type TriggeredFaults = boolean | 'failpoints';

/** A script that injects a fault on a member and then heals it. */
type FaultScript = (nemesis: EtcdNemesis, member: number) => Script;

/** The scripts, by the name of their strategy. */
const scripts = {
  'power-loss': powerLosses,
  'stall-before-conf-change': stallBeforeConfChange,
  'lag-then-crash-all': lagThenCrashAll,
  'brief-partition': briefPartition,
  'pause-new-leader': pauseLeader,
  'replay-old-messages': replayOldMessages,
  'long-tail': longTail,
  'failed-transfers': failedTransfers,
  'force-snapshot': forceSnapshot,
  'broken-streams': brokenStreams,
  'replace-unwritten-entries': replaceUnwrittenEntries,
  'slow-backend': slowBackend,
  'new-term': newTerm,
  'clean-stop': cleanStop,
  'drop-responses': dropResponses,
  'partition-idle-follower': partitionIdleFollower,
  'move-leader': moveLeader,
} satisfies Record<string, FaultScript>;

interface TriggeredFault {
  readonly trigger: Trigger;
  readonly script: keyof typeof scripts;
  /** The percentage of runs in which this fault is armed. */
  readonly percent: number;
  /**
   * The fault skips a random number of occurrences of its trigger before it fires. This is the maximum of
   * that number.
   */
  readonly skipMax: number;
  /** The maximum of the random delay between the trigger and the start of the fault. */
  readonly withinMs: number;
  /** The smallest cluster that the fault applies to. */
  readonly membersMin?: number;
  /**
   * The label of a separate random stream that decides whether this fault is armed. With a separate stream,
   * adding an entry changes only the runs in which its fault fires. Give every new entry a label, and never
   * rename a label.
   */
  readonly stream?: string;
}

const triggeredFaults: readonly TriggeredFault[] = [
  { trigger: 'lateVote', script: 'power-loss', percent: 80, skipMax: 0, withinMs: 1 },
  { trigger: 'vote', script: 'power-loss', percent: 15, skipMax: 6, withinMs: 1 },
  { trigger: 'start', script: 'power-loss', percent: 15, skipMax: 5, withinMs: 5 },
  { trigger: 'sync', script: 'power-loss', percent: 10, skipMax: 500, withinMs: 4 },
  { trigger: 'change', script: 'power-loss', percent: 40, skipMax: 9, withinMs: 20 },
  { trigger: 'change', script: 'stall-before-conf-change', percent: 60, skipMax: 9, withinMs: 0.2 },
  { trigger: 'snapshotSaved', script: 'power-loss', percent: 10, skipMax: 5, withinMs: 10 },
  { trigger: 'snapshotSaved', script: 'lag-then-crash-all', percent: 15, skipMax: 3, withinMs: 1000 },
  { trigger: 'snapshotSent', script: 'power-loss', percent: 20, skipMax: 2, withinMs: 10 },
  { trigger: 'snapshotSent', script: 'brief-partition', percent: 30, skipMax: 1, withinMs: 0 },
  { trigger: 'snapshotInstalled', script: 'power-loss', percent: 20, skipMax: 2, withinMs: 10 },
  { trigger: 'alarm', script: 'power-loss', percent: 30, skipMax: 3, withinMs: 10 },
  { trigger: 'lead', script: 'pause-new-leader', percent: 10, skipMax: 3, withinMs: 3000 },
  { trigger: 'lead', script: 'replay-old-messages', percent: 20, skipMax: 3, withinMs: 3000 },
  { trigger: 'lead', script: 'long-tail', percent: 25, skipMax: 1, withinMs: 3000 },
  { trigger: 'lease', script: 'failed-transfers', percent: 25, skipMax: 5, withinMs: 2000 },
  { trigger: 'alarm', script: 'force-snapshot', percent: 70, skipMax: 2, withinMs: 10 },
  { trigger: 'change', script: 'force-snapshot', percent: 25, skipMax: 9, withinMs: 100 },
  { trigger: 'snapshotSaved', script: 'force-snapshot', percent: 20, skipMax: 5, withinMs: 1000 },
  { trigger: 'fragment', script: 'broken-streams', percent: 60, skipMax: 20, withinMs: 0.2 },
  { trigger: 'watchFromPast', script: 'broken-streams', percent: 30, skipMax: 20, withinMs: 5 },
  // The same fault again, at a later membership change. Few scenarios change the membership, and the fault
  // often hits the member that is leaving, so one attempt is not enough.
  {
    trigger: 'change',
    script: 'stall-before-conf-change',
    percent: 80,
    skipMax: 25,
    withinMs: 0.2,
    stream: 'later change',
  },
  {
    trigger: 'lead',
    script: 'replace-unwritten-entries',
    percent: 40,
    membersMin: 5,
    skipMax: 1,
    withinMs: 3000,
    stream: 'overtaken',
  },
  {
    trigger: 'snapshotSaved',
    script: 'slow-backend',
    percent: 40,
    skipMax: 8,
    withinMs: 500,
    stream: 'slow backend',
  },
  {
    trigger: 'snapshotReceived',
    script: 'new-term',
    percent: 50,
    skipMax: 2,
    withinMs: 10,
    stream: 'new term',
  },
  {
    trigger: 'commit',
    script: 'clean-stop',
    percent: 25,
    skipMax: 60,
    withinMs: 0.2,
    stream: 'stop in a commit',
  },
  {
    trigger: 'snapshotReceived',
    script: 'clean-stop',
    percent: 15,
    skipMax: 2,
    withinMs: 10,
    stream: 'stop in a snapshot',
  },
  {
    trigger: 'lease',
    script: 'drop-responses',
    percent: 30,
    skipMax: 8,
    withinMs: 0.1,
    stream: 'answers after a lease',
  },
  {
    trigger: 'sync',
    script: 'drop-responses',
    percent: 15,
    skipMax: 500,
    withinMs: 0.1,
    stream: 'answers after a sync',
  },
  {
    trigger: 'lead',
    script: 'partition-idle-follower',
    percent: 10,
    membersMin: 3,
    skipMax: 1,
    withinMs: 4000,
    stream: 'idle doubter',
  },
  // A sleep holds a step open, so that these land in the middle of it.
  {
    trigger: 'failpointSleep',
    script: 'clean-stop',
    percent: 25,
    skipMax: 4,
    withinMs: 20,
    stream: 'stop in a sleep',
  },
  {
    trigger: 'failpointSleep',
    script: 'move-leader',
    percent: 50,
    skipMax: 3,
    withinMs: 20,
    membersMin: 2,
    stream: 'transfer in a sleep',
  },
];

/** Draws the triggered faults of one run, and returns them as rows for the table of strategies. */
export function triggeredStrategies(nemesis: EtcdNemesis, which: true | 'failpoints'): Strategy[] {
  const machines = [...nemesis.members, ...nemesis.spares];
  const rowOf = (
    fault: Pick<TriggeredFault, 'trigger' | 'script' | 'withinMs'>,
    isDrawn: boolean,
    skip: number,
  ): Strategy => ({
    name: fault.script,
    isDrawn,
    trigger: {
      machines,
      kind: fault.trigger,
      skip,
      drawDelayNs: () => nemesis.random.below(fault.withinMs * nsPerMs + 1),
    },
    run: (member) => scripts[fault.script](nemesis, member),
  });
  const allowed = triggeredFaults.filter(({ trigger }) => which === true || trigger === 'failpointSleep');
  const draws = allowed.map((fault) => {
    const { stream, percent, membersMin = 1 } = fault;
    const random = stream === undefined ? nemesis.random : nemesis.random.fork(stream);
    return { fault, random, isDrawn: nemesis.members.length >= membersMin && random.chance(percent, 100) };
  });
  const leader = nemesis.leader();
  return draws.map(({ fault, random, isDrawn }): Strategy => {
    // The boot's election counts as the first, because many scenarios have no other.
    const passed = fault.trigger === 'lead' && leader !== 0 ? 1 : 0;
    const skip = isDrawn ? random.between(0, fault.skipMax) - passed : 0;
    if (skip >= 0) return rowOf(fault, isDrawn, skip);
    return {
      name: fault.script,
      isDrawn,
      *run() {
        yield* nemesis.sleepBetween(1, fault.withinMs);
        yield* scripts[fault.script](nemesis, leader);
      },
    };
  });
}

/**
 * Stalls a follower's disk so that it cannot apply a committed membership change, then isolates it until its
 * election timeout fires.
 */
function* stallBeforeConfChange(nemesis: EtcdNemesis, member: number): Script {
  const [follower = member] = nemesis.leader() === member ? nemesis.some(1, nemesis.followers()) : [member];
  const before = nemesis.commitIndex(nemesis.leader());
  if (!nemesis.stallDisk(follower)) return;
  yield* nemesis.until(() => nemesis.commitIndex(follower) > before, 500);
  yield* nemesis.sleepBetween(50, 200);
  isolate(nemesis, follower);
  // Wait longer than any election timeout.
  yield* nemesis.sleepBetween(2100, 3000);
  reconnect(nemesis, follower);
  nemesis.releaseDisk(follower);
}

/**
 * Isolates a member until it needs a snapshot, then crashes all members. The lagging member restarts first,
 * so that it is needed for the first quorum.
 */
function* lagThenCrashAll(nemesis: EtcdNemesis, member: number): Script {
  const [late] = nemesis.some(1, nemesis.peers(member));
  if (late === undefined) return;
  const others = nemesis.peers(late);
  isolate(nemesis, late);
  yield* nemesis.sleepBetween(1000, 4000);
  const all = nemesis.members.filter((each) => nemesis.isUp(each));
  for (const each of all) nemesis.crash(each, nemesis.random.pick(crashModes));
  reconnect(nemesis, late);
  for (const each of [late, ...nemesis.random.shuffle(others)]) {
    if (all.includes(each)) nemesis.restart(each);
    yield* nemesis.sleepBetween(0, all.indexOf(each) === all.length - 2 ? 3000 : 20);
  }
}

/**
 * Isolates a leader so that its log gains entries that are not replicated. After healing the partition,
 * repeatedly replays recent appends and their responses.
 */
function* replayOldMessages(nemesis: EtcdNemesis, member: number): Script {
  isolate(nemesis, member);
  yield* nemesis.sleepBetween(500, 3000);
  reconnect(nemesis, member);
  for (let i = 0; i < 8; i++) {
    yield* nemesis.sleepBetween(1, i < 4 ? 4 : 1000);
    for (const type of ['MsgApp', 'MsgAppResp', 'MsgHeartbeatResp'] as const)
      nemesis.repeat(nemesis.members, nemesis.members, type, nemesis.random.between(1, 8));
  }
}

/**
 * Isolates a leader and floods it with proposals, so that its unreplicated log tail is longer than the next
 * leader's log. Comparing log indexes alone then cannot detect the conflict.
 */
function* longTail(nemesis: EtcdNemesis, member: number): Script {
  if (nemesis.leader() !== member) return;
  isolate(nemesis, member);
  const count = nemesis.random.pick([10, 100, 400, 400]);
  nemesis.flood(member, count);
  if (count <= 100) return yield* twoTails(nemesis, member, count === 10);
  const next = yield* nemesis.untilLeader(4000, member);
  if (next !== 0) nemesis.flood(next, count / 2);
  yield* nemesis.sleepBetween(0, 1000);
  reconnect(nemesis, member);
  if (nemesis.random.chance(1, 2)) return;
  yield* nemesis.sleepBetween(1, 300);
  yield* powerLosses(nemesis, member);
}

/**
 * Continues `longTail`, in which the old leader `member` was isolated with an unreplicated log tail. It gives
 * the next leader new entries and crashes it, so that the old leader campaigns again.
 *
 * If `isAlone` is true, the second leader's entries are not replicated either. The old leader can then win,
 * and later meets a log with entries of a newer term (Raft paper, figures 7 and 8). If `isAlone` is false,
 * the old leader must lose the election, although its log is longer.
 */
function* twoTails(nemesis: EtcdNemesis, member: number, isAlone: boolean): Script {
  const others = nemesis.peers(member);
  if (isAlone && others.length > 1) nemesis.partitionOneWay(others, others, ['MsgApp']);
  const next = yield* nemesis.untilLeader(4000, member);
  if (next !== 0) {
    nemesis.flood(next, 20);
    // Let the old leader learn the new term from a heartbeat, but block appends so that it keeps its
    // unreplicated entries.
    reconnect(nemesis, member);
    nemesis.partitionOneWay(others, [member], ['MsgApp']);
    yield* nemesis.sleepBetween(110, 200);
    nemesis.crash(next, 'keep');
  }
  nemesis.release(nemesis.members, nemesis.members);
  yield* nemesis.sleepBetween(1000, 3000);
  if (nemesis.members.includes(next)) nemesis.restart(next);
}

/**
 * Makes a new leader overwrite entries that a follower has received but not yet written. It stalls the
 * follower's disk while the follower receives committed entries, followed by entries that no other follower
 * has. The cluster must be large enough to have a quorum without the follower and the old leader.
 */
function* replaceUnwrittenEntries(nemesis: EtcdNemesis, member: number): Script {
  const [slow] = nemesis.some(1, nemesis.followers());
  if (nemesis.leader() !== member || slow === undefined) return;
  // Usually partition the follower first, so that its disk goes idle and then receives the committed and
  // uncommitted entries in one write. Without the partition, the entries queue behind an earlier write.
  if (nemesis.random.chance(3, 4)) nemesis.partitionOneWay([member], [slow]);
  yield* nemesis.sleep(20);
  if (!nemesis.stallDisk(slow)) return nemesis.release([member], [slow]);
  nemesis.flood(member, 3);
  yield* nemesis.sleep(20);
  nemesis.partitionOneWay([member], nemesis.peers(member, slow));
  nemesis.flood(member, 3);
  yield* nemesis.sleep(20);
  nemesis.release([member], [slow]);
  yield* nemesis.sleep(250);
  isolate(nemesis, member);
  yield* nemesis.untilLeader(4000, member);
  yield* nemesis.sleepBetween(20, 200);
  nemesis.releaseDisk(slow);
  reconnect(nemesis, member);
}

/**
 * Makes the leader transfer leadership to an isolated member. Until the transfer times out, the leader drops
 * all proposals, including its own.
 */
function* failedTransfers(nemesis: EtcdNemesis): Script {
  const [leader, [transferee]] = [nemesis.leader(), nemesis.some(1, nemesis.followers())];
  if (transferee === undefined || leader === 0) return;
  isolate(nemesis, transferee);
  for (let left = nemesis.random.between(1, 3); left > 0; left--) {
    nemesis.sendAdmin('moveLeader', transferee, leader);
    yield* nemesis.sleepBetween(1000, 1100);
  }
  reconnect(nemesis, transferee);
}

/**
 * Isolates a running member while the leader appends so many entries that the member can only catch up from a
 * snapshot.
 */
function* forceSnapshot(nemesis: EtcdNemesis, member: number, ...also: readonly number[]): Script {
  for (const each of [member, ...also]) isolate(nemesis, each);
  yield* nemesis.sleepBetween(500, 3000);
  const leader = yield* nemesis.untilLeader(4000, member);
  if (leader !== 0) nemesis.flood(leader, 250);
  yield* nemesis.sleepBetween(200, 500);
  for (const each of [member, ...also]) reconnect(nemesis, each);
}

/**
 * Makes a backend sync take seconds while the WAL stays fast (etcd: --wal-dir on a separate disk). Snapshots,
 * compactions and commits queue behind that sync. Then the member loses power or receives the leader's
 * snapshot. With five or more members, a second member needs a snapshot at the same time.
 */
function* slowBackend(nemesis: EtcdNemesis, member: number): Script {
  const { syncMinNs, syncMeanNs } = nemesis.disk(member).latency;
  // Skip this fault if the scenario's nemesis has already changed the disk's latency.
  if (syncMinNs !== defaultDiskLatency.syncMinNs || syncMeanNs !== defaultDiskLatency.syncMeanNs) return;
  nemesis.slowDisk(member, { syncMinMs: 4000, syncMeanMs: 100, under: snapDirectory });
  const leader = nemesis.leader();
  if (leader !== 0) nemesis.flood(leader, 250);
  yield* nemesis.sleep(300);
  nemesis.slowDisk(member, usualDisk);
  const also = nemesis.members.length < 5 ? [] : nemesis.some(1, nemesis.peers(member, leader));
  if (nemesis.random.chance(3, 4)) return yield* forceSnapshot(nemesis, member, ...also);
  yield* nemesis.sleepBetween(0, 4000);
  yield* powerLosses(nemesis, member);
}

/**
 * Stalls the member's disk, transfers leadership between two other members to start a new term, and releases
 * the disk shortly after.
 */
function* newTerm(nemesis: EtcdNemesis, member: number): Script {
  const leader = nemesis.leader();
  const [transferee] = nemesis.some(1, nemesis.peers(member, leader));
  if (leader === 0 || transferee === undefined || !nemesis.stallDisk(member)) return;
  nemesis.sendAdmin('moveLeader', transferee, leader);
  yield* nemesis.sleepBetween(20, 500);
  nemesis.releaseDisk(member);
}

/** Transfers the leadership to a random follower. */
function* moveLeader(nemesis: EtcdNemesis): Script {
  const [leader, [transferee]] = [nemesis.leader(), nemesis.some(1, nemesis.followers())];
  if (leader !== 0 && transferee !== undefined) nemesis.sendAdmin('moveLeader', transferee, leader);
  yield* [];
}

/** Sends the member SIGTERM in the middle of its work, and restarts it once it has stopped. */
function* cleanStop(nemesis: EtcdNemesis, member: number): Script {
  if (!nemesis.stop(member)) return;
  yield* nemesis.untilDown(member, 10_000);
  yield* restartSoon(nemesis, member);
}

/**
 * Drops the member's responses to clients for a while, although it still executes their requests. Responses
 * that were just sent still arrive.
 */
function* dropResponses(nemesis: EtcdNemesis, member: number): Script {
  const clients = nemesis.clientEndpoints;
  if (clients.length === 0) return;
  yield* nemesis.sleep(2);
  nemesis.partitionOneWay([member], clients);
  yield* nemesis.sleepBetween(20, 500);
  nemesis.release([member], clients);
}

/**
 * Partitions a follower from its leader while no client can write. The follower's log stays up to date, so it
 * loses its election only because the other members refuse to vote while they hear from a leader.
 */
function* partitionIdleFollower(nemesis: EtcdNemesis, member: number): Script {
  const [clients, { members }, [follower]] = [
    nemesis.clientEndpoints,
    nemesis,
    nemesis.some(1, nemesis.followers()),
  ];
  if (nemesis.leader() !== member || follower === undefined || clients.length === 0) return;
  nemesis.partitionOneWay(clients, members);
  yield* nemesis.sleep(50);
  nemesis.partitionOneWay([member], [follower]);
  // Wait longer than any election timeout.
  yield* nemesis.sleep(2100);
  nemesis.release([member], [follower]);
  nemesis.release(clients, members);
}

/**
 * Crashes the member and closes its streams, so that watches resume elsewhere in the middle of a response.
 */
function* brokenStreams(nemesis: EtcdNemesis, member: number): Script {
  if (!nemesis.isUp(member)) return;
  nemesis.crash(member, 'keep', true);
  yield* restartSoon(nemesis, member);
}

/** Isolates the member briefly, so that the messages it just sent are lost but no timeout fires. */
function* briefPartition(nemesis: EtcdNemesis, member: number): Script {
  isolate(nemesis, member);
  yield* nemesis.sleepBetween(5, 100);
  reconnect(nemesis, member);
}
