/** The runs that confirm their recovery briefly, and the verdicts that must not depend on that. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../../../core/limits.ts';
import { callback, type Machine, replay, run, type Scenario } from '../../../../sim/api/library.ts';
import { planCount } from '../../../../sim/faults/strategies/seed_plan.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { recordedRequest } from '../../../../sim/load/recorded_run.ts';
import { triesBriefRecovery } from '../../../../sim/run/phases/brief_recovery.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { forkRun } from '../../../../sim/search/fork.ts';
import { runSeed } from '../../../../sim/search/seed_run.ts';
import { FailureStore } from '../../../../sim/testing/stored_failures.ts';
import { project } from '../../runtimes/node/project.ts';

const [fullSeed, briefSeed] = ['1', '3'];

const ticker = callback(({ log, after }: Machine) => {
  const tick = (): void => {
    log('tick');
    after(500, tick);
  };
  tick();
  return {};
});
const base: Scenario = { machines: { ticker }, nemesis: { faults: ['kill'] }, durationMs: 3000 };
const scenarioWith = (fields: Scenario = {}) => completeScenario({ ...base, ...fields }, 'ticker.ts');

/** Whether the program has logged more than 4 s after the healing, which takes the full recovery. */
const isLate: NonNullable<Scenario['check']> = ({ logs, healedNs }) =>
  (logs('tick').at(-1)?.atMs ?? 0) > healedNs / nsPerMs + 4000;

/** Returns the run of a seed, with the whole seconds for which it has gone on after its fault phase. */
function runOf(seed: string, fields?: Scenario) {
  const { request, file } = runSeed({ scenario: scenarioWith(fields), seed });
  const { summary, measurement, faultSchedule } = file.info;
  expect(faultSchedule).not.toEqual([]);
  const seconds = Math.round((summary.virtualNs - (measurement?.faultsEndNs ?? 0)) / 1e9);
  return { request, info: file.info, seconds };
}

describe('a brief recovery', { tags: 'slow' }, () => {
  it('is for single faults and two seeds in three, and leaves every plan some full ones', () => {
    const scenario = scenarioWith();
    const seeds = Array.from({ length: 3 * planCount }, (_, at) => at + 1);
    const full = seeds.filter((seed) => !triesBriefRecovery({ scenario, seed: String(seed) }));
    expect(full).toEqual([1, 4, 6, 9, 14, 17]);
    expect(new Set(full.map((seed) => seed % planCount)).size).toBe(planCount);
    expect([fullSeed, briefSeed, '1f1'].map((seed) => runOf(seed).seconds)).toEqual([5, 2, 2]);
  });

  it.each<[string, Scenario, number]>([
    ["the scenario's `recoveryMs`", { recoveryMs: 5000 }, 5],
    ["a service's `recoveryMs`", { machines: { ticker: { ...ticker, recoveryMs: 7000 } } }, 7],
    ['a fault script', { nemesis: (nemesis) => nemesis.bounce('ticker', 100) }, 5],
    ['`metrics`', { metrics: ({ logs }) => ({ ticks: logs('tick').length }) }, 5],
  ])('gives way to %s', (_, fields, seconds) => {
    expect(runOf(briefSeed, fields).seconds).toBe(seconds);
  });

  it.each([briefSeed, '1f1'])('does not fail seed %s of a program that needs the full one', (seed) => {
    const { request, info, seconds } = runOf(seed, { check: isLate });
    expect(runScenario({ ...request, hasBriefRecovery: true }).info.verdict.passed).toBe(false);
    expect([info.verdict.passed, seconds]).toEqual([true, 5]);
  });

  it('is never that of a failure, whose request repeats it', () => {
    const { request, info, seconds } = runOf(briefSeed, { check: () => false });
    expect([info.verdict.passed, info.options.hasBriefRecovery, seconds]).toEqual([false, undefined, 5]);
    expect(runScenario(request).info.digest).toBe(info.digest);
  });

  it('is kept by a replay, but not by a fork', () => {
    const { request, info } = runOf(briefSeed);
    const recorded = { scenario: request.scenario, ...recordedRequest(info) };
    expect(info.options.hasBriefRecovery).toBe(true);
    expect(runScenario(recorded).info.digest).toBe(info.digest);
    const fork = { atNs: 2000 * nsPerMs, rest: 'recorded', faultSchedule: [] } as const;
    expect(
      forkRun(recorded, recorded.faultSchedule ?? [], fork).info.options.hasBriefRecovery,
    ).toBeUndefined();
  });

  it('does not fail a replay on a program that needs the full one', () => {
    const recorded = run({ ...base, name: 'ticker' }, { seed: Number(briefSeed) });
    expect(replay(recorded).differences).toEqual([]);
    expect(replay(recorded, { ...base, name: 'ticker', check: isLate }).passed).toBe(true);
  });

  it('does not hide the late failure of a stored seed', () => {
    const testPath = join(project({}), 'ticker.test.ts');
    const scenario = scenarioWith({ check: (state) => isLate(state) !== true });
    const seeded = { scenario, seed: briefSeed };
    expect(runSeed(seeded).file.info.verdict.passed).toBe(true);
    new FailureStore(testPath, 'ticks').addUnshrunk(briefSeed, seeded, null);
    const failing = new FailureStore(testPath, 'ticks').replay(seeded);
    expect(failing && runSeed(failing).file.info.verdict.violations).toMatchObject([
      { id: 'scenario/check' },
    ]);
  });
});
