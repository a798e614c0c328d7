/**
 * Strikes: faults that follow what members do, beside whatever a story has in mind. A story's own faults come at random times, and hardly ever in
 * the few milliseconds in which a member is vulnerable.
 *
 *     moment     n2 gives its vote in a term that it knew before
 *     strike     at a random time within the next millisecond its power fails, and soon again while it recovers
 *
 * Each run draws from its seed which moments it waits for, and how many of them it lets pass. What is done is recorded as every other fault is, so a
 * replay plays the record and draws nothing. Stories that promise something which holds only while nobody disturbs them say so (`calm`).
 */
import { nsPerMs } from '../../../core/limits.ts';
import { snapDirectory } from '../../../core/server/boot.ts';
import { failpointSites } from '../../../core/server/config.ts';
import { usualDisk } from '../../faults/nemesis.ts';
import { type CrashMode, defaultDiskLatency } from '../../world/disk/faults.ts';
import type { RandomStream } from '../../world/random.ts';
import type { Script } from '../../world/script.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import type { EtcdVerbs } from './nemesis.ts';
import type { Moment } from './world.ts';

type EtcdNemesis = Nemesis & EtcdVerbs;

/** What is done to the member, and how it comes back. */
type Strike = (story: EtcdNemesis, member: number) => Script;

interface Ambush {
  readonly moment: Moment;
  readonly strike: Strike;
  /** In so many runs of a hundred. */
  readonly percent: number;
  /** Up to so many of these moments pass before. */
  readonly skipMax: number;
  /** The strike comes at a random time within this. */
  readonly withinMs: number;
  /** Not in smaller clusters. */
  readonly membersMin?: number;
  /** Whether and when it lies in wait is drawn from a stream of this name, so that it moves only the runs in which it strikes. New ones have one. */
  readonly stream?: string;
}

const ambushes: readonly Ambush[] = [
  { moment: 'lateVote', strike: powerLosses, percent: 80, skipMax: 0, withinMs: 1 },
  { moment: 'vote', strike: powerLosses, percent: 15, skipMax: 6, withinMs: 1 },
  { moment: 'start', strike: powerLosses, percent: 15, skipMax: 5, withinMs: 5 },
  { moment: 'sync', strike: powerLosses, percent: 10, skipMax: 500, withinMs: 4 },
  { moment: 'change', strike: powerLosses, percent: 40, skipMax: 9, withinMs: 20 },
  { moment: 'change', strike: waitingChange, percent: 60, skipMax: 9, withinMs: 0.2 },
  { moment: 'snapshotSaved', strike: powerLosses, percent: 10, skipMax: 5, withinMs: 10 },
  { moment: 'snapshotSaved', strike: oneLagsBehind, percent: 15, skipMax: 3, withinMs: 1000 },
  { moment: 'snapshotSent', strike: powerLosses, percent: 20, skipMax: 2, withinMs: 10 },
  { moment: 'snapshotSent', strike: shortBreak, percent: 30, skipMax: 1, withinMs: 0 },
  { moment: 'snapshotInstalled', strike: powerLosses, percent: 20, skipMax: 2, withinMs: 10 },
  { moment: 'alarm', strike: powerLosses, percent: 30, skipMax: 3, withinMs: 10 },
  { moment: 'lead', strike: standstill, percent: 10, skipMax: 3, withinMs: 3000 },
  { moment: 'lead', strike: oldMessages, percent: 20, skipMax: 3, withinMs: 3000 },
  { moment: 'lead', strike: longTail, percent: 25, skipMax: 1, withinMs: 3000 },
  { moment: 'lease', strike: failedTransfers, percent: 25, skipMax: 5, withinMs: 2000 },
  { moment: 'alarm', strike: missesMuch, percent: 70, skipMax: 2, withinMs: 10 },
  { moment: 'change', strike: missesMuch, percent: 25, skipMax: 9, withinMs: 100 },
  { moment: 'snapshotSaved', strike: missesMuch, percent: 20, skipMax: 5, withinMs: 1000 },
  { moment: 'fragment', strike: brokenStreams, percent: 60, skipMax: 20, withinMs: 0.2 },
  { moment: 'watchFromPast', strike: brokenStreams, percent: 30, skipMax: 20, withinMs: 5 },
  // Few stories change their members, and often the one who is struck is the one who leaves.
  {
    moment: 'change',
    strike: waitingChange,
    percent: 80,
    skipMax: 25,
    withinMs: 0.2,
    stream: 'later change',
  },
  {
    moment: 'lead',
    strike: overtaken,
    percent: 40,
    membersMin: 5,
    skipMax: 1,
    withinMs: 3000,
    stream: 'overtaken',
  },
  {
    moment: 'snapshotSaved',
    strike: slowBackend,
    percent: 40,
    skipMax: 8,
    withinMs: 500,
    stream: 'slow backend',
  },
  { moment: 'snapshotCame', strike: newTerm, percent: 50, skipMax: 2, withinMs: 10, stream: 'new term' },
  {
    moment: 'commit',
    strike: cleanStop,
    percent: 25,
    skipMax: 60,
    withinMs: 0.2,
    stream: 'stop in a commit',
  },
  {
    moment: 'snapshotCame',
    strike: cleanStop,
    percent: 15,
    skipMax: 2,
    withinMs: 10,
    stream: 'stop in a snapshot',
  },
  {
    moment: 'lease',
    strike: lostAnswers,
    percent: 30,
    skipMax: 8,
    withinMs: 0.1,
    stream: 'answers after a lease',
  },
  {
    moment: 'sync',
    strike: lostAnswers,
    percent: 15,
    skipMax: 500,
    withinMs: 0.1,
    stream: 'answers after a sync',
  },
  {
    moment: 'lead',
    strike: idleDoubter,
    percent: 10,
    membersMin: 3,
    skipMax: 1,
    withinMs: 4000,
    stream: 'idle doubter',
  },
];

