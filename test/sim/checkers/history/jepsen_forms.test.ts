import { describe, expect, it } from 'vitest';
import { type Edn, EdnMap, visitEdn } from '../../../../sim/checkers/history/edn.ts';
import { checkParsedHistory, parseRecorded } from '../../../../sim/files/history_file.ts';

const check = (lines: readonly string[]): { form: string; verdict: string; operations: number } => {
  const { form, verdict, operations } = checkParsedHistory(parseRecorded(lines.join('\n')), {
    stepsMax: 10_000,
  });
  return { form, verdict, operations };
};

/**
 * Returns Jepsen events for a write of 3, a compare-and-swap from 3 to 4 that times out, a compare-and-swap
 * that fails, and a final read that returns `read`.
 */
const events = (read: string): string[] => [
  '0 :invoke :write 3',
  '0 :ok :write 3',
  '1 :invoke :cas [3 4]',
  '2 :invoke :cas [9 5]',
  '2 :fail :cas [9 5]',
  '1 :info :cas :timed-out',
  '2 :invoke :read nil',
  `2 :ok :read ${read}`,
];
const ofLog = (verdict: string): object => ({ form: "Jepsen's log", verdict, operations: 4 });

describe('a Jepsen register log', () => {
  it.each([
    ['its old log', (event: string) => `INFO  jepsen.util - ${event.replaceAll(' :', '\t:')}`],
    [
      'its log of today',
      (event: string) => `2024-03-01 12:00:00,123{GMT}\tINFO\t[worker 3] jepsen.util: ${event}`,
    ],
    [
      'its console',
      (event: string) => `INFO [2024-03-01 12:00:00,123] jepsen worker 3 - jepsen.util ${event}`,
    ],
    [
      'its newest log',
      (event: string) => `2026-03-01 12:00:00,123{GMT}\tINFO\t[jepsen worker 3] jepsen.print: ${event}`,
    ],
    ['history.txt', (event: string) => event],
    ['history.txt with CRLF', (event: string) => `${event}\r`],
  ])('is read: %s', (_name, written) => {
    expect(check(events('3').map(written))).toEqual(ofLog('passed'));
    expect(check(events('4').map(written))).toEqual(ofLog('passed'));
    expect(check(events('5').map(written))).toEqual(ofLog('failed'));
  });

  it('is read with keys and reasons', () => {
    const lines = (read: number): string[] => [
      ':nemesis\t:info\t:start\tnil',
      '0\t:invoke\t:write\t[7 3]',
      '1\t:invoke\t:write\t[8 4]',
      '1\t:ok\t:write\t[8 4]',
      '0\t:info\t:write\t[7 3]\t[:timed-out "no answer"]',
      '2\t:invoke\t:read\t[7 nil]',
      `2\t:ok\t:read\t[7 ${read}]`,
      '2\t:invoke\t:cas\t[8 [4 5]]',
      '2\t:fail\t:cas\t[8 [4 5]]\t:refused',
    ];
    expect(check(lines(3)).verdict).toBe('passed');
    expect(check(lines(4)).verdict).toBe('failed');
  });

  it('is read with free-form reasons that span several lines', () => {
    const lines = (last: string): string[] => [
      '0\t:invoke\t:write\t3',
      '0\t:info\t:write\t3\tindeterminate: no route to "n1 (after 3 tries',
      '  Hint: try again]',
      '1\t:invoke\t:read\tnil',
      '1\t:fail\t:read\tnil\t[:unavailable no leader}',
      last,
    ];
    expect(check(lines('')).verdict).toBe('inconclusive');
    expect(() => check(lines('1\t:invo'))).toThrow('line 6');
    expect(() => check(lines('1\t:invoke\t:write\t3 4'))).toThrow('line 6: expected the end of the line');
  });

  it("may be Maelstrom's broadcast", () => {
    const lines = ['0 :invoke :broadcast 1', '0 :ok :broadcast 1', '0 :invoke :read nil', '0 :ok :read []'];
    expect(check(lines).verdict).toBe('failed');
  });

  it('is separated from other log messages', () => {
    const others = [
      'INFO  jepsen.core - Worker 0 starting',
      'INFO  jepsen.util - Waiting for n1',
      'WARN  jepsen.core - it broke:',
      '{:a 1,',
      '\tat java.lang.Thread.run',
    ];
    const log = events('5').map((event) => `INFO  jepsen.util - ${event}`);
    expect(check([...others, ...log, ...others])).toEqual(ofLog('failed'));
    expect(() => check([...log, 'hello'])).toThrow('line 9: expected "INFO  jepsen.util');
    expect(() => check([...log, 'INFO  jepsen.util - 0 :invo'])).toThrow('line 9');
  });
});

