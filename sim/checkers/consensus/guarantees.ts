/** The safety properties of a consensus protocol with terms and a replicated log. etcd has them, too. */
import type { Property } from '../../trace/violation.ts';

/** The first four are those of the Raft paper (Ongaro and Ousterhout 2014, figure 3). */
export const consensusGuarantees = {
  electionSafety: {
    id: 'raft/election-safety',
    scope: 'consensus',
    guarantee: 'At most one member becomes leader in a term (Raft paper, Election Safety).',
  },
  logMatching: {
    id: 'raft/log-matching',
    scope: 'consensus',
    guarantee:
      'If two logs hold an entry with the same index and term, the logs are identical up to there (Raft paper, Log Matching).',
  },
  leaderCompleteness: {
    id: 'raft/leader-completeness',
    scope: 'consensus',
    guarantee:
      'An entry committed in a term is in the log of every later leader (Raft paper, Leader Completeness).',
  },
  stateMachineSafety: {
    id: 'raft/state-machine-safety',
    scope: 'consensus',
    guarantee:
      'No two members apply different entries at the same index, and equal entries give equal states (Raft paper, State Machine Safety).',
  },
  durableState: {
    id: 'raft/durable-state',
    scope: 'consensus',
    guarantee:
      'What a member acknowledged (entries, its vote, its term) is still on its disk after a restart (Raft thesis 3.8).',
  },
  quorumDurable: {
    id: 'raft/commit-quorum',
    scope: 'consensus',
    guarantee:
      'An entry is durable on a quorum before a leader commits it or a client receives an acknowledgement (Raft thesis 10.2.1).',
  },
  electedByVoters: {
    id: 'raft/election-quorum',
    scope: 'consensus',
    guarantee:
      'Every leader was elected by a quorum of the voters. Learners do not count (Raft paper 5.2, thesis 4.2).',
  },
  upToDateVotes: {
    id: 'raft/election-restriction',
    scope: 'consensus',
    guarantee:
      'No member grants a vote or pre-vote to a candidate whose log is behind its own (Raft paper 5.4.1).',
  },
  oneVote: {
    id: 'raft/one-vote',
    scope: 'consensus',
    guarantee:
      "A member's term never decreases, and it votes for one candidate in a term (Raft paper 5.1 and 5.2).",
  },
} as const satisfies Record<string, Property>;

/** The name of one of `consensusGuarantees`. */
export type ConsensusProperty = keyof typeof consensusGuarantees;
