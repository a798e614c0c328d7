import { expect, it } from 'vitest';
import { runScenario } from '../../../../sim/run/run.ts';
import { etcd } from '../../../../sim/services/etcd/service.ts';
import { expectExactReplay, scenarioWith } from './fault_scenario.ts';

const machines = { etcd: etcd({ snapshotCount: 20, triggeredFaults: 'failpoints' }) };
const scenario = scenarioWith(function* () {}, { machines, durationMs: 7000, clients: 1 });

it(
  "`triggeredFaults: 'failpoints'` arms failpoints at the start, and stalls the leader",
  { tags: 'slow' },
  () => {
    const runs = Array.from({ length: 12 }, (_, at) => runScenario({ scenario, seed: String(at + 1) }));
    const faults = runs.map(({ info }) => info.faultSchedule.filter(({ inRecovery }) => inRecovery !== true));
    expect(runs.flatMap(({ info }) => info.verdict.violations)).toEqual([]);
    expect(new Set(faults.flat().map(({ kind }) => kind))).toEqual(
      new Set(['failpoint', 'restart', 'diskStall', 'diskRelease']),
    );
    for (const own of faults) {
      const armed = own.filter(({ kind }) => kind === 'failpoint');
      expect(new Set(armed.map(({ atNs }) => atNs)).size).toBeLessThanOrEqual(1);
    }
    // The stall outlasts an election timeout.
    const stalled = runs.filter((_, at) => faults[at]?.some(({ kind }) => kind === 'diskRelease'));
    expect(stalled.map(({ info }) => info.summary.elections > 1)).toEqual(stalled.map(() => true));
    const fired = runs.filter(({ info }) =>
      info.summary.firedFailpoints?.includes('raftBeforeWALSaveSnapshot'),
    );
    expect(fired).not.toEqual([]);
    for (const run of fired.slice(0, 1)) expectExactReplay(scenario, run);
  },
);