describe('EDN files', () => {
  it('may have maps over several lines, several in a line, comments, and one vector around all', () => {
    const text = '; a history\n[{:a 1}, {:b\n "x\ny"}\n\n #op.Of{:c #{2}}]\n';
    const found: unknown[] = [];
    visitEdn(text, (value, line) => found.push([line, value]));
    expect(found).toEqual([
      [2, new EdnMap([':a', 1])],
      [2, new EdnMap([':b', { text: 'x\ny' }])],
      [6, new EdnMap([':c', [2]])],
    ]);
    expect(() => visitEdn('[{:a 1}\n', () => {})).toThrow('line 1: expected the end of the vector');
    expect(() => visitEdn('[{:a 1}]\n{:b 1}', () => {})).toThrow('line 2: expected the end of the file');
  });

  it.each(['"a \u0001 b"', '#:db{:code 7}', '#"\\d+"', '#my.Client$Gone{:at 1}'])(
    'may have errors as Clojure prints them: %j',
    (error) => {
      const event = '{:process 0, :f :write, :value 1, :type';
      expect(check([`${event} :invoke}`, `${event} :info, :error ${error}}`]).verdict).toBe('inconclusive');
    },
  );

  it('may have more discards than the call stack is deep', () => {
    const call = '{:process 0, :type :invoke, :f :write, :value 1}';
    expect(check([call, '#_1 '.repeat(30_000)]).operations).toBe(1);
  });

  it('must not have a response for another key', () => {
    const event = (type: string, key: number): string =>
      `{:process 0, :type :${type}, :f :read, :value [${key} nil]}`;
    expect(() => check([event('invoke', 1), event('ok', 2)])).toThrow(
      'line 2: expected a response for key 1, found',
    );
  });

  it('distinguish integers that a double cannot represent', () => {
    const lines = (read: string): string[] => [
      '{:process 0, :type :invoke, :f :write, :value 12345678901234567890}',
      '{:process 0, :type :ok, :f :write, :value 12345678901234567890}',
      '{:process 0, :type :invoke, :f :read}',
      `{:process 0, :type :ok, :f :read, :value ${read}}`,
    ];
    expect(check(lines('12345678901234567890N')).verdict).toBe('passed');
    expect(check(lines('12345678901234567891')).verdict).toBe('failed');
  });

  it('must give each event a type', () => {
    expect(() => check(['{:process 0, :type :done, :f :read}'])).toThrow(
      ':type :invoke, :ok, :fail or :info, and :f, found',
    );
  });
});

describe("Porcupine's logs", () => {
  it('may give a reason for a missing response, and nil for an unwritten key', () => {
    const event = (process: number, type: string, f: string, value: string): string =>
      `{:process ${process}, :type :${type}, :f :${f}, :key "0", :value ${value}}`;
    const lines = [
      event(0, 'invoke', 'get', 'nil'),
      event(0, 'ok', 'get', 'nil'),
      event(0, 'invoke', 'put', '"x"'),
      event(0, 'info', 'put', ':timed-out'),
      event(1, 'invoke', 'get', 'nil'),
    ];
    expect(check([...lines, event(1, 'ok', 'get', '"x"')]).verdict).toBe('passed');
    expect(check([...lines, event(1, 'fail', 'get', ':refused')]).verdict).toBe('passed');
    expect(check([...lines, event(1, 'ok', 'get', '"y"')]).verdict).toBe('failed');
  });
});