/** Failpoints are armed in so many runs of a hundred; of one member, so many of them at most. */
const failpointsPercent = 20;
const failpointsMax = 3;

/** A run's ambushes. */
export class Strikes {
  private readonly story: EtcdNemesis;
  private readonly random: RandomStream;
  private readonly begin: (script: Script, delayNs: number) => void;
  private waiting: { readonly ambush: Ambush; skip: number }[];

  /** `begin` starts a script beside the story's own. */
  constructor(story: EtcdNemesis, begin: (script: Script, delayNs: number) => void) {
    this.story = story;
    this.random = story.random;
    this.begin = begin;
    const streams = new Map(
      ambushes.map((each) => [each, each.stream === undefined ? this.random : this.random.fork(each.stream)]),
    );
    this.waiting = [...streams]
      .filter(
        ([{ percent, membersMin = 1 }, random]) =>
          story.members.length >= membersMin && random.chance(percent, 100),
      )
      .map(([ambush, random]) => ({ ambush, skip: random.between(0, ambush.skipMax) }));
    if (this.random.chance(failpointsPercent, 100)) {
      const anywhere = {
        moment: 'failpoint',
        strike: comeBack,
        percent: 100,
        skipMax: 0,
        withinMs: 0,
      } as const;
      for (let i = 0; i < failpointsMax; i++) this.waiting.push({ ambush: anywhere, skip: 0 });
      begin(armSome(story), 1);
    }
  }

  pass(moment: Moment, member: number): void {
    if (!this.waiting.some(({ ambush }) => ambush.moment === moment)) return;
    const due = this.waiting.find((one) => one.ambush.moment === moment && one.skip-- === 0);
    if (due === undefined) return;
    this.waiting = this.waiting.filter((one) => one !== due);
    const { strike, withinMs } = due.ambush;
    this.begin(strike(this.story, member), 1 + this.random.below(withinMs * nsPerMs + 1));
  }
}

function* armSome(story: EtcdNemesis): Script {
  yield* story.sleepBetween(1, 8000);
  const [member = 1] = story.some(1);
  for (let i = story.random.between(1, failpointsMax); i > 0; i--)
    story.failpoint(member, story.random.pick(failpointSites), story.random.below(40));
}

const crashModes: readonly CrashMode[] = ['drop', 'drop', 'tear', 'keep', 'random'];

function* comeBack(story: EtcdNemesis, member: number): Script {
  yield* story.sleepBetween(1, 500);
  if (story.members.includes(member)) story.restart(member);
}

/** Half of the time its power fails again while it recovers, or soon after. */
function* powerLosses(story: EtcdNemesis, member: number): Script {
  do {
    if (!story.isUp(member)) return;
    story.crash(member, story.random.pick(crashModes));
    yield* comeBack(story, member);
    yield* story.sleepBetween(20, 60);
  } while (story.random.chance(1, 2));
}

/** A follower learns that a change is committed, can't apply it before its disk goes on, and hears nobody who leads meanwhile. */
function* waitingChange(story: EtcdNemesis, member: number): Script {
  const [follower = member] = story.leader() === member ? story.some(1, story.followers()) : [member];
  const before = story.commitIndex(story.leader());
  if (!story.stallDisk(follower)) return;
  yield* story.until(() => story.commitIndex(follower) > before, 500);
  yield* story.sleepBetween(50, 200);
  isolate(story, follower);
  // Longer than any election timeout.
  yield* story.sleepBetween(2100, 3000);
  mend(story, follower);
  story.releaseDisk(follower);
}

