/**
 * elle-cli's test histories, with the verdicts of Elle, Knossos and Jepsen's own checkers. Each line is a
 * whole operation unless it contains `invoke`. detcd differs in one way: Elle ignores a read of a register value
 * that nothing wrote, and detcd reports it as a garbage read.
 */
import { expect, it } from 'vitest';
import {
  type HistoryCheckOptions,
  checkParsedHistory,
  parseRecorded,
} from '../../../../sim/files/history_file.ts';

type Example = readonly [name: string, isRight: boolean | 'unknown', ...events: readonly string[]];

const lists: readonly Example[] = [
  ['appends only', true, '0 ok [:append 1 1]', '0 ok [:append 1 2]'],
  ['a read without a response', true, '0 ok [:append 1 1]', '0 info [:r 1 nil]'],
  ['nothing there', 'unknown', '0 ok [:r 1 []]'],
  ['three processes', true, '0 ok [:append 1 1]', '1 ok [:append 1 2]', '2 ok [:r 1 [1 2]]'],
  [
    'G0',
    false,
    '0 ok [:append 1 1] [:append 2 1]',
    '1 ok [:append 1 2] [:append 2 2]',
    '2 ok [:r 1 [1 2]] [:r 2 [2 1]]',
  ],
  ['G1a', false, '0 fail [:append 1 1]', '1 ok [:append 1 2]', '2 ok [:r 1 [1 2]]'],
  [
    'G1b',
    false,
    '0 ok [:append 1 1] [:append 1 2] [:append 1 3]',
    '2 ok [:r 1 [1 2]]',
    '3 ok [:r 1 [1 2 3]]',
  ],
  ['a stale read', false, '0 ok [:append 1 1]', '1 ok [:append 1 2]', '2 ok [:r 1 [1]]'],
  ['G1c', false, '0 ok [:append 1 1] [:r 2 [1]]', '1 ok [:append 1 2] [:append 2 1]', '2 ok [:r 1 [1 2]]'],
  [
    'G-single',
    false,
    '0 ok [:append 1 1] [:append 2 1]',
    '1 ok [:append 1 2] [:r 2 []]',
    '2 ok [:r 1 [1 2]]',
  ],
  ['G2', false, '0 ok [:append 1 1] [:r 2 []]', '1 ok [:append 2 1] [:r 1 []]'],
  [
    'incompatible order',
    false,
    '0 ok [:append 1 1]',
    '0 ok [:append 1 3]',
    '1 ok [:r 1 [1 3]]',
    '0 ok [:append 1 2]',
    '1 ok [:r 1 [1 2 3]]',
  ],
  [
    'lost update',
    false,
    '0 ok [:append 1 0]',
    '1 ok [:r 1 [0]] [:append 1 1]',
    '2 ok [:r 1 [0]] [:append 1 2]',
  ],
  ['future read', false, '0 ok [:r 1 [1]] [:append 1 1]'],
  ['duplicate elements', false, '0 ok [:append 1 1]', '1 ok [:r 1 [1 1]]'],
  ['two reads in one', false, '0 ok [:append 1 1] [:append 1 2]', '1 ok [:r 1 [1]] [:r 1 [1 2]]'],
  ['two reads', false, '0 ok [:append 1 1]', '1 ok [:append 1 2]', '2 ok [:r 1 [1]] [:r 1 [1 2]]'],
  ['its own append is missing', false, '0 ok [:append 1 1]', '1 ok [:append 1 2] [:r 1 [1]]'],
];
const registers: readonly Example[] = [
  ['a value that was never written', false, '0 ok [:w :x 2]', '0 ok [:r :x 3]', '0 ok [:r :x 2]'],
  ['its own write', true, '0 ok [:w :x 1]', '1 ok [:r :x 1] [:r :x 1]'],
  ['the last write', true, '0 ok [:w :x 1]', '0 ok [:w :x 2]', '0 ok [:r :x 2]'],
  ['nothing', 'unknown', '0 ok [:r :x nil]'],
  [
    'writes that follow reads, then a value that was never written',
    false,
    '0 ok [:r :x nil] [:w :x 1]',
    '1 ok [:r :x 1] [:w :x 2]',
    '2 ok [:r :x 5]',
  ],
  [
    'reads without a response',
    true,
    '0 ok [:w :x 1]',
    '1 info [:r :x 1]',
    '2 info [:r :x 1]',
    '3 invoke [:r :x 2]',
  ],
  ['internal', false, '0 ok [:w :x 2] [:r :x 3]'],
  ['G1a', false, '0 fail [:w :x 2]', '1 ok [:r :x 2]'],
  ['G1b', false, '0 ok [:w :x 1] [:w :x 2]', '1 ok [:r :x 1]'],
  ['lost update', false, '0 ok [:w :x 0]', '1 ok [:r :x 0] [:w :x 1]', '2 ok [:r :x 0] [:w :x 2]'],
  ['G-single', false, '0 ok [:w :x 1]', '1 ok [:r :x 1] [:w :y 1]', '2 ok [:r :y 1] [:r :x nil]'],
  ['G2', false, '0 ok [:r :x nil] [:w :y 1]', '1 ok [:r :y nil] [:w :x 1]'],
  [
    'after a value that was never written',
    false,
    '0 ok [:r :y 1] [:w :x 1] [:w :y 2]',
    '0 ok [:r :x 1] [:r :y 1]',
  ],
  ['G1c-process', false, '0 ok [:r :x 1]', '0 ok [:w :x 1]'],
];

