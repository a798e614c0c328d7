import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { verbatim } from '../../sim/base/message.ts';
import type { AlignedRow, Explanation, Step } from '../../sim/trace/explanation.ts';
import type { RunModel } from '../../viz/model/run_model.ts';
import { reportRows, windowOfSteps } from '../../viz/report/rows.ts';

/**
 * Builds an explanation from one letter per aligned row: in the `f`ailing run, the `p`assing run or `b`oth.
 */
function comparison(letters: readonly string[], differenceRow: number): Explanation {
  const [steps, passing]: [Step[], Step[]] = [[], []];
  const add = (to: Step[], atNs: number): number =>
    to.push({ kind: 'log', column: 0, atNs, label: verbatim(''), events: [] }) - 1;
  const rows = letters.map((letter, at): AlignedRow => ({
    ...(letter === 'p' ? {} : { failing: add(steps, at) }),
    ...(letter === 'f' ? {} : { passing: add(passing, at) }),
    isSame: letter === 'b',
  }));
  const firstDifference = { row: differenceRow, label: verbatim('') };
  return {
    steps,
    passing: { withoutFault: 0, steps: passing, rows, firstDifference },
  } as Partial<Explanation> as Explanation;
}

it('puts the unmatched steps of both runs side by side', () => {
  const rows = reportRows(comparison(['b', 'f', 'f', 'p', 'b'], 1));
  expect(rows.map(({ failing, passing }) => [failing?.atNs, passing?.atNs])).toEqual([
    [0, 0],
    [1, 3],
    [2, undefined],
    [4, 4],
  ]);
});

it('draws no later step of the passing run above the fault that it lacks', () => {
  const explanation = comparison(['f', 'f', 'p'], -1);
  const steps = explanation.steps.with(1, { kind: 'fault', fault: 0, atNs: 1 } as Step);
  expect(reportRows({ ...explanation, steps }).map(({ passing }) => passing?.atNs)).toEqual([undefined, 2]);
});

it('keeps the order of both runs, their matched steps together, and one first difference', async () => {
  await fc.assert(
    fc.property(fc.array(fc.constantFrom('f', 'p', 'b'), { minLength: 1 }), fc.nat(), (letters, number) => {
      const explanation = comparison(letters, number % letters.length);
      const rows = reportRows(explanation);
      expect(rows.flatMap(({ failing }) => failing ?? [])).toEqual(explanation.steps);
      expect(rows.flatMap(({ passing }) => passing ?? [])).toEqual(explanation.passing?.steps);
      for (const { isSame, failing, passing } of rows) expect(isSame).toBe(failing?.atNs === passing?.atNs);
      expect(rows.filter(({ isFirstDifference }) => isFirstDifference)).toHaveLength(1);
    }),
  );
});

it.for([
  { name: 'the wait of a liveness property', kind: 'liveness', faultS: 4, windowS: [3, 9] },
  { name: 'no step of a safety property', kind: 'safety', faultS: 4, windowS: [0, 444] },
  { name: 'a fault that holds from the start', kind: 'liveness', faultS: 0, windowS: [5.5, 8.5] },
])('leaves $name out of the window of the steps', ({ kind, faultS, windowS }) => {
  const steps = [
    { kind: 'fault', atNs: faultS * 1e9 },
    { kind: 'log', atNs: 6e9 },
    { kind: 'violation', atNs: 300e9, column: 0 },
  ];
  const model = { durationNs: 4000e9, metrics: { faultsEndNs: 8e9 } } as RunModel;
  const { startNs, endNs } = windowOfSteps({ steps, violation: { kind } } as unknown as Explanation, model);
  expect([startNs / 1e9, endNs / 1e9]).toEqual(windowS);
});
