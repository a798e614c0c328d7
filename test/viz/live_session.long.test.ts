import { describe, expect, it } from 'vitest';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import { type ScheduledFault, withoutRecovery } from '../../sim/faults/schedule.ts';
import { forkRun } from '../../sim/search/fork.ts';
import { GrowingTrace } from '../../viz/live/live_run.ts';
import type { LiveState, RunSpec } from '../../viz/model/worker_protocol.ts';
import { LiveSession } from '../../viz/worker/live_session.ts';
import { nearestPassing, requestOf } from '../../viz/worker/requests.ts';
import { columnsOfTrace } from './page_model.ts';

const ms = 1_000_000;
const empty: RunSpec = {
  scenario: 'calm-days',
  seed: '3',
  options: { members: 3, clients: 2, durationMs: 4000 },
  faultSchedule: [],
};

function scenarioNamed(name: string): NonNullable<ReturnType<typeof findScenario>> {
  const scenario = findScenario(name);
  if (scenario === undefined) throw new Error(`no scenario ${name}`);
  return scenario;
}

describe('a live run', () => {
  it('with manual faults produces the same events as a replay of its fault schedule', () => {
    const session = new LiveSession(empty, null);
    const trace = new GrowingTrace();
    const take = (state: LiveState): LiveState => {
      trace.append(state.slice);
      return state;
    };
    take(session.advance(700 * ms));
    expect(take(session.act([{ kind: 'crash', member: 1, mode: 'drop' }])).done).toBe(1);
    take(session.advance(1300.5 * ms));
    take(session.advance(Infinity, 'event'));
    take(session.act([{ kind: 'restart', member: 1 }]));
    const last = take(session.advance(1900 * ms));
    const file = session.finish();
    expect(file.info.faultSchedule.map(({ atNs, kind }) => [atNs >= 700 * ms, kind])).toEqual([
      [true, 'crash'],
      [true, 'restart'],
    ]);
    const durationMs = 1900 - (file.info.bootMs ?? 0);
    expect(file.info.options.durationMs).toBe(durationMs);
    const whole = columnsOfTrace(file.trace);
    const live = trace.columns();
    expect(live.kinds).toEqual(whole.kinds.subarray(0, live.kinds.length));
    expect(live.timesNs).toEqual(whole.timesNs.subarray(0, live.kinds.length));
    expect(live.argumentsFlat).toEqual(whole.argumentsFlat.subarray(0, live.argumentsFlat.length));
    expect(live.textBytes).toEqual(whole.textBytes.subarray(0, live.textBytes.length));
    expect(live.kinds.length).toBe(last.info.summary.traceEvents);
    // Replay the saved file as the CLI does.
    const again = runScenario({
      scenario: scenarioNamed('calm-days'),
      seed: '3',
      members: 3,
      clients: 2,
      durationMs,
      faultSchedule: file.info.faultSchedule,
    });
    expect(again.info.digest).toBe(file.info.digest);
  });

  it('of a scenario runs its nemesis alongside manual faults', () => {
    const spec = { scenario: 'lossy-network', seed: '5', options: { durationMs: 600_000 } };
    const session = new LiveSession(spec, null);
    session.advance(900 * ms);
    session.act([{ kind: 'pause', member: 2 }]);
    session.advance(1200 * ms);
    const { info } = session.finish();
    const kinds = info.faultSchedule.map(({ kind }) => kind);
    expect(kinds).toContain('pause');
    expect(kinds).toContain('links');
    const [scenario, { seed, faultSchedule }] = [scenarioNamed('lossy-network'), info];
    expect(
      runScenario({ scenario, seed, durationMs: 1200 - (info.bootMs ?? 0), faultSchedule }).info.digest,
    ).toBe(info.digest);
  });

  it('skips inapplicable faults and rejects invalid ones', () => {
    const session = new LiveSession(empty, null);
    session.advance(500 * ms);
    expect(session.act([{ kind: 'diskRelease', member: 1 }]).done).toBe(0);
    expect(() => session.act([{ kind: 'pause', member: 7 }])).toThrow(
      /`member` is 7, which is not a machine/,
    );
    expect(session.advance(9000 * ms).over).toBe(true);
  });
});

