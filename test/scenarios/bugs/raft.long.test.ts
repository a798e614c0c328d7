import { describe } from 'vitest';
import { testBugScripts } from './script_runs.ts';
import { raftBugs, slowRaftBugs } from './slow_raft_bugs.ts';

describe('slow injected bug scripts: raft', () => {
  testBugScripts(raftBugs.filter(({ id }) => slowRaftBugs.has(id)));
});
