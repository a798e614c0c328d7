import { describe, expect, it } from 'vitest';
import { isolation, type JepsenHistory, modelsOf } from '../../../../sim/checkers/history/jepsen.ts';
import { checkParsedHistory, parseRecorded } from '../../../../sim/files/history_file.ts';
import { runs } from '../../../support/runs.ts';
import { drawFrom } from '../linearizability/histories.ts';
import { expectAgreement, type Sample } from '../objects/definition.ts';

const check = (text: string, model?: string): readonly [string, string] => {
  const options = { stepsMax: 10_000, ...(model === undefined ? {} : { model }) };
  const result = checkParsedHistory(parseRecorded(text), options);
  return [result.model, result.verdict];
};

/** `0 ok read 3` is a call and its response. Use `0 invoke read nil` if other events come in between. */
const ednOf = (events: readonly string[]): string =>
  events
    .flatMap((event) => {
      const [, process, type, verb, value = 'nil'] = /^(\d+) (\w+) (\S+) ?(.*)$/.exec(event) ?? [];
      const map = (own: string, reported: string): string =>
        `{:process ${process}, :type :${own}, :f :${verb}, :value ${reported === '' ? 'nil' : reported}}`;
      return type === 'done' ? [map('invoke', value), map('ok', value)] : [map(type as string, value)];
    })
    .join('\n');

