import { describe, expect, it } from 'vitest';
import { type BugId, noBugs } from '../../../../../core/bugs.ts';
import type { NodeId } from '../../../../../core/base/ids.ts';
import { ExploredNode } from '../../../../../sim/services/etcd/explore/explored_node.ts';
import {
  explore,
  type ExploreOptions,
  type GlobalState,
  StateSpace,
} from '../../../../../sim/services/etcd/explore/raft_search.ts';
import { RandomStream } from '../../../../../sim/world/random.ts';

const bounds = { timeouts: 2, proposals: 1, crashes: 1, duplicates: 0 };
const small: ExploreOptions = { members: 3, depth: 6, bounds, statesMax: 50_000, shouldContinue: () => true };
const many = { timeouts: 9, proposals: 9, crashes: 9, duplicates: 9 };
const space = new StateSpace(3, many, noBugs, true);

/** Applies the actions that have these descriptions, in order. */
function follow(start: GlobalState, ...descriptions: readonly string[]): GlobalState {
  return followIn(space, start, descriptions);
}

function followIn(all: StateSpace, start: GlobalState, descriptions: readonly string[]): GlobalState {
  return descriptions.reduce((state, wanted) => {
    const action = all.actionsIn(state).find(({ text }) => text === wanted);
    if (action === undefined) throw new Error(`the action "${wanted}" is not enabled`);
    const next = all.after(state, action);
    if (typeof next === 'string') throw new Error(next);
    return next;
  }, start);
}

const start = space.first;

/**
 * Returns the actions by which node number `one` wins the election for term 2 with the vote of node number
 * `two`.
 */
const election = (one: number, two: number): string[] => [
  `n${one} campaigns`,
  `the disk of n${one} completes its sync`,
  `MsgVote of term 2 from n${one} arrives at n${two}`,
  `the disk of n${two} completes its sync`,
  `MsgVoteResp of term 2 from n${two} arrives at n${one}`,
];

describe('the bounded model', () => {
  it('elects a leader, replicates and commits', () => {
    const led = follow(start, ...election(1, 2));
    expect(led.members[0]?.node.raw.role).toBe('leader');
    const done = follow(
      led,
      'the disk of n1 completes its sync',
      'MsgApp of term 2 from n1 arrives at n2',
      'the disk of n2 completes its sync',
      'MsgAppResp of term 2 from n2 arrives at n1',
    );
    expect(done.past.committed).toEqual([{ entry: '2', inTerm: 2 }]);
    expect(led.past.committed).toEqual([]);
  });

  it('sends a vote only after it is synced, and loses an unsynced vote in a crash', () => {
    const requested = follow(start, ...election(1, 2).slice(0, 3));
    expect(requested.network.map(({ arrival }) => arrival.at)).toEqual([2]);
    const synced = follow(requested, 'the disk of n2 completes its sync');
    expect(synced.network.map(({ arrival }) => arrival.at)).toEqual([2, 0]);
    expect(follow(requested, 'n2 loses power and restarts').members[1]?.node.raw.vote).toBe(0);
    expect(follow(synced, 'n2 loses power and restarts').members[1]?.node.raw.vote).toBe(1);
  });

  it('lets a candidate of an earlier term win late, without what a later term has committed', () => {
    const late = follow(
      start,
      ...election(1, 2).slice(0, 4),
      'n2 campaigns',
      'MsgVote of term 3 from n2 arrives at n3',
      'the disk of n2 completes its sync',
      'the disk of n3 completes its sync',
      'MsgVoteResp of term 3 from n3 arrives at n2',
      'MsgApp of term 3 from n2 arrives at n3',
      'the disk of n2 completes its sync',
      'the disk of n3 completes its sync',
      'MsgAppResp of term 3 from n3 arrives at n2',
      'MsgVoteResp of term 2 from n2 arrives at n1',
    );
    expect(late.members.map(({ node }) => [node.raw.role, node.raw.term])).toEqual([
      ['leader', 2],
      ['leader', 3],
      ['follower', 3],
    ]);
  });

  it('always matches the raft core applying the same actions in sequence', { tags: 'slow' }, () => {
    const random = new RandomStream('explore');
    for (let path = 0; path < 8; path++) {
      const voters = [1, 2, 3] as NodeId[];
      const nodes = voters.map((id) => new ExploredNode(id, voters, noBugs));
      let state = start;
      for (let i = 0; i < 40; i++) {
        const actions = space.actionsIn(state);
        const action = actions[random.below(actions.length)] as (typeof actions)[number];
        const next = space.after(state, action);
        if (typeof next === 'string') throw new Error(next);
        state = next;
        action.act(nodes[action.at] as ExploredNode);
        expect(state.members[action.at]?.node.wholeText()).toBe(nodes[action.at]?.wholeText());
      }
    }
  });
});

describe("a state's digest", () => {
  it('is equal for permuted member ids only with symmetry reduction', () => {
    const elected = (symmetry: boolean) => {
      const of = new StateSpace(3, many, noBugs, symmetry);
      const elections = [election(1, 2), election(3, 1), election(2, 3)];
      return new Set(
        elections.map((descriptions) => String(of.digestOf(followIn(of, of.first, descriptions)))),
      );
    };
    expect(elected(true).size).toBe(1);
    expect(elected(false).size).toBe(3);
    const earlier = follow(start, ...election(1, 2).slice(0, 4));
    expect(elected(true)).not.toContain(String(space.digestOf(earlier)));
  });
});

describe('exhaustive search', () => {
  it('finds no violation, and reports how much it explored', { tags: 'slow' }, () => {
    const found = explore(small);
    expect(found.violation).toBe(null);
    expect(found).toMatchObject({ depth: 6, states: 446, transitions: 1098, duplicates: 653, frontier: 248 });
    expect(explore(small)).toEqual(found);
  });

  it('visits fewer states with symmetry reduction, with the same result', { tags: 'slow' }, () => {
    const all = explore({ ...small, symmetry: false });
    const folded = explore(small);
    expect(all.violation).toBe(null);
    expect(all.states).toBeGreaterThan(4 * folded.states);
    expect(all.states).toBeLessThanOrEqual(6 * folded.states);
  });

  it('terminates when no action is enabled', () => {
    const bound = { timeouts: 1, proposals: 0, crashes: 0, duplicates: 0 };
    const found = explore({ ...small, members: 2, depth: 100, bounds: bound });
    expect(found).toMatchObject({ frontier: 0, violation: null });
    expect(found.depth).toBeLessThan(40);
  });

  it('stops at its limits', () => {
    expect(explore({ ...small, statesMax: 100 }).states).toBeLessThan(130);
    expect(explore({ ...small, shouldContinue: () => false })).toMatchObject({
      states: 1,
      depth: 0,
      frontier: 1,
    });
  });

  it(
    'finds a shortest path to the injected bug: two leaders in one term, because a vote was not synced',
    { tags: 'slow' },
    () => {
      const bugs = new Set<BugId>(['respond-before-fsync']);
      const { violation, depth } = explore({ ...small, depth: 10, bugs });
      expect(violation?.message).toMatch(/^election safety: n\d and n\d lead in term 2$/);
      expect(violation?.path).toHaveLength(7);
      expect(depth).toBe(6);
      expect(violation?.path.filter((each) => each.includes('loses power'))).toHaveLength(1);
      // Without a crash the bug has no effect.
      expect(explore({ ...small, bugs, bounds: { ...bounds, crashes: 0 } }).violation).toBe(null);
    },
  );
});
