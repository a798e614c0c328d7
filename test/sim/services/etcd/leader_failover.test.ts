import { expect, it } from 'vitest';
import { findScenario } from '../../../../scenarios/catalogue.ts';
import { isAnnotation } from '../../../../sim/faults/schedule.ts';
import { runScenario } from '../../../../sim/run/run.ts';

it.for(['1', '7'])(
  'seed %s of `npm start` has only the faults and elections that it describes',
  { tags: 'slow' },
  (seed) => {
    const { info } = runScenario({ scenario: findScenario('leader-failover') ?? expect.unreachable(), seed });
    const faults = info.faultSchedule.filter((each) => !isAnnotation(each));
    // A partition is recorded once for each direction.
    expect(faults.map(({ kind }) => kind)).toEqual(['partition', 'partition', 'heal', 'crash', 'restart']);
    expect(info.summary.elections).toBe(3);
    expect(info.sometimes.map(({ reached }) => reached)).toEqual([true, true]);
    expect(info.verdict.violations).toEqual([]);
  },
);
