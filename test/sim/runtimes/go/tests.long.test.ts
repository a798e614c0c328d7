/** `tests()` on the Go packages in testdata/suites. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert, describe, expect, it } from 'vitest';
import { loader, prepareRuns } from '../../../../cli/shared/run_selection.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { recordedRequest } from '../../../../sim/load/recorded_run.ts';
import { explained } from '../../../../sim/report/explained_run.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { findObstacle } from '../../../../sim/search/step_obstacles.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import { tests } from '../../../../sim/workloads/tests/workload.ts';
import type { RunInfo } from '../../../../sim/trace/run_info.ts';
import { folderWith, hasGo, suitesFolder, undecidedChecks } from './support.ts';

function suite(name: string, goArgs: string[] = [], fields: Scenario = {}) {
  return completeScenario({ workload: tests(join(suitesFolder, name), { goArgs }), ...fields }, 'suite.ts');
}

const infoOf = (...args: Parameters<typeof suite>) =>
  runScenario({ scenario: suite(...args), seed: '1' }).info;

/** Returns the line of a file that ends with this comment. */
function lineOf(file: string, comment: string) {
  const lines = readFileSync(join(suitesFolder, file), 'utf8').split('\n');
  return {
    file: `example.com/suites/${file}`,
    line: lines.findIndex((each) => each.endsWith(`// ${comment}`)) + 1,
  };
}

function passedIn({ activity }: RunInfo): string[] {
  const all = activity?.tests?.flatMap((file) => file.tests) ?? [];
  return all.flatMap(({ name, passed }) => (passed > 0 ? name : [])).sort();
}

const seeds = Array.from({ length: 50 }, (_, index) => String(index + 1));

describe.runIf(hasGo).each([
  { name: 'counter', stall: lineOf('counter/counter.go', 'second step'), stallMs: 1 },
  { name: 'flight', stall: lineOf('flight/flight_test.go', 'arrival'), stallMs: 30 },
])('the flaky test of $name', ({ name, stall, stallMs }) => {
  const failure = {
    id: 'tests/pass',
    cause: { file: `./${name}`, test: 'TestFlaky' },
    location: lineOf(`${name}/${name}_test.go`, 'flaky'),
  };
  const failuresOf = (test: string): RunInfo[] => {
    const scenario = suite(name, ['-run', test]);
    return seeds.map((seed) => runScenario({ scenario, seed }).info).filter(({ verdict }) => !verdict.passed);
  };

  it('fails in some seeds without faults, and replays exactly', () => {
    const failures = failuresOf('TestFlaky');
    expect(failures.length).toBeGreaterThan(0);
    expect(failures.length).toBeLessThan(seeds.length);
    const info = failures[0] as RunInfo;
    expect(info.verdict.violations).toMatchObject([failure]);
    const replay = runScenario({ ...recordedRequest(info), scenario: suite(name, ['-run', 'TestFlaky']) });
    expect(replay.info.digest).toBe(info.digest);
  });

  it('passes in all seeds once it is fixed', () => {
    expect(failuresOf('TestFixed')).toEqual([]);
  });

  it('fails from a stall at one line, which its fixed twin survives', () => {
    const script: Scenario = {
      *nemesis(nemesis) {
        nemesis.preempt('c1', { lines: [`${stall.file}:${stall.line}`], stallMs });
        yield* nemesis.sleep(1);
      },
    };
    expect(infoOf(name, ['-run=Flaky'], script).verdict.violations).toMatchObject([failure]);
    const fixed = infoOf(name, ['-run=Fixed'], script);
    expect([fixed.verdict.violations, passedIn(fixed)]).toEqual([[], ['TestFixed']]);
  });
});

