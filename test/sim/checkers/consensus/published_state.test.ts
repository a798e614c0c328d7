/** The consensus checks, on scripted states. A log is written as the terms of its entries. */
import { describe, expect, it } from 'vitest';
import { ConsensusChecker, type PublishedState } from '../../../../sim/checkers/consensus/published_state.ts';

type Fields = Partial<Omit<PublishedState, 'log'>> & { readonly log?: readonly number[] };

/** Starts a cluster whose members have published an empty state. `found` gets each violation's ids. */
function cluster(size = 3, hasFixedQuorum = true, initial: Fields = { vote: 0, log: [], commitIndex: 0 }) {
  const members = Array.from({ length: size }, (_, at) => at + 1);
  const [found, declared] = [new Set<string>(), new Set<string>()];
  const checker = new ConsensusChecker(members, hasFixedQuorum, {
    nameOf: (member) => `n${member}`,
    declare: (property) => declared.add(property),
    report: (property, { messageId }) => found.add(`${property} ${messageId}`),
    onChange: () => undefined,
    rejectEntry: () => expect.unreachable(),
  });
  const states = new Map<number, Fields>();
  const set = (member: number, change: Fields): void => {
    const { log, role = 'follower', term = 0, ...rest } = { ...states.get(member), ...change };
    states.set(member, { ...rest, role, term, ...(log && { log }) });
    checker.publish(member, { ...rest, role, term, log: log?.map((each) => ({ term: each })) });
  };
  for (const member of members) set(member, initial);
  return {
    checker,
    declared,
    set,
    found: () => [...found],
    elect: (leader: number, term: number, ...voters: number[]): void => {
      set(leader, { role: 'candidate', term, vote: leader });
      for (const voter of voters) set(voter, { role: 'follower', term, vote: leader });
      set(leader, { role: 'leader' });
    },
    restart: (member: number, recovered: Fields = {}): void => {
      checker.onEnd(member);
      set(member, { role: 'follower', commitIndex: 0, ...recovered });
    },
  };
}

describe('elections', () => {
  it('may have one leader in a term, even if only roles and terms are published', () => {
    const { set, found, declared } = cluster(3, true, {});
    set(1, { role: 'leader', term: 1 });
    set(2, { role: 'leader', term: 2 });
    expect([found(), [...declared]]).toEqual([[], ['electionSafety', 'oneVote']]);
    set(3, { role: 'leader', term: 2 });
    expect(found()).toEqual(['electionSafety raft/two-leaders']);
  });

  it('need the votes of a majority in the same term', () => {
    const { set, elect, found } = cluster(5);
    elect(1, 1, 2, 3);
    expect(found()).toEqual([]);
    set(1, { role: 'follower' });
    elect(1, 2, 2);
    expect(found()).toEqual(['electedByVoters raft/elected-without-majority']);
  });

  it('count a member that is down as a voter, because it may not have published its vote', () => {
    const { checker, elect, found } = cluster();
    checker.onEnd(2);
    elect(1, 1);
    expect(found()).toEqual([]);
  });

  it('are not counted if the voters are not the whole group', () => {
    const [spares, learners] = [cluster(3, false), cluster()];
    learners.set(3, { role: 'learner' });
    for (const { elect, set, found } of [spares, learners]) {
      elect(1, 1);
      set(1, { log: [1], commitIndex: 1 });
      expect(found()).toEqual([]);
    }
  });

  it('allow one vote in a term, also after the vote was cleared', () => {
    const { set, found } = cluster();
    for (const vote of [1, 0, 1]) set(3, { term: 1, vote });
    expect(found()).toEqual([]);
    for (const vote of [0, 2]) set(3, { vote });
    expect(found()).toEqual(['oneVote raft/two-votes']);
  });

  it("allow a losing candidate to record the term's leader as its vote", () => {
    const { set, elect, found } = cluster();
    set(3, { role: 'candidate', term: 1, vote: 3 });
    elect(1, 1, 2);
    set(3, { role: 'follower', vote: 1 });
    expect(found()).toEqual([]);
  });

  it('let a term decrease only in a restart', () => {
    const { set, restart, found } = cluster();
    set(1, { term: 2 });
    restart(1, { term: 1 });
    expect(found()).toEqual([]);
    set(1, { term: 0 });
    expect(found()).toEqual(['oneVote raft/term-decreased']);
  });

  it.each([{ vote: 0 }, { term: 0, vote: 0 }])(
    'may lose only votes that the leader did not need: %j',
    (lost) => {
      const { elect, restart, found } = cluster();
      elect(1, 1, 2, 3);
      restart(1);
      restart(2, lost);
      expect(found()).toEqual([]);
      restart(3, lost);
      expect(found()).toEqual(['durableState raft/votes-lost']);
    },
  );

  it('are not won with a vote that was lost on its way', () => {
    const { set, restart, found } = cluster();
    set(1, { role: 'candidate', term: 1, vote: 1 });
    set(2, { term: 1, vote: 1 });
    restart(2, { vote: 0 });
    set(2, { vote: 3 });
    expect(found()).toEqual([]);
    set(1, { role: 'leader' });
    expect(found()).toEqual(['durableState raft/votes-lost']);
  });

  it.each([
    [[1, 1], [1], []],
    [[2], [1, 1], []],
    [[1], [1, 1], ['upToDateVotes raft/vote-for-shorter-log']],
    [[1, 1], [2], ['upToDateVotes raft/vote-for-shorter-log']],
  ])('let a candidate with the log %j have the vote of %j: %j', (own, voter, expected) => {
    const { set, elect, found } = cluster();
    set(1, { term: 2, log: own });
    set(2, { term: 2, log: voter });
    elect(1, 3, 2);
    expect(found()).toEqual(expected);
  });
});

