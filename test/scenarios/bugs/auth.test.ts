import { describe } from 'vitest';
import { authBugs } from '../../../scenarios/bugs/auth.ts';
import { testBugScripts } from './script_runs.ts';
import { sample } from '../../support/runs.ts';

describe('injected bug scripts: auth', () => {
  testBugScripts(sample(authBugs, 3));
});
