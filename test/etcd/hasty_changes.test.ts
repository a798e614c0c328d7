import { expect, it } from 'vitest';
import { hastyChanges } from '../../scenarios/etcd/hasty_changes.ts';
import { Story, type StoryHost } from '../../sim/faults/story.ts';
import { RandomStream } from '../../sim/world/random.ts';
import { ScriptRunner, wakeDelayNs } from '../../sim/world/script.ts';

// This guards the nemesis itself, which the replay of a fault schedule would bypass.
it('hasty-changes never asks the leader of two voters to remove itself', () => {
  let removalsFromTwo = 0;
  for (let seed = 1; seed <= 100; seed++) {
    let members = [1, 2, 3];
    // A stub cluster: a removal applies at once, and the highest remaining member becomes the leader.
    const host: Partial<StoryHost> = {
      get members() {
        return members;
      },
      spares: [],
      leader: () => (members.length === 3 ? 1 : Math.max(...members)),
      isLearner: () => false,
      isPaused: () => false,
      isUp: () => true,
      intervene: () => true,
      reached: () => undefined,
      ask(request, member, via) {
        if (request !== 'removeMember') return 1;
        if (members.length === 2) {
          removalsFromTwo++;
          expect(member).not.toBe(via);
        }
        members = members.filter((each) => each !== member);
        return 1;
      },
    };
    const story = new Story(host as StoryHost, { machines: 3, clients: 0 }, new RandomStream(String(seed)));
    const runner = new ScriptRunner(hastyChanges.nemesis(story));
    for (let nowNs = 0; nowNs < 10e9;) {
      const wait = runner.wake(nowNs);
      nowNs += wait === null ? Infinity : wakeDelayNs(wait);
    }
  }
  expect(removalsFromTwo).toBeGreaterThan(0);
});
