/** The scanners and the check on columns are fast paths, which must agree with the general ones. */
import { afterEach, expect, it, vi } from 'vitest';
import { checkRecording } from '../../../../sim/api/checkers.ts';
import { OperationTable } from '../../../../sim/checkers/history/operation_table.ts';
import { declined, ValueScanner } from '../../../../sim/checkers/history/value_scanner.ts';
import { ByteCursor } from '../../../../sim/checkers/history/history_bytes.ts';
import { hashStep, ValueTable } from '../../../../sim/checkers/history/values.ts';
import { checkParsedHistory, parseRecorded } from '../../../../sim/files/history_file.ts';
import { drawFrom } from '../linearizability/histories.ts';
import { randomFile } from './random_files.ts';

afterEach(() => vi.restoreAllMocks());

/** Returns the result of `work`, or the message of its error. */
function attempt(work: () => unknown): unknown {
  try {
    return work();
  } catch (error) {
    expect((error as Error).name).toMatch(/^History(?:Format|Check)Error$/);
    return (error as Error).message;
  }
}

it('the scanners read what the parser reads, and leave it every error', { tags: 'slow' }, () => {
  const files = Array.from({ length: 500 }, (_, seed) => randomFile(seed, seed % 2 === 1));
  const read = (text: string): unknown =>
    attempt(() => {
      const parsed = parseRecorded(text);
      return 'jepsen' in parsed ? parsed.jepsen.operations : parsed;
    });
  const scanned = files.map(read);
  const { scan } = Object.getOwnPropertyDescriptors(ValueScanner.prototype);
  // The log's scanner has checked the words before the value, so it relies on their ids.
  const spy = vi.spyOn(ValueScanner.prototype, 'scan');
  spy.mockImplementation(function (this: ValueScanner, start, depth, isLoose) {
    scan.value?.call(this, start, depth, isLoose);
    return declined;
  });
  for (const [seed, text] of files.entries()) {
    expect(scanned[seed], text).toEqual(read(text));
    spy.mockClear();
  }
  const errors = scanned.filter((each) => typeof each === 'string').length;
  expect(Math.min(errors, files.length - errors)).toBeGreaterThan(100);
});

it('the check on columns agrees with that on objects', { tags: 'slow' }, () => {
  const objects = vi.spyOn(OperationTable.prototype, 'objects');
  let withoutObjects = 0;
  for (let seed = 0; seed < 1000; seed++) {
    const text = randomFile(seed, false);
    const check = (hasColumns: boolean): unknown =>
      attempt(() => {
        const parsed = parseRecorded(text);
        // Only the check on columns reads this field of the table.
        if (!hasColumns && 'jepsen' in parsed) Object.assign(parsed.jepsen.table, { hasTime: false });
        const { verdict, model, operations } = checkParsedHistory(parsed, { stepsMax: 100_000 });
        return { verdict, model, operations };
      });
    objects.mockClear();
    const result = check(true);
    if (objects.mock.calls.length === 0 && typeof result !== 'string') withoutObjects++;
    expect(result, text).toEqual(check(false));
  }
  expect(withoutObjects).toBeGreaterThan(30);
});

/** Each operation is its `:f`, its call's fields, and those of its response if they differ. */
const oneByOne = (...operations: (readonly [string, string, string?])[]): string =>
  operations
    .flatMap(([f, call, response = call]) => [
      `{:process 0, :type :invoke, :f :${f}, ${call}}\n`,
      `{:process 0, :type :ok, :f :${f}, ${response}}\n`,
    ])
    .join('');

it('strings with the same hash stay different', { tags: 'slow' }, () => {
  const draw = drawFrom(1);
  const byHash = new Map<number, string>();
  let [one, other] = ['', ''];
  while (one === other) {
    one = String.fromCharCode(...Array.from({ length: 9 }, () => 97 + draw(26)));
    other = byHash.getOrInsert(Buffer.from(one).reduce(hashStep, 0), one);
  }
  for (const [write, read] of [
    ['put', 'get'],
    ['write', 'read'],
  ] as const) {
    const verdictOf = (seen: string): string =>
      checkRecording(oneByOne([write, `:value "${one}"`], [read, ':value nil', `:value "${seen}"`])).verdict;
    expect([one, other].map(verdictOf)).toEqual(['passed', 'failed']);
  }
});

