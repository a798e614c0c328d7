/** Assertions inside a Go program. These tests download Antithesis's SDK from the Go module proxy. */
import { readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { loader } from '../../../../cli/shared/run_selection.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { patternOf } from '../../../../sim/run/verdict/known_failures.ts';
import { sdkModule } from '../../../../sim/runtimes/go/antithesis_sdk.ts';
import { go } from '../../../../sim/runtimes/go/go.ts';
import { runGo } from '../../../../sim/runtimes/go/toolchain.ts';
import { runSimTest } from '../../../../sim/testing/running_test.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import { detcdIn } from '../../../cli/run_here.ts';
import { project } from '../node/project.ts';
import { folderWith, hasGo, scenarioOf, simulated } from './support.ts';

const source = readFileSync(new URL('testdata/assertions/main.go', import.meta.url), 'utf8');
const invariantLine = source.split('\n').findIndex((line) => line.endsWith('// the invariant')) + 1;
const library = `package library
import "${sdkModule}/assert"
func Use(isRare bool) {
  assert.Sometimes(isRare, "library condition", nil)
  if isRare { assert.Reachable("library branch", nil) }
}`;
const invariants = ['always', 'odd details', 'numeric', 'boolean', 'unreachable'].map(
  (name) => `assertion/${name}`,
);

/** Writes the program's module. Returns a function that gives the machines of an experiment. */
function createProgram(version = 'v0.7.2-default-no-op', isVendored = false) {
  const folder = folderWith({
    'go.mod': `module example.com/app\ngo 1.27\nrequire ${sdkModule} ${version}
      require example.com/library v1.0.0\nreplace example.com/library => ./library\n`,
    'main.go': source,
    'library/go.mod': 'module example.com/library\ngo 1.27\n',
    'library/library.go': library,
  });
  runGo(['get', '.'], folder);
  if (isVendored) runGo(['mod', 'vendor'], folder);
  return (experiment: string) => ({ app: go(folder, { args: [experiment] }) });
}

describe.runIf(hasGo)('assertions', () => {
  it.each([
    ['v0.4.3-default-no-op', false],
    ['v0.5.0', false],
    ['v0.7.2-default-no-op', false],
    ['v0.7.2-default-no-op', true],
    ['v0.9.0', false],
  ])('of %s (vendored: %s) are properties and goals', (version, isVendored) => {
    const machinesOf = createProgram(version, isVendored);
    const correct = simulated({ machines: machinesOf('correct') }).info;
    expect(correct.verdict.violations).toEqual([]);
    expect(correct.warnings).toBeUndefined();
    for (const id of invariants)
      expect(correct.verdict.checks).toContainEqual(expect.objectContaining({ id, status: 'passed' }));
    expect(correct.sometimes.filter(({ reached }) => !reached)).toEqual([
      { goal: 'library condition', reached: false, isOptional: true },
      { goal: 'library branch', reached: false, isOptional: true },
    ]);

    const { violations, info } = simulated({ machines: machinesOf('wrong') });
    expect(violations.map(({ id }) => id)).toEqual(invariants);
    expect(violations[0]).toMatchObject({
      fields: { machine: 'app', assertion: 'always', details: 'id: "18446744073709551615"' },
      location: { file: 'example.com/app/main.go', line: invariantLine, function: 'check' },
    });
    expect(violations[2]?.fields).toMatchObject({ details: 'left: -1, right: 0' });
    const missed = info.sometimes.filter(({ reached, isOptional }) => !reached && !isOptional);
    expect(missed.map(({ goal }) => goal)).toEqual([
      'sometimes',
      'sometimes numeric',
      'sometimes boolean',
      'reachable',
    ]);

    const [first, again, other] = ['1', '1', '2'].map(
      (seed) => simulated({ machines: machinesOf('random') }, { seed }).state.logs()[0]?.text,
    );
    expect(again).toBe(first);
    expect(other).not.toBe(first);
  });

  it('are no preemption points', () => {
    const machinesOf = createProgram();
    const nemesis: Scenario['nemesis'] = function* (faults) {
      faults.preempt('app', { oneIn: 1, stallMs: 1 });
      yield* faults.sleep(1);
    };
    const silent = simulated({ machines: machinesOf('silent'), nemesis }).info;
    expect(silent.sometimes).toContainEqual({ goal: 'reachable', reached: true });
    expect(silent.stalledLines).toBeUndefined();
    // The same fault does stall the program's own system call.
    expect(simulated({ machines: machinesOf('correct'), nemesis }).info.stalledLines).toHaveLength(1);
  });

  it('can be known failures, one by one', () => {
    const machines = createProgram()('wrong');
    const known = simulated({ machines }).violations.slice(0, -1);
    const knownFailures = known.map((each) => ({ id: each.id, ...patternOf(each), reason: 'reported' }));
    expect(simulated({ machines, knownFailures }).violations).toMatchObject([
      { id: 'assertion/unreachable' },
    ]);
  });

  it('outlast a power loss, and shrink to the faults that they need', () => {
    const scenario = scenarioOf({
      machines: createProgram()('correct'),
      *nemesis(nemesis) {
        yield* nemesis.sleep(1000);
        nemesis.kill('app');
        nemesis.restart('app');
        yield* nemesis.sleep(1000);
        nemesis.crash('app', 'drop');
      },
    });
    const { before, after, file } = shrink({ scenario, seed: '1' }, { attempts: 20 });
    expect(file.info.verdict.violations).toMatchObject([{ id: 'assertion/first start' }]);
    expect(after.faultSchedule.length).toBeLessThan(before.faultSchedule.length);
  });

  it("are off with the SDK's own build tag", () => {
    vi.stubEnv('GOFLAGS', '-tags=no_antithesis_sdk');
    onTestFinished(() => void vi.unstubAllEnvs());
    const { info, violations } = simulated({ machines: createProgram()('wrong') });
    expect([violations, info.sometimes]).toEqual([[], []]);
  });
});

describe.runIf(hasGo)('a goal that no seed reaches', () => {
  const quiet = { nemesis: { faults: [] }, durationMs: 1000, recoveryMs: 0 };

  it("fails a test only if it is the program's own, or the scenario names it", async () => {
    const machinesOf = createProgram();
    const test = (fields: Scenario) =>
      runSimTest(
        loader,
        'goals',
        { seeds: 2, goals: true },
        { ...quiet, ...fields },
        `${folderWith({})}/app.test.ts`,
      );
    expect((await test({ machines: machinesOf('correct') })).summary).toContain(
      'never reached: "library condition", "library branch"',
    );
    await expect(test({ machines: machinesOf('idle') })).rejects.toThrow(/this goal: always; .*; reachable$/);
    await expect(
      test({ machines: machinesOf('correct'), sometimes: { 'library branch': 'reported' } }),
    ).rejects.toThrow(/this goal: library branch$/);
  });

  it.each([
    ['correct', 0],
    ['idle', 1],
  ])('gives a swarm of the %s program the exit code %i', (experiment, exitCode) => {
    const { program } = createProgram()(experiment).app.options;
    const folder = project({
      'app.mjs': `import { go } from 'detcd';
        const app = go(${JSON.stringify(program)}, { args: ['${experiment}'] });
        export default { ...${JSON.stringify(quiet)}, machines: { app } };`,
    });
    const { code, out } = detcdIn(
      folder,
      'swarm',
      './app.mjs',
      '--seeds',
      '2',
      '--goal-runs',
      '2',
      '--jobs',
      '1',
    );
    expect([code, out]).toEqual([exitCode, expect.stringContaining('library branch (optional)')]);
  });
});