describe('a fork', () => {
  const spec: RunSpec = { scenario: 'majority-crash', seed: '2', options: { durationMs: 1800 } };
  const original = runScenario(requestOf(spec));
  const recorded = original.info.faultSchedule;
  const added: ScheduledFault = { atNs: 1_300_000_000, kind: 'pause', member: 1 };

  it.each(['recorded', 'nothing', 'nemesis'] as const)(
    'continued with %s has the same digest as the CLI\u2019s fork, and its parent\u2019s past',
    (rest) => {
      const live = new LiveSession(spec, { atNs: added.atNs, rest, recorded });
      const { atNs, ...action } = added;
      live.act([action]);
      live.advance(Number.MAX_SAFE_INTEGER);
      const file = live.finish();
      const expected = forkRun(requestOf(spec), recorded, { atNs, rest, faultSchedule: [added] });
      expect(file.info.digest).toBe(expected.info.digest);
      const past = original.trace.timesNs.subarray(0, original.trace.length).findIndex((at) => at >= atNs);
      expect(past).toBeGreaterThan(100);
      expect(file.trace.digestBefore(past)).toBe(original.trace.digestBefore(past));
      expect(file.info.digest).not.toBe(original.info.digest);
    },
  );

  it('is rejected once the workload has ended', () => {
    const endMs = (original.info.bootMs ?? 0) + 1800;
    expect(() => new LiveSession(spec, { atNs: endMs * ms, rest: 'recorded', recorded })).toThrow(
      `expected a time before the workload ends at ${endMs / 1000} s`,
    );
  });
});

describe('the nearest passing run', () => {
  // The scenario's reader uses only n2, and reads so long after each write that the bug needs a fault.
  const partition = [
    { atNs: 3_200_000_000, kind: 'note', text: 'splitting off n2' },
    { atNs: 3_200_000_000, kind: 'partition', from: [2], to: [1, 3] },
    { atNs: 3_200_000_000, kind: 'partition', from: [1, 3], to: [2] },
  ] as const;

  it('removes the latest fault that is needed for the violation', () => {
    const options = { durationMs: 6000, bugs: ['local-reads'] };
    const requested = { scenario: 'challenge-stale-read', seed: '1', options, faultSchedule: partition };
    const broken = runScenario(requestOf(requested));
    const { faultSchedule } = broken.info;
    const spec = { ...requested, faultSchedule };
    expect(faultSchedule.map(({ kind }) => kind)).toEqual(['note', 'partition', 'partition']);
    expect(broken.info.verdict.passed).toBe(false);
    const brokenNs = Math.min(...broken.info.verdict.violations.map(({ atNs }) => atNs));
    const found = nearestPassing(
      { spec, brokenNs },
      () => undefined,
      () => false,
    );
    expect(found?.without).toBe(1);
    expect(found?.file.info.verdict.passed).toBe(true);
    const kept = faultSchedule.toSpliced(found?.without ?? -1, 1);
    expect(runScenario(requestOf({ ...spec, faultSchedule: kept })).info.digest).toBe(
      found?.file.info.digest,
    );
  });

  it('removes the injected bug if removing one fault does not help or takes too long', () => {
    const options = { durationMs: 6000, bugs: ['local-reads'] };
    const requested = { scenario: 'challenge-stale-read', seed: '1', options, faultSchedule: partition };
    const spec = { ...requested, faultSchedule: runScenario(requestOf(requested)).info.faultSchedule };
    const tried: string[] = [];
    const note = (runs: number, of: number): void => void tried.push(`${runs} of ${of}`);
    // If the violation precedes every fault, removing a fault cannot help, so the search removes the injected
    // bugs instead (-1).
    expect(nearestPassing({ spec, brokenNs: 1 }, note, () => false)?.without).toBe(-1);
    const found = nearestPassing({ spec, brokenNs: Infinity }, note, () => true);
    expect(found?.without).toBe(-1);
    expect(found?.file.info.options.bugs).toEqual([]);
    expect(withoutRecovery(found?.file.info.faultSchedule ?? [])).toEqual(spec.faultSchedule);
    expect(tried).toEqual(['0 of 1', '2 of 3']);
  });
});