it.each([
  ['"shut"', 'passed'],
  ['"open"', 'failed'],
])('a compare-and-swap may be [key old new]: a read of %s has %s', (seen, verdict) => {
  const text = oneByOne(
    ['write', ':value ["door" "open"]'],
    ['write', ':value ["gate" "ajar"]'],
    ['cas', ':value ["door" "open" "shut"]'],
    ['read', ':value ["door" nil]', `:value ["door" ${seen}]`],
  );
  expect(checkRecording(text).verdict).toBe(verdict);
});

it.each<[string, ...(readonly [string, string, string?])[]]>([
  [
    'line 3: expected :value [KEY VALUE], as in line 1',
    ['write', ':value ["a" 1]'],
    ['read', ':value "a"', ':value ["a" 1]'],
  ],
  [
    'line 3: expected :value [KEY VALUE], as in line 1',
    ['write', ':value ["a" 1]'],
    ['read', ':value nil', ':value 1'],
  ],
  [
    'line 1: expected :value [KEY VALUE], as in line 3',
    ['write', ':value 1'],
    ['read', ':value [7 nil]', ':value [7 1]'],
  ],
  ['line 1: expected :value [KEY VALUE], as in line 3', ['write', ':value 1'], ['cas', ':value [7 1 2]']],
  [
    'line 3: expected :value [KEY [OLD NEW]], as in line 1',
    ['read', ':value [7 nil]'],
    ['cas', ':value [1 2]'],
  ],
  [
    'line 1: expected :value [KEY VALUE], as in line 3',
    ['enqueue', ':value 1'],
    ['dequeue', ':value [7 nil]', ':value [7 1]'],
  ],
  [
    'line 3: expected a :key, as in line 1',
    ['put', ':key "k", :value "a"'],
    ['get', ':value nil', ':value "a"'],
  ],
  [
    'line 2: expected a response for key 1, found one for key 2. Its call is in line 1',
    ['read', ':key 1', ':key 2'],
  ],
  ['line 2: expected a response without a key', ['read', ':value nil', ':key 2']],
])('keys must be consistent: %s (%#)', (message, ...operations) => {
  expect(() => checkRecording(oneByOne(...operations))).toThrow(message);
});

it('a :time is read exactly, whatever its length, and only if it is all digits', () => {
  const scanned = (text: string): number | null => {
    const cursor = new ByteCursor(`${text}, `);
    const scanner = new ValueScanner(cursor, new ValueTable(false), false);
    return cursor.hasMore() && scanner.scanInteger(0) === text.length ? (scanner.integer[0] ?? null) : null;
  };
  for (let length = 1; length <= 16; length++)
    for (const digits of ['9'.repeat(length), '1029384756473829'.slice(0, length)]) {
      expect(scanned(digits)).toBe(length > 15 ? null : Number(digits));
      for (let at = 0; at < length; at++)
        for (const other of '/:é')
          expect(scanned(digits.slice(0, at) + other + digits.slice(at + 1))).toBeNull();
    }
});

it('a string is the same whether it is scanned or parsed, wherever it has an unusual character', () => {
  for (const odd of ['é', '\\"', '\\\\', '\t', 'b'])
    for (let at = 0; at < 9; at++) {
      const text = `${'a'.repeat(at)}${odd}${'a'.repeat(8 - at)}`;
      // The escape leaves the last string to the parser.
      const steps = [
        ['put', `:value "${text}"`],
        ['append', ':value "c"'],
        ['get', ':value nil', `:value "${text}\\u0063"`],
      ] as const;
      expect(checkRecording(oneByOne(...steps)).verdict).toBe('passed');
    }
});