describe.runIf(hasGo)('the preemption of tests', () => {
  const everywhere: Scenario = {
    *nemesis(nemesis) {
      nemesis.preempt('c1', { oneIn: 1, stallMs: 1, forMs: 600_000 });
      yield* nemesis.sleep(1);
    },
  };

  it('shrinks to the line that matters, which the explanation names', () => {
    const request = { scenario: suite('counter', ['-run=Flaky'], everywhere), seed: '1' };
    const { after, file } = shrink(request, { attempts: 100 });
    const stall = lineOf('counter/counter.go', 'second step');
    expect(after.faultSchedule).toMatchObject([{ lines: [`${stall.file}:${stall.line}`] }]);
    const { explanation } = explained({ ...request, ...recordedRequest(file.info) }, file).info;
    expect(JSON.stringify(explanation)).toContain('go/stall');
    const [fault] = after.faultSchedule;
    assert(fault?.kind === 'preempt' && fault.afterNs !== undefined);
    expect(JSON.stringify(explanation)).toContain(`:${fault.atNs + fault.afterNs + fault.forNs}`);
  });

  it('becomes rarer in a hot loop, and starts over in each test', () => {
    const { testStalls } = runScenario({
      scenario: suite('counter', ['-run=HotLoop', '-count=4']),
      seed: '2',
    }).info;
    // The sum of 1 / (n + 1) up to 10,000 is 8.8.
    const inLoop = (testStalls?.list ?? []).filter(({ line }) => line.includes('counter.go'));
    expect(inLoop.length).toBeGreaterThan(20);
    expect(inLoop.length).toBeLessThan(55);
    expect(Math.max(...inLoop.map(({ visit }) => visit))).toBeGreaterThan(1000);
    expect(inLoop.some(({ test, visit }) => test === 'TestHotLoop#4' && visit < 100)).toBe(true);
  });

  it('starts with none at seed 1', () => {
    expect(infoOf('counter', ['-run=HotLoop']).testStalls).toBeUndefined();
  });

  it.each([
    {
      name: 'counter',
      test: 'TestFlaky',
      line: lineOf('counter/counter.go', 'second step'),
      stallNs: 50_000,
    },
    { name: 'usual', test: 'TestLateFlake', line: lineOf('usual/usual_test.go', 'late'), stallNs: 5_000_000 },
  ])('of $test shrinks to one stall, of its least length', ({ name, test, line, stallNs }) => {
    const scenario = suite(name, ['-run', `^${test}$`]);
    const fails = (seed: string): boolean => !runScenario({ scenario, seed }).info.verdict.passed;
    // These have the longest stalls.
    const seed = seeds.map((each) => String(8 * Number(each))).find(fails) ?? '';
    const { file, after } = shrink({ scenario, seed }, { attempts: 100 });
    // A test can store it.
    const steps = after.faultSchedule.map((fault) => ({
      inject: { ...fault, member: 'c1' },
    }));
    expect(findObstacle({ scenario, seed }, { steps } as never)).toBeUndefined();
    expect(file.info.testStalls?.list).toMatchObject([{ test, line: `${line.file}:${line.line}`, stallNs }]);
  });

  it('outlasts the fault phase', () => {
    const info = infoOf('counter', ['-run=Late'], { ...everywhere, durationMs: 1000 });
    expect(info.verdict.violations).toMatchObject([{ cause: { test: 'TestLate' } }]);
  });

  it('also finds a race under the default nemesis', () => {
    const scenario = suite('counter', ['-run=Flaky'], { nemesis: {} });
    const violationsOf = (seed: string) => runScenario({ scenario, seed }).info.verdict.violations;
    expect(seeds.some((seed) => violationsOf(seed)[0]?.id === 'tests/pass')).toBe(true);
  });

  it('can be turned off', () => {
    const info = infoOf('counter', ['-run=Flaky'], { nemesis: { faults: [], strategies: ['!preemption'] } });
    expect([passedIn(info), info.stalledLines]).toEqual([['TestFlaky'], undefined]);
  });
});

