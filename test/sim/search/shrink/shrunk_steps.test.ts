import { describe, expect, it } from 'vitest';
import { findScenario } from '../../../../scenarios/catalogue.ts';
import { etcd, httpStub, type Scenario } from '../../../../sim/api/library.ts';
import type { ScheduledFault } from '../../../../sim/faults/schedule.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { caseOf } from '../../../../sim/search/replays.ts';
import { describeShrunkRun, workloadCalls } from '../../../../sim/search/shrink/shrunk_steps.ts';
import { builtInFaults } from '../../../../sim/services/etcd/faults/index.ts';

const readers = findScenario('slow-readers') as EtcdScenario;

function left(durationMs: number): { readonly lines: readonly string[]; readonly calls: number } {
  const request = { scenario: readers, seed: '1', members: 1, clients: 5, durationMs, faultSchedule: [] };
  const file = runScenario({ ...request, knobs: { earlyStart: 1 } });
  return {
    lines: describeShrunkRun(file, { ...caseOf(file.info), knobs: {} }, builtInFaults),
    calls: workloadCalls(file).length,
  };
}

it('lists calls and watches individually if there are few', () => {
  const { lines } = left(60);
  expect(lines).toContainEqual(expect.stringMatching(/^at 0\.\d{3} s {2}c\d: put /));
  expect(lines).toContainEqual(expect.stringMatching(/^at 0\.\d{3} s {2}c\d: watch key\.\.kez/));
});

it('counts calls per client if there are many', () => {
  const { lines, calls } = left(1500);
  expect(lines.every((line) => line.startsWith('throughout  c'))).toBe(true);
  expect(lines.join()).toMatch(/c\d: (\w+ (once|\d+ times), )*watch (once|\d+ times)/);
  const counts = [...lines.join().matchAll(/(\w+) (once|\d+)/g)].filter(([, what]) => what !== 'watch');
  expect(counts.reduce((sum, [, , count]) => sum + (count === 'once' ? 1 : Number(count)), 0)).toBe(calls);
});

describe('the healing of all faults', () => {
  const pause: ScheduledFault = { atNs: 1e8, kind: 'pause', member: 1 };
  const resume: ScheduledFault = { atNs: 2e8, kind: 'resume', member: 1 };
  const failsAtEnd = { machines: { api: httpStub() }, durationMs: 1000, check: () => false };

  function healingSteps(given: Scenario, faultSchedule: ScheduledFault[]): string[] {
    const file = runScenario({ scenario: completeScenario(given, 'a.ts'), seed: '1', faultSchedule });
    expect(file.info.verdict.violations).toHaveLength(1);
    return describeShrunkRun(file, caseOf(file.info), builtInFaults).filter((line) =>
      line.includes('healed'),
    );
  }

  it('is a step if a fault was still active, and the violation came later', () => {
    expect(healingSteps(failsAtEnd, [pause])).toEqual(['at 1.000 s  all faults are healed']);
  });

  it('is left out if the schedule has ended its faults', () => {
    expect(healingSteps(failsAtEnd, [pause, resume])).toEqual([]);
  });

  it('is left out if the violation came earlier', () => {
    const failsAtOnce = { ...failsAtEnd, check: () => true, always: { never: () => false } };
    expect(healingSteps(failsAtOnce, [pause])).toEqual([]);
  });

  it("is not confused with etcd's check of a partitioned quorum", { tags: 'slow' }, () => {
    const cluster = { ...failsAtEnd, machines: { etcd: etcd({ members: 3 }) } };
    expect(healingSteps(cluster, [pause, resume])).toEqual([]);
    expect(healingSteps(cluster, [pause])).toHaveLength(1);
  });
});
