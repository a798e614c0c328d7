import { describe, expect, it } from 'vitest';
import type { EtcdNemesis } from '../../../../../sim/services/etcd/service.ts';
import { lostDataCases, runScript } from '../lost_data.ts';
import { hasGo } from '../../../runtimes/go/support.ts';

describe.runIf(hasGo)('on upstream etcd', () => {
  it.for(Object.entries(lostDataCases))('%s', ([, test]) => test({ version: '3.6' }));

  it('a scripted fault that needs the internals of a member is an error', () => {
    function* script(nemesis: EtcdNemesis) {
      yield* nemesis.sleep(1);
      nemesis.repeat([1], [2], 'MsgApp');
    }
    expect(() => runScript(script, { version: '3.6' })).toThrow(/cannot inject .* TCP streams/);
  });
});
