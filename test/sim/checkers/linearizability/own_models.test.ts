import { describe, expect, it } from 'vitest';
import type { Operation } from '../../../../sim/checkers/history/operation.ts';
import { checkAgainstModel } from '../../../../sim/checkers/linearizability/check.ts';
import { anyOf, dataText, impossible, type Model } from '../../../../sim/checkers/linearizability/model.ts';

/** Builds a history from [input, output, call, return] rows. Rows without times are sequential. */
function historyOf<Input, Output>(
  rows: readonly (readonly [Input, Output, number?, number?])[],
): Operation<Input, Output>[] {
  return rows.map(([input, output, callNs = 0, returnNs = 1], at) => ({
    id: at + 1,
    process: at,
    input,
    callNs: rows[at]?.length === 2 ? 10 * at : callNs,
    callSequence: 0,
    returnNs: rows[at]?.length === 2 ? 10 * at + 5 : returnNs,
    returnSequence: 1,
    outcome: { status: 'ok', output },
  }));
}

const options = { stepsMax: 100_000 };

describe('a custom model', () => {
  const counter: Model<number, string, number | null> = {
    initial: 0,
    step: (count, input, output) => (input === 'add' ? count + 1 : output === count ? count : impossible),
  };

  it('needs only an initial state and a step function', () => {
    const good = historyOf([['add', null] as const, ['read', 1] as const]);
    expect(checkAgainstModel(good, counter, options).verdict).toBe('linearizable');
    const bad = historyOf([['add', null] as const, ['add', null] as const, ['read', 1] as const]);
    const { verdict, violations } = checkAgainstModel(bad, counter, options);
    expect(verdict).toBe('violation');
    expect(violations[0]?.message).toContain('"read" = 1 by client 2');
    expect(violations[0]?.details.map((line) => line.message).join('\n')).toContain(
      'the state is 2 at that point',
    );
  });

  it('may be nondeterministic, with responses ruling out states', () => {
    // A bag may return any of its items.
    const bag: Model<readonly string[], string, string | null> = {
      initial: [],
      step: (held, input, output) => {
        if (input !== 'take') return [...held, input];
        if (output === null) return held.length === 0 ? held : impossible;
        const left = anyOf(
          held.flatMap((each, at) =>
            output === undefined || each === output ? [held.toSpliced(at, 1)] : [],
          ),
        );
        return left;
      },
    };
    const rows = [
      ['a', null],
      ['b', null],
      ['take', 'b'],
      ['take', 'a'],
      ['take', null],
    ] as const;
    expect(checkAgainstModel(historyOf(rows), bag, options).verdict).toBe('linearizable');
    const twice = [
      ['a', null],
      ['b', null],
      ['take', 'b'],
      ['take', 'b'],
    ] as const;
    expect(checkAgainstModel(historyOf(twice), bag, options).verdict).toBe('violation');
    // The second take got no response.
    const lost = historyOf([...rows.slice(0, 2), rows[2], ['take', null]] as const).map((each, at) =>
      at === 2 ? { ...each, outcome: { status: 'unknown' as const } } : each,
    );
    expect(checkAgainstModel(lost, bag, options).verdict).toBe('violation');
    const either = historyOf([
      ['a', null],
      ['b', null],
      ['take', 'b'],
      ['take', 'a'],
      ['take', null],
    ] as const).map((each, at) => (at === 2 ? { ...each, outcome: { status: 'unknown' as const } } : each));
    expect(checkAgainstModel(either, bag, options).verdict).toBe('linearizable');
  });
});

describe('dataText', () => {
  it('is equal only for equal data, regardless of the order of sets, maps and fields', () => {
    const same = [
      [new Set([1, 2]), new Set([2, 1])],
      [
        new Map([
          [1, 'a'],
          [2, 'b'],
        ]),
        new Map([
          [2, 'b'],
          [1, 'a'],
        ]),
      ],
      [
        { a: 1, b: [undefined] },
        { b: [undefined], a: 1 },
      ],
    ];
    for (const [a, b] of same) expect(dataText(a)).toBe(dataText(b));
    const all = [
      null,
      undefined,
      0,
      -0,
      NaN,
      1,
      1n,
      '1',
      '',
      [],
      {},
      new Set(),
      [1],
      ['1'],
      new Set([1]),
      true,
      [[1], 2],
      [1, [2]],
    ];
    expect(new Set(all.map(dataText)).size).toBe(all.length);
  });
});

describe('a budget', () => {
  // Twelve writes with unknown outcomes and a read that none explains. This is expensive to search.
  const register: Model<number, { readonly key: string; readonly write?: number }, number | null> = {
    initial: 0,
    part: ({ key }) => key,
    step: (value, { write }, output) => write ?? (output === value ? value : impossible),
  };
  const hard = historyOf([
    ...Array.from({ length: 16 }, (_, i) => [{ key: 'hard', write: i + 1 }, null, 0, 100] as const),
    ...Array.from({ length: 16 }, (_, i) => [{ key: 'hard' }, (i % 16) + 1, 0, 100] as const),
    [{ key: 'hard' }, 99, 0, 100] as const,
  ]);
  const illegal = historyOf([
    [{ key: 'easy', write: 1 }, null, 0, 1] as const,
    [{ key: 'easy' }, 0, 2, 3] as const,
  ]);

  it(
    'is shared by the keys, so a hard key does not hide a violation on a later one',
    { tags: 'slow' },
    () => {
      const both = [...hard, ...illegal.map((each) => ({ ...each, id: each.id + 100 }))];
      const { verdict, explanations } = checkAgainstModel(both, register, options);
      expect(verdict).toBe('violation');
      expect(explanations[0]?.key).toBe('easy');
      expect(checkAgainstModel(hard, register, options).verdict).toBe('unknown');
    },
  );

  it('may limit memory, or use a callback', () => {
    expect(checkAgainstModel(hard, register, { stepsMax: 1e9, entriesMax: 1000 }).verdict).toBe('unknown');
    let looks = 0;
    expect(checkAgainstModel(hard, register, { stepsMax: 1e9, isOver: () => ++looks > 3 }).verdict).toBe(
      'unknown',
    );
  });
});
