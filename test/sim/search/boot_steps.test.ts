/** Fault steps in a run with a boot phase. */
import { expect, it } from 'vitest';
import { fromNemesisStart } from '../../../sim/search/stored/boot_steps.ts';
import type { FaultStep } from '../../../sim/faults/steps.ts';
import { replayFailure } from '../../../sim/search/stored/neighbourhood.ts';
import { scenarioOf } from '../runtimes/node/project.ts';

const app = `setInterval(() => console.log('tick'), 400);
  setTimeout(() => console.log('up'), 1000);`;
const baseOf = () => ({
  seed: '1',
  scenario: scenarioOf({ 'app.js': app }, (program) => ({
    machines: { app: program('app.js', { ready: { log: 'up' } }) },
    nemesis: { faults: ['kill'] },
    durationMs: 2000,
    recoveryMs: 0,
  })),
});
const tick = (nth?: number): FaultStep => ({
  until: { machine: 'app', kind: 'log', text: 'tick', ...(nth && { nth }) },
});
const kill = { inject: { kind: 'kill', member: 'app' } } as FaultStep;
const sleep = (sleepMs: number): unknown => ({ sleepMs: expect.closeTo(sleepMs, -1.5) });

it.each<[string, FaultStep[], unknown[]]>([
  ['a part of a sleep', [{ sleepMs: 1500 }], [sleep(500)]],
  ['a boundary', [tick(), { sleepMs: 900 }], [sleep(300)]],
  ['some occurrences of a boundary', [{ sleepMs: 600 }, tick(3)], [tick(2)]],
])('a script does not wait for %s in the boot', { tags: 'slow' }, (_, waits, left) => {
  expect(fromNemesisStart(baseOf(), [...waits, kill])).toEqual([...left, kill]);
});

it('stored steps that wait for a boundary in the boot replay at their time', () => {
  const stored = { violation: '', seed: '1', steps: [tick(), { sleepMs: 900 }, kill] };
  const { failing } = replayFailure(baseOf(), stored, { isFailure: () => true });
  expect(failing?.faultSchedule?.find(({ kind }) => kind === 'kill')?.atNs).toBeCloseTo(1.3e9, -8);
});
