import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../../core/limits.ts';
import { crashStorm } from '../../../scenarios/etcd/crash_storm.ts';
import { type RunRequest, runScenario } from '../../../sim/run/run.ts';
import type { ScheduledFault } from '../../../sim/faults/schedule.ts';
import { ForkError, forkRun } from '../../../sim/search/fork.ts';
import { firstDifference } from '../../../sim/trace/trace.ts';
import type { ForkContinuation } from '../../../sim/trace/fork.ts';

const request: RunRequest = {
  scenario: crashStorm,
  seed: '5',
  members: 3,
  clients: 2,
  durationMs: 3000,
  knobs: { earlyStart: 1 },
};
const whole = runScenario(request);
const recorded = whole.info.faultSchedule;
const asList: RunRequest = { ...request, faultSchedule: recorded };

describe('a fork', () => {
  const atNs = 1500 * nsPerMs;
  const rests: readonly ForkContinuation[] = ['recorded', 'nemesis'];

  it.each(rests)('without new faults equals the original run (%s)', { tags: 'slow' }, (rest) => {
    for (const of of [request, asList]) {
      const file = forkRun(of, recorded, { atNs, rest, faultSchedule: [] });
      expect(file.info.digest).toBe(whole.info.digest);
      expect(file.info.faultSchedule).toEqual(recorded);
    }
  });

  const change: ScheduledFault = { atNs, kind: 'pause', member: 1 };

  it.each([...rests, 'nothing'] as const)(
    'begins as the run did, differs after, and replays (%s)',
    { tags: 'slow' },
    (rest) => {
      const file = forkRun(request, recorded, { atNs, rest, faultSchedule: [change] });
      expect(file.info.faultSchedule).toContainEqual(change);
      expect(file.info.faultSchedule.filter((each) => each.atNs < atNs)).toEqual(
        recorded.filter((each) => each.atNs < atNs),
      );
      const at = firstDifference(file.trace, whole.trace);
      expect(at).toBeLessThan(Math.min(file.trace.length, whole.trace.length));
      expect(file.trace.timesNs[at]).toBe(atNs);
      const again = runScenario({ ...request, faultSchedule: file.info.faultSchedule });
      expect(again.info.digest).toBe(file.info.digest);
    },
  );

  it('equals a run that has its faults in the schedule', { tags: 'long' }, () => {
    for (const rest of ['recorded', 'nothing'] as const) {
      const fork = {
        atNs,
        rest,
        faultSchedule: [change, { ...change, atNs: atNs + 1, kind: 'resume' as const }],
      };
      const kept = recorded.filter((each) => rest === 'recorded' || each.atNs < atNs);
      const list = [...kept, ...fork.faultSchedule].sort((a, b) => a.atNs - b.atNs);
      const digest = runScenario({ ...request, faultSchedule: list }).info.digest;
      expect(forkRun(request, recorded, fork).info.digest).toBe(digest);
    }
  });

  it('counts the end of the fault phase from the end of the boot', () => {
    const waiting = { ...request, knobs: {}, durationMs: 300, faultSchedule: [] };
    const { bootMs = 0 } = runScenario(waiting).info;
    const forkAt = (ms: number) => () =>
      forkRun(waiting, [], { atNs: (bootMs + ms) * nsPerMs, rest: 'nothing', faultSchedule: [] });
    expect(forkAt(300)).not.toThrow();
    expect(forkAt(301)).toThrow(ForkError);
  });

  it('rejects faults before its time, a nemesis that did not produce the schedule, and a time after the end', () => {
    const early = { ...change, atNs: atNs - 1 };
    const fork = { atNs, rest: 'recorded', faultSchedule: [early] } as const;
    expect(() => forkRun(request, recorded, fork)).toThrow(ForkError);
    expect(() => forkRun(request, recorded, fork)).toThrow('cannot add a fault before its own time');
    const others = recorded.slice(1);
    const live = { atNs: 2900 * nsPerMs, rest: 'nemesis', faultSchedule: [] } as const;
    expect(recorded[0]?.atNs).toBeLessThan(live.atNs);
    expect(() => forkRun(request, others, live)).toThrow('the nemesis cannot continue');
    const late = { atNs: 3001 * nsPerMs, rest: 'nothing', faultSchedule: [] } as const;
    expect(() => forkRun(request, recorded, late)).toThrow(
      'expected a time after 0 and no later than the end of the fault phase at 3 s',
    );
  });
});
