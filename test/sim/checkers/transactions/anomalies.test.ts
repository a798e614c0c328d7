import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parseEdnStart } from '../../../../sim/checkers/history/edn.ts';
import { transactionsOf } from '../../../../sim/checkers/history/jepsen.ts';
import {
  type HistoryCheckOptions,
  checkParsedHistory,
  parseRecorded,
} from '../../../../sim/files/history_file.ts';
import type {
  TransactionStep,
  Transaction,
  TransactionValue,
} from '../../../../sim/checkers/history/operation.ts';
import { lineOfLog } from '../../../../sim/checkers/linearizability/report.ts';
import { checkIsolation, pictureSvg } from '../../../../sim/checkers/transactions/levels.ts';
import { drawFrom } from '../linearizability/histories.ts';
import { describeSensitivity, type Mutant } from '../mutants.ts';
import { asEdn, recordTransactions } from './database.ts';

/**
 * Checks transactions in Jepsen notation, one per line: `0 ok [[:append x 1] [:r x [1]]]`. All are concurrent
 * unless separated by `then`.
 */
function check(written: string): { text: string; anomalies: string[]; broken: string } {
  const calls: string[] = [];
  const responses: string[] = [];
  const events: string[] = [];
  const flush = (): void => {
    events.push(...calls.splice(0), ...responses.splice(0));
  };
  written
    .trim()
    .split('\n')
    .forEach((line, process) => {
      const [, then, type, value] = /^\s*(then )?(\w+) (.*)$/.exec(line) ?? [];
      if (then !== undefined) flush();
      const event = (own: string): string => `{:type :${own}, :f :txn, :value ${value}, :process ${process}}`;
      calls.push(event('invoke'));
      responses.push(event(type as string));
    });
  flush();
  const recorded = parseRecorded(events.join('\n'));
  if (!('jepsen' in recorded)) throw new Error('expected transactions');
  const { anomalies, broken } = checkIsolation(transactionsOf(recorded.jepsen), lineOfLog);
  const text = anomalies.map(({ name, message }) => `${name}: ${message}`).join('\n');
  return { text, anomalies: anomalies.map(({ name }) => name), broken: broken.join(', ') };
}

