/** The default stalls of Go tests: the timeouts that they spare, and the races that they reach. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { tests } from '../../../../sim/workloads/tests/workload.ts';
import { hasGo, suitesFolder } from './support.ts';

function swarm(goArgs: string[], count: number, env = {}) {
  const workload = tests(join(suitesFolder, 'timing'), { goArgs, env });
  const scenario = completeScenario({ workload }, 'suite.ts');
  return Array.from({ length: count }, (_, at) => runScenario({ scenario, seed: String(at + 1) }).info);
}

const failedTests = (...args: Parameters<typeof swarm>) =>
  new Set(swarm(...args).flatMap(({ verdict }) => verdict.violations.map(({ cause }) => cause?.['test'])));

describe.runIf(hasGo)('stalls', () => {
  it('spare a timeout, unless overruns are allowed', () => {
    const infos = swarm(['-run=SoundTimeout'], 48);
    expect(infos.filter(({ verdict }) => !verdict.passed)).toEqual([]);
    expect(infos.some(({ testStalls }) => (testStalls?.longestNs ?? 0) > 20e6)).toBe(true);
    expect(failedTests(['-run=SoundTimeout', '-overrun'], 16)).toEqual(new Set(['TestSoundTimeout']));
  });

  it.each([[[]], [['-overrun']]])('do not count toward -timeout with the flags %j', (flags) => {
    const { verdict, testStalls } = swarm(['-run=ManyRows', '-timeout=1s', ...flags], 8)[7] ?? {};
    expect(verdict?.passed).toBe(true);
    expect(testStalls?.list?.filter(({ stallNs }) => stallNs > 75e6).length).toBeGreaterThan(100);
  });

  it('reach races through atomics and sync.Map', () => {
    const kinds = ['Functions', 'Bool', 'Pointer', 'Value', 'Map'];
    expect(failedTests(['-run=Race'], 24)).toEqual(new Set(kinds.map((kind) => `TestRaceOf${kind}`)));
  });

  it('fail no sound use of atomics, the clock or the garbage collector', () => {
    const infos = swarm(['-run=Sound', '-skip=Timeout'], 8);
    expect(infos.map(({ verdict }) => verdict.passed)).toEqual(Array(8).fill(true));
  });

  it('need only one thread, whatever GOMAXPROCS says', () => {
    expect(swarm(['-run=SoundAtomics'], 1, { GOMAXPROCS: '4' })[0]?.verdict.passed).toBe(true);
  });
});
