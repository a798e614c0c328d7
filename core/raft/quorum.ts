/**
 * Quorums: the index that a majority has acknowledged, and the result of a vote.
 *
 * Any two majorities of the same voters share one of them, and this is what all of Raft rests on: whoever won an election has heard from
 * somebody who has each committed entry.
 *
 * While a configuration changes there are two sets of voters, and a majority of each is needed (joint consensus, Raft paper,
 * section 6). Voters (1 2 3) are coming in, (3 4 5) are going out:
 *
 *     voter               1  2  3  4  5
 *     has the log up to   9  7  8  5  4
 *
 *     (1 2 3)             7  8  9    two of three have 8
 *     (3 4 5)             4  5  8    two of three have 5       -> committed up to 5
 *
 *     votes (yes, no, .)  y  y  .  .  n
 *     (1 2 3)             won, whatever 3 says
 *     (3 4 5)             3 and 4 can still win it             -> pending; one more no, and it is lost
 */
import { compareNumbers } from '../base/bytes.ts';
import type { NodeId } from '../base/ids.ts';

/** What a set of voters says so far. Pending: the votes that are missing will decide it. */
export type VoteResult = 'pending' | 'lost' | 'won';

/** How many of `count` voters make a majority. */
export function quorumOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

/** Whatever knows how far each voter has acknowledged the log: in raft, the progress map. */
interface MatchIndexes {
  get(id: NodeId): { readonly match: number } | undefined;
}

// Scratch for the few indexes of one call; it holds nothing between calls.
const sorted: number[] = [];

/**
 * The largest index that a majority of the voters has acknowledged: the middle of the sorted indexes. A voter that nothing is
 * known of counts as 0. An empty set of voters commits everything (Infinity), so that outside of a joint configuration the
 * missing half never decides.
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

/** An empty set of voters says yes to everybody, for the same reason. */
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

// --- two sets of voters

/**
 * Two majorities that must both agree (Raft paper, section 6). Outside of a configuration change `outgoing` is empty, agrees to
 * everything, and the incoming voters decide alone.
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

/** Lost as soon as one half has lost, won when both have won. */
export function jointVoteResult(joint: JointVoters, votes: ReadonlyMap<NodeId, boolean>): VoteResult {
  const incoming = majorityVoteResult(joint.voters, votes);
  const outgoing = majorityVoteResult(joint.outgoing, votes);
  if (incoming === outgoing) return incoming;
  return incoming === 'lost' || outgoing === 'lost' ? 'lost' : 'pending';
}

/** Everybody who votes, each once, ascending. */
export function jointIds(joint: JointVoters): readonly NodeId[] {
  if (joint.outgoing.length === 0) return joint.voters;
  return [...new Set([...joint.voters, ...joint.outgoing])].sort(compareNumbers);
}

export function isVoter(joint: JointVoters, id: NodeId): boolean {
  return joint.voters.includes(id) || joint.outgoing.includes(id);
}