describe('anomalies get their standard names and an explanation', () => {
  it.each([
    ['nothing wrong', 'ok [[:append x 1]]\nok [[:r x [1]]]', ''],
    [
      'G0',
      'ok [[:append x 1] [:append y 1]]\nok [[:append x 2] [:append y 2]]\nok [[:r x [1 2]] [:r y [2 1]]]',
      'G0: T2 appended 2 to x after the value 1 from T1; T1 appended 1 to y after the value 2 from T2. So T1 comes before T2, and T2 before T1',
    ],
    [
      'G1a',
      'fail [[:append x 1]]\nok [[:r x [1]]]',
      'G1a: T2 read 1 in x, which was written by the failed transaction T1',
    ],
    [
      'G1b',
      'ok [[:append x 1] [:append x 2]]\nok [[:r x [1]]]\nok [[:r x [1 2]]]',
      'G1b: T2 read the intermediate value 1 of x, which was not the final write of T1 to that key',
    ],
    [
      'G1c',
      'ok [[:append x 1] [:r y [1]]]\nok [[:append y 1] [:r x [1]]]',
      'G1c: T2 read x as [1], with the 1 that T1 appended; T1 read y as [1], with the 1 that T2 appended. So T1 comes before T2, and T2 before T1',
    ],
    [
      'G-single',
      'ok [[:append x 1] [:append y 1]]\nok [[:r x []] [:r y [1]]]',
      'G-single: T2 read y as [1], with the 1 that T1 appended; T2 read x as [], without the 1 that T1 appended. So T1 comes before T2, and T2 before T1',
    ],
    [
      'G2-item',
      'ok [[:r x []] [:append y 1]]\nok [[:r y []] [:append x 1]]\nthen ok [[:r x [1]] [:r y [1]]]',
      'G2-item: T1 read x as [], without the 1 that T2 appended; T2 read y as [], without the 1 that T1 appended. So T1 comes before T2, and T2 before T1',
    ],
    [
      'G-single-realtime',
      'ok [[:w x 1]]\nthen ok [[:w x 2]]\nthen ok [[:r x 1]]',
      'G-single-realtime: T2 returned (line 4) before T3 was called (line 5); T3 read x as 1, without the 2 that T2 wrote. So T2 comes before T3, and T3 before T2',
    ],
    [
      'future read',
      'ok [[:r x [1]] [:append x 1]]',
      'future read: T1 read 1 in x before it wrote that value itself',
    ],
    [
      'garbage read',
      'ok [[:r x [7]]]\nok [[:append x 1]]',
      'garbage read: T1 read 7 in x, which was never written',
    ],
    [
      'a register that does not start empty',
      'ok [[:r x 7]]\nok [[:w x 1]]',
      'garbage read: T1 read 7 in x, which was never written',
    ],
  ])('%s', (_name, written, text) => {
    expect(check(written).text).toBe(text);
  });

  it.each([
    ['lost update', 'ok [[:r x 1] [:w x 2]]\nok [[:r x 1] [:w x 3]]\nok [[:w x 1]]'],
    ['dirty update', 'fail [[:append x 1]]\nok [[:append x 2]]\nok [[:r x [1 2]]]'],
    ['internal', 'ok [[:append x 1] [:r x []]]'],
    ['duplicate elements', 'ok [[:append x 1]]\nok [[:r x [1 1]]]'],
    ['incompatible order', 'ok [[:append x 1]]\nok [[:append x 2]]\nok [[:r x [1 2]]]\nok [[:r x [2]]]'],
    [
      'G-nonadjacent',
      'ok [[:r x []] [:r z [1]]]\nok [[:append x 1]]\nok [[:r x [1]] [:r z []]]\nok [[:append z 1]]',
    ],
  ])('%s', (name, written) => {
    expect(check(written).anomalies).toContain(name);
  });

  it('a transaction without a response counts on all its keys once one write is observed', () => {
    const torn = 'info [[:append x 1] [:append y 1]]\nok [[:r x [1]] [:r y []]]';
    expect(check(torn).anomalies).toEqual(['G-single']);
    expect(check(torn.replace('x [1]', 'x []')).anomalies).toEqual([]);
  });
});

/**
 * Examples with published verdicts: Elle's introduction, its paper, and a history that only snapshot
 * isolation forbids.
 */
describe('published examples', () => {
  const verdict = (text: string): string[] => {
    const recorded = parseRecorded(text);
    const all = 'jepsen' in recorded ? transactionsOf(recorded.jepsen) : [];
    return checkIsolation(all, lineOfLog).anomalies.map(({ name }) => name);
  };

  it.each([
    ['read uncommitted', 'ok [[:append 1 1]]\nok [[:r 1 [1 1]]]'],
    ['read committed', 'ok [[:r 1 [1]] [:append 1 1]]'],
    ['read committed', 'ok [[:append 1 1] [:r 2 [1]]]\nok [[:append 1 2] [:append 2 1]]\nok [[:r 1 [1 2]]]'],
    ['read committed', 'ok [[:w x 1] [:w x 2]]\nthen ok [[:r x 1]]'],
    ['snapshot isolation', 'ok [[:append 1 1]]\nok [[:append 1 2] [:r 1 [1]]]'],
    [
      'snapshot isolation, repeatable read',
      'ok [[:append 1 1]]\nok [[:append 1 2]]\nok [[:r 1 [1]] [:r 1 [1 2]]]',
    ],
    ['snapshot isolation, repeatable read', 'ok [[:w x 0]]\nok [[:r x 0] [:w x 1]]\nok [[:r x 0] [:w x 2]]'],
    ['repeatable read', 'ok [[:r x nil] [:w y 1]]\nok [[:r y nil] [:w x 1]]'],
    ['strong snapshot isolation', 'ok [[:append 1 1]]\nthen ok [[:append 1 2]]\nthen ok [[:r 1 [1]]]'],
    ['strong read committed', 'ok [[:r x 1]]\nthen ok [[:w x 1]]'],
    ['', 'ok [[:w x 1]]\nthen ok [[:w x 2]]\nthen ok [[:r x 2]]'],
  ])('break %s: %s', (broken, written) => {
    expect(check(written).broken).toBe(broken);
  });

  it('cyclic information flow, without processes and calls', () => {
    const text = `; three transactions
      [{:type :ok, :value [ [ :append :x 1] [:r :y [ 1 ]]]}
       {:type :ok, :value [ [ :append :x 2 ] [:append :y 1]]}
       {:type :ok, :value [[:r :x [1 2]]]}]`;
    expect(verdict(text)).toEqual(['G1c']);
  });

  it('read skew, through an append that was never read', () => {
    const values = [
      ['[:append 253 1] [:append 255 2] [:append 256 1]', ''],
      ['[:append 255 8]', '[:r 253 [1]]'],
      ['[:append 256 4]', '[:r 255 [2 8]] [:r 256 [1 4]] [:r 253 [1]]'],
      ['[:append 250 10] [:append 256 3]', '[:r 253 [1]] [:r 255 [2]]'],
    ];
    const text = values.map(([writes, reads]) => {
      return `{:type :invoke, :value [${writes}]}\n{:type :ok, :value [${writes} ${reads}]}`;
    });
    expect(verdict(text.join('\n'))).toContain('G-single');
  });
});

