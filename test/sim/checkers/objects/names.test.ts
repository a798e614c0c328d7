import { expect, it } from 'vitest';
import type { ObjectOperation } from '../../../../sim/checkers/history/operation.ts';
import { type ObjectChecker, objects } from '../../../../sim/checkers/objects/models.ts';

type Row = readonly [f: string, value: unknown, output?: unknown];

/** Builds sequential operations, each by its own process. */
function historyOf(rows: readonly Row[]): ObjectOperation[] {
  return rows.map(([f, value, output = null], at) => ({
    id: at + 1,
    process: at,
    input: { f, value, by: `process ${at}` },
    callNs: 10 * at,
    callSequence: 0,
    returnNs: 10 * at + 5,
    returnSequence: 0,
    outcome: { status: 'ok', output },
  }));
}

const adds: readonly Row[] = [
  ['add', 0],
  ['add', 1],
];
const puts: readonly Row[] = [
  ['enqueue', 1],
  ['enqueue', 2],
];

it.each<readonly [string, readonly Row[], string, string]>([
  ['set', [...adds, ['read', null, [0]], ['read', null, [0, 1]]], 'linearizable', ''],
  [
    'set',
    [...adds, ['read', null, [0]]],
    'violation',
    'add(1) by client 1, at 0 ms, is missing from the last read',
  ],
  ['set', [...adds, ['read', null, [0, 1, 7]]], 'violation', 'shows 7, which was never added'],
  ['set', [...adds, ['read', null, [0, 1, 1]]], 'violation', 'shows 1 twice'],
  ['set', adds, 'unknown', ''],
  [
    'linearizable-set',
    [...adds, ['read', null, [0]], ['read', null, [0, 1]]],
    'violation',
    'read() = [0] by client 2',
  ],
  ['total-queue', [...puts, ['dequeue', null, 2], ['drain', null, [1]]], 'linearizable', ''],
  [
    'total-queue',
    [...puts, ['dequeue', null, 2]],
    'violation',
    'enqueue(1) by client 0, at 0 ms, was never dequeued',
  ],
  ['total-queue', [['dequeue', null, 2]], 'violation', 'took an item that was never enqueued'],
  ['fifo-queue', [...puts, ['dequeue', null, 2]], 'violation', 'dequeue() = 2 by client 2'],
  ['unordered-queue', [...puts, ['dequeue', null, 2]], 'linearizable', ''],
  // Jepsen responses often just repeat the request's value. The checker ignores such responses, unless at
  // least one response in the history differs from its request.
  [
    'counter',
    [
      ['add', 2, 2],
      ['add', 3, 3],
      ['read', null, 5],
    ],
    'linearizable',
    '',
  ],
  [
    'counter',
    [
      ['add', 2, 2],
      ['add', 3, 5],
      ['add', 4, 4],
    ],
    'violation',
    'add(4)',
  ],
  [
    'mutex',
    [
      ['acquire', 1, 1],
      ['release', null],
      ['acquire', 1, 1],
    ],
    'linearizable',
    '',
  ],
  [
    'mutex',
    [
      ['acquire', null, 0],
      ['release', null],
      ['acquire', null, 0],
    ],
    'violation',
    'acquire() = 0',
  ],
  [
    'unique-ids',
    [
      ['generate', null, 1],
      ['generate', null, 1],
    ],
    'violation',
    'got an id that was already issued',
  ],
  [
    'growing-ids',
    [
      ['generate', null, 2],
      ['generate', null, 1],
    ],
    'violation',
    'generate() = 1 by client 1',
  ],
  [
    'bank',
    [
      ['read', null, { a: 1, b: 2 }],
      ['read', null, { a: 2, b: 2 }],
    ],
    'violation',
    'shows a total balance of 4 instead of 3',
  ],
  ['bank', [['read', null, { a: -1, b: 2 }]], 'violation', 'shows an account below zero'],
  [
    'mutex',
    [
      ['acquire', null],
      ['acquire', null],
    ],
    'violation',
    'acquire() by client 1',
  ],
  [
    'mutex',
    [
      ['acquire', null],
      ['release', null],
      ['acquire', null],
    ],
    'linearizable',
    '',
  ],
  [
    'owned-mutex',
    [
      ['acquire', null],
      ['release', null],
    ],
    'violation',
    'release() by client 1',
  ],
])('%s: %j is %s %s', (name, rows, wanted, message) => {
  const { verdict, violations } = (objects[name] as ObjectChecker)(historyOf(rows), { stepsMax: 10_000 });
  expect(verdict).toBe(wanted);
  expect(violations[0]?.message ?? '').toContain(message);
});

const check = (name: string, ...rows: readonly Row[]) =>
  (objects[name] as ObjectChecker)(historyOf(rows), { stepsMax: 10_000 });

it.for([
  ['set', 'read', 'object/not-a-list'],
  ['total-queue', 'drain', 'object/not-a-list'],
  ['sequential', 'read', 'object/not-a-list'],
  ['comments', 'read', 'object/not-a-list'],
  ['watch', 'final-watch', 'object/not-events'],
  ['counter-bounds', 'read', 'object/not-a-number'],
  ['bank', 'read', 'object/not-a-map'],
  ['kafka', 'poll', 'object/not-steps'],
  ['long-fork', 'txn', 'object/not-steps'],
] as const)('%s does not take a malformed response to %s for an empty one', ([name, f, messageId]) => {
  expect(check(name, [f, null, 'oops']).violations).toMatchObject([{ messageId, operations: [1] }]);
});

it.for([
  ['watch', 'watch', [1, 2], 'object/not-events'],
  ['watch', 'watch', new Map([[':log', 'oops']]), 'object/not-events'],
  ['kafka', 'poll', [[':poll', 'oops']], 'object/not-steps'],
  ['kafka', 'poll', [[':poll', new Map([['1', 99]])]], 'object/not-steps'],
] as const)('%s rejects the response to %s with a malformed part: %j', ([name, f, response, messageId]) => {
  expect(check(name, [f, null, response]).violations).toMatchObject([{ messageId, operations: [1] }]);
});

it.for<[string, Row]>([
  ['mutex', ['acquire', null, '7']],
  ['semaphore', ['acquire', '2', true]],
  ['counter', ['add', '5', null]],
  ['counter', ['add', 1, '99']],
  ['multi-register', ['txn', [['append', 'x', 1]], [['append', 'x', 1]]]],
])('%s rejects data that it would misread: %j', ([name, row]) => {
  expect(() => check(name, row)).toThrow(expect.objectContaining({ name: 'ModelError' }));
});

it('a model does not take a malformed response for an empty one', () => {
  expect(check('linearizable-set', ['read', null, null]).verdict).toBe('linearizable');
  expect(check('linearizable-set', ['read', null, { error: 'oops' }]).verdict).toBe('violation');
  const steps = [['r', 'x', null]];
  expect(check('multi-register', ['txn', steps, steps]).verdict).toBe('linearizable');
  expect(check('multi-register', ['txn', steps, 'oops']).verdict).toBe('violation');
  expect(check('multi-register', ['txn', steps, [['r', 'y', null]]]).verdict).toBe('violation');
});

it.for([
  'multi-register',
  'mutex',
  'semaphore',
  'fifo-queue',
  'unordered-queue',
  'stack',
  'linearizable-set',
  'counter',
  'growing-ids',
])('%s rejects a call that it does not have', (name) => {
  expect(() => check(name, ['size', null])).toThrow(expect.objectContaining({ name: 'ModelError' }));
});
