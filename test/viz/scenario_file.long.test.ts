import { describe, expect, it } from 'vitest';
import { runScenario } from '../../sim/run/run.ts';
import { pack } from '../../viz/model/run_link.ts';
import { registerLoads } from '../../viz/live/scenario_file.ts';
import { known, savedRun } from './scenario_file.ts';

/** The scenarios whose run has a fault that the exporter cannot write as a nemesis call. */
const unexportable = ['bit-rot', 'rolling-upgrade'];

describe('every exportable scenario round-trips through a saved test', () => {
  it.each(Object.keys(registerLoads).filter((name) => !unexportable.includes(name)))('%s', (name) => {
    const saved = savedRun(name, '2', 6000) ?? expect.unreachable(`${name} cannot be exported`);
    expect(saved.again.faultSchedule).toEqual(saved.original.faultSchedule);
    expect(saved.again.digest).toBe(saved.original.digest);
  });

  it.each(unexportable)('except %s', (name) => {
    expect(savedRun(name, '2', 6000)).toBeNull();
  });
});

describe('a link', () => {
  it('fits 50 faults from a scenario\u2019s nemesis', async () => {
    const { info } = runScenario({ scenario: known('uneven-links'), seed: '1', durationMs: 12_000 });
    const faultSchedule = info.faultSchedule.slice(0, 50);
    expect(faultSchedule.length).toBe(50);
    // This scenario's fault schedule has the longest URL encoding of all built-in scenarios, because every
    // network link has its own settings.
    expect((await pack({ faultSchedule })).length).toBeLessThan(1300);
  });
});
