import { expect, it } from 'vitest';
import { copyData } from '../../../sim/run/machines/datagrams.ts';

it('a copy has no symbol keys', () => {
  expect(Reflect.ownKeys(copyData({ a: 1, [Symbol('shared')]: {} }) as object)).toEqual(['a']);
});

it('a field named __proto__ is copied as a field', () => {
  const text = '{"a":1,"__proto__":{"b":2},"c":3}';
  const copy = copyData(JSON.parse(text));
  expect(JSON.stringify(copy)).toBe(text);
  expect(Object.getPrototypeOf(copy)).toBe(Object.prototype);
});

it('a copy has no inherited keys', () => {
  let copy;
  Reflect.set(Object.prototype, 'inherited', []);
  try {
    copy = copyData({ a: 1 });
  } finally {
    Reflect.deleteProperty(Object.prototype, 'inherited');
  }
  expect(copy).toEqual({ a: 1 });
});
