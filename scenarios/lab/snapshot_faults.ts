/**
 * Strategies that make a follower receive a snapshot that ends inside its log (snapshot_suffix.ts). Ordinary
 * faults seldom do that, because a follower that needs a snapshot usually has a short log.
 */
import type { Replica } from '../../sim/checkers/consensus/published_state.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import type { Strategy } from '../../sim/faults/strategy.ts';
import type { Script } from '../../sim/world/script.ts';

/** The number of entries between two snapshots that the guide suggests. */
const entriesPerSnapshot = 30;
/** The number of entries by which a conflict should reach to either side of a snapshot's end. */
const marginEntries = 4;
/** The longest wait for the clients' requests to bring about one step. */
const stepMsMax = 2500;

/** Returns the rows that the lab's last stage adds to the table of strategies. */
export function snapshotStrategies(nemesis: Nemesis, readReplicas: () => readonly Replica[]): Strategy[] {
  const shared = { weight: 16, applies: () => nemesis.members.length > 2 && nemesis.leader() !== 0 };
  return [
    { ...shared, name: 'snapshot-over-match', families: ['network'], run: () => snapshotOverMatch(nemesis) },
    {
      ...shared,
      name: 'snapshot-over-conflict',
      families: ['partition'],
      run: () => snapshotOverConflict(nemesis, readReplicas()),
    },
  ];
}

/** Delays a follower's acknowledgements, so that the leader sends it a snapshot of entries that it has. */
function* snapshotOverMatch(nemesis: Nemesis): Script {
  const leader = nemesis.leader();
  const followers = nemesis.peers(leader);
  // With slow commits, the leader has sent further entries by the time of its snapshot.
  nemesis.link(followers, [leader], { delayMinMs: 70 });
  nemesis.link(nemesis.some(1, followers), [leader], { delayMinMs: 250 });
  yield* nemesis.sleep(stepMsMax);
  nemesis.link(followers, [leader], {});
}

/** Isolates the leader shortly before a snapshot, until its successor has taken that snapshot. */
function* snapshotOverConflict(nemesis: Nemesis, replicas: readonly Replica[]): Script {
  const isSnapshotNear = ({ commitIndex, log }: Replica): boolean =>
    commitIndex - log.snapshotIndex >= entriesPerSnapshot - marginEntries;
  const findLeader = (): Replica | undefined => replicas.find(({ member }) => member === nemesis.leader());
  yield* nemesis.until(() => replicas.some(isSnapshotNear), stepMsMax);
  const leader = findLeader();
  if (leader === undefined) return;
  const { lastIndex } = leader.log;
  // While the others cannot elect a successor, the clients keep returning to this leader.
  for (const member of nemesis.members) nemesis.partitionOneWay([member], nemesis.peers(member));
  yield* nemesis.until(() => leader.log.lastIndex >= lastIndex + 2 * marginEntries, stepMsMax);
  const others = nemesis.peers(leader.member);
  nemesis.release(others, others);
  yield* nemesis.until(() => (findLeader()?.log.snapshotIndex ?? 0) > lastIndex, stepMsMax);
  nemesis.heal();
  yield* nemesis.sleep(200);
}