/** Partitions it from the other members only. Other services still reach it, as clients do. */
function isolate(story: EtcdNemesis, member: number): void {
  story.partition([member], story.peers(member));
}

function mend(story: EtcdNemesis, member: number): void {
  const others = story.peers(member);
  story.release([member], others);
  story.release(others, [member]);
}

/** It misses so much that it will need a snapshot; then the power of all fails, and those who come back first need it, too. */
function* oneLagsBehind(story: EtcdNemesis, member: number): Script {
  const [late] = story.some(1, story.peers(member));
  if (late === undefined) return;
  const others = story.peers(late);
  isolate(story, late);
  yield* story.sleepBetween(1000, 4000);
  const all = story.members.filter((each) => story.isUp(each));
  for (const each of all) story.crash(each, story.random.pick(crashModes));
  mend(story, late);
  for (const each of [late, ...story.random.shuffle(others)]) {
    if (all.includes(each)) story.restart(each);
    yield* story.sleepBetween(0, all.indexOf(each) === all.length - 2 ? 3000 : 20);
  }
}

/** It stands still until somebody else leads, and goes on as if nothing had happened; clients reach it before the others do. */
function* standstill(story: EtcdNemesis, member: number): Script {
  if (!story.isUp(member) || story.isPaused(member)) return;
  story.pause(member);
  isolate(story, member);
  yield* story.until(() => ![0, member].includes(story.leader()), 4000);
  yield* story.sleepBetween(0, 4000);
  story.resume(member);
  yield* story.sleepBetween(100, 2000);
  mend(story, member);
}

/** A leader is cut off with entries that nobody else has. When it is back, what the new one had sent comes again and again. */
function* oldMessages(story: EtcdNemesis, member: number): Script {
  isolate(story, member);
  yield* story.sleepBetween(500, 3000);
  mend(story, member);
  for (let i = 0; i < 8; i++) {
    yield* story.sleepBetween(1, i < 4 ? 4 : 1000);
    for (const type of ['MsgApp', 'MsgAppResp', 'MsgHeartbeatResp'] as const)
      story.repeat(story.members, story.members, type, story.random.between(1, 8));
  }
}

/** A leader is cut off with a log that is longer than the others' will be when it is back: no index tells any more whose entry it is. */
function* longTail(story: EtcdNemesis, member: number): Script {
  if (story.leader() !== member) return;
  isolate(story, member);
  const count = story.random.pick([10, 100, 400, 400]);
  story.flood(member, count);
  if (count <= 100) return yield* twoTails(story, member, count === 10);
  const next = yield* story.untilLeader(4000, member);
  if (next !== 0) story.flood(next, count / 2);
  yield* story.sleepBetween(0, 1000);
  mend(story, member);
  if (story.random.chance(1, 2)) return;
  yield* story.sleepBetween(1, 300);
  yield* powerLosses(story, member);
}

/**
 * The next leader fails, too, and the first stands for election with its tail. `isAlone`: nobody has the second one's entries either, so the first may
 * win, and meets a log of a later term (Raft paper, figures 7 and 8); else it must be refused, though its log is the longer one.
 */
function* twoTails(story: EtcdNemesis, member: number, isAlone: boolean): Script {
  const others = story.peers(member);
  if (isAlone && others.length > 1) story.cutOneWay(others, others, ['MsgApp']);
  const next = yield* story.untilLeader(4000, member);
  if (next !== 0) {
    story.flood(next, 20);
    // It learns the new term from a heartbeat, and keeps its tail.
    mend(story, member);
    story.cutOneWay(others, [member], ['MsgApp']);
    yield* story.sleepBetween(110, 200);
    story.crash(next, 'keep');
  }
  story.release(story.members, story.members);
  yield* story.sleepBetween(1000, 3000);
  if (story.members.includes(next)) story.restart(next);
}

/**
 * A follower's disk stands still while it gets entries that all have, and behind them some that only it has. The next leader replaces those before
 * they are written. That takes a quorum without the two.
 */
function* overtaken(story: EtcdNemesis, member: number): Script {
  const [slow] = story.some(1, story.followers());
  if (story.leader() !== member || slow === undefined) return;
  // Then its disk comes to rest, and both kinds come in one append and are being written; else they wait behind a write.
  if (story.random.chance(3, 4)) story.cutOneWay([member], [slow]);
  yield* story.sleep(20);
  if (!story.stallDisk(slow)) return story.release([member], [slow]);
  story.flood(member, 3);
  yield* story.sleep(20);
  story.cutOneWay([member], story.peers(member, slow));
  story.flood(member, 3);
  yield* story.sleep(20);
  story.release([member], [slow]);
  yield* story.sleep(250);
  isolate(story, member);
  yield* story.untilLeader(4000, member);
  yield* story.sleepBetween(20, 200);
  story.releaseDisk(slow);
  mend(story, member);
}

