/** A verdict on a Jepsen history names each assumption that it needed, and a failure has its total. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { checkRecording } from '../../../sim/api/checkers.ts';
import { detcdHere } from '../../cli/run_here.ts';
import { oneByOne, type Step } from './history/one_by_one.ts';

/** Returns the verdict, and the ids of the assumptions. */
function summaryOf(steps: readonly Step[], model?: string): string[] {
  const { verdict, assumptions } = checkRecording(oneByOne(...steps), model === undefined ? {} : { model });
  return [verdict, ...assumptions.map(({ messageId }) => messageId.replace('assumed/', ''))];
}

const read = (value: string): Step => ['read', 'nil', value];
const readOf = (key: number, value: string): Step => ['read', `[${key} nil]`, `[${key} ${value}]`];

describe('a response', () => {
  it.each<[Step[], Step, Step, string]>([
    [
      [
        ['write', '1'],
        ['cas', '[2 3]', 'false'],
      ],
      read('1'),
      read('3'),
      'refused-swap',
    ],
    [
      [
        ['write', '1'],
        ['cas', '[1 3]', 'true'],
      ],
      read('3'),
      read('1'),
      'success',
    ],
    [
      [
        ['write', '[7 1]'],
        ['cas', '[7 [2 3]]', '[7 false]'],
      ],
      readOf(7, '1'),
      readOf(7, '3'),
      'refused-swap',
    ],
    [
      [
        ['write', '[7 1]'],
        ['cas', '[7 [2 3]]', 'false'],
      ],
      readOf(7, '1'),
      readOf(7, '3'),
      'refused-swap',
    ],
    [[['write', '1', ':ok']], read('1'), read(':ok'), 'success'],
    [[['write', '1', '"OK"']], read('1'), read('"OK"'), 'success'],
    [[['write', '[7 1]', '[7 :ok]']], readOf(7, '1'), readOf(7, ':ok'), 'success'],
    [[['write', '[7 1]', '"OK"']], readOf(7, '1'), readOf(7, 'nil'), 'success'],
    [[['put', '"a"', '"OK"']], ['get', 'nil', '"a"'], ['get', 'nil', '"OK"'], 'success'],
    [
      [['enqueue', '[7 1]', ':ok']],
      ['dequeue', '[7 nil]', '[7 1]'],
      ['dequeue', '[8 nil]', '[8 1]'],
      'success',
    ],
    [
      [
        ['enqueue', '1'],
        ['dequeue', 'nil', '1'],
      ],
      ['dequeue', 'nil'],
      ['dequeue', 'nil', '1'],
      'empty',
    ],
    [[['acquire', 'nil']], ['acquire', 'nil', 'false'], ['acquire', 'nil', 'true'], 'refused'],
    [
      [
        ['acquire', 'nil', '5'],
        ['release', 'nil'],
      ],
      ['acquire', 'nil', '6'],
      ['acquire', 'nil', '4'],
      'token',
    ],
  ])('is read as its client means it: %j', (before, right, wrong, assumption) => {
    expect(summaryOf([...before, right])).toEqual(expect.arrayContaining(['passed', assumption]));
    expect(summaryOf([...before, wrong])[0]).toBe('failed');
  });

  it('of false to a swap that had to succeed fails, whether or not the swap took effect', () => {
    for (const seen of ['1', '3'])
      expect(summaryOf([['write', '1'], ['cas', '[1 3]', 'false'], read(seen)])).toEqual([
        'failed',
        'refused-swap',
      ]);
  });

  it('that repeats its call needs no assumption, even if it looks like a status', () => {
    for (const value of ['1', 'false', ':ok'])
      expect(summaryOf([['write', value], read(value)])).toEqual(['passed']);
  });

  it.each<[string, string, string]>([
    ['write', '1', 'false'],
    ['append', '"a"', 'false'],
    ['enqueue', '1', 'false'],
    ['acquire', 'nil', ':busy'],
    ['add', '-1', 'false'],
    ['add', '-1', '"ERR"'],
  ])('is refused if it may mean a failure: %s %s, returned %s', (f, request, response) => {
    expect(() => summaryOf([[f, request, response]])).toThrow(/^line 2: .*log :type :fail$/);
  });
});

