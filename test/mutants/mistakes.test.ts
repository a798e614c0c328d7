import { expect, it } from 'vitest';
import { byHand, sourceOf, withSwitches } from './mistakes.ts';

it('each mistake made by hand has one place in today’s code', () => {
  const lost = byHand().filter(({ file, right }) => sourceOf(file).split(right).length !== 2);
  expect(lost.map(({ name }) => name)).toEqual([]);
});

it('only code without effects is worked out both ways', () => {
  const source = 'if (a <= b) i++; else f(x) && g;';
  const drawn = [
    ['a <= b', 'a < b'],
    ['i++', 'i--'],
    ['f(x) && g', 'true'],
  ].map(([right = '', mistaken = '']) => ({
    name: '',
    file: 'f',
    offset: source.indexOf(right),
    right,
    mistaken,
  }));
  expect(withSwitches('f', source, drawn)).toBe(
    'if (mutation.choose(0, (a <= b), () => (a < b))) (mutation.isOn(1) ? (i--) : (i++)); else (mutation.isOn(2) ? (true) : (mutation.beside(2, (f(x) && g), true)));',
  );
});