/** The leader hands over to somebody who hears nothing, and leads on. Meanwhile it drops all that is proposed, also by itself. */
function* failedTransfers(story: EtcdNemesis): Script {
  const [leader, [heir]] = [story.leader(), story.some(1, story.followers())];
  if (heir === undefined || leader === 0) return;
  isolate(story, heir);
  for (let left = story.random.between(1, 3); left > 0; left--) {
    story.ask('moveLeader', heir, leader);
    yield* story.sleepBetween(1000, 1100);
  }
  mend(story, heir);
}

/** It runs on, and misses so much that a snapshot takes the place of all that it has in memory. */
function* missesMuch(story: EtcdNemesis, member: number, ...also: readonly number[]): Script {
  for (const each of [member, ...also]) isolate(story, each);
  yield* story.sleepBetween(500, 3000);
  const leader = yield* story.untilLeader(4000, member);
  if (leader !== 0) story.flood(leader, 250);
  yield* story.sleepBetween(200, 500);
  for (const each of [member, ...also]) mend(story, each);
}

/**
 * A sync of its backend takes seconds while its log goes on (etcd: --wal-dir on a disk of its own). Its next snapshot, compactions and commits pile up
 * behind that, and then its power fails, or the leader's snapshot takes the place of all. Where a quorum is left, another one needs it at the same time.
 */
function* slowBackend(story: EtcdNemesis, member: number): Script {
  const { syncMinNs, syncMeanNs } = story.disk(member).latency;
  // A disk that the story has made slow is the story's.
  if (syncMinNs !== defaultDiskLatency.syncMinNs || syncMeanNs !== defaultDiskLatency.syncMeanNs) return;
  story.slowDisk(member, { syncMinMs: 4000, syncMeanMs: 100, under: snapDirectory });
  const leader = story.leader();
  if (leader !== 0) story.flood(leader, 250);
  yield* story.sleep(300);
  story.slowDisk(member, usualDisk);
  const also = story.members.length < 5 ? [] : story.some(1, story.peers(member, leader));
  if (story.random.chance(3, 4)) return yield* missesMuch(story, member, ...also);
  yield* story.sleepBetween(0, 4000);
  yield* powerLosses(story, member);
}

/** Its disk stands still in the midst of its work, and goes on when it has heard of the next term. */
function* newTerm(story: EtcdNemesis, member: number): Script {
  const leader = story.leader();
  const [heir] = story.some(1, story.peers(member, leader));
  if (leader === 0 || heir === undefined || !story.stallDisk(member)) return;
  story.ask('moveLeader', heir, leader);
  yield* story.sleepBetween(20, 500);
  story.releaseDisk(member);
}

/** It is asked to end in the midst of its work. */
function* cleanStop(story: EtcdNemesis, member: number): Script {
  if (!story.stop(member)) return;
  yield* story.untilDown(member, 10_000);
  yield* comeBack(story, member);
}

/** It does what it is asked, and for a while no client hears of that. What it has just said still arrives. */
function* lostAnswers(story: EtcdNemesis, member: number): Script {
  const clients = story.clientEndpoints;
  if (clients.length === 0) return;
  yield* story.sleep(2);
  story.cutOneWay([member], clients);
  yield* story.sleepBetween(20, 500);
  story.release([member], clients);
}

/** A follower misses its leader while nobody writes. So its log stays up to date, and only the others' loyalty keeps it from being elected. */
function* idleDoubter(story: EtcdNemesis, member: number): Script {
  const [clients, { members }, [doubter]] = [story.clientEndpoints, story, story.some(1, story.followers())];
  if (story.leader() !== member || doubter === undefined || clients.length === 0) return;
  story.cutOneWay(clients, members);
  yield* story.sleep(50);
  story.cutOneWay([member], [doubter]);
  // Longer than any election timeout.
  yield* story.sleep(2100);
  story.release([member], [doubter]);
  story.release(clients, members);
}

/** Its watchers go on elsewhere, from the midst of what they were being told. */
function* brokenStreams(story: EtcdNemesis, member: number): Script {
  if (!story.isUp(member)) return;
  story.crash(member, 'keep', true);
  yield* comeBack(story, member);
}

/** What it has just sent is lost, and it is back before anybody misses it. */
function* shortBreak(story: EtcdNemesis, member: number): Script {
  isolate(story, member);
  yield* story.sleepBetween(5, 100);
  mend(story, member);
}