describe('a history of', () => {
  it.each([
    [
      'registers',
      ['0 done write 1', '0 invoke cas [1 2]', '0 fail cas [1 2]', '1 done read 1'],
      '1 done read 7',
    ],
    [
      'registers',
      ['0 invoke write 5', '0 fail write 5', '0 done read 0', '0 done write 1', '1 done read 1'],
      '1 done read 0',
    ],
    ['registers', ['0 done write [a 1]', '0 done write [b 2]', '1 done read [a 1]'], '1 done read [b 1]'],
    [
      'multi-register',
      ['0 done txn [[:read :x 0] [:read :y 0]]', '0 done txn [[:write :x 1]]'],
      '0 done txn [[:read :x 0]]',
    ],
    [
      'strict-serializable',
      ['0 done txn [[:append 1 2]]', '0 done txn [[:r 1 [2]]]'],
      '0 done txn [[:r 1 []]]',
    ],
    // The same value is written more than once.
    [
      'multi-register',
      ['0 done txn [[:w x 1]]', '0 done txn [[:w x 2]]', '0 done txn [[:w x 1]]', '1 done txn [[:r x 1]]'],
      '1 done txn [[:r x 2]]',
    ],
    ['bank', ['0 done read {0 5, 1 0}'], '0 done read {0 5, 1 nil}'],
    // A write is retried after a failure. The failed attempt must not count as a write.
    [
      'strict-serializable',
      ['0 invoke txn [[:w 1 2]]', '0 fail txn [[:w 1 2]]', '0 done txn [[:w 1 2]]', '0 done txn [[:r 1 2]]'],
      '0 done txn [[:r 1 nil]]',
    ],
    ['strict-serializable', ['0 done txn [[:w 1 2]]', '0 done txn [[:r 1 2]]'], '0 done txn [[:r 1 nil]]'],
    // A register that started at 0, read during the first write.
    [
      'registers',
      ['0 invoke write 1', '1 invoke read', '1 ok read 0', '0 ok write 1', '1 done write 0', '1 done read 0'],
      '1 done read 1',
    ],
    ['registers', ['0 invoke write 1', '1 invoke read', '1 ok read nil', '0 ok write 1'], '1 done read 0'],
    ['registers', ['0 invoke write 1', '1 done read 0', '0 ok write 1'], '1 done read 7'],
    [
      'linearizable-set',
      ['0 done add 1', '0 done remove 1', '0 invoke read', '0 ok read #{}'],
      '0 done read #{1}',
    ],
    ['mutex', ['0 done acquire', '0 done release', '1 done acquire'], '0 done acquire'],
    [
      'unordered-queue',
      ['0 done enqueue 1', '0 done enqueue 2', '0 invoke dequeue', '0 ok dequeue 2'],
      '0 done dequeue 2',
    ],
    ['total-queue', ['0 done enqueue 1', '0 invoke drain', '0 ok drain [1]'], '0 done enqueue 2'],
    ['total-queue', ['0 done enqueue 1', '0 invoke drain', '0 ok drain [1]'], '0 done enqueue 1'],
    ['set', ['0 done add 1', '0 invoke read', '0 ok read #{1}'], '0 done read #{}'],
    // The add was not acknowledged, but a read saw the element.
    ['set', ['0 invoke add 1', '0 info add 1', '1 done read #{1}'], '1 invoke read\n1 ok read #{}'],
    ['set', ['0 done broadcast 1', '0 invoke read', '0 ok read [1]'], '0 done read [1 1]'],
    [
      'set',
      [
        '0 done add [a 1]',
        '0 done add [b 1]',
        '0 invoke read [a nil]',
        '0 ok read [a [1]]',
        '0 invoke read [b nil]',
        '0 ok read [b [1]]',
      ],
      '0 invoke read [b nil]\n0 ok read [b []]',
    ],
    ['counter-bounds', ['0 done add 1', '0 done add 1', '0 invoke read', '0 ok read 2'], '0 done read 1'],
    [
      'counter-bounds',
      ['0 done add [a 1]', '0 done add [b 5]', '0 invoke read [a nil]', '0 ok read [a 1]'],
      '0 invoke read [b nil]\n0 ok read [b 1]',
    ],
    [
      'bank',
      ['0 done transfer {:from 0, :to 1, :amount 5}', '0 done read {0 5, 1 5}'],
      '0 done read {0 5, 1 6}',
    ],
    ['unique-ids', ['0 done generate "a"', '1 done generate "b"'], '0 done generate "a"'],
    [
      'long-fork',
      ['0 done write [[:w 1 1]]', '0 done read [[:r 1 1] [:r 2 nil]]'],
      '1 done read [[:r 2 1] [:r 1 nil]]',
    ],
    [
      'watch',
      ['0 done write 0', '1 done watch {:revision 2, :log [0 1]}'],
      '2 done final-watch {:revision 2, :log [1 0]}',
    ],
    ['comments', ['0 done write 1', '0 done write 2', '0 invoke read', '0 ok read #{1}'], '1 done read #{2}'],
    ['echo', ['0 done echo "a"'], '0 invoke echo "b"\n0 ok echo "c"'],
    [
      'kafka',
      [
        '0 invoke send [[:send 7 1] [:send 7 2]]',
        '0 ok send [[:send 7 [0 1]] [:send 7 [1 2]]]',
        '1 done poll [[:poll {7 [[0 1] [1 2]]}]]',
      ],
      '2 done poll [[:poll {7 [[0 2]]}]]',
    ],
    [
      'kafka',
      ['1 done assign [7]', '0 done send [[:send 7 [0 1]]]', '1 done poll [[:poll {7 [[0 1]]}]]'],
      '1 done poll [[:poll {7 [[0 1]]}]]',
    ],
    ['counter-bounds', ['0 invoke add 5', '0 fail add 5', '0 done read 0'], '0 done read 5'],
    ['counter-bounds', ['0 done add 1', '0 done read 1'], '0 done read "1"'],
    ['set', ['0 done add 1', '0 done final-read #{1}'], '0 done final-read #{}'],
    // A register's version counts all writes, including those that got no response.
    [
      'registers',
      ['0 invoke write [7 [nil 1]]', '0 info write', '1 invoke write [7 [nil 2]]', '1 ok write [7 [2 2]]'],
      '1 invoke write [7 [nil 3]]\n1 ok write [7 [4 3]]',
    ],
    // One history that holds several independent tests, each under its own key.
    [
      'multi-register',
      ['0 done txn [1 [[:write :x 1]]]', '0 done txn [2 [[:read :x 0]]]', '0 done txn [3 [[:read :x 0]]]'],
      '0 done txn [2 [[:read :x 1]]]',
    ],
    [
      'multi-register',
      ['0 done write [1 [[:w 0 1] [:w 1 2]]]', '0 invoke read [1 nil]', '0 ok read [1 [[:r 1 2] [:r 0 1]]]'],
      '0 invoke read [1 nil]\n0 ok read [1 [[:r 1 1]]]',
    ],
    [
      'multi-register',
      ['0 done write [[:w 0 1]]', '0 done write [[:w 0 2]]', '0 done write [[:w 0 1]]'],
      '0 done read [[:r 0 2]]',
    ],
    [
      'strict-serializable',
      ['0 done txn [1 [[:append :x 1]]]', '0 done txn [2 [[:r :x []]]]'],
      '0 done txn [1 [[:r :x []]]]',
    ],
    [
      'comments',
      [
        '0 done write [1 1]',
        '0 done write [2 2]',
        '0 done write [1 3]',
        '0 invoke read [1 nil]',
        '0 ok read [1 #{1 3}]',
      ],
      '0 invoke read [1 nil]\n0 ok read [1 #{3}]',
    ],
    // Maelstrom names partitions with strings.
    [
      'kafka',
      ['0 done send [[:send "7" [0 1]]]', '1 done poll [[:poll {"7" [[0 1]]}]]'],
      '2 done poll [[:poll {"7" [[1 2]]}]]',
    ],
    [
      'kafka',
      [
        '0 done send [[:send 7 [5 1]]]',
        '1 done send [[:send 7 [4 2]]]',
        '2 done poll [[:poll {7 [[4 2] [5 1]]}]]',
      ],
      '0 done send [[:send 7 [3 3]]]\n3 done poll [[:poll {7 [[3 3]]}]]',
    ],
    [
      'watch',
      [
        '0 done write 0',
        '1 done watch {:revision 2, :log [0]}',
        '1 invoke watch',
        '1 fail watch nil, :error :timeout',
      ],
      '1 invoke watch\n1 fail watch nil, :error [:nonmonotonic-watch "2 after 2"]',
    ],
  ])('%s is detected and checked: %j', (model, right, wrong) => {
    expect(check(ednOf(right))).toEqual([model, 'passed']);
    expect(check(ednOf([...right, ...wrong.split('\n')]))).toEqual([model, 'failed']);
  });

  it('a watch may have more events than a function can take arguments', { tags: 'slow' }, () => {
    const log = `{:revision 2, :log [${'1 '.repeat(130_000)}]}`;
    expect(check(ednOf(['0 invoke watch', `0 ok watch ${log}`]))).toEqual(['watch', 'passed']);
  });

  it('a counter is checked against bounds, as in Jepsen, and for linearizability on request', () => {
    const back = ednOf(['0 invoke add 1', '1 done read 1', '1 done read 0', '0 ok add 1']);
    expect(check(back)).toEqual(['counter-bounds', 'passed']);
    expect(check(back, 'counter')).toEqual(['counter', 'failed']);
  });

  it('a bank blames the read that differs from the majority, even if it is the first', () => {
    const text = ednOf(['0 done read {0 4, 1 5}', '1 done read {0 5, 1 5}', '2 done read {0 3, 1 7}']);
    const { violations } = checkParsedHistory(parseRecorded(text), { stepsMax: 1 });
    expect(violations.map(({ message }) => message)).toEqual([
      expect.stringContaining('a total balance of 9 instead of 10'),
    ]);
  });

  it('queues accept stricter queue models, but no unrelated ones', () => {
    const queue = ednOf(['0 done enqueue 1', '0 done enqueue 2', '0 invoke dequeue', '0 ok dequeue 2']);
    expect(check(queue, 'fifo-queue')).toEqual(['fifo-queue', 'failed']);
    expect(() => check(queue, 'stack')).toThrow(
      "Jepsen's EDN can only be checked as unordered-queue or fifo-queue or",
    );
    expect(() => check(ednOf(['0 done enqueue 1', '0 done acquire']))).toThrow(
      'line 3: expected operations of one workload',
    );
    expect(() => check(ednOf(['0 done fly 1']))).toThrow('line 1: expected :f of a known workload');
  });
});

