import { expect, it } from 'vitest';
import { loader } from '../../../cli/shared/run_selection.ts';
import { callback } from '../../../sim/api/library.ts';
import { LocalRunner } from '../../../sim/pool/local_runner.ts';

/** Returns a runner whose check counts the runs, and passes in those that `passes` selects. */
function runnerOf(passes: (run: number) => boolean) {
  const runs = { count: 0 };
  const scenario = {
    machines: { app: callback(() => ({})) },
    nemesis: { faults: [] },
    durationMs: 100,
    check: () => passes(++runs.count),
  };
  const runner = new LocalRunner({
    scenario: loader.loadObject(scenario, 'counted.ts'),
    settings: { bugs: [] },
  });
  return { runner, runs };
}

it('repeats only the failure that the test reports', () => {
  const { runner, runs } = runnerOf(() => false);
  runner.run('7');
  const { failure } = runner.run('5');
  expect(runs.count).toBe(2);
  expect(failure && runner.confirm(failure)).toMatchObject({ result: { seed: '5' }, problem: null });
  expect(runs.count).toBe(3);
});

it.each([
  ['does not recur', (run: number) => run !== 3],
  ['recurs, but now also on the first seed', (run: number) => run < 3],
])('reports nondeterminism for a failure that %s', (_, passes) => {
  const { runner } = runnerOf(passes);
  expect(runner.run('1').failure).toBeUndefined();
  const { failure } = runner.run('2');
  expect(failure && runner.confirm(failure).result.failures).toMatchObject([{ id: 'run/deterministic' }]);
});
