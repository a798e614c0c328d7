/** Trying each triggered fault alone, which succeeds where removing the others one by one does not. */
import { expect, it } from 'vitest';
import type { ScheduledFault } from '../../../../sim/faults/schedule.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import type { ProcessHost } from '../../../../sim/run/machines/process.ts';
import type { Service } from '../../../../sim/run/scenario/service.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import { defaultLinks } from '../../../../sim/world/network.ts';

const rounds = [1, 2, 3, 4, 5, 6];
const links = { ...defaultLinks, delayMinNs: 5e6 };
const slowLinks = { ...links, delayMinNs: 50e6 };

/** Fails if the links are slow during each round but not between them, or only during the third. */
const app: Service = {
  kind: 'app',
  members: 1,
  create({ spawn, world }) {
    const start = (host: ProcessHost) => {
      const slow: number[] = [];
      for (const round of rounds) {
        host.setTimer(round * 1e8 + 1e7, () => host.log('round'));
        for (const afterNs of [2e7, 7e7])
          host.setTimer(round * 1e8 + afterNs, () => {
            if (world.network.hasParameters(slowLinks)) slow.push(round);
          });
      }
      host.setTimer(8e8, () => {
        if (slow.join() === rounds.join() || slow.join() === '3') throw new Error('the bug');
      });
      return {};
    };
    return { state: spawn({ name: 'app', start }) };
  },
};

it(
  "takes a delay of all links for a fault, and the scenario's links for its repair",
  { tags: 'slow' },
  () => {
    const faultSchedule = rounds.flatMap((round): ScheduledFault[] => [
      { atNs: round * 1e8, kind: 'links', ...slowLinks, trigger: { machine: 1, kind: 'log', text: 'round' } },
      { atNs: round * 1e8 + 5e7, kind: 'links', ...links },
    ]);
    const scenario = completeScenario({ machines: { app }, links, durationMs: 1000, recoveryMs: 0 }, 'a.ts');
    const { after } = shrink({ scenario, seed: '1', faultSchedule }, { attempts: 100 });
    expect(after.faultSchedule).toMatchObject([slowLinks, { kind: 'links' }]);
  },
);