describe('the initial value', () => {
  const transaction = (name: string, value: string): Step => [
    'txn',
    `[[:read ${name} nil]]`,
    `[[:read ${name} ${value}]]`,
  ];

  it.each([
    ['nil', 'nil', 'passed'],
    ['0', '0', 'passed'],
    ['nil', '0', 'failed'],
    ['0', 'nil', 'failed'],
  ])('is the same for all keys: %s and %s has %s', (first, second, verdict) => {
    const assumption = verdict === 'passed' ? 'initial-value' : 'failing-initial-value';
    const registers = [readOf(1, first), readOf(2, second)];
    // The last history has a form that only the check on objects reads.
    for (const steps of [
      registers,
      [transaction(':x', first), transaction(':y', second)],
      [...registers, ['write', '[3 #{}]'] as const],
    ])
      expect(summaryOf(steps).slice(0, 2)).toEqual([verdict, assumption]);
  });

  it('is the same for all keys if the processes share no clock', () => {
    const verdictOf = (second: string): string => {
      const lines = [readOf(1, '0'), readOf(2, second)].flatMap((step, process) =>
        oneByOne(step)
          .split('\n')
          .map((line, index) => line.replace(':process 0', `:process ${process}, :index ${index}`)),
      );
      return checkRecording(lines.join('\n')).verdict;
    };
    expect(['0', 'nil'].map(verdictOf)).toEqual(['passed', 'failed']);
  });

  it('is named if a pass needs 0', () => {
    const text = oneByOne(['write', '0'], read('0')).replace(':type :ok', ':type :fail');
    expect(checkRecording(text)).toMatchObject({
      verdict: 'passed',
      assumptions: [{ fields: { value: 0 } }],
    });
  });

  it('is that of most keys, so the odd read is blamed', () => {
    const { violations, assumptions } = checkRecording(
      oneByOne(readOf(1, '0'), readOf(2, 'nil'), readOf(3, '0')),
    );
    expect([violations[0]?.operations?.[0], assumptions[0]?.fields['value']]).toEqual([2, 0]);
  });

  it('is not named for a stale read', () => {
    expect(summaryOf([['write', '1'], ['write', '2'], read('1')])).toEqual(['failed']);
  });
});

it('a guessed model that passes comes with the result of the stronger one', () => {
  const queue = (first: string): string =>
    oneByOne(['enqueue', '1'], ['enqueue', '2'], ['dequeue', 'nil', first]);
  expect(['1', '2'].map((first) => checkRecording(queue(first)))).toMatchObject([
    { verdict: 'passed', stronger: { model: 'fifo-queue', verdict: 'passed' } },
    { verdict: 'passed', stronger: { model: 'fifo-queue', verdict: 'failed' } },
  ]);
  expect(checkRecording(queue('2'), { model: 'unordered-queue' }).stronger).toBeUndefined();
});

it('a failure leads with its total, and shows each kind of violation once', () => {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-totals-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const text = oneByOne(...Array.from({ length: 69 }, (_, at): Step => ['add', String(at)]), read('#{100}'));
  expect(checkRecording(text).violations.filter(({ total }) => total !== undefined)).toMatchObject([
    { messageId: 'object/element-lost', total: 69 },
    { messageId: 'object/unexpected-element', total: 1 },
  ]);
  writeFileSync(join(folder, 'lost.edn'), text);
  const { out } = detcdHere('check', join(folder, 'lost.edn'), '--explain');
  expect(out.split('\n')[1]).toBe('  70 violations of 2 kinds.');
  expect(out.match(/object\/set/g)).toHaveLength(2);
});

it.each([
  ['a map', '{:process 0, :type :invoke, :f :read, :value nil'],
  ['a vector', '{:process 0, :type :invoke, :f :read, :value [1'],
  ['a string', '{:process 0, :type :invoke, :f :read, :value "a}'],
])('the error for %s that is not closed points to where its form began', (_, broken) => {
  const valid = oneByOne(...Array.from({ length: 10 }, (): Step => ['write', '1']));
  const text = [valid, broken, valid].join('\n');
  for (const whole of [text, `[${text}]`]) expect(() => checkRecording(whole)).toThrow(/^line 21: /);
});
