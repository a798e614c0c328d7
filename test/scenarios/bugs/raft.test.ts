import { describe } from 'vitest';
import { testBugScripts } from './script_runs.ts';
import { raftBugs, slowRaftBugs } from './slow_raft_bugs.ts';
import { sample } from '../../support/runs.ts';

// A Raft bug often violates several guarantees. For example, a lost commit is also a lost write, and makes
// the members' states diverge. Each bug's entry in the registry of injected bugs names the violation that
// occurs first.
describe('injected bug scripts: raft', () => {
  // `npm test` runs every third script. The slow ones are in raft.long.test.ts.
  const quick = raftBugs.filter(({ id }) => !slowRaftBugs.has(id));
  testBugScripts(sample(quick, 3));
});
