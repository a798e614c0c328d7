import { expect, it } from 'vitest';
import { faultFamilies } from '../../../sim/faults/families.ts';
import { untriedLines } from '../../../sim/report/pass_summary.ts';
import type { SwarmResult } from '../../../sim/search/swarm.ts';
import type { FaultTries } from '../../../sim/trace/activity.ts';

const runWith = (tries: readonly FaultTries[], expectsFaults = true) =>
  ({ activity: { machines: ['app', 'db'], tries, expectsFaults } }) as unknown as SwarmResult;

const everywhereBut = (...missing: string[]): FaultTries[] =>
  faultFamilies.filter((family) => !missing.includes(family)).map((family) => [family, null, 1]);

it('names each family that no run has landed on a machine', () => {
  const results = [
    runWith([...everywhereBut('dns', 'stop', 'diskError', 'kill'), ['kill', 'app', 2]]),
    runWith([
      ['kill', 'db', 1],
      ['diskError', 'app', 1],
    ]),
  ];
  expect(untriedLines(results)).toEqual(['not tried  stop, dns on any machine; diskError on db']);
});

it('says nothing if every machine got every family, or if the test has no faults', () => {
  expect(untriedLines([runWith(everywhereBut('preemption', 'service'))])).toEqual([]);
  expect(untriedLines([runWith([], false)])).toEqual([]);
});
