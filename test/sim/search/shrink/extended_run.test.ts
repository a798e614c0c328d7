/** A long outage also makes its run longer. A failure that needs only that time needs no fault. */
import { describe, expect, it } from 'vitest';
import { callback, type Scenario, unique } from '../../../../sim/api/library.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import type { RunRequest } from '../../../../sim/run/run.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import { explain } from '../../explain/support.ts';

/** The program issues a ticket twice, long after the scenario's own duration. */
function requestOf(needsKill: boolean): RunRequest {
  const app = callback(
    ({ disk, after, log }) => {
      const isBroken = !needsKill || disk.readText('started') !== null;
      disk.write('started', 'yes');
      log('issued', { ticket: disk.readText('first') ?? 'first' });
      disk.write('first', 'second');
      if (isBroken) after(20_000, () => log('issued', { ticket: 'first' }));
      return {};
    },
    { count: 1 },
  );
  const scenario = completeScenario(
    {
      machines: { app },
      durationMs: 1000,
      recoveryMs: 0,
      check: ({ logs }) => unique(logs('issued'), 'ticket'),
    } satisfies Scenario,
    'app.ts',
  );
  const faultSchedule = [
    { atNs: 100e6, kind: 'kill', member: 1 },
    { atNs: 100e6, kind: 'extendFaults', forNs: 30e9, pace: 'slow' },
    { atNs: 200e6, kind: 'restart', member: 1 },
  ] as const;
  return { scenario, seed: '1', faultSchedule };
}

describe.each([false, true])('if the failure needs the kill: %s', (needsKill) => {
  it('the first attempts decide whether the kill stays', () => {
    const { faultSchedule } = shrink(requestOf(needsKill), { attempts: 4 }).after;
    expect(faultSchedule.some(({ kind }) => kind === 'kill')).toBe(needsKill);
  });

  it('the control run is as long as the failing run', () => {
    const { withoutFaults } = explain(requestOf(needsKill)).explanation;
    expect(withoutFaults).toBe(needsKill ? undefined : 'fails');
  });
});