const event = (process: string, type: string, verb: string, value: string): string =>
  `{:process ${process}, :type :${type}, ${verb === '' ? '' : `:f :${verb}, `}:value ${value}}`;
const verdictOf = (text: string): string =>
  checkParsedHistory(parseRecorded(text), { stepsMax: 10_000 }).verdict;

const examples = [...lists, ...registers].map(([name, isRight, ...events]) => ({ name, isRight, events }));

function textOf(events: readonly string[]): string {
  const text = events.flatMap((each) => {
    const [, process = '', type = '', steps = ''] = /^(\d+) (\w+) (.*)$/.exec(each) ?? [];
    const call = event(process, 'invoke', '', `[${steps}]`);
    return type === 'invoke' ? [call] : [call, event(process, type, '', `[${steps}]`)];
  });
  return text.join('\n');
}

it.each(examples)('$name: $isRight, $events', ({ isRight, events }) => {
  expect(verdictOf(textOf(events))).toBe(
    isRight === 'unknown' ? 'inconclusive' : isRight ? 'passed' : 'failed',
  );
});

const [linearizable, sequential, wfr] = [
  { keys: 'linearizable' },
  { keys: 'sequential' },
  { keys: 'wfr' },
] as const;
const weakest = { model: 'read-uncommitted' };

it.for<readonly [options: Partial<HistoryCheckOptions>, expected: string, ...events: readonly string[]]>([
  [linearizable, '', '0 ok [:w :x 1]', '1 ok [:r :x 1]'],
  [linearizable, '', '0 ok [:w :x 1]', '0 ok [:r :x 2]'],
  [linearizable, '', '0 ok [:w :x 1]', '1 info [:r :x 1]', '2 info [:r :x 1]', '3 invoke [:r :x 2]'],
  [
    linearizable,
    'T1 set it to 1, and after that T2 read it as 2; T2 read it as 2, and after that T3 read it as 1',
    '0 ok [:w :x 1]',
    '1 ok [:r :x 2]',
    '0 ok [:r :x 1]',
  ],
  [linearizable, 'cyclic versions', '0 ok [:w :x 1]', '0 ok [:r :x 2]', '0 ok [:r :x 1]'],
  [sequential, '', '0 ok [:w :x 1]', '1 ok [:r :x 2]', '0 ok [:r :x 1]'],
  [sequential, 'T1 read it as 1, and after that T2 set it to 1', '0 ok [:r :x 1]', '0 ok [:w :x 1]'],
  [{ ...sequential, ...weakest }, 'cyclic versions', '0 ok [:w :x 1]', '0 ok [:w :x 2]', '0 ok [:r :x 1]'],
  [
    { ...sequential, ...weakest },
    '(G0,',
    '0 ok [:w :x 1] [:w :y 2]',
    '1 ok [:w :x 2] [:w :y 1]',
    '0 ok [:r :x 2]',
    '1 ok [:r :y 2]',
  ],
  [wfr, '', '0 ok [:r :x nil] [:w :x 1]', '1 ok [:r :x 1] [:w :x 2]', '2 ok [:r :x 5]'],
  [{ keys: 'none' }, '', '0 ok [:r :y 1] [:w :x 1] [:w :y 2]', '0 ok [:r :x 1] [:r :y 1]'],
  [{ keys: 'none' }, '(G-single', '0 ok [:w :y 1] [:w :x 2]', '1 ok [:r :x nil] [:r :y 1]'],
  [
    { ...wfr, model: 'serializable' },
    '(G-single,',
    '0 ok [:r :y 1] [:w :x 1] [:w :y 2]',
    '0 ok [:r :x 1] [:r :y 1]',
  ],
])('with an assumed key order, %j: %s %s %s', ([options, reported, ...events]) => {
  const { violations } = checkParsedHistory(parseRecorded(textOf(events)), { stepsMax: 10_000, ...options });
  const knownToElle = violations.filter(({ fields }) => fields['anomaly'] !== 'garbage read');
  expect(knownToElle.slice(0, 1).map(({ message }) => message)).toEqual(
    reported === '' ? [] : [expect.stringContaining(reported)],
  );
});

