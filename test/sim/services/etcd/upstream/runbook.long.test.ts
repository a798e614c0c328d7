import { describe, it } from 'vitest';
import { runbookCases } from '../runbook_scenarios.ts';
import { hasGo } from '../../../runtimes/go/support.ts';

describe.runIf(hasGo)('on upstream etcd', () => {
  it.for(Object.entries(runbookCases))('%s', ([, test]) => void test({ version: '3.6' }));
});
