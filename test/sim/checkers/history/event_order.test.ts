import { describe, expect, it } from 'vitest';
import { checkRecording } from '../../../../sim/api/checkers.ts';
import { type Draw, drawFrom } from '../linearizability/histories.ts';

type Stamp = number | string;

/** The two events of an operation, with a value of `field` each. */
const operation = (field: string, process: number, f: string, value: string, ...stamps: Stamp[]): string[] =>
  ['invoke', 'ok'].map(
    (type, at) => `{:process ${process}, :type :${type}, :f :${f}, :value ${value}, :${field} ${stamps[at]}}`,
  );

/** The log of a reader, followed by that of a client that writes 7. `stamps` are those of the write first. */
const joined = (field: string, read: string, stamps: Stamp[]): string =>
  [
    ...operation(field, 0, 'read', read, ...stamps.slice(2)),
    ...operation(field, 1, 'write', '7', ...stamps.slice(0, 2)),
  ].join('\n');

const verdictOf = (text: string | string[]): string => checkRecording([text].flat().join('\n')).verdict;

describe('logs that are joined per client', () => {
  it.each([
    ['index', [0, 1, 2, 3]],
    ['time', [9, 10, 11, 100]],
    ['time', [0.1, 0.2, 0.25, 1]],
    ['time', [1, 2, 3, 4].map((ns) => `170000000000000000${ns}`)],
    ['time', [1, 2, 3, 4].map((ns) => `"170000000000000000${ns}"`)],
    [
      'time',
      [
        '2024-03-01T00:59:59+01:00',
        '2024-02-29T23:59:59.5Z',
        '2024-02-29T23:59:59.51Z',
        '2024-03-01T00:00:00Z',
      ].map((date) => `#inst "${date}"`),
    ],
  ])('are ordered by :%s %j', (field, stamps) => {
    expect(verdictOf(joined(field, '7', stamps))).toBe('passed');
    expect(verdictOf(joined(field, 'nil', stamps))).toBe('failed');
  });

  it('are ordered by unique indexes rather than by times, and by times rather than by repeated indexes', () => {
    const stale = (...stamps: string[]): string => joined('index', 'nil', stamps);
    expect(verdictOf(stale('0 :time 3', '1 :time 4', '2 :time 1', '3 :time 2'))).toBe('failed');
    expect(verdictOf(stale('0 :time 3', '1 :time 4', '0 :time 1', '1 :time 2'))).toBe('passed');
    expect(verdictOf(stale('0 :time 1', '1 :time 2', '0 :time 3', '1 :time 4'))).toBe('failed');
  });

  it.each([
    ['index', '-1'],
    ['time', '-1'],
    ['index', '-1 :time -1'],
  ])('keep the order of the lines with :%s %s', (field, unset) => {
    const write = operation(field, 0, 'write', '7', unset, unset);
    const read = operation(field, 1, 'read', 'nil', unset, unset);
    expect(verdictOf([...write, ...read])).toBe('failed');
    expect(verdictOf([...read, ...write])).toBe('passed');
  });

  it.each(['index', 'time'])('are ordered by :%s although a nemesis of any name lacks it', (field) => {
    const nemesis = '{:process :clock, :type :info, :f :bump}';
    expect(verdictOf([nemesis, joined(field, 'nil', [1, 2, 3, 4])])).toBe('failed');
    expect(verdictOf([nemesis, joined(field, '7', [1, 2, 3, 4])])).toBe('passed');
  });

  it('are explained and rejected with the lines of the file', () => {
    const [violation] = checkRecording(joined('time', 'nil', [1, 2, 3, 4])).violations;
    expect(violation?.details.map(({ message }) => message).join('\n')).toContain(
      ':write 7 by process 1, from line 3 to line 4',
    );
    expect(() => checkRecording(joined('time', '7', [1, 2, 3, 4]).replaceAll(':write', ':fly'))).toThrow(
      'line 3: expected :f of a known workload',
    );
  });

  it('are rejected with the name of the field that puts a response before its call', () => {
    expect(() => verdictOf(joined('index', '7', [2, 1, 3, 4]))).toThrow(
      'line 4: expected a call of write by process 1 before its response in the order of :index, found none',
    );
  });

  it("are rejected if a process's clock steps back, unless indexes order them", () => {
    const stale = [
      ...operation('time', 0, 'write', '7', 10, 11),
      ...operation('time', 0, 'read', 'nil', 5, 6),
    ];
    expect(() => verdictOf(stale)).toThrow(
      'line 3: expected a :time no earlier than that of process 0 in line 2, found an earlier one. Its clock stepped back',
    );
    expect(() => verdictOf(joined('time', '7', [2, 1, 3, 4]))).toThrow('line 4: expected a :time no earlier');
    expect(verdictOf(stale.map((line, at) => line.replace('}', `, :index ${at}}`)))).toBe('failed');
  });

  it('are rejected if a time is missing or unreadable', () => {
    expect(() => verdictOf(joined('time', '7', [1, 'nil', 3, 4]))).toThrow('line 4: expected :time in every');
    expect(() => verdictOf(joined('time', '7', [1, 2, 'nil', 4]))).toThrow('line 1: expected :time in every');
    expect(() => verdictOf(joined('time', '7', [1, '"noon"', 3, 4]))).toThrow('line 4: expected :time to be');
    // The times that are present agree with the lines.
    expect(verdictOf(joined('time', 'nil', [3, 'nil', 1, 2]))).toBe('passed');
  });
});

