import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, expectTypeOf, it, onTestFinished } from 'vitest';
import { callback, httpStub, replay, run, scenario, shrink, unique } from '../../../sim/api/library.ts';
import { readRunFile } from '../../../sim/files/run_files.ts';
import { DrawnInput } from '../../../sim/run/workload/input.ts';
import { RandomStream } from '../../../sim/world/random.ts';

const draw = (arbitrary: fc.Arbitrary<unknown>, seed: number, path: readonly number[] = []): DrawnInput =>
  DrawnInput.draw(arbitrary, new RandomStream(String(seed)), path);

/** The client retries only payments of 100 or more, and without an idempotency key. */
const paying = scenario({
  machines: { pay: httpStub({ faults: ['lostResponse'] }) },
  input: fc.array(fc.record({ cents: fc.nat(1000) })),
  clients: 1,
  durationMs: 5000,
  nemesis: { faults: ['service'] },
  *workload(client) {
    expectTypeOf(client.input).toEqualTypeOf<{ cents: number }[]>();
    for (const [order, { cents }] of client.input.entries()) {
      yield* client.sleep(500);
      const { status } = yield* client.fetch(`http://pay/${order}`);
      if (status !== 'ok' && cents >= 100) yield* client.fetch(`http://pay/${order}`);
    }
  },
  check: ({ services }) => unique(services.pay.requests.map(({ path }) => path)),
});

it('the input is shrunk together with the faults, and its trace replays', { tags: 'slow' }, () => {
  const failed = Array.from({ length: 10 }, (_, seed) => run(paying, { seed })).find(({ passed }) => !passed);
  if (failed === undefined) return expect.unreachable('no seed paid twice');
  const shrunk = shrink(failed);
  const folder = mkdtempSync(join(tmpdir(), 'detcd-input-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const { trace } = shrunk.save(folder);
  const { info } = readRunFile(trace);
  expect(info).toMatchObject({
    input: '[{"cents": 100}]',
    faultSchedule: [{ kind: 'lostResponse', requests: 1 }],
  });
  expect(shrunk.steps[0]).toContain(info.input);
  expect(replay(trace, paying)).toMatchObject({ digest: shrunk.digest, passed: false });
  expect(() => replay(trace, { ...paying, input: fc.constant([]) })).toThrow(
    expect.objectContaining({ name: 'UsageError', path: ['input'] }),
  );
});

it('each client and the properties get their own copy of one value', () => {
  const { violations } = run({
    machines: { api: httpStub() },
    input: fc.array(fc.nat(), { minLength: 2 }),
    *workload(client) {
      client.log('took', { items: client.input.splice(0) });
      yield* client.sleep(1);
    },
    check: ({ logs, input }) => expect(logs('took').map(({ items }) => items)).toEqual([input, input, input]),
  });
  expect(violations).toEqual([]);
});

it('a workload whose input is empty is not reported as idle', () => {
  expect(
    run({ ...paying, input: fc.array(fc.record({ cents: fc.nat() }), { maxLength: 0 }) }).violations,
  ).toEqual([]);
});

it.each<[string, fc.Arbitrary<unknown>]>([
  ['json', fc.jsonValue()],
  ['double', fc.double()],
  ['bigInt', fc.bigInt()],
  ['maxSafeInteger', fc.maxSafeInteger()],
  ['chain', fc.nat(9).chain((length) => fc.array(fc.uuid(), { minLength: length }))],
])('a value of %s is a function of the seed and the path', (_, arbitrary) => {
  const texts = new Set<string>();
  for (let seed = 0; seed < 20; seed++) {
    let input = draw(arbitrary, seed);
    texts.add(input.text);
    for (let depth = 0; depth < 3; depth++) {
      const [first = input, second = first] = input.candidates();
      input = second;
      expect(draw(arbitrary, seed, input.path).copy()).toEqual(input.copy());
    }
  }
  expect(texts.size).toBeGreaterThan(10);
});

it('draws cover a range with both its ends', () => {
  const values = Array.from({ length: 100 }, (_, seed) => draw(fc.integer({ min: -2, max: 2 }), seed).copy());
  expect(new Set(values)).toEqual(new Set([-2, -1, 0, 1, 2]));
});

it.each([[[1, 2]], [fc.date()]])('anything but an arbitrary of plain data is a usage error', (input) => {
  expect(() => run({ ...paying, input: input as never })).toThrow(
    expect.objectContaining({ name: 'UsageError', path: ['input'] }),
  );
});

it('a shrunk input has the faults that a script injects for it', { tags: 'slow' }, () => {
  const killing = scenario({
    machines: {
      app: callback(
        ({ disk, log }) => {
          if (disk.readText('started') === 'yes') log('restarted');
          disk.write('started', 'yes');
          return {};
        },
        { count: 3 },
      ),
    },
    input: fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 1 }).filter((all) => !all.includes(1)),
    durationMs: 2000,
    recoveryMs: 100,
    *nemesis(nemesis) {
      for (const victim of nemesis.input) {
        yield* nemesis.sleep(50);
        nemesis.kill(victim);
        nemesis.restart(victim);
      }
    },
    check: ({ logs }) => logs('restarted').length === 0,
  });
  // The simplest input has no 3, and a replay of these faults with it would kill only that machine.
  const failed = Array.from({ length: 20 }, (_, seed) => run(killing, { seed })).find(({ faultSchedule }) =>
    faultSchedule.every((fault) => fault.kind !== 'kill' || fault.member === 3),
  );
  if (failed === undefined) return expect.unreachable('no seed killed only machine 3');
  const shrunk = shrink(failed);
  expect(shrunk.steps[0]).toBe('input  [2]');
  expect(shrunk.faultSchedule.filter(({ kind }) => kind === 'kill')).toMatchObject([{ member: 2 }]);
});

