import { describe } from 'vitest';
import { testBugScripts } from './script_runs.ts';
import { raftBugs, slowRaftBugs } from './slow_raft_bugs.ts';
import { isThorough } from '../runs.ts';

// A Raft bug often violates several guarantees: a lost commit is also a lost write and leads to diverging
// state. The registry names the first violation.
describe('injected bug scripts: raft', () => {
  // `npm test` runs every third script. The slow ones are in raft.long.test.ts.
  const quick = raftBugs.filter(({ id }) => !slowRaftBugs.has(id));
  testBugScripts(quick.filter((_, position) => isThorough || position % 3 === 0));
});
