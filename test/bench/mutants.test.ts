import { expect, it } from 'vitest';
import { directedMutants, sourceOf, withSwitches } from '../../bench/mutants/mutants.ts';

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
