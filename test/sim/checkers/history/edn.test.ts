import { expect, it } from 'vitest';
import { asWritten, type EdnMap, identityOf, parseEdnStart } from '../../../../sim/checkers/history/edn.ts';

it('a map keeps the first position and the last value of a repeated key', () => {
  const { value } = parseEdnStart(1, '{:b 1, :a :c, :b nil}');
  expect([':a', ':b', ':c'].map((key) => (value as EdnMap).get(key))).toEqual([':c', null, undefined]);
  expect(asWritten(value)).toBe('{:b nil, :a :c}');
  expect(identityOf(value)).toBe('{:a :c, :b null}');
});
