import { describe } from 'vitest';
import { testBugScripts } from './script_runs.ts';
import { slowStorageBugs, storageBugs } from './slow_storage_bugs.ts';

describe('slow injected bug scripts: storage', () => {
  testBugScripts(storageBugs.filter(({ id }) => slowStorageBugs.has(id)));
});
