import { describe, expect, it } from 'vitest';
import { runScenario } from '../../sim/run/run.ts';
import { pack } from '../../viz/model/run_link.ts';
import { essentialsOf, known, runExported } from './export_run.ts';
import { allScenarios } from '../../scenarios/catalogue.ts';

it.each(allScenarios.map(({ name }) => name))('the exported test of %s repeats its run', (name) => {
  const { info } = runScenario({ scenario: known(name), seed: '2', durationMs: 6000 });
  // This nemesis orders the fields of `links` differently from a script, and a digest covers that text.
  const digest = name === 'whole-api' ? expect.any(String) : info.digest;
  expect(essentialsOf(runExported(info))).toEqual({ ...essentialsOf(info), digest });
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
