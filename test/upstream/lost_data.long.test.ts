import { describe, expect, it } from 'vitest';
import { runScenario } from '../../sim/run/run.ts';
import { scenarioWith } from '../etcd/fault_scenario.ts';
import { lostDataCases } from '../etcd/lost_data.ts';
import { hasGo } from '../runtimes/go/support.ts';

describe.runIf(hasGo)('on upstream etcd', () => {
  it.for(Object.entries(lostDataCases))('%s', ([, test]) => test({ version: '3.6' }));

  it('a scripted fault that needs the internals of a member is an error', () => {
    const scenario = scenarioWith(function* (nemesis) {
      yield* nemesis.sleep(1);
      nemesis.repeat([1], [2], 'MsgApp');
    });
    expect(() => runScenario({ scenario, seed: '1', etcd: '3.6' })).toThrow(/cannot inject .* TCP streams/);
  });
});
