import { expect, it } from 'vitest';
import { directedMutants, sourceOf, withSwitches } from '../../bench/mutants/mutants.ts';
import { allotRuns } from '../../bench/mutants/allot_runs.ts';

it('each directed mutant matches exactly one place in the current code', () => {
  const lost = directedMutants().filter(({ file, original }) => sourceOf(file).split(original).length !== 2);
  expect(lost.map(({ name }) => name)).toEqual([]);
});

it('only side-effect-free code is evaluated in both versions', () => {
  const source = 'if (a <= b) i++; else f(x) && g;';
  const drawn = [
    ['a <= b', 'a < b'],
    ['i++', 'i--'],
    ['f(x) && g', 'true'],
  ].map(([original = '', mutated = '']) => ({
    name: '',
    file: 'f',
    offset: source.indexOf(original),
    original,
    mutated,
  }));
  expect(withSwitches('f', source, drawn)).toBe(
    'if (mutation.choose(0, (a <= b), () => (a < b))) (mutation.isOn(1) ? (i--) : (i++)); else (mutation.isOn(2) ? (true) : (mutation.compare(2, (f(x) && g), true)));',
  );
});

it('runs go to the scenarios that find rare mutants at a low cost, and every scenario gets one', () => {
  const finding = (scenario: string, cost: number, ...ids: number[]) => ({
    scenario,
    cost,
    chances: new Map(ids.map((id) => [id, 1])),
  });
  // The points per cost are 0, 0.1, 1.5 and 0.9, and their mean is 0.625.
  const finds = [
    finding('idle', 1),
    finding('slow', 5, 1),
    finding('rare', 1, 2, 3),
    finding('common', 10 / 9, 1, 2),
  ];
  expect([...allotRuns(finds, 12)]).toEqual([
    ['rare', 7],
    ['common', 3],
    ['slow', 1],
    ['idle', 1],
  ]);
});