describe("Maelstrom's counters", () => {
  const event = (type: string, f: string, value: string): string =>
    `{:process 0, :type :${type}, :f :${f}, :value ${value}, :final? ${String(f === 'read' && value !== '0')}}`;
  const text = (last: number): string =>
    [
      [
        event('invoke', 'add', '3'),
        event('ok', 'add', '3'),
        event('invoke', 'add', '-1'),
        event('info', 'add', '-1'),
      ],
      [event('invoke', 'read', '0'), event('ok', 'read', '0')],
      [event('invoke', 'read', 'nil'), event('ok', 'read', String(last))],
    ]
      .flat()
      .join('\n');

  it('must be correct at the end, while earlier reads may be stale', () => {
    expect(check(text(3))).toEqual(['eventual-counter', 'passed']);
    expect(check(text(2))[1]).toBe('passed');
    expect(check(text(1))[1]).toBe('failed');
  });

  it('are undecided if the adds without a response have too many possible sums', () => {
    const lost = Array.from({ length: 14 }, (_, at) =>
      ['invoke', 'info'].map((type) => `${at + 1} ${type} add ${2 << at}`),
    ).flat();
    const verdictOf = (last: number) => check(ednOf([...lost, `0 done read ${last}`]), 'eventual-counter')[1];
    expect([6, 7, -2].map(verdictOf)).toEqual(['passed', 'inconclusive', 'failed']);
  });

  it('are checked by the last read of each process if no read is marked final', () => {
    const lost = Array.from({ length: 20 }, (_, at) => [
      `${at + 1} invoke add 2`,
      `${at + 1} info add 2`,
    ]).flat();
    const ending = (last: number): string =>
      ednOf([...lost, '0 done add 2', '0 done read 0', `0 done read ${last}`]);
    expect(check(ending(8), 'eventual-counter')[1]).toBe('passed');
    expect(check(ending(7), 'eventual-counter')[1]).toBe('failed');
  });
});

