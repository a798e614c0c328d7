import { expect, it } from 'vitest';
import { hastyChanges } from '../../../../scenarios/etcd/hasty_changes.ts';
import { ScriptRunner, wakeDelayNs } from '../../../../sim/world/script.ts';
import { openRun } from '../../../../sim/run/run.ts';
import type { EtcdNemesis } from '../../../../sim/services/etcd/service.ts';

// This tests the nemesis script directly. A regression test that replays a stored fault schedule would not
// run the script.
it('hasty-changes never sends the leader of two voters a request to remove itself', { tags: 'slow' }, () => {
  const script = hastyChanges.nemesis;
  if (typeof script !== 'function') throw new Error('the scenario has no script');
  let removalsFromTwo = 0;
  for (let seed = 1; seed <= 100; seed++) {
    let members = [1, 2, 3];
    // A stub cluster: a removal applies at once, and the highest remaining member becomes the leader.
    const { injector } = openRun({ scenario: hastyChanges, seed: String(seed), faultSchedule: [] });
    injector.groups.set('etcd', {
      get members() {
        return members;
      },
      spares: [],
      leader: () => (members.length === 3 ? 1 : Math.max(...members)),
      isLearner: () => false,
      believesItLeads: () => false,
    });
    const stubs: Partial<EtcdNemesis> = {
      isPaused: () => false,
      isUp: () => true,
      inject: () => true,
      reached: () => undefined,
      sendAdmin(request, member, via) {
        if (request !== 'removeMember') return true;
        if (members.length === 2) {
          removalsFromTwo++;
          expect(member).not.toBe(via);
        }
        members = members.filter((each) => each !== member);
        return true;
      },
    };
    const nemesis = Object.assign(injector.createNemesis('etcd', 'stub') as EtcdNemesis, stubs);
    const runner = new ScriptRunner(script(nemesis));
    for (let nowNs = 0; nowNs < 10e9;) {
      const wait = runner.wake(nowNs);
      nowNs += wait === null ? Infinity : wakeDelayNs(wait);
    }
  }
  expect(removalsFromTwo).toBeGreaterThan(0);
});
