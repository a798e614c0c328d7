import { describe } from 'vitest';
import { itShows } from './script_runs.ts';
import { raftBugs, slowRaftBugs } from './slow_raft_bugs.ts';
import { isThorough } from '../runs.ts';

// Whoever loses or commits the wrong entry breaks several guarantees at the same moment, and later more: a lost commit is also a lost
// write and soon another state; a stale read also carries a stale revision; who never catches up also never agrees. What the registry
// names is the first.
describe('the scripts of planted bugs: raft', () => {
  // Every third in `npm test`. The slow ones take seconds together: see raft.long.test.ts.
  const quick = raftBugs.filter(({ id }) => !slowRaftBugs.has(id));
  itShows(quick.filter((_, position) => isThorough || position % 3 === 0));
});