/** A client logs each item of `items`, and fails at the second 7. */
function shrinkSevens<Input>(input: fc.Arbitrary<Input>, items: (input: Input) => Iterable<{ n: number }>) {
  const counting = scenario({
    machines: { api: httpStub() },
    input: input as fc.Arbitrary<object>,
    clients: 1,
    durationMs: 1000,
    recoveryMs: 100,
    nemesis: { faults: [] },
    *workload(client) {
      let sevens = 0;
      for (const { n } of items(client.input as Input)) {
        yield* client.fetch('http://api/');
        if (n >= 7) expect(++sevens).toBe(1);
      }
    },
  });
  const failed = Iterator.from(Array(20).keys())
    .map((seed) => run(counting, { seed }))
    .find(({ passed }) => !passed);
  if (failed === undefined) return expect.unreachable('no seed drew two sevens');
  return shrink(failed).steps[0];
}

class Add {
  readonly n: number;
  constructor(n: number) {
    this.n = n;
  }
  check = (): boolean => true;
  run(): void {}
  toString(): string {
    return `add(${this.n})`;
  }
}

it('a list shrinks to the items that matter, however it was drawn', { tags: 'slow' }, () => {
  const sizes = { minLength: 1, maxLength: 30, size: 'max' } as const;
  const [plain, mapped] = [fc.record({ n: fc.nat(9) }), fc.nat(9).map((n) => ({ n }))];
  const commands = fc.commands([fc.nat(9).map((n) => new Add(n))], { maxCommands: 30, size: 'max' });
  expect(shrinkSevens(fc.array(plain, sizes), (all) => all)).toBe('input  [{"n": 7}, {"n": 7}]');
  expect(shrinkSevens(fc.array(mapped, { ...sizes, minLength: 0 }), (all) => all)).toBe(
    'input  [{"n": 7}, {"n": 7}]',
  );
  expect(shrinkSevens(fc.record({ all: commands, n: fc.nat() }), ({ all }) => all as Iterable<Add>)).toBe(
    'input  {"all": ["add(7)", "add(7)"], "n": 0}',
  );
});

it('a removal replays from its path, and never leaves the values of the arbitrary', () => {
  const arbitrary = fc.tuple(fc.array(fc.nat(), { minLength: 2, maxLength: 50, size: 'max' }), fc.nat());
  const input = draw(arbitrary, 1);
  const [list, other] = input.copy() as [number[], number];
  expect(draw(arbitrary, 1, input.without(1, 2, 99)?.path).copy()).toEqual([list.slice(0, 2), other]);
  expect([input.without(1, 1, 99), input.without(0, 1, 1)]).toEqual([undefined, undefined]);
});
