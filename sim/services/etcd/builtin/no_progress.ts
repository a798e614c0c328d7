/**
 * Explains why a cluster makes no progress. It uses the simulator's true state, not what members believe
 * about each other:
 *
 *     n1 leads term 3, entry 9 needs 2 of 3 and is in the log of n1: n2 is down: it lost power; ...
 */
import { nsPerMs } from '../../../../core/limits.ts';
import { type MessageField, msg, type StructuredMessage } from '../../../base/message.ts';
import { argument, Kind } from '../../../trace/kinds.ts';
import { defaultDiskLatency } from '../../../world/disk/faults.ts';
import type { Cluster } from './cluster.ts';
import type { MemberProcess } from './member/process.ts';

/** Returns one line for each member, and for each partitioned client, that states what it is waiting for. */
export function explainNoProgress(cluster: Cluster): StructuredMessage[] {
  return new ProgressExplainer(cluster).lines();
}

class ProgressExplainer {
  private readonly cluster: Cluster;
  private readonly voters: readonly number[];
  private readonly majority: number;
  /** The links that are partitioned or holding messages, as `from->to`. */
  private readonly disturbed: ReadonlySet<string>;

  constructor(cluster: Cluster) {
    const { network, roster } = cluster.clusterState;
    this.cluster = cluster;
    this.voters = roster.voters.filter((voter) => cluster.members.includes(voter));
    this.majority = Math.floor(roster.voters.length / 2) + 1;
    this.disturbed = new Set(network.disturbed().map(([from, to]) => linkName(from, to)));
  }

  lines(): StructuredMessage[] {
    const { cluster } = this;
    const members = cluster.members.map((member) => {
      const process = this.process(member);
      return withDiskState(
        msg('waiting/member', '{member} {state}', { member: `n${member}`, state: this.state(process) }),
        process,
      );
    });
    const clients = cluster.clients.flatMap(({ endpoint }) => {
      const unreachableMembers = cluster.members.filter(
        (member) => this.describeLinkFault(endpoint, member) !== null,
      );
      const name = cluster.clusterState.world.nameOf(endpoint);
      return unreachableMembers.length === 0
        ? []
        : [
            msg('waiting/client-partitioned', '{client} cannot reach {members}', {
              client: name,
              members: names(unreachableMembers),
            }),
          ];
    });
    return [...members, ...clients];
  }

  private process(member: number): MemberProcess {
    return this.cluster.processes[member - 1] as MemberProcess;
  }

  private state(process: MemberProcess): StructuredMessage {
    const { member, paused } = process;
    const away = this.describeUnavailability(process);
    if (member === null) return away ?? msg('waiting/down', 'is down');
    const role = roleDescriptions[member.role](member.term);
    if (paused)
      return msg('waiting/paused-in-role', 'is paused: it {role}, but neither receives nor sends anything', {
        role,
      });
    if (member.role === 'leader')
      return msg('waiting/in-role', '{role}, {state}', { role, state: this.describeLeader(process) });
    if (member.role === 'follower')
      return msg('waiting/in-role', '{role}, {state}', { role, state: this.describeFollower(process) });
    return msg('waiting/in-role', '{role}, {state}', { role, state: this.describeCandidate(process) });
  }

  /**
   * Returns why a member cannot respond to anything (it is down, starting or paused), or null if it can
   * respond.
   */
  private describeUnavailability(process: MemberProcess): StructuredMessage | null {
    if (process.booting) {
      return process.disk.stalled
        ? msg('waiting/boot-stalled', 'cannot start, because its disk is stalled')
        : msg('waiting/starting', 'is starting');
    }
    if (process.isUp) return process.paused ? msg('waiting/paused', 'is paused') : null;
    return this.endOf(process.number);
  }

  /** Describes how the member's last process ended. */
  private endOf(member: number): StructuredMessage {
    const { trace } = this.cluster.clusterState;
    for (let row = trace.length - 1; row >= 0; row--) {
      if (trace.lanes[row] !== member) continue;
      const kind = trace.kinds[row];
      if (kind === Kind.crash) return msg('waiting/lost-power', 'is down: it lost power');
      if (kind === Kind.failed)
        return msg('waiting/failed', 'is down: {error}', {
          error: trace.text(row, argument('failed', 'text')),
        });
    }
    return msg('waiting/never-started', 'is down: it was never started');
  }