describe('detcd check', () => {
  const forgotten = (): string =>
    readFileSync(new URL('testdata/append-forgotten.edn', import.meta.url), 'utf8');

  it('checks the requested level', () => {
    const verdict = (model?: string): string =>
      checkParsedHistory(
        parseRecorded(forgotten()),
        model === undefined ? { stepsMax: 1 } : { stepsMax: 1, model },
      ).verdict;
    expect(verdict()).toBe('failed');
    expect(verdict('strong-snapshot-isolation')).toBe('failed');
    expect(verdict('serializable')).toBe('passed');
  });

  it('parses lists correctly, including long ones', () => {
    const shape = { isolation: 'serializable', isList: true, clients: 5, keys: 3, stepsMax: 4 } as const;
    const history = recordTransactions({ ...shape, transactions: 200, unknownPer100: 5 }, drawFrom(1));
    const recorded = parseRecorded(asEdn(history));
    const read = 'jepsen' in recorded ? transactionsOf(recorded.jepsen) : [];
    expect(read.map(({ outcome }) => outcome)).toEqual(history.map(({ outcome }) => outcome));
    // Lists of one key that are not prefixes of each other, or not all integers.
    const lists = [
      '[1 2]',
      '[1 23]',
      '[1 2 3]',
      '[1 "2" 3]',
      '[1\n2 3 4]',
      '[1 2 3 [4]]',
      '[1 2, 3]',
      '[]',
      '[1 2 3 45]',
    ];
    const values = lists.map((list) => parseEdnStart(1, `[:r 5 ${list} :r 5 ${list}]`).value);
    const together = parseEdnStart(
      1,
      `[${lists.map((list) => `[:r 5 ${list} :r 5 ${list}]`).join(' ')}]`,
    ).value;
    expect(together).toEqual(values);
    expect(values[4]).toEqual([':r', 5, [1, 2, 3, 4], ':r', 5, [1, 2, 3, 4]]);
  });

  it('draws the cycle', () => {
    const [violation] = checkParsedHistory(parseRecorded(forgotten()), { stepsMax: 1 }).violations;
    expect(violation?.details.map((line) => line.message).at(-1)).toContain(
      'satisfies: strong session serializable and strong read committed',
    );
    expect(violation?.picture?.edges.map(({ kind }) => kind)).toEqual(['realtime', 'rw']);
    expect(violation?.picture === undefined ? '' : pictureSvg(violation.picture)).toContain(
      'read key 180 as [15]',
    );
  });

  it('truncates a long transaction', () => {
    const steps = Array.from({ length: 40 }, (_, at) => `[:append x ${at}]`).join(' ');
    const text = `{:type :ok, :value [${steps}]}\n{:type :ok, :value [[:r x [0 1]]]}`;
    const [violation] = checkParsedHistory(parseRecorded(text), { stepsMax: 1 }).violations;
    expect(violation?.details.map((line) => line.message)[1]).toContain('append 11 to x, and 28 more steps');
  });

  it('reports what is wrong with a file', () => {
    expect(() => check('ok [[:append x 1] [:w x 2]]')).toThrow('line 1: expected x to be a list as before');
    expect(() => check('ok [[:w x 1]]\nok [[:w x 1]]')).toThrow(
      'line 2: expected each value to be written once',
    );
    const event = (type: string, steps: string) => `{:process 0, :type :${type}, :f :txn, :value ${steps}}\n`;
    const short = parseRecorded(event('invoke', '[[:r x nil]]') + event('ok', '[]'));
    expect(() => checkParsedHistory(short, { stepsMax: 1, model: 'serializable' })).toThrow(
      'line 2: expected every step of its call',
    );
    expect(() => check('ok [[:cas x 1]]')).toThrow('line 1: expected :value [[:append KEY VALUE]');
  });
});

