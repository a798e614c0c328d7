import { describe } from 'vitest';
import { watchBugs } from '../../../scenarios/bugs/watch.ts';
import { testBugScripts } from './script_runs.ts';
import { sample } from '../../support/runs.ts';

describe('injected bug scripts: watch', () => {
  testBugScripts(sample(watchBugs, 3));
});