  // --- Describing what a leader, candidate or follower is waiting for

  private describeLeader({ number: leader, member }: MemberProcess): StructuredMessage {
    if (member === null) return msg('waiting/down', 'is down');
    const { term, commitIndex } = member;
    let last = commitIndex;
    while (member.termAt(last + 1) !== -1) last++;
    // A leader commits by counting replicas only for entries of its own term (Raft paper, section 5.4.2).
    let index = commitIndex + 1;
    while (index < last && member.termAt(index) !== term) index++;
    if (index > last) {
      const reached = this.voters.filter(
        (voter) => voter === leader || this.obstacle(leader, voter) === null,
      );
      const committed = msg('waiting/all-committed', 'all {last} entries are committed', { last });
      if (reached.length >= this.majority) return committed;
      const missing = this.missing(
        leader,
        this.voters.filter((voter) => !reached.includes(voter)),
      );
      return msg('waiting/read-quorum', '{committed}; a read needs {quorum}: {missing}', {
        committed,
        quorum: this.need(),
        missing,
      });
    }
    const having = this.voters.filter((voter) => this.process(voter).member?.termAt(index) === term);
    const lacking = this.voters.filter((voter) => !having.includes(voter));
    const unreachable = having.filter((voter) => this.obstacle(leader, voter) !== null);
    return msg(
      'waiting/commit-quorum',
      'entry {index} needs {quorum} and is in the log of {having}: {missing}',
      {
        index,
        quorum: this.need(),
        having: names(having),
        missing: this.missing(leader, [...unreachable, ...lacking]),
      },
    );
  }

  private describeCandidate({ number: candidate, member }: MemberProcess): StructuredMessage {
    const { term = 0 } = member ?? {};
    // Members do not record the pre-votes that they grant, so all other voters are listed as missing.
    if (member?.role === 'preCandidate') {
      const others = this.voters.filter((voter) => voter !== candidate);
      return msg('waiting/pre-vote-quorum', 'needs the pre-votes of {quorum}, including its own: {missing}', {
        quorum: this.need(),
        missing: this.missing(candidate, others),
      });
    }
    const agreeing = this.voters.filter((voter) => {
      const other = this.process(voter).member;
      return other?.term === term && other.vote === candidate;
    });
    const others = this.voters.filter((voter) => voter !== candidate);
    const reachable = agreeing.filter(
      (voter) => voter === candidate || this.obstacle(candidate, voter) === null,
    );
    const missing = others.filter((voter) => !reachable.includes(voter));
    return msg('waiting/vote-quorum', 'needs the votes of {quorum} and has {votes}: {missing}', {
      quorum: this.need(),
      votes: names(reachable),
      missing: this.missing(candidate, missing, term),
    });
  }

  private describeFollower({ number: follower, member }: MemberProcess): StructuredMessage {
    const leader = member?.leader ?? 0;
    if (leader === 0) return msg('waiting/no-leader', 'knows no leader and waits for its election timeout');
    const { member: led } = this.process(leader);
    const gone = this.describeUnavailability(this.process(leader));
    if (gone !== null)
      return msg('waiting/leader-unavailable', 'waits for {leader}, which {reason}', {
        leader: `n${leader}`,
        reason: gone,
      });
    if (led?.role !== 'leader')
      return msg('waiting/leader-deposed', 'waits for {leader}, which is no longer the leader', {
        leader: `n${leader}`,
      });
    const linkFault = this.describeLinkFault(leader, follower);
    if (linkFault !== null)
      return msg('waiting/leader-unreachable', 'waits for {leader}: {reason}', {
        leader: `n${leader}`,
        reason: linkFault,
      });
    const { commitIndex = 0, appliedIndex = 0 } = member ?? {};
    if (commitIndex < led.commitIndex)
      return msg('waiting/next-entry', 'waits for entry {index} of {leader}', {
        index: commitIndex + 1,
        leader: `n${leader}`,
      });
    return appliedIndex < commitIndex
      ? msg('waiting/applying', 'has applied {appliedIndex} of {commitIndex} entries', {
          appliedIndex,
          commitIndex,
        })
      : msg('waiting/caught-up', 'has everything that {leader} has committed', { leader: `n${leader}` });
  }

