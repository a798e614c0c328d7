/** Each goroutine belongs to a test, which gets its work and its panic. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loader } from '../../../../cli/shared/run_selection.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { recordedRequest } from '../../../../sim/load/recorded_run.ts';
import { noteLines } from '../../../../sim/report/verdict.ts';
import { baselineOf, runScenario } from '../../../../sim/run/run.ts';
import type { CompleteScenario } from '../../../../sim/run/scenario/scenario.ts';
import type { RunInfo } from '../../../../sim/trace/run_info.ts';
import { factsOf, notesOf, sumNotes } from '../../../../sim/trace/summary/notes.ts';
import { tests } from '../../../../sim/workloads/tests/workload.ts';
import { hasGo, suitesFolder } from './support.ts';

const load = (name: string, pattern: string) => loader.load(`${join(suitesFolder, name)} -- -run ${pattern}`);
const infoOf = (scenario: CompleteScenario, seed: number) => runScenario({ scenario, seed: `${seed}` }).info;

function namesWith(status: 'passed' | 'failed', { activity }: RunInfo): string[] {
  const all = activity?.tests?.flatMap((file) => file.tests) ?? [];
  return all.flatMap((test) => (test[status] > 0 ? test.name : [])).sort();
}

describe.runIf(hasGo)('a goroutine that ends the process', () => {
  it.for([
    ['TestGrandchild', ['TestGrandchild'], 'panic: broken'],
    ['TestTimer', ['TestTimer'], 'panic: broken'],
    ['TestExit', ['TestExit'], 'exit status 1'],
    ['TestSubtest', ['TestSubtest', 'TestSubtest/bad'], 'panic: broken'],
    ['TestLeak', ['TestLeak'], 'panic: broken'],
  ] as const)('fails only %s, which has started it', ([test, failed, text]) => {
    const info = infoOf(load('owners', `Bystander|${test}`), 1);
    expect(namesWith('failed', info)).toEqual(failed);
    expect(info.verdict.violations).toMatchObject([{ cause: { test: failed.at(-1) }, fields: { text } }]);
    expect(namesWith('passed', info)).toEqual(expect.arrayContaining(['TestBystander1', 'TestBystander2']));
  });

  it('fails the test that has sent a shared worker its job, and not the one that has started it', () => {
    const info = infoOf(load('owners', 'Shared'), 1);
    expect(namesWith('failed', info)).toEqual(['TestSharedBreaks']);
    expect(namesWith('passed', info)).toEqual(['TestSharedStarts']);
  });

  it('does not erase the error of another test', () => {
    const info = infoOf(load('owners', 'Crowds|Complains'), 1);
    expect(namesWith('failed', info)).toEqual(['TestComplains', 'TestCrowds']);
  });
});

describe.runIf(hasGo)('an expensive test', () => {
  const topLevelIn = (info: RunInfo): string =>
    namesWith('passed', info)
      .flatMap((name) => /^Test(\w+)$/.exec(name)?.[1] ?? [])
      .join(' ');

  it('runs in fewer seeds, which the result counts', () => {
    const scenario = load('uneven', 'Computes|Cheap|Worker');
    const infos = [1, 8, 9, 14].map((seed) => infoOf(scenario, seed));
    // Only the test with a goroutine needs every level of stalls.
    const all = 'Cheap Computes Worker';
    expect(infos.map(topLevelIn)).toEqual([all, 'Cheap Worker', 'Cheap', all]);
    expect(infos[2]?.warnings).toMatchObject([
      { kind: 'leftOut', fields: { names: expect.arrayContaining(['TestComputes', 'TestWorker']) } },
    ]);
    const notes = sumNotes(infos.map((info) => notesOf(factsOf(info))));
    expect(notes.tests?.seeds).toEqual({
      './uneven: TestCheap': 4,
      './uneven: TestWorker': 3,
      './uneven: TestComputes': 2,
    });
    expect(noteLines(notes)).toContain('  ran in 2 seeds: ./uneven: TestComputes');
  });

  it('is left out of a replay too, whatever has run before', () => {
    const scenario = load('uneven', 'Computes|Cheap');
    infoOf(scenario, 3);
    const info = infoOf(scenario, 2);
    const replay = runScenario({ ...recordedRequest(info), scenario: load('uneven', 'Computes|Cheap') });
    expect([topLevelIn(replay.info), replay.info.digest]).toEqual(['Cheap', info.digest]);
  });

  it.for([
    ['a later test needs it', 'Worker|Depends', 'Depends Worker'],
    ['no cheaper test runs', 'Computes|Worker|Skips', 'Computes Worker'],
  ] as const)('runs in every seed if %s', ([, pattern, expected]) => {
    const info = infoOf(load('uneven', pattern), 9);
    expect([info.verdict.passed, topLevelIn(info)]).toEqual([true, expected]);
  });

  it('runs in every seed if it fails in seed 1', () => {
    expect(namesWith('failed', infoOf(load('uneven', 'Cheap|Fails'), 9))).toEqual(['TestFails']);
  });

  it('is the one that keeps a shared worker busy, and not the one that has started it', () => {
    expect(topLevelIn(infoOf(load('uneven', 'Pool'), 9))).toBe('PoolStarts');
  });

  it('runs in every seed of tests(), whose stored failures need it', () => {
    const workload = tests(join(suitesFolder, 'uneven'), { goArgs: ['-run=Computes|Cheap'] });
    expect(topLevelIn(infoOf(completeScenario({ workload }, 'suite.ts'), 2))).toBe('Cheap Computes');
  });

  it('is not one that only logs', () => {
    const options = { goArgs: ['-run=Logs'], env: { VERBOSE: '1' } };
    const scenario = completeScenario({ workload: tests(join(suitesFolder, 'uneven'), options) }, 'suite.ts');
    const work = baselineOf({ scenario, seed: '1' })?.testWork.find(({ name }) => name === 'TestLogs');
    expect(infoOf(scenario, 1).verdict.passed).toBe(true);
    expect(work?.cpuMs).toBeLessThan(1);
  });
});
