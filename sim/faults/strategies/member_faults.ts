/**
 * Fault scripts for one member of a replicated service. The default nemesis (role_faults.ts) and etcd's
 * triggered faults start them when a member has voted or has become the leader.
 */
import type { CrashMode } from '../../world/disk/faults.ts';
import type { Script } from '../../world/script.ts';
import type { Nemesis } from '../nemesis.ts';

/** The crash modes to pick from. A loss of all unsynced writes exposes the most. */
export const crashModes: readonly CrashMode[] = ['drop', 'drop', 'tear', 'keep', 'random'];

/** Restarts the member within half a second, unless it has been removed. */
export function* restartSoon(nemesis: Nemesis, member: number): Script {
  yield* nemesis.sleepBetween(1, 500);
  if (nemesis.members.includes(member)) nemesis.restart(member);
}

/**
 * Crashes and restarts the member. With probability 1/2, does so again during or soon after its recovery, and
 * so on.
 */
export function* powerLosses(nemesis: Nemesis, member: number): Script {
  do {
    if (!nemesis.isUp(member)) return;
    nemesis.crash(member, nemesis.random.pick(crashModes));
    yield* restartSoon(nemesis, member);
    yield* nemesis.sleepBetween(20, 60);
  } while (nemesis.random.chance(1, 2));
}

/** Partitions the member from the other members only. Clients and other services still reach it. */
export function isolate(nemesis: Nemesis, member: number): void {
  nemesis.partition([member], nemesis.peers(member));
}

/** Heals the links between the member and the other members. */
export function reconnect(nemesis: Nemesis, member: number): void {
  const others = nemesis.peers(member);
  nemesis.release([member], others);
  nemesis.release(others, [member]);
}

/**
 * Pauses and isolates the leader until another member is elected. The old leader then resumes while still
 * isolated, so that clients reach it before it learns that it was deposed.
 */
export function* pauseLeader(nemesis: Nemesis, member: number): Script {
  if (!nemesis.isUp(member) || nemesis.isPaused(member)) return;
  nemesis.pause(member);
  isolate(nemesis, member);
  yield* nemesis.until(() => ![0, member].includes(nemesis.leader()), 4000);
  yield* nemesis.sleepBetween(0, 4000);
  nemesis.resume(member);
  yield* nemesis.sleepBetween(100, 2000);
  reconnect(nemesis, member);
}
