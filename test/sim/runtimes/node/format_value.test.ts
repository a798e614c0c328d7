import { expect, it, vi } from 'vitest';
import { formatValue } from '../../../../sim/runtimes/node/breakpoint/format_value.ts';

it.each([
  [new Map([['a', new Set([1n])]]), "Map { 'a' => Set { 1n } }"],
  [new URL('http://a/b'), "URL 'http://a/b'"],
  [Buffer.from([255, 1]), 'Buffer(2) 0xff01'],
  [Object.assign(new TypeError('no'), { code: 1 }), "TypeError { message: 'no', code: 1 }"],
])('formats %s', (value, text) => {
  expect(formatValue(value, 100)).toBe(text);
});

it('runs no code of the value', () => {
  const get = vi.fn<() => undefined>();
  const value = Object.defineProperties(
    { a: new Proxy({}, { get }) },
    { b: { get, enumerable: true }, [Symbol.toStringTag]: { get } },
  );
  expect(formatValue(value, 100)).toBe('{ a: [Proxy], b: [Getter] }');
  expect(get).not.toHaveBeenCalled();
});

it('reads only the start of a large array', () => {
  expect(formatValue(new Uint8Array(200_000_000), 5)).toBe('Uint8Array [ 0, 0, ... ]');
});

it('cuts a long or circular value', () => {
  const list: unknown[] = Array.from({ length: 1000 }, () => 1);
  list[0] = list;
  expect(formatValue(list, 15)).toBe('[ [Circular], 1, ... ]');
});

it('does not show an iterator as an empty object', () => {
  expect(formatValue({ codes: [1].values() }, 100)).toBe('{ codes: [Array Iterator] }');
});