describe('a call at the time of a response', () => {
  const write = operation('time', 0, 'write', '7', 1, 2);

  it('is concurrent with the operation of another process', () => {
    expect(verdictOf([...write, ...operation('time', 1, 'read', 'nil', 2, 3)])).toBe('passed');
  });

  it('follows the operation of its own process', () => {
    expect(verdictOf([...write, ...operation('time', 0, 'read', 'nil', 2, 3)])).toBe('failed');
  });

  it.each([0, 1, 2])('follows the operation of its own process %i among three that call again', (stale) => {
    const logs = (staleProcess: number): string[] =>
      [0, 1, 2].flatMap((process) => [
        ...operation('time', process, 'write', `[${process} 7]`, 1, 2),
        ...operation('time', process, 'read', `[${process} ${process === staleProcess ? 'nil' : 7}]`, 2, 3),
      ]);
    expect(verdictOf(logs(-1))).toBe('passed');
    const [violation] = checkRecording(logs(stale).join('\n')).violations;
    expect(violation?.message).toContain(`by process ${stale} began at line ${4 * stale + 3}, after`);
    expect(violation?.message).toContain(`had returned at line ${4 * stale + 2}`);
  });

  it('is concurrent if both processes call again', () => {
    const own = (process: number, other: number): string[] => [
      ...operation('time', process, 'write', `[${process} 7]`, 1, 2),
      ...operation('time', process, 'read', `[${other} ${process === 0 ? 7 : 'nil'}]`, 2, 3),
    ];
    expect(verdictOf([...own(0, 1), ...own(1, 0)])).toBe('passed');
    expect(verdictOf([...own(1, 0), ...own(0, 1)])).toBe('passed');
  });
});

describe('two processes that both call again at one time', () => {
  /** Each process runs its first operation until time 2, and its second from then on. */
  const tied = (f: [string, string], ...values: [string, string][]): string =>
    values
      .flatMap(([first, second], process) => [
        ...operation('time', process, f[0], first, 1, 2),
        ...operation('time', process, f[1], second, 2, 3),
      ])
      .join('\n');

  it("cannot both miss the other's write", () => {
    const { verdict, violations } = checkRecording(
      tied(['write', 'read'], ['[0 7]', '[1 nil]'], ['[1 7]', '[0 nil]']),
    );
    expect(verdict).toBe('failed');
    expect(violations[0]).toMatchObject({ id: 'history/linearizability', operations: { length: 4 } });
  });

  it.each([
    ['[]', '[]', 'failed'],
    ['[]', '[7]', 'passed'],
    ['[7]', '[]', 'passed'],
  ])('in transactions that read %s and %s have %s', (first, second, verdict) => {
    const text = tied(
      ['txn', 'txn'],
      ['[[:append 0 7]]', `[[:r 1 ${first}]]`],
      ['[[:append 1 7]]', `[[:r 0 ${second}]]`],
    );
    expect(checkRecording(text).verdict).toBe(verdict);
    expect(checkRecording(text, { model: 'strong-session-serializable' }).verdict).toBe(verdict);
    expect(checkRecording(text, { model: 'serializable' }).verdict).toBe('passed');
  });

  it('leave the bounds of a counter undecided if each read misses an add', () => {
    expect(verdictOf(tied(['add', 'read'], ['1', '1'], ['1', '1']))).toBe('inconclusive');
    expect(verdictOf(tied(['add', 'read'], ['1', '1'], ['1', '2']))).toBe('passed');
  });

  interface Call {
    readonly key: number;
    readonly isWrite: boolean;
    readonly value: number | null;
    readonly start: number;
    readonly end: number;
  }

  /** Tries every interleaving of the logs that their times allow. */
  function isLinearizable(logs: Call[][], values: (number | null)[]): boolean {
    if (logs.every((log) => log.length === 0)) return true;
    return logs.some(([call, ...rest], process) => {
      if (call === undefined || logs.flat().some(({ end }) => end < call.start)) return false;
      if (!call.isWrite && values[call.key] !== call.value) return false;
      return isLinearizable(logs.with(process, rest), values.with(call.key, call.value));
    });
  }

  function randomLog(draw: Draw): Call[] {
    let now = 0;
    return Array.from({ length: 2 + draw(2) }, (_, at) => {
      const isWrite = draw(4) < (at === 0 ? 3 : 1);
      const value = isWrite || draw(2) === 0 ? 1 + Math.floor(draw(4) / 3) : null;
      return { key: draw(2), isWrite, value, start: now, end: (now += Math.floor(draw(4) / 3)) };
    });
  }

  it('get the verdict of a brute-force search', { tags: 'slow' }, () => {
    const seen = { passed: 0, failed: 0, byTies: 0 };
    for (let seed = 0; seed < 1500; seed++) {
      const draw = drawFrom(seed);
      const logs = Array.from({ length: 2 + draw(2) }, () => randomLog(draw));
      const lines = logs.flatMap((log, process) =>
        log.flatMap(({ key, isWrite, value, start, end }) =>
          operation('time', process, isWrite ? 'write' : 'read', `[${key} ${value ?? 'nil'}]`, start, end),
        ),
      );
      const { verdict, violations } = checkRecording(lines.join('\n'));
      const expected = isLinearizable(logs, [null, null]) ? 'passed' : 'failed';
      expect(verdict, lines.join('\n')).toBe(expected);
      seen[expected]++;
      if (violations[0]?.message.includes('both the times') === true) seen.byTies++;
    }
    expect(Math.min(seen.passed, seen.failed)).toBeGreaterThan(200);
    expect(seen.byTies).toBeGreaterThan(5);
  });
});