it.each([
  ['{:a 1 :b 2 :c 3}', '{:c 3 :b 2 :a 1}', 'passed'],
  ['{:a 1 :b 2}', '{:a 2 :b 1}', 'failed'],
  ['#{1 2}', '#{2 1}', 'passed'],
  ['#{1 2 3}', '#{3 2 1}', 'passed'],
  ['[1 2]', '[1 2]', 'passed'],
  ['[1 2]', '[3 2]', 'failed'],
  ['[1 2 3]', '[1 2 3]', 'passed'],
  ['[1 2 3]', '[3 2 1]', 'failed'],
  ['[[1] 2 3]', '[1 [2] 3]', 'failed'],
  ['1', '"1"', 'failed'],
  [':a', '":a"', 'failed'],
])('a register that was given %s and shows %s: %s', (written, read, verdict) => {
  const lines = [
    `:invoke :f :write :value ${written}`,
    `:ok :f :write :value ${written}`,
    ':invoke :f :read :value nil',
    `:ok :f :read :value ${read}`,
  ];
  expect(check(lines.map((event) => `{:process 0 :type ${event}}`)).verdict).toBe(verdict);
});

/**
 * Builds Jepsen events for sequential operations. Each is given as its function name (`:f`), its request
 * value and, if different, its response value.
 */
function oneByOne(...operations: readonly (readonly [string, string, string?])[]): string[] {
  return operations.flatMap(([f, request, response = request]) => [
    `{:process 0, :type :invoke, :f :${f}, :value ${request}}`,
    `{:process 0, :type :ok, :f :${f}, :value ${response}}`,
  ]);
}

describe.each([
  ['1', '"1"'],
  [':a', '"a"'],
  [':a', '":a"'],
  ['true', '"true"'],
  ['12345678901234567890', '"12345678901234567890"'],
  ['{1 2}', '{"1" 2}'],
])('%s and %s', (a, b) => {
  const verdictsOf = (history: (other: string) => string[]): string[] =>
    [a, b].map((other) => check(history(other)).verdict);

  it('are two keys', () => {
    const keyed = (type: string, f: string, key: string, value: string): string =>
      `{:process 0, :type :${type}, :f :${f}, :key ${key}, :value ${value}}`;
    for (const history of [
      (other: string) => oneByOne(['write', `[${a} 5]`], ['read', `[${other} nil]`]),
      (other: string) => oneByOne(['txn', `[[:append ${a} 5]]`], ['txn', `[[:r ${other} nil]]`]),
      (other: string) => oneByOne(['txn', `[[:write ${a} 5]]`], ['txn', `[[:read ${other} nil]]`]),
      (other: string) => oneByOne(['acquire', `[${a} nil]`], ['acquire', `[${other} nil]`]),
      (other: string) => [
        ...['invoke', 'ok'].map((type) => keyed(type, 'put', a, '"x"')),
        ...['invoke', 'ok'].map((type) => keyed(type, 'get', other, '""')),
      ],
    ])
      expect(verdictsOf(history), history(b).join('\n')).toEqual(['failed', 'passed']);
  });

  it('are two values', () => {
    for (const history of [
      (other: string) => oneByOne(['write', a], ['read', 'nil', other]),
      (other: string) =>
        oneByOne(['txn', `[[:append 0 ${a}]]`], ['txn', '[[:r 0 nil]]', `[[:r 0 [${other}]]]`]),
      (other: string) => oneByOne(['enqueue', a], ['dequeue', 'nil', other]),
      (other: string) => oneByOne(['add', a], ['read', 'nil', `#{${other}}`]),
    ])
      expect(verdictsOf(history), history(b).join('\n')).toEqual(['passed', 'failed']);
  });
});

it('1 and "1" are two keys in JSON, too', () => {
  const lines = (key: string): string[] =>
    ['"write", "value": [1, 5]', `"read", "value": [${key}, null]`].flatMap((rest) =>
      ['invoke', 'ok'].map((type) => `{"process": 0, "type": "${type}", "f": ${rest}}`),
    );
  expect(['1', '"1"'].map((key) => check(lines(key)).verdict)).toEqual(['failed', 'passed']);
});

it('a set in a queue is the same in any order', () => {
  expect(check(oneByOne(['enqueue', '#{1 2}'], ['dequeue', 'nil', '#{2 1}'])).verdict).toBe('passed');
});