// --- mutation tests

type Name = 'garbage read' | 'duplicate elements' | 'incompatible order' | 'G1a' | 'internal';

/** Mutates the first read that returned at least two elements. */
const reading =
  (
    change: (
      seen: readonly TransactionValue[],
      steps: readonly TransactionStep[],
    ) => readonly TransactionValue[],
  ): Mutant<readonly Transaction[]> =>
  (history, pick) => {
    const places = history.flatMap(({ outcome }, at) =>
      outcome.status === 'ok'
        ? outcome.output.flatMap(({ kind, value }, step) =>
            kind === 'read' && Array.isArray(value) && value.length > 1 ? [{ at, step }] : [],
          )
        : [],
    );
    const place = places[pick % places.length];
    if (place === undefined) return null;
    return history.map((each, at) => {
      if (at !== place.at || each.outcome.status !== 'ok') return each;
      const output = each.outcome.output.map((step, own, all) =>
        own === place.step
          ? ({ ...step, value: change(step.value as readonly TransactionValue[], all) } as TransactionStep)
          : step,
      );
      return { ...each, outcome: { status: 'ok', output } };
    });
  };

describeSensitivity<readonly Transaction[], Name>('a history of serializable transactions', {
  truth: (size, seed) => {
    const shape = { isolation: 'serializable', isList: true, clients: 3, keys: 2, stepsMax: 3 } as const;
    return recordTransactions({ ...shape, transactions: 10 + size, unknownPer100: 0 }, drawFrom(seed));
  },
  check: (history) => checkIsolation(history, lineOfLog).anomalies.map(({ name }) => name as Name),
  mutants: {
    'garbage read': [reading((seen) => [...seen, 'x'])],
    'duplicate elements': [reading((seen) => [...seen, seen[0] as TransactionValue])],
    'incompatible order': [
      // Reverse the list that one read returned. That is detectable only if another read still shows the
      // original order.
      (history, pick) => {
        const changed = reading((seen) => [...seen].reverse())(history, pick) ?? [];
        const other = changed.find((each, at) => each !== history[at]);
        if (other?.outcome.status !== 'ok') return null;
        const output = other.outcome.output.filter(({ kind }) => kind === 'read');
        return [...history, { ...other, id: history.length + 1, outcome: { status: 'ok', output } }];
      },
    ],
    internal: [
      (history, pick) => {
        const at = pick % history.length;
        const outcome = history[at]?.outcome;
        if (outcome?.status !== 'ok') return null;
        const write = outcome.output.find(({ kind }) => kind === 'append');
        if (write === undefined) return null;
        const output: TransactionStep[] = [...outcome.output, { kind: 'read', key: write.key, value: [] }];
        return history.map((each, own) =>
          own === at ? { ...each, outcome: { status: 'ok', output } } : each,
        );
      },
    ],
    G1a: [
      (history, pick) => {
        const seen = history.flatMap(({ outcome }) =>
          outcome.status === 'ok'
            ? outcome.output.flatMap(({ kind, value }) =>
                kind === 'read' && Array.isArray(value) ? value : [],
              )
            : [],
        ) as TransactionValue[];
        const value = seen[pick % seen.length];
        const at = history.findIndex(({ input }) =>
          input.steps.some((step) => step.kind === 'append' && step.value === value),
        );
        const isOwn = history[at]?.input.steps.some(({ kind }) => kind === 'read');
        if (at < 0 || isOwn === true) return null;
        return history.map((each, own) => (own === at ? { ...each, outcome: { status: 'fail' } } : each));
      },
    ],
  },
  numRuns: 20,
});

