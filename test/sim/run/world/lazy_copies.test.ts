import { deepStrictEqual } from 'node:assert';
import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import { LazyCopies, lazyLengthMin } from '../../../../sim/run/world/lazy_copies.ts';

const items = Object.freeze(Array.from({ length: lazyLengthMin }, (_, at) => (at * 7) % 1009));

/** Returns a lazy copy of `items`, and a function that tells how many of them it has copied. */
function lazyCopy(): [number[], () => number] {
  let count = 0;
  const list = new LazyCopies<number>().create(items.length, (from, to) => {
    count += Math.max(0, to - from);
    return items.slice(from, to);
  });
  return [list, () => count];
}

const cheap: Record<string, (list: number[]) => unknown> = {
  length: (list) => [list.length, Array.isArray(list)],
  index: (list) => [list[0], list[list.length - 1], list[list.length]],
  at: (list) => [list.at(-1), list.at(3), list.at(-5000), list.at(5000)],
  slice: (list) => [
    list.slice(-3),
    list.slice(998),
    list.slice(5, 2),
    list.slice(-5000, 2),
    list.slice(7, -990),
  ],
};

const others: Record<string, (list: number[]) => unknown> = {
  'odd arguments': (list) => [list.at(1.5), list.slice(Number.NaN, 2), list[-1]],
  methods: (list) => [
    list.map((each) => each + 1),
    list.includes(7),
    String(list),
    [1].concat(list),
    [list].flat(),
  ],
  loops: (list) => [
    [...list],
    Array.from({ length: list.length }, (_, at) => list[at]),
    Object.entries(list),
  ],
  changes: (list) => [
    list.pop(),
    list.length,
    list.at(-1),
    list.sort((a, b) => a - b),
    list[1],
    list.slice(-2),
  ],
  assignments: (list) => [(list[0] = 5), (list.length = 2), [...list], 1 in list, 2 in list],
  freezing: (list) => [Object.isFrozen(Object.freeze(list)), list[5], list.length, Reflect.set(list, 0, 1)],
  text: (list) => [JSON.stringify(list), inspect(list, { maxArrayLength: 3 }).includes('0, 7, 14')],
  comparison: (list) => deepStrictEqual(list, [...items]),
};

it.each(Object.entries({ ...cheap, ...others }))('a lazy copy agrees with an array on %s', (name, use) => {
  const [list, copiedCount] = lazyCopy();
  expect(use(list)).toEqual(use([...items]));
  expect(copiedCount() < 20).toBe(name in cheap);
});