describe('a response with a different value than its call', () => {
  it.each([
    ['write', '1', '2'],
    ['write', '[7 1]', '[7 2]'],
    ['cas', '[nil 1]', '[nil 2]'],
    ['cas', '[1 3]', '[2 3]'],
    ['put', '"a"', '"b"'],
    ['append', '"a"', '"b"'],
    ['enqueue', '1', '2'],
    ['add', '1', '2'],
    ['transfer', '{:from 0, :to 1, :amount 5}', '{:from 0, :to 1, :amount 6}'],
    ['txn', '[[:append :x 1]]', '[[:r :x [1]]]'],
    ['txn', '[[:append :x 1]]', '[[:append :x 2]]'],
    ['txn', '[[:w :x 1]]', '[[:w :y 1]]'],
    ['txn', '[[:r :x nil]]', '[[:r :y nil]]'],
    ['txn', '[[:r :x nil]]', '[[:r :x nil] [:w :x 1]]'],
    ['txn', '[[:write :x 1] [:read :x nil]]', '[[:read :x nil] [:write :x 1]]'],
    ['send', '[[:send 7 1]]', '[[:send 7 [0 2]]]'],
  ])('is refused with both lines: %s %s, returned %s', (f, request, response) => {
    expect(() => check(oneByOne([f, request, response]))).toThrow(/^line 2: expected .* its call in line 1,/);
  });

  it.each([
    ['write', 'nil', '2', 'read', '2', '1'],
    ['write', '[nil 2]', '[1 2]', 'read', '[1 2]', '[1 3]'],
    ['enqueue', 'nil', '2', 'dequeue', '2', '1'],
    ['add', 'nil', '2', 'read', '#{2}', '#{1}'],
    // These responses carry no value.
    ['write', '1', 'nil', 'read', '1', 'nil'],
    ['enqueue', '1', 'true', 'dequeue', '1', 'true'],
  ])(
    'only fills in what the call left open: %s %s, returned %s',
    (f, request, response, look, right, wrong) => {
      const verdicts = [right, wrong].map(
        (seen) => check(oneByOne([f, request, response], [look, 'nil', seen])).verdict,
      );
      expect(verdicts).toEqual(['passed', 'failed']);
    },
  );

  it('must be about the same object', () => {
    expect(() => check(oneByOne(['acquire', '[1 nil]', '[2 nil]']))).toThrow(
      'line 2: expected a response for key 1',
    );
  });
});

it('processes may have names, and one that only logs :info is not a client', () => {
  const lines = [
    '{:process :a, :type :invoke, :f :write, :value 1}',
    '{:process :clocks, :type :info, :f :bump}',
    '{:process "b", :type :invoke, :f :read}',
    '{:process :a, :type :ok, :f :write, :value 1}',
    '{:process "b", :type :ok, :f :read, :value 2}',
  ];
  const { operations, violations } = checkParsedHistory(parseRecorded(lines.join('\n')), {
    stepsMax: 10_000,
  });
  expect([operations, violations[0]?.message]).toEqual([2, expect.stringContaining('by process "b"')]);
});

it('growing lists are parsed correctly', () => {
  const lists = ['1 2', '1 2', '1 23', '1 2 3', '1', '1 2 3 4', '1 2 3,5', '1 2 :a', '12', '1 2', ''];
  const found: unknown[] = [];
  visitEdn(lists.map((list) => `{:a [:r "x" [${list}]]}`).join('\n'), (value) => found.push(value));
  const itemsOf = (list: string): Edn[] => (list.match(/[^ ,]+/g) ?? []).map((each) => Number(each) || each);
  expect(found).toEqual(lists.map((list) => new EdnMap([':a', [':r', { text: 'x' }, itemsOf(list)]])));
});

it('the long fork check scales linearly with the number of reads', { tags: 'long' }, () => {
  const lines = Array.from({ length: 60_000 }, () => oneByOne(['read', '[[:r 0 nil] [:r 1 nil]]'])).flat();
  const start = process.cpuUsage();
  expect(check(lines).verdict).toBe('passed');
  // The time would be quadratic if each read copied all earlier reads.
  expect(process.cpuUsage(start).user).toBeLessThan(6e6);
});
