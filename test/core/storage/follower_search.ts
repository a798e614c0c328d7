import type { VirtualDisk } from '../../../sim/world/disk/disk.ts';
import type { CrashMode } from '../../../sim/world/disk/faults.ts';
import type { RandomStream } from '../../../sim/world/random.ts';
import { Follower, type Leader } from './follower.ts';
import { type CrashPoint, powerLoss } from './crash_test_member.ts';

export const modes: readonly CrashMode[] = ['keep', 'drop', 'tear', 'tear'];

/**
 * Counts how often each interesting situation was reached, so that a test can verify that its random crashes
 * covered them.
 */
export interface FollowerCoverage {
  restarts: number;
  /** Restarts during which the received database replaced the backend. */
  backendReplaced: number;
  /** Restarts that found the snapshot's files but no WAL record for it. */
  receivedWithoutRecord: number;
  installed: number;
  startsCrashed: number;
}

export function emptyFollowerCoverage(): FollowerCoverage {
  return { restarts: 0, backendReplaced: 0, receivedWithoutRecord: 0, installed: 0, startsCrashed: 0 };
}

function stateAfterStart(follower: Follower): string {
  const { failures } = follower.node.single;
  if (failures.length > 0) throw new Error(`does not start: ${failures.join()}`);
  return follower.node.state;
}

/** Restarts a follower and checks that its state matches a prefix of the leader's log. */
export function restartedFollower(leader: Leader, disk: VirtualDisk, acked: number, every = 0): Follower {
  const follower = new Follower(leader, disk, every);
  const { node } = follower;
  node.single.completeSyncs();
  const text = stateAfterStart(follower);
  const { facts, lastFound } = node;
  if (lastFound < acked) throw new Error(`entry ${acked} was acknowledged, ${lastFound} found`);
  const { commitIndex = 0, consistentIndex = 0 } = facts ?? {};
  if (consistentIndex > lastFound) throw new Error(`backend at ${consistentIndex}, log at ${lastFound}`);
  const applied = Math.max(commitIndex, consistentIndex);
  const expected = leader.reference.at(applied);
  if (text !== expected) throw new Error(`after entry ${applied}: ${text}, not ${expected}`);
  return follower;
}

/** Checks that sending the rest of the log brings the follower to the leader's state. */
export function checkCatchUp(leader: Leader, follower: Follower): void {
  follower.catchUp();
  const expected = leader.reference.at(leader.log.length);
  const text = stateAfterStart(follower);
  if (text !== expected) throw new Error(`in the end: ${text}, not ${expected}`);
}

/**
 * Cuts the follower's power at `crashPoint` and checks its recovery. Then also cuts the power at
 * `crashesPerStart` points during that recovery.
 */
export function tryFollowerCrash(
  leader: Leader,
  crashPoint: CrashPoint,
  mode: CrashMode,
  random: RandomStream,
  crashesPerStart: number,
  seen: FollowerCoverage,
): void {
  try {
    const every = crashesPerStart === 0 ? 0 : 1;
    const again = restartedFollower(leader, powerLoss(crashPoint, mode, random), crashPoint.acked, every);
    const { facts, lastFound, crashPoints } = again.node;
    seen.restarts++;
    if (facts?.backendReplaced === true) seen.backendReplaced++;
    const newest = again.node.snapshotFiles().at(-1)?.slice(17, 33) ?? '0';
    if (Number.parseInt(newest, 16) > lastFound) seen.receivedWithoutRecord++;
    const text = again.node.state;
    for (const point of random.shuffle(crashPoints).slice(0, crashesPerStart)) {
      const second = restartedFollower(leader, powerLoss(point, random.pick(modes), random), lastFound);
      // If the first start found no entries, the second may find more.
      const sameLog = second.node.lastFound === lastFound || lastFound === 0;
      if (!sameLog || second.node.state !== text) {
        throw new Error(`second start, from ${point.number}: ${second.node.state}, not ${text}`);
      }
      seen.startsCrashed++;
    }
    checkCatchUp(leader, again);
  } catch (error) {
    throw new Error(`${random.path}: ${mode} at crash point ${crashPoint.number}`, { cause: error });
  }
}

function anyFollowerStep(leader: Leader, follower: Follower, random: RandomStream): void {
  const { single } = follower.node;
  const kind = random.below(20);
  if (kind < 7) follower.append(random.below(5), follower.lastIndex + random.below(6) - 3);
  else if (kind < 9) {
    const near = leader.snapshots.filter(({ index }) => Math.abs(index - follower.lastIndex) < 15);
    const snapshot = near.length === 0 ? leader.snapshots[0] : random.pick(near);
    if (snapshot !== undefined) follower.receive(snapshot);
  } else if (kind < 17) for (let i = random.below(5); i >= 0; i--) single.completeSync();
  else if (kind < 19) follower.node.commitBackend();
  else follower.node.purge();
}

/** Runs a follower through random steps and tests a sample of its crash points. */
export function searchFollower(
  leader: Leader,
  random: RandomStream,
  crashes: number,
  crashesPerStart: number,
  seen: FollowerCoverage,
): void {
  const follower = new Follower(leader, undefined, 1);
  follower.node.single.completeSyncs();
  for (let i = 0; i < 70 && follower.lastIndex < leader.log.length; i++) {
    anyFollowerStep(leader, follower, random);
  }
  stateAfterStart(follower);
  for (const crashPoint of random.shuffle(follower.node.crashPoints).slice(0, crashes)) {
    tryFollowerCrash(leader, crashPoint, random.pick(modes), random, crashesPerStart, seen);
  }
  seen.installed += follower.node.installs;
}
