import { describe, expect, it } from 'vitest';
import { runScenario } from '../../sim/run/run.ts';
import { pack } from '../../viz/live/run_link.ts';
import { registerLoads } from '../../viz/live/story_file.ts';
import { known, savedRun } from './live_story.ts';

describe('every scenario whose clients a file of its own can speak for', () => {
  it.each(Object.keys(registerLoads))('%s', (name) => {
    const saved = savedRun(name, '2', 6000);
    if (saved === null) return;
    expect(saved.again.faultSchedule).toEqual(saved.original.faultSchedule);
    expect(saved.again.digest).toBe(saved.original.digest);
  });
});

describe('a link', () => {
  it('holds what 50 faults of a scenario\u2019s script are', async () => {
    const { info } = runScenario({ scenario: known('uneven-links'), seed: '1', durationMs: 12_000 });
    const faultSchedule = info.faultSchedule.slice(0, 50);
    expect(faultSchedule.length).toBe(50);
    // The longest of the catalogue: every link has settings of its own.
    expect((await pack({ faultSchedule })).length).toBeLessThan(1300);
  });
});
