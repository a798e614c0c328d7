import { describe } from 'vitest';
import { testBugScripts } from './script_runs.ts';
import { slowStorageBugs, storageBugs } from './slow_storage_bugs.ts';
import { sample } from '../../support/runs.ts';

describe('injected bug scripts: storage', () => {
  // The slow scripts are in storage.long.test.ts.
  const fast = storageBugs.filter(({ id }) => !slowStorageBugs.has(id));
  testBugScripts(sample(fast, 3));
});
