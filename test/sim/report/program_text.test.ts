/** A summary quotes a program's text, which may come from a peer. */
import { expect, it } from 'vitest';
import { callback, type Scenario } from '../../../sim/api/library.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { formatSummary } from '../../../sim/report/summary_text.ts';
import { runScenario } from '../../../sim/run/run.ts';

function infoOf(fields: Partial<Scenario>) {
  const scenario = { machines: { a: callback(() => ({})) }, durationMs: 100, *nemesis() {}, ...fields };
  return runScenario({ scenario: completeScenario(scenario, 'a.ts'), seed: '1' }).info;
}

it("takes no location from an error's message", () => {
  const fail = (): never => {
    throw new Error('it said\n    at f (/project/.env:1:1)');
  };
  for (const fields of [{ check: fail }, { machines: { a: callback(fail) } }])
    expect(infoOf(fields).verdict.violations[0]?.location?.file).toContain('program_text.test.ts');
});

it("has the diff of vitest's assertion behind a bar", () => {
  expect(formatSummary(infoOf({ check: () => expect({ id: 1 }).toEqual({ id: 2 }) })).body).toEqual([
    '  | + actual - expected',
    expect.stringMatching(/^ {2}\| \+ .*1/),
    expect.stringMatching(/^ {2}\| - .*2/),
  ]);
});
