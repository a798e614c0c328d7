/** The log lines that a failed property has read. */
import { expect, it } from 'vitest';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { none } from '../../../sim/run/properties/findings.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import { callback, type Machine } from '../../../sim/runtimes/callback/callback.ts';
import { explain, outline } from './support.ts';

function explainLogs(lines: (tick: number) => string, properties: Scenario) {
  const program = (machine: Machine) => {
    for (let tick = 1; tick <= 60; tick++) machine.after(50 * tick, () => machine.log(lines(tick)));
    return {};
  };
  const options = {
    machines: { app: callback(program, { count: 1 }) },
    durationMs: 1000,
    recoveryMs: 0,
    ...properties,
  };
  return explain({ scenario: completeScenario(options, 'app.ts'), faultSchedule: [] }, { replays: 0 });
}

it('shows a line of each topic, although another topic has many more', () => {
  const { explanation } = explainLogs((tick) => (tick === 3 ? 'quota 5' : `used ${tick}`), {
    check: ({ logs }) => logs('quota').length > logs('used').length,
  });
  expect(outline(explanation)).toContain('app: quota 5');
});

it('shows the last line that a liveness property read, although the lines go on', () => {
  const { explanation } = explainLogs(() => 'role follower', {
    eventually: {
      leads: {
        withinMs: 1000,
        holds: ({ logs }) => logs('role').some(({ text }) => text.endsWith('leader')),
      },
    },
  });
  expect(outline(explanation)).toEqual(['app: role follower', 'violation']);
});

it('shows no colour codes', () => {
  const { explanation } = explainLogs(() => '\u001b[33mWARN\u001b[39m \u001b[90mlost\u001b[39m', {
    check: ({ logs }) => none(logs('lost')),
  });
  expect(outline(explanation)).toContain('app: WARN lost');
  const { message, details } = explanation.violation;
  const texts = explanation.steps.map((step) => [step.label, step.kind === 'log' && step.text]);
  expect(JSON.stringify([texts, message, details])).not.toContain('u001b');
});
