// Bug: a follower keeps log entries that conflict with the snapshot that it installs. It rejects the next
// entries, and gets the same snapshot again (hashicorp/raft#697).
// Workaround: keep so much of the log that no follower needs a snapshot.
import { defineCase, isStuckAt } from '../../shared.ts';
import { hashChain } from '../raft/cluster.mjs';

export const isExpected = isStuckAt('applied');
export const variant = defineCase(import.meta.url, (_, isFixed) => ({
  ...hashChain(isFixed, ['-snapshots', '-tenure=6s']),
  // The loop ends by itself before the default deadline.
  recoverWithinMs: 10_000,
}));
export default variant(false);

/** A leader collects a long uncommitted tail, and returns when its successor has compacted the log. */
export function* script(nemesis) {
  nemesis.extendFaults(40_000);
  const leader = yield* nemesis.untilLeader();
  const followers = nemesis.peers(leader);
  // Heartbeats need no disk, so the leader stays in office.
  for (const follower of followers) nemesis.stallDisk(follower);
  // The loop ends once a snapshot covers the whole tail, so it lasts about as long as this stall.
  yield* nemesis.sleep(25_000);
  for (const member of nemesis.members) nemesis.crash(member, 'drop');
  for (const follower of followers) {
    nemesis.releaseDisk(follower);
    nemesis.restart(follower);
  }
  yield* nemesis.untilLog(/snapshot complete/);
  nemesis.extendFaults(0);
}
