/** The second meaning of an old entry adds a partition only where 0.1.0 did. test/e2e/formats has its fixture. */
import { expect, it } from 'vitest';
import { steadyWrites } from '../../../../scenarios/api.ts';
import { etcd, type Nemesis, type RunState } from '../../../../sim/api/library.ts';
import type { FaultStep } from '../../../../sim/faults/steps.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { replayFailure, type StoredFailure } from '../../../../sim/search/stored/neighbourhood.ts';

const scenario = completeScenario(
  {
    machines: { etcd: etcd({ members: 3 }) },
    clients: 1,
    durationMs: 2000,
    workload: steadyWrites(),
    nemesis: (nemesis: Nemesis) => nemesis.sleep(1),
    check: ({ faults }: RunState) => faults.every(({ family }) => family !== 'partition'),
  },
  import.meta.filename,
);

const pause: FaultStep[] = [{ sleepMs: 200 }, { inject: { kind: 'pause', member: 'n3' } }];
const resume: FaultStep[] = [{ sleepMs: 100 }, { inject: { kind: 'resume', member: 'n3' } }];
const unmarked: StoredFailure = { violation: 'scenario/check', seed: '1', steps: pause };
const marked: StoredFailure = { ...unmarked, mayNeedMajorityCheck: true };

it.each<[string, StoredFailure, boolean]>([
  ['a fault that lasts to the end', marked, true],
  ['no mark', unmarked, false],
  ['a fault that is repaired', { ...marked, steps: [...pause, ...resume] }, false],
  ['another property than the one that the partition violates', { ...marked, violation: 'always/a' }, false],
])('an entry with %s', { tags: 'slow' }, (_, stored, fails) => {
  const { failing, runs } = replayFailure({ scenario, seed: '1' }, stored, {
    isFailure: ({ verdict }) => verdict.violations.length > 0,
    last: 1,
  });
  expect([runs, failing !== undefined]).toEqual([1, fails]);
});