describe('an assumed key order', () => {
  const event = (type: string, process: number, steps: string): string =>
    `{:type :${type}, :f :txn, :value [${steps}], :process ${process}}`;
  const whole = (process: number, steps: string): string[] => [
    event('invoke', process, steps),
    event('ok', process, steps),
  ];
  const messagesOf = (events: readonly string[], options: Partial<HistoryCheckOptions>): string[] =>
    checkParsedHistory(parseRecorded(events.join('\n')), { stepsMax: 1000, ...options }).violations.map(
      ({ message }) => message,
    );

  it('explains a read that is a thousand writes stale in two steps', { tags: 'slow' }, () => {
    const writes = Array.from({ length: 1000 }, (_, at) => whole(at % 7, `[:w x ${at + 1}]`)).flat();
    const events = [...writes, ...whole(9, '[:r x 1]')];
    expect(messagesOf(events, { model: 'serializable', keys: 'sequential' })).toEqual([]);
    expect(messagesOf(events, { model: 'serializable', keys: 'linearizable' })).toEqual([
      expect.stringMatching(
        /the versions of x form a cycle: T1 set it to 1, and after that T1000 set it to 1000; [^;]* T1001 read it as 1$/,
      ),
    ]);
  });

  it('orders writes after the values that their transactions did not read', () => {
    const [one, other] = ['[:r x 1] [:w y 2]', '[:r y 1] [:w x 2]'];
    const both = ['invoke', 'ok'].flatMap((type) => [event(type, 1, one), event(type, 2, other)]);
    const events = [...whole(0, '[:w x 1] [:w y 1]'), ...both];
    expect(messagesOf(events, { model: 'serializable', keys: 'none' })).toEqual([]);
    expect(messagesOf(events, { model: 'read-committed', keys: 'linearizable' })).toEqual([]);
    expect(messagesOf(events, { model: 'serializable', keys: 'linearizable' })).toEqual([
      expect.stringContaining('(G2-item,'),
    ]);
  });

  it('lets read uncommitted see a write without a response appear and disappear', () => {
    const events = [event('invoke', 0, '[:w x 1]'), ...whole(1, '[:r x 1]'), ...whole(1, '[:r x nil]')];
    expect(messagesOf(events, { model: 'read-uncommitted', keys: 'sequential' })).toEqual([]);
    expect(messagesOf(events, { model: 'read-committed', keys: 'sequential' })).toEqual([
      expect.stringContaining('with an indeterminate write'),
    ]);
  });

  it('is rejected where it would have no effect', () => {
    const refusal = '--keys wfr: applies only to transactions on registers';
    expect(() => messagesOf(whole(0, '[:append x 1]'), { keys: 'wfr' })).toThrow(refusal);
    expect(() => messagesOf(whole(0, '[:w x 1]'), { keys: 'wfr', model: 'multi-register' })).toThrow(refusal);
  });
});

describe('registers with an unobserved write order', () => {
  it.each([
    [
      'who reads two versions has missed one',
      'ok [[:w x 1]]\nok [[:w x 2]]\nok [[:r x 1] [:r x 2]]',
      'snapshot isolation, repeatable read',
    ],
    [
      'a transaction that reads from another sees none of its keys at an older version',
      'ok [[:w x 1] [:w y 1]]\nok [[:w x 2] [:w y 2]]\nok [[:r x 1] [:r y 2]]',
      'snapshot isolation, repeatable read',
    ],
    [
      'no write comes between a read and the write after it',
      'ok [[:w x 1] [:w y 1]]\nok [[:r x 1] [:w x 2] [:w y 2]]\nok [[:r y 1] [:w x 3]]',
      'snapshot isolation, repeatable read',
    ],
  ])('%s', (_name, written, broken) => {
    expect(check(written).broken).toBe(broken);
  });
});