const whole = (verb: string, process: number, request: string, response = request): string[] => [
  event(String(process), 'invoke', verb, request),
  event(String(process), 'ok', verb, response),
];
const parts = [0, 1, 2, 3].flatMap((part) => whole('add', 0, `[0 "0_${part}"]`));
const tables = '[[:r 0 nil] [:r 1 nil] [:r 2 nil]]';

const zeros = '[[:read :x nil] [:read :y nil]]';

it.each<readonly [model: string, verdict: string, text: readonly string[]]>([
  ['sequential', 'passed', [...parts, ...whole('read', 1, '[0 nil]', '[0 ["0_3" "0_2" "0_1" "0_0"]]')]],
  ['sequential', 'passed', [...parts, ...whole('read', 1, '[0 nil]', '[0 [nil "0_2" "0_1" "0_0"]]')]],
  ['sequential', 'passed', [...parts, ...whole('read', 1, '[0 nil]', '[0 [nil nil nil nil]]')]],
  ['sequential', 'failed', [...parts, ...whole('read', 1, '[0 nil]', '[0 ["0_3" "0_2" nil nil]]')]],
  // The history format of the Jepsen tests for CockroachDB, TiDB and Dgraph.
  ['sequential', 'passed', [...whole('write', 0, '7'), ...whole('read', 1, '7', '[7 [nil "7_0"]]')]],
  ['sequential', 'failed', [...whole('write', 0, '7'), ...whole('read', 1, '7', '[7 ["7_1" nil]]')]],
  [
    'comments',
    'failed',
    [
      event('0', 'invoke', 'read', 'nil'),
      ...whole('write', 1, '425'),
      ...whole('write', 1, '430'),
      event('0', 'ok', 'read', '#{2 10 15 430}'),
    ],
  ],
  [
    'long-fork',
    'failed',
    [
      ...whole('read', 0, tables, '[[:r 0 1] [:r 1 1] [:r 2 nil]]'),
      ...whole('read', 0, tables, '[[:r 2 1] [:r 0 1] [:r 1 nil]]'),
    ],
  ],
  ['set', 'passed', [...whole('add', 0, '0'), ...whole('add', 0, '1'), ...whole('read', 0, 'nil', '[0 1]')]],
  // Elements are [0 0] and [0 1], and 0 and 1 are read.
  [
    'set',
    'failed',
    [...whole('add', 0, '[0 0]'), ...whole('add', 0, '[0 1]'), ...whole('read', 0, '[0 nil]', '[0 1 2]')],
  ],
  // Register histories from Knossos's tests.
  [
    'registers',
    'failed',
    [
      event('1', 'invoke', 'read', 'nil'),
      event('101', 'invoke', 'write', '3'),
      event('101', 'fail', 'write', '3'),
      event('1', 'ok', 'read', '3'),
    ],
  ],
  [
    'registers',
    'failed',
    [
      ...whole('write', 0, '0'),
      event('1', 'invoke', 'read', 'nil'),
      event('2', 'invoke', 'write', '4'),
      event('1', 'ok', 'read', '3'),
      event('2', 'ok', 'write', '4'),
      ...whole('read', 3, 'nil', '4'),
    ],
  ],
  ['registers', 'failed', whole('read', 0, '1')],
  ['registers', 'passed', whole('read', 0, '0')],
  [
    'multi-register',
    'passed',
    [
      event('2', 'invoke', 'txn', zeros),
      event('4', 'invoke', 'txn', '[[:write :y 2]]'),
      event('1', 'invoke', 'txn', '[[:write :x 0]]'),
      event('2', 'ok', 'txn', '[[:read :x 0] [:read :y 0]]'),
      event('4', 'ok', 'txn', '[[:write :y 2]]'),
      event('1', 'ok', 'txn', '[[:write :x 0]]'),
      ...whole('txn', 3, zeros, '[[:read :x 0] [:read :y 2]]'),
    ],
  ],
  ['bank', 'passed', whole('read', 0, 'nil', '{0 10, 1 10, 2 10}')],
  [
    'bank',
    'failed',
    [...whole('read', 0, 'nil', '{0 100, 7 0, 1 0}'), ...whole('read', 0, 'nil', '{0 101, 7 -1, 1 0}')],
  ],
  ['counter-bounds', 'passed', [...whole('add', 0, '1'), ...whole('add', 0, '1')]],
])('%s: %s, %j', (model, verdict, text) => {
  const found = checkParsedHistory(parseRecorded(text.join('\n')), { stepsMax: 10_000 });
  expect([found.model, found.verdict]).toEqual([model, verdict]);
});
