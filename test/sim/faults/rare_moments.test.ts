/** The strategy `rare-moment`, and the counts by which it recognises a rare boundary. */
import { describe, expect, it } from 'vitest';
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { callback, type Machine, type Scenario } from '../../../sim/api/browser.ts';
import { faultsEndNsOf } from '../../../sim/faults/schedule.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../sim/run/run.ts';

/**
 * Member 1 sends heartbeats. A member that misses them for a second reacts, once for each outage. The program
 * publishes no roles.
 */
function follower(react: (machine: Machine) => void, boot?: (machine: Machine) => unknown) {
  return callback((machine) => {
    boot?.(machine);
    const { number, after, send } = machine;
    const beat = (): unknown => ([2, 3].forEach((peer) => send(peer, 'x')), after(200, beat));
    const watch = () => after(1000 + 50 * number, () => react(machine));
    let timer = number === 1 ? void beat() : watch();
    return {
      onMessage(_, from) {
        if (from !== 1) return;
        timer?.cancel();
        timer = watch();
        send(1, 'x');
      },
    };
  });
}

const scenarioOf = (fields: Scenario) =>
  completeScenario({ durationMs: 8000, recoveryMs: 0, ...fields }, 'rare.ts');
const nemesis = { faults: ['pause', 'kill'], strategies: ['rare-moment'] } as const;
const seedsUpTo = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at + 1));

describe('`rare-moment`', () => {
  it.each<[string, (machine: Machine) => void, object]>([
    ['a log line', ({ log }) => log('timeout'), { kind: 'log' }],
    ['a write', ({ disk }) => disk.write('term', '2'), { kind: 'write' }],
    [
      'a message on a quiet link',
      ({ number, send }) => send(5 - number, 'x'),
      { kind: 'send', machine: 2, target: 'group-3' },
    ],
  ])('lands faults at a reaction that shows only as %s', { tags: 'slow' }, (_, react, trigger) => {
    const scenario = scenarioOf({ machines: { group: follower(react) }, nemesis });
    const triggers = seedsUpTo(18)
      .flatMap((seed) => runScenario({ scenario, seed }).info.faultSchedule)
      .filter(({ kind }) => kind === 'kill' || kind === 'pause')
      .map((each) => each.trigger);
    expect(triggers).toContainEqual(expect.objectContaining(trigger));
  });

  it(
    'ends the fault phase with its last fault, never before `durationMs`, and replays',
    { tags: 'slow' },
    () => {
      const scenario = scenarioOf({ machines: { group: follower(({ log }) => log('timeout')) }, nemesis });
      for (const seed of ['1', '6', '7', '12']) {
        const { faultSchedule, digest } = runScenario({ scenario, seed }).info;
        const endNs = faultsEndNsOf(8000, faultSchedule);
        const [repair, last] = faultSchedule.slice(-2);
        expect([repair?.kind, last?.kind]).toEqual([expect.stringMatching(/resume|restart/), 'extendFaults']);
        expect(endNs).toBe(Math.max(8 * nsPerSecond, (last?.atNs ?? 0) + 300 * nsPerMs));
        expect(runScenario({ scenario, seed, faultSchedule }).info.digest).toBe(digest);
      }
    },
  );

  it(
    'finds by default a bug that needs a restart during a reaction, and that the next reaction cures',
    { tags: 'slow' },
    () => {
      const failures = (hasBug: boolean) => {
        const group = follower(
          ({ disk, log }) => {
            log('state', { value: 'none' });
            disk.write('state', hasBug ? 'half' : 'whole');
            disk.sync('state', () => disk.write('state', 'whole'));
          },
          ({ disk, log }) => disk.readText('state') === 'half' && log('state', { value: 'half' }),
        );
        const scenario = scenarioOf({
          machines: { group },
          nemesis: { faults: ['pause', 'kill'] },
          check: ({ logs }) => logs('state').at(-1)?.['value'] !== 'half',
        });
        return seedsUpTo(36)
          .map((seed) => runScenario({ scenario, seed }).info)
          .filter(({ verdict }) => verdict.violations.length > 0);
      };
      expect(failures(true).filter(({ strategies }) => strategies?.at(-1) === 'rare-moment')).not.toEqual([]);
      expect(failures(false)).toEqual([]);
    },
  );

  it('seldom disturbs a program without replicas', { tags: 'slow' }, () => {
    const alone = callback(
      ({ after, log }) => {
        const work = (): unknown => (log('work'), after(500, work));
        return (work(), {});
      },
      { count: 1 },
    );
    const scenario = scenarioOf({ machines: { alone }, durationMs: 3000 });
    const played = seedsUpTo(60).filter((seed) =>
      runScenario({ scenario, seed }).info.strategies?.includes('rare-moment'),
    );
    expect([played.length > 0, played.length < 12]).toEqual([true, true]);
  });
});
