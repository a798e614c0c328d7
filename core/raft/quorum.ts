/**
 * Quorum arithmetic: the committed index and the result of a vote.
 *
 * Any two majorities of the same voters overlap. So for every committed entry, an election winner has the
 * vote of at least one node that stores it.
 *
 * A joint configuration has two sets of voters and needs a majority of each (Raft paper, section 6). With
 * incoming voters (1 2 3) and outgoing voters (3 4 5):
 *
 *     voter         1  2  3  4  5
 *     match index   9  7  8  5  4
 *
 *     (1 2 3)       7  8  9    two of three have 8
 *     (3 4 5)       4  5  8    two of three have 5   -> committed up to 5
 *
 *     votes         y  y  .  .  n
 *     (1 2 3)       won, however 3 votes
 *     (3 4 5)       needs both 3 and 4               -> pending
 */
import { compareNumbers } from '../base/bytes.ts';
import type { NodeId } from '../base/ids.ts';

/** The state of a vote. 'pending' means that the outstanding votes will decide it. */
export type VoteResult = 'pending' | 'lost' | 'won';

/** Returns the size of a majority of `count` voters. */
export function quorumOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

/** Looks up a voter's match index. In Raft this is the progress map. */
interface MatchIndexes {
  get(id: NodeId): { readonly match: number } | undefined;
}

// The match indexes being sorted by `majorityCommittedIndex`. The array is reused to avoid an allocation per
// call.
const sorted: number[] = [];

/**
 * Returns the largest index that a majority of the voters has acknowledged. An unknown voter counts as 0. An
 * empty set returns Infinity, so that the empty outgoing set of a non-joint configuration has no effect.
 */
export function majorityCommittedIndex(voters: readonly NodeId[], acked: MatchIndexes): number {
  const count = voters.length;
  if (count === 0) return Infinity;
  for (let i = 0; i < count; i++) {
    const match = acked.get(voters[i] as NodeId)?.match ?? 0;
    let at = i;
    while (at > 0 && (sorted[at - 1] as number) > match) {
      sorted[at] = sorted[at - 1] as number;
      at--;
    }
    sorted[at] = match;
  }
  return sorted[count - quorumOf(count)] as number;
}

/**
 * Tallies a vote. An empty set returns 'won', so that the empty outgoing set of a non-joint configuration has
 * no effect.
 */
export function majorityVoteResult(
  voters: readonly NodeId[],
  votes: ReadonlyMap<NodeId, boolean>,
): VoteResult {
  if (voters.length === 0) return 'won';
  let granted = 0;
  let missing = 0;
  for (const id of voters) {
    const vote = votes.get(id);
    if (vote === undefined) missing++;
    else if (vote) granted++;
  }
  const quorum = quorumOf(voters.length);
  if (granted >= quorum) return 'won';
  return granted + missing >= quorum ? 'pending' : 'lost';
}

// --- joint quorums

/**
 * The two sets of voters of a joint configuration. A decision needs a majority of each (Raft paper, section
 * 6). Outside a configuration change, `outgoing` is empty and `voters` decide alone.
 */
export interface JointVoters {
  readonly voters: readonly NodeId[];
  readonly outgoing: readonly NodeId[];
}

export function jointCommittedIndex(joint: JointVoters, acked: MatchIndexes): number {
  const incoming = majorityCommittedIndex(joint.voters, acked);
  const outgoing = majorityCommittedIndex(joint.outgoing, acked);
  return incoming < outgoing ? incoming : outgoing;
}

/** The vote is lost as soon as either set has lost, and won when both sets have won. */
export function jointVoteResult(joint: JointVoters, votes: ReadonlyMap<NodeId, boolean>): VoteResult {
  const incoming = majorityVoteResult(joint.voters, votes);
  const outgoing = majorityVoteResult(joint.outgoing, votes);
  if (incoming === outgoing) return incoming;
  return incoming === 'lost' || outgoing === 'lost' ? 'lost' : 'pending';
}

/** Returns the ids of all voters in both sets, sorted and deduplicated. */
export function jointIds(joint: JointVoters): readonly NodeId[] {
  if (joint.outgoing.length === 0) return joint.voters;
  return [...new Set([...joint.voters, ...joint.outgoing])].sort(compareNumbers);
}

export function isVoter(joint: JointVoters, id: NodeId): boolean {
  return joint.voters.includes(id) || joint.outgoing.includes(id);
}
