/** Limits the followers to which a leader replicates. The other faults of its links stay as they are. */
import type { FaultAction, ScheduledFault } from '../../sim/faults/schedule.ts';

type LinkBlock = Extract<ScheduledFault, { kind: 'partition' | 'hold' }>;

/** Heartbeats still reach all followers, so that the leader stays the leader. */
const replicationTypes = ['MsgApp', 'MsgSnap'] as const;

/** Returns the partitions and holds that are active on a link after `faults`. */
function blocksOf(faults: readonly ScheduledFault[], from: number, to: number): LinkBlock[] {
  const isOnLink = (fault: Pick<LinkBlock, 'from' | 'to'>): boolean =>
    fault.from.includes(from) && fault.to.includes(to);
  const healed = faults.findLastIndex(
    (fault) => fault.kind === 'heal' || (fault.kind === 'release' && isOnLink(fault)),
  );
  return faults
    .slice(healed + 1)
    .flatMap((fault) =>
      (fault.kind === 'partition' || fault.kind === 'hold') && isOnLink(fault) ? fault : [],
    );
}

const limitsReplication = ({ kind, only }: LinkBlock): boolean =>
  kind === 'partition' && only?.every((type) => replicationTypes.some((each) => each === type)) === true;

/** The state of the link from a leader to a follower. */
export interface FollowerLink {
  readonly follower: number;
  /** Whether the user has left the follower out of replication. */
  readonly isExcluded: boolean;
  /** The link's other partitions and holds. */
  readonly others: readonly LinkBlock[];
}

/** Returns the links from a leader to the other `members` after `faults`. */
export function followerLinks(
  leader: number,
  members: readonly number[],
  faults: readonly ScheduledFault[],
): FollowerLink[] {
  return members
    .filter((member) => member !== leader)
    .map((follower) => {
      const blocks = blocksOf(faults, leader, follower);
      const others = blocks.filter((block) => !limitsReplication(block));
      return { follower, isExcluded: others.length < blocks.length, others };
    });
}

/** Returns the faults after which a leader replicates only to `followers`. Empty if it already does. */
export function replicateOnly(
  leader: number,
  followers: readonly number[],
  links: readonly FollowerLink[],
): FaultAction[] {
  const from = [leader];
  const isChosen = ({ follower }: FollowerLink): boolean => followers.includes(follower);
  if (links.every((link) => link.isExcluded !== isChosen(link))) return [];
  const opened = links.filter((link) => link.isExcluded && isChosen(link));
  const closed = links.filter((link) => !isChosen(link));
  const actions: Extract<FaultAction, { kind: 'release' | 'partition' | 'hold' }>[] = [
    { kind: 'release', from, to: opened.map(({ follower }) => follower) },
    // A release ends every block of a link, so the others are injected again.
    ...opened.flatMap(({ follower, others }) =>
      others.map(({ kind, only }) => ({ kind, from, to: [follower], ...(only && { only }) })),
    ),
    { kind: 'partition', from, to: closed.map(({ follower }) => follower), only: replicationTypes },
  ];
  return actions.filter(({ to }) => to.length > 0);
}