it("checks a leader's votes against its log without the entry that it appends at once", () => {
  const { set, found } = cluster();
  set(1, { role: 'candidate', term: 2, vote: 1 });
  set(2, { term: 2, vote: 1, log: [1] });
  set(1, { role: 'leader', log: [2] });
  expect(found()).toEqual(['upToDateVotes raft/vote-for-shorter-log']);
});

/** A cluster in which n1 has committed the entries 1 and 2 of term 1, which only n3 lacks. */
function committed() {
  const all = cluster();
  all.elect(1, 1, 2, 3);
  for (const member of [1, 2]) all.set(member, { log: [1, 1] });
  all.set(1, { commitIndex: 2 });
  return all;
}

describe('logs', () => {
  it('must agree before an entry that they share', () => {
    const { set, found } = cluster();
    set(1, { log: [1, 1, 2] });
    set(2, { log: [1, 2, 2] });
    expect(found()).toEqual(['logMatching raft/logs-differ']);
  });

  it('are compared by the contents of their commands, also in the middle of the log', () => {
    const { checker, found } = cluster();
    const publish = (member: number, ...commands: unknown[]): void =>
      checker.publish(member, {
        role: 'follower',
        term: 1,
        log: commands.map((command) => ({ term: 1, command })),
      });
    publish(1, { a: 1, b: 2 }, 'x');
    publish(2, { b: 2, a: 1, c: undefined }, 'x');
    expect(found()).toEqual([]);
    publish(2, { a: 1, b: 3 }, 'x');
    expect(found()).toEqual(['logMatching raft/logs-differ']);
  });

  it('can be published in parts, or with an entry 0', () => {
    const { set, found } = committed();
    set(2, { firstIndex: 3, log: [1] });
    set(3, { firstIndex: 0, log: [0, 1, 1, 1] });
    expect(found()).toEqual([]);
    set(3, { log: [0] });
    set(2, { firstIndex: 2, log: [] });
    expect(found()).toEqual(['quorumDurable raft/committed-entry-removed']);
  });

  it('only grow on a leader', () => {
    const { set, found } = committed();
    set(1, { log: [1, 1, 1] });
    set(1, { log: [1, 1] });
    expect(found()).toEqual(['logMatching raft/leader-overwrote']);
  });
});