it(
  'a register may start as nil or 0, whichever explains the reads, in agreement with the definition',
  { tags: 'slow' },
  () => {
    type RegisterCall = readonly [verb: string, ...rest: readonly number[]];
    /** The initial value is undetermined until it is first observed. */
    const unseen = -1;
    const sample: Sample<number | null, RegisterCall, number | boolean | null> = {
      initial: unseen,
      transitions: (held, [verb, old = 0, next = old]) => {
        if (verb === 'write') return [[null, old]];
        const possible = held === unseen ? [null, 0] : [held];
        if (verb === 'read') return possible.map((each) => [each, each] as const);
        return possible.includes(old) ? [[true, next]] : [];
      },
      inputs: (draw) =>
        [['read'], ['write', draw(2)], ['cas', draw(2), draw(2)]][draw(3)] as unknown as RegisterCall,
      corrupt: ({ input }, draw) =>
        input[0] === 'read' ? { output: [null, 0, 1][draw(3)] as number | null } : { callNs: 0, returnNs: 9 },
    };
    const line = (
      type: string,
      at: number,
      [verb, ...rest]: RegisterCall,
      value: number | boolean | null,
    ): string => {
      const argument = verb === 'cas' ? `[${rest.join(' ')}]` : String(rest[0]);
      return `{:process ${at}, :type :${type}, :f :${verb}, :value ${verb === 'read' ? String(value ?? 'nil') : argument}}`;
    };
    expectAgreement(
      sample,
      (history) => {
        const events = history.flatMap(({ input, output, callNs, returnNs }, at) => [
          { ns: callNs, order: 0, text: line('invoke', at, input, null) },
          ...(output === undefined ? [] : [{ ns: returnNs, order: 1, text: line('ok', at, input, output) }]),
        ]);
        events.sort((a, b) => a.ns - b.ns || a.order - b.order);
        // Prepend a write that never completes and whose value is never read.
        const first = line('invoke', 99, ['write', 9], null);
        const [, verdict] = check([first, ...events.map(({ text }) => text)].join('\n'));
        return verdict === (history.some(({ output }) => output !== undefined) ? 'passed' : 'inconclusive');
      },
      runs(300, 30_000),
    );
  },
);