  private need(): StructuredMessage {
    return msg('waiting/quorum', '{majority} of {voters}', {
      majority: this.majority,
      voters: this.voters.length,
    });
  }

  /**
   * Explains why each of these voters has not responded to `requester`. `term` is the term of the requester's
   * election, or 0 if it is not waiting for votes.
   */
  private missing(requester: number, voters: readonly number[], term = 0): StructuredMessage {
    const reasons = voters.map((voter) => {
      const { member } = this.process(voter);
      const obstacle = this.obstacle(requester, voter);
      if (obstacle !== null)
        return msg('waiting/member', '{member} {state}', { member: `n${voter}`, state: obstacle });
      if (member !== null && term > 0 && member.term > term)
        return msg('waiting/higher-term', '{voter} is already in term {term}', {
          voter: `n${voter}`,
          term: member.term,
        });
      if (member !== null && member.term === term && member.vote !== 0 && member.vote !== requester)
        return msg('waiting/voted-for-other', '{voter} voted for {vote}', {
          voter: `n${voter}`,
          vote: `n${member.vote}`,
        });
      if (member !== null && member.leader !== 0 && member.leader !== requester)
        return msg('waiting/follows-other', '{voter} follows {leader}', {
          voter: `n${voter}`,
          leader: `n${member.leader}`,
        });
      return msg('waiting/no-response', '{voter} has not responded', { voter: `n${voter}` });
    });
    return reasons.length === 0
      ? msg('waiting/only-time', 'nothing blocks it, and it only needs more time')
      : reasons.reduce((first, second) => msg('waiting/reasons', '{first}; {second}', { first, second }));
  }

  /** Returns what prevents `voter` from responding to `requester`, or null. */
  private obstacle(requester: number, voter: number): StructuredMessage | null {
    const process = this.process(voter);
    const away = this.describeUnavailability(process);
    if (away !== null) return away;
    const linkFault = this.describeLinkFault(requester, voter) ?? this.describeLinkFault(voter, requester);
    if (linkFault !== null)
      return msg('waiting/unreachable', 'cannot respond: {reason}', { reason: linkFault });
    return process.disk.stalled ? msg('waiting/cannot-sync', 'cannot respond: its disk is stalled') : null;
  }

  private describeLinkFault(from: number, to: number): StructuredMessage | null {
    if (!this.disturbed.has(linkName(from, to))) return null;
    const { network } = this.cluster.clusterState;
    const what = network.isOpen(from, to)
      ? msg('waiting/link-clogged', 'is holding messages')
      : msg('waiting/link-partitioned', 'is partitioned');
    return msg('waiting/link', 'the link from {from} to {to} {state}', {
      from: this.nameOf(from),
      to: this.nameOf(to),
      state: what,
    });
  }

  private nameOf(endpoint: number): string {
    return this.cluster.clusterState.world.nameOf(endpoint);
  }
}

const roleDescriptions = {
  leader: (term: number) => msg('waiting/leader', 'leads term {term}', { term }),
  follower: (term: number) => msg('waiting/follower', 'follows in term {term}', { term }),
  candidate: (term: number) => msg('waiting/candidate', 'is a candidate in term {term}', { term }),
  preCandidate: (term: number) => msg('waiting/pre-candidate', 'is a pre-candidate in term {term}', { term }),
} as const;

function withDiskState(state: StructuredMessage, { disk, member }: MemberProcess): StructuredMessage {
  if (member === null) return state;
  if (disk.stalled) return msg('waiting/disk-stalled', '{state}; its disk is stalled', { state });
  const { syncMinNs, syncMeanNs } = disk.latency;
  const usual = defaultDiskLatency.syncMinNs + defaultDiskLatency.syncMeanNs;
  // A disk that is ten times slower than the default may be the bottleneck.
  if (syncMinNs + syncMeanNs < 10 * usual) return state;
  return msg('waiting/disk-slow', '{state}; a sync on its disk takes {syncMs} ms on average', {
    state,
    syncMs: Math.round((syncMinNs + syncMeanNs) / nsPerMs),
  });
}

function linkName(from: number, to: number): string {
  return `${from}->${to}`;
}

function names(members: readonly number[]): MessageField {
  return members.length === 0
    ? msg('waiting/no-members', 'no member')
    : members.map((member) => `n${member}`);
}
