import { compileFunction } from 'node:vm';
import { expect, it } from 'vitest';
import { activeCollector, collectTests, selectTest } from '../../../sim/load/test_file.ts';
import { substitutesKey } from '../../../sim/runtimes/node/bundler_scenario.ts';

type Chain = ((...args: unknown[]) => Chain) & {
  readonly [Name in 'each' | 'skip' | 'skipIf' | 'concurrent']: Chain;
};

const globalOf = (name: string): Chain => Reflect.get(globalThis, name) as Chain;
const declare = (name: string): void => activeCollector()?.(name, { seeds: 1 }, {});

const tests = await collectTests(() => {
  const describe = globalOf('describe');
  describe.concurrent('locks', () => declare('hold'));
  describe.each([
    ['a', 1],
    ['b', 2],
  ])('mode %s', (_: string, count: number) => declare(`${count} nodes`));
  describe.each([{ n: 3 }])('size $n', () => declare('hold'));
  describe.skipIf(false)('queues', () => {
    declare('hold');
    globalOf('beforeEach')(() => expect.unreachable());
  });
  describe.skip('skipped', () => declare('never'));
  describe.skipIf(true)('skipped too', () => declare('never'));
  globalOf('it')('an ordinary test', () => expect.unreachable());
  declare('twice');
  declare('twice');
});

it('collects the tests of a file with the names of their suites, and runs nothing else', () => {
  expect(tests.map(({ fullName, needs }) => [fullName, needs])).toEqual([
    ['locks > hold', undefined],
    ['mode a > 1 nodes', undefined],
    ['mode b > 2 nodes', undefined],
    ['size 3 > hold', undefined],
    ['queues > hold', 'beforeEach'],
    ['twice', undefined],
    ['twice', undefined],
  ]);
  expect([activeCollector(), globalOf('describe')]).toEqual([undefined, undefined]);
});

it.each(['locks > hold', 'locks hold'])('selects the test "%s"', (name) => {
  expect(selectTest(`a.test.ts#${name}`, tests).fullName).toBe('locks > hold');
});

it.each([
  ['a.test.ts', /Name one of these:\n {2}['"]a\.test\.ts#locks > hold['"]/],
  ['a.test.ts#hold', 'has several simTests'],
  ['a.test.ts#twice', 'has 2 tests named "twice"'],
  ['a.test.ts#other', 'has no simTest named "other"'],
  ['a.test.ts#queues > hold', 'uses `beforeEach`'],
])('refuses %s', (path, problem) => {
  expect(() => selectTest(path, tests)).toThrow(problem);
});

it.each([
  [false, 'before'],
  [true, 'after'],
])('evaluates a suite when its runner would (vitest: %s)', async (isVitest, expected) => {
  const [test] = await collectTests(() => {
    if (isVitest) Reflect.get(globalThis, Symbol.for(substitutesKey)).useVitest();
    let name = 'before';
    globalOf('describe')('suite', () => declare(name));
    name = 'after';
  });
  expect(test?.name).toBe(expected);
});

it('collects a file whose ordinary test has many escapes after an unmatched quote', async () => {
  const body = compileFunction(`return /can't${String.raw`\d`.repeat(60)}/`);
  const [test] = await collectTests(() => (globalOf('it')('matches', body), declare('a')));
  expect(test).toMatchObject({ name: 'a', follows: undefined });
});

it('waits for async suites, and keeps their tests apart', async () => {
  const all = await collectTests(() => {
    for (const name of ['x', 'y'])
      globalOf('describe')(name, async () => {
        await new Promise(setImmediate);
        declare('late');
      });
    declare('outside');
  });
  expect(all.map(({ fullName }) => fullName)).toEqual(['outside', 'x > late', 'y > late']);
});