describe('without a common clock', () => {
  /** Builds a history in which each process numbers its own events, so there is no order across processes. */
  const text = (...events: readonly (readonly [process: number, verb: string, value: string])[]): string => {
    const counts = new Map<number, number>();
    return events
      .map(([process, verb, value]) => {
        const index = (counts.get(process) ?? 0) + 1;
        counts.set(process, index);
        return ['invoke', 'ok']
          .map(
            (type) => `{:process ${process}, :index ${index}, :type :${type}, :f :${verb}, :value ${value}}`,
          )
          .join('\n');
      })
      .join('\n');
  };

  it('only the order within each process counts', () => {
    expect(check(text([1, 'write', '5'], [2, 'read', 'nil'], [2, 'read', '5']))[1]).toBe('passed');
    expect(check(text([1, 'write', '5'], [2, 'read', '5'], [2, 'read', 'nil']))[1]).toBe('failed');
    expect(check(text([1, 'acquire', 'nil'], [2, 'acquire', 'nil'], [1, 'release', 'nil']))[1]).toBe(
      'passed',
    );
    expect(check(text([1, 'add', '1'], [2, 'read', '#{}']))[1]).toBe('inconclusive');
  });

  it('all registers must fit one order', () => {
    // Each key alone is valid, with its write ordered after the other process's read.
    const crossed = [
      [1, 'write', '[x 1]'],
      [1, 'read', '[y nil]'],
      [2, 'write', '[y 1]'],
      [2, 'read', '[x nil]'],
    ] as const;
    expect(check(text(...crossed))[1]).toBe('failed');
    expect(check(text(...crossed.slice(0, 3), [2, 'read', '[x 1]']))[1]).toBe('passed');
  });
});

describe('unusual values', () => {
  const values = [
    'nil 1 "a" :a [] [1 2] [a nil] #{1} {} {0 1} true -3 2.5 [[]] [[nil]] [1]'.split(' '),
    ['{:revision nil, :log 4}', '{:from 0}', '[[:r 1 nil]]', '[[:append 1 2]]', '[[:write x 1] [:read y 0]]'],
    ['[[:send 7 [0 1]]]', '[[:poll]]', '[[:poll {7 4}]]', '[[:poll {7 [[0 1]]}]]', '[[:send]]'],
  ].flat();
  const verbs = [
    ['read', 'write', 'cas'],
    ['txn'],
    ['txn', 'poll', 'send', 'assign'],
    ['acquire', 'release'],
    ['enqueue', 'dequeue', 'drain'],
    ['push', 'pop'],
    ['add', 'read'],
    ['transfer', 'read'],
    ['write', 'watch'],
  ];

  it('are checked, or rejected with a message', { tags: 'slow' }, () => {
    for (let seed = 1; seed <= runs(300, 30_000); seed++) {
      const draw = drawFrom(seed);
      const pick = <Item>(items: readonly Item[]): Item => items[draw(items.length)] as Item;
      const [own, few] = [pick(verbs), [pick(values), pick(values), pick(values)]];
      const events = Array.from({ length: 2 + draw(5) }, () => {
        const [process, verb] = [draw(3), pick(own)];
        return ['invoke', pick(['ok', 'ok', 'info', 'fail'])].map(
          (type) => `{:process ${process}, :type :${type}, :f :${verb}, :value ${pick(few)}}`,
        );
      });
      const text = events.flat().join('\n');
      try {
        const { jepsen } = parseRecorded(text) as { readonly jepsen: JepsenHistory };
        const model = pick(modelsOf(jepsen));
        check(text, model === isolation ? 'serializable' : model);
      } catch (error) {
        expect((error as Error).name, text).toMatch(/^(?:HistoryFormat|HistoryCheck)Error$/);
      }
    }
  });
});