describe.runIf(hasGo)("a package's tests", () => {
  it('can use the usual features of go test', () => {
    const info = infoOf('usual');
    expect([info.verdict.violations, undecidedChecks(info)]).toEqual([[], []]);
    expect(passedIn(info)).toEqual([
      'Example',
      'FuzzSeeds',
      'FuzzSeeds/seed#0',
      'TestFiles',
      'TestHTTP',
      'TestLateFlake',
      'TestOutput',
      'TestParallel',
      'TestParallel/receives',
      'TestParallel/sends',
      'TestSynctest',
    ]);
    expect(info.activity?.tests?.[0]?.tests.filter(({ skipped }) => skipped === 1)).toHaveLength(1);
  });

  it.each([
    ['TestError', 'TestError/bad', 'wrong', []],
    ['TestTestify', 'TestTestify', 'Not equal', []],
    ['TestPanic', 'TestPanic/bad', 'panic: broken', []],
    ['TestRecovered', 'TestRecovered/bad', 'caught broken', []],
    ['TestGoroutine', 'TestGoroutine', 'panic: broken', []],
    ['TestDeadlock', 'TestDeadlock', 'timed out after 10m', []],
    ['TestHang', 'TestHang', 'timed out after 30m', ['-timeout=30m']],
    ['TestHang', 'TestHang', 'timed out after 3s', ['-timeout=3s']],
  ])('%s fails as %s with "%s", at its line', (run, test, text, flags) => {
    expect(infoOf('failing', ['-run', run, ...flags]).verdict.violations[0]).toMatchObject({
      id: 'tests/pass',
      cause: { test },
      fields: { text: expect.stringContaining(text) as unknown },
      location: lineOf('failing/failing_test.go', run),
    });
  });

  it.each([
    ['TestExit', ['-run=Exit'], 'giving up'],
    ['', ['-run=Passes', '-args', '-fail-after'], 'a leak'],
  ])('fail if "%s" exits', (test, flags, text) => {
    const { violations } = infoOf('failing', flags).verdict;
    expect(violations[0]).toMatchObject({ id: 'tests/pass', cause: { test } });
    expect(JSON.stringify(violations[0]?.details)).toContain(text);
  });

  it('name a call that is not simulated when they fail', () => {
    const { violations } = infoOf('failing', ['-run=Passes|Pipe']).verdict;
    expect(violations).toMatchObject([{ cause: { test: 'TestPipe' } }]);
    expect(violations[0]?.details.at(-1)?.message).toContain('pipes');
  });

  it('all get a result, whatever an earlier one does to the process', () => {
    const info = infoOf('failing', ['-skip=Testify'], { eventsMax: 3000 });
    const results = (info.activity?.tests?.[0]?.tests ?? []).filter(({ name }) => /^\w+$/.test(name));
    const namesWith = (status: 'passed' | 'failed' | 'unfinished'): string =>
      results.flatMap((each) => (each[status] === 1 ? each.name.slice('Test'.length) : [])).join(' ');
    expect((['passed', 'failed', 'unfinished'] as const).map(namesWith)).toEqual([
      'Passes Waits',
      'Error Panic Recovered Goroutine Goexit Exit Deadlock Hang Pipe',
      'Endless',
    ]);
    expect(info.verdict.violations).toHaveLength(9);
    expect(info.warnings).toMatchObject([{ fields: { test: { fields: { name: 'TestEndless' } } } }]);
  });

  it('are inconclusive if one uses up its budget, but not if all of them together do', () => {
    expect(undecidedChecks(infoOf('failing', ['-run=Passes|Endless'], { eventsMax: 3000 }))).toEqual([
      'tests/usable',
    ]);
    expect(infoOf('failing', ['-run=Passes', '-count=1000'], { eventsMax: 3000 }).verdict.passed).toBe(true);
  });

  it('see what they see on Linux', () => {
    expect(spawnSync('go', ['test', './linux/...'], { cwd: suitesFolder }).status).toBe(0);
    const info = infoOf('linux');
    expect([info.verdict.violations, passedIn(info).length]).toEqual([[], 6]);
    const recorded = runScenario({ scenario: suite('linux'), seed: '1', capture: 'sources' });
    expect(recorded.info.digest).toBe(info.digest);
  });

  it('are inconclusive if none runs', () => {
    expect(undecidedChecks(infoOf('failing', ['-run=Nothing']))).toContain('tests/usable');
  });

  it('are selected by build tags', () => {
    expect(() => prepareRuns([suite('tagged')], undefined)).toThrow(/exclude every test file.*-tags=/);
    expect(passedIn(infoOf('tagged', ['-tags', 'integration']))).toEqual(['TestTagged']);
    const workload = tests([join(suitesFolder, 'tagged'), join(suitesFolder, 'flight')], {
      goArgs: ['-skip=Flaky'],
    });
    const both = infoOf('flight', [], { workload });
    expect([both.verdict.violations, passedIn(both)]).toEqual([[], ['TestFixed']]);
  });

  it('are built again after an edit, which changes the fingerprint', () => {
    const source = (body: string) => `package a_test\nimport "testing"\nfunc TestA(t *testing.T) { ${body} }`;
    const folder = folderWith({ 'go.mod': 'module example.com/a\ngo 1.27\n', 'a_test.go': source('') });
    const scenario = loader.loadObject({ workload: tests(folder) }, join(folder, 'suite.ts'));
    const runWith = (body: string): RunInfo => {
      writeFileSync(join(folder, 'a_test.go'), source(body));
      return runScenario({ scenario, seed: '1' }).info;
    };
    const [before, after] = [runWith(''), runWith('t.Fail()')];
    expect([before.verdict.passed, after.verdict.passed]).toEqual([true, false]);
    expect(after.fingerprint?.['a_test.go']).not.toBe(before.fingerprint?.['a_test.go']);
    expect(() => runWith('missing()')).toThrow(/a_test\.go:3:\d+: undefined: missing/);
  });
});