describe('a committed entry', () => {
  it('is on a majority', () => {
    const { set, found } = committed();
    set(1, { log: [1, 1, 1] });
    expect(found()).toEqual([]);
    set(1, { commitIndex: 3 });
    expect(found()).toEqual(['quorumDurable raft/commit-without-majority']);
  });

  it('may be known to a member that does not have it yet', () => {
    const { set, found } = committed();
    set(3, { commitIndex: 2 });
    expect(found()).toEqual([]);
  });

  it('may be lost in a restart only while a majority keeps it', () => {
    const { set, restart, found } = committed();
    set(3, { log: [1, 1] });
    restart(2, { log: [1] });
    expect(found()).toEqual([]);
    restart(1, { log: [1] });
    expect(found()).toEqual(['durableState raft/committed-entry-lost']);
  });

  it('keeps its term on that majority', () => {
    const { set, elect, restart, found } = cluster();
    elect(1, 1, 2);
    for (const member of [1, 3]) set(member, { term: 1, log: [1] });
    set(1, { commitIndex: 1 });
    restart(3, { term: 0 });
    expect(found()).toEqual(['durableState raft/term-lost']);
  });

  it('may be of an earlier term in a protocol without votes', () => {
    const { set, found } = cluster(3, true, { log: [], commitIndex: 0 });
    set(3, { term: 2, log: [2] });
    set(2, { term: 3, log: [1] });
    set(1, { role: 'leader', term: 3, log: [1], commitIndex: 1 });
    expect(found()).toEqual([]);
  });

  it('is in the log of every later leader', () => {
    const { elect, found } = committed();
    elect(3, 2, 2);
    expect(found()).toContain('leaderCompleteness raft/leader-lacks-entry');
  });

  it('is the same on every member', () => {
    const { set, found } = committed();
    set(3, { term: 2, log: [1, 2], commitIndex: 1 });
    expect(found()).toEqual([]);
    set(3, { commitIndex: 2 });
    expect(found()).toEqual(['stateMachineSafety raft/committed-entry-differs']);
  });

  it.each([
    [[1], ['leaderCompleteness raft/rival-can-win']],
    [[1, 3], []],
  ])('cannot be overwritten as in figure 8, if a majority has %j: %j', (log, expected) => {
    const { set, elect, found } = cluster();
    elect(1, 1, 2);
    set(1, { log: [1] });
    elect(3, 2, 2);
    set(3, { log: [2] });
    elect(1, 3, 2);
    for (const member of [1, 2]) set(member, { log });
    set(1, { commitIndex: log.length });
    expect(found()).toEqual(expected);
  });
});

describe('a snapshot', () => {
  it('stands for its entries, and covers only committed ones', () => {
    const { set, elect, restart, found } = committed();
    set(3, { snapshotIndex: 2, log: [] });
    restart(2, { log: [] });
    elect(3, 2, 1);
    expect(found()).toEqual([]);
    set(3, { snapshotIndex: 3 });
    expect(found()).toEqual(['stateMachineSafety raft/uncommitted-snapshot']);
  });

  it('does not take a member back', () => {
    const { set, found } = committed();
    set(3, { snapshotIndex: 2, commitIndex: 2 });
    set(3, { snapshotIndex: 1, commitIndex: 1 });
    expect(found()).toEqual(['stateMachineSafety raft/own-commit-removed']);
  });

  it('does not hide the entries that a leader commits in the same step', () => {
    const { set, found } = committed();
    set(1, { log: [1, 1, 1] });
    set(1, { commitIndex: 3, snapshotIndex: 3, log: [] });
    expect(found()).toEqual(['quorumDurable raft/commit-without-majority']);
  });
});