describe('all forms of the same history', () => {
  const events = [
    ['invoke', 'write', '1'],
    ['ok', 'write', '1'],
    ['invoke', 'read', 'null'],
  ] as const;
  const json = (read: number): string[] =>
    [...events, ['ok', 'read', String(read)] as const].map(
      ([type, f, value]) => `{"type":"${type}","f":"${f}","value":${value},"process":0}`,
    );
  const edn = (read: number): string[] =>
    [...events, ['ok', 'read', String(read)] as const].map(
      ([type, f, value]) => `{:type :${type}, :f :${f}, :value ${value.replace('null', 'nil')}, :process 0}`,
    );

  it.each([
    ['maps in a vector', (read: number) => `[${edn(read).join('\n')}]`],
    ['maps in a list behind a comment', (read: number) => `; a test\n(${edn(read).join(' ')})`],
    [
      'records',
      (read: number) =>
        edn(read)
          .map((each) => `#jepsen.history.Op${each}`)
          .join('\n'),
    ],
    ['maps with some left out', (read: number) => edn(read).join('\n#_{:type :ok, :a [{}]} #_#_1 2\n')],
    ['maps without processes', (read: number) => edn(read).join('\n').replaceAll(', :process 0', '')],
    [
      'maps among those of the nemesis',
      (read: number) => edn(read).join('\n{:process :nemesis, :type :info, :f :start}\n'),
    ],
    ['JSON in an array', (read: number) => `[\n${json(read).join(',\n')}]`],
    ['JSON lines', (read: number) => json(read).join('\n')],
    ['indented JSON', (read: number) => JSON.stringify(JSON.parse(`[${json(read).join()}]`), null, 2)],
  ])('are read: %s', (_name, written) => {
    expect(check(written(1))).toEqual(['registers', 'passed']);
    expect(check(written(2))).toEqual(['registers', 'failed']);
  });
});

describe('examples of elle-cli', () => {
  const txn = (process: number, index: number, steps: string): string =>
    `{ :process ${process}, :index ${index}, :type :invoke, :f :txn :value [[:r x]] }
     { :process ${process}, :index ${index + 1}, :type :ok, :f :txn :value [${steps}] }`;
  /** Each process numbers its own events, so there is no order across processes. */
  const counted = (first: number, second: number): string =>
    [
      txn(1, 1, '[:r x nil]'),
      txn(2, 1, '[:r x nil]'),
      txn(1, 3, '[:w x 100]'),
      txn(2, 3, '[:w x 200]'),
      txn(1, 5, `[:r x ${first}]`),
      txn(2, 5, `[:r x ${second}]`),
    ].join('\n');

  it('get their published verdicts', () => {
    expect(check(`; P1 and P2\n${counted(100, 200)}`)).toEqual(['strong-session-serializable', 'passed']);
    expect(check(counted(200, 100))[1]).toBe('failed');
    const register = [
      '[{"type":"invoke","f":"txn","value":[["w","x",2]],"process":0,"index":1}',
      '{"type":"ok","f":"txn","value":[["w","x",2]],"process":0,"index":2}',
      '{"type":"invoke","f":"txn","value":[["r","x",null]],"process":0,"index":3}',
      '{"type":"ok","f":"txn","value":[["r","x",3]],"process":0,"index":4}]',
    ];
    // Elle accepts this read of a value that nothing wrote.
    expect(check(register.join(',\n'))).toEqual(['strict-serializable', 'failed']);
  });
});

it("violations are reported in the history's own notation", () => {
  const text = ednOf(['0 done write 1', '3 done cas [nil 3]']);
  const [violation] = checkParsedHistory(parseRecorded(text), { stepsMax: 1000 }).violations;
  expect(violation?.message).toContain(':cas [nil 3] by process 3');
  expect(violation?.details.map((line) => line.message).join('\n')).toContain(
    ':write 1 by process 0, from line 1 to line 2',
  );
});
