/* oxlint-disable no-console -- the example in the documents prints what it found */
import { readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { describe, expect, it, vi } from 'vitest';
import {
  bagModel,
  type Call,
  calls,
  counterModel,
  HistoryFormatError,
  impossible,
  checkRecording,
  checkAgainstModel,
  checkStream,
  type Model,
  streamedCalls,
} from '../../../sim/api/checkers.ts';
import { importsOf, sources } from '../../tidy/sources.ts';

const source = (path: string): string[] =>
  readFileSync(new URL(path, import.meta.url), 'utf8')
    .split('\n')
    .map((line) => line.trim());

it('the example in the docs produces its documented output', () => {
  const log = vi.spyOn(console, 'log').mockReturnValue();
  const counter: Model<number, 'add' | 'read', number> = {
    initial: 0,
    step: (now, input, output) => {
      if (input === 'add') return now + 1;
      return output === undefined || output === now ? now : impossible;
    },
  };
  const history = calls([
    { client: 'a', input: 'add', start: 0, end: 5 },
    { client: 'b', input: 'read', output: 0, start: 6, end: 7 },
  ]);
  const { verdict, violations } = checkAgainstModel(history, counter, { stepsMax: 1_000_000 });
  console.log(verdict, violations[0]?.message); // violation: the read has no place in any order
  expect(log.mock.calls).toEqual([
    ['violation', expect.stringMatching(/^"read" = 0 by b.* has no place in any order/)],
  ]);
  const document = source('../../../docs/how-to/check-a-history.md');
  const from = document.findIndex((line) => line.startsWith('const counter'));
  const example = document.slice(from, document.indexOf('```', from));
  expect(example.length).toBeGreaterThan(10);
  expect(source('api.test.ts').join('\n')).toContain(example.join('\n'));
});

const counter = counterModel();

it('checks a program’s calls against a custom model, in any order and with any clock', () => {
  const add = { client: 'a', input: { f: 'add' }, start: 0, end: 0.5 };
  const read = (output: number, start: number) =>
    ({ client: 'b', input: { f: 'read' }, output, start, end: start + 1 }) as const;
  const verdict = (...list: readonly Call<{ readonly f: string }, number>[]): string =>
    checkAgainstModel(calls(list), counter, { stepsMax: 1000 }).verdict;
  expect(verdict(read(1, 2), add)).toBe('linearizable');
  expect(verdict(read(0, 2), add)).toBe('violation');
  // The read was called at the instant the add returned, so they are concurrent.
  expect(verdict(read(0, 0.5), add)).toBe('linearizable');
  expect(verdict(read(0, 2), { ...add, failed: true })).toBe('linearizable');
  expect(verdict(read(0, 2), { client: 'a', input: { f: 'add' }, start: 0 })).toBe('linearizable');
});

it('reads and checks a recorded history in one step', () => {
  const text =
    '{:process 0, :type :invoke, :f :write, :value 1}\n{:process 0, :type :ok, :f :write, :value 1}\n';
  expect(checkRecording(text)).toMatchObject({ verdict: 'passed', operations: 1 });
  expect(() => checkRecording('{"nonsense": ')).toThrow(HistoryFormatError);
});

it('a custom model finds a stale read despite forty writes with unknown outcomes', () => {
  const register: Model<number, number | 'read', number> = {
    initial: 0,
    step: (now, input, output) => (input === 'read' ? (output === now ? now : impossible) : input),
  };
  const lost = Array.from({ length: 40 }, (_, i) => ({ client: i, input: 100 + i, start: 0 }));
  const seen = [
    { client: 'a', input: 1, output: 1, start: 1, end: 2 },
    { client: 'a', input: 'read', output: 0, start: 3, end: 4 },
  ] as const;
  expect(checkAgainstModel(calls([...lost, ...seen]), register, { stepsMax: 100_000 }).verdict).toBe(
    'violation',
  );
});

it('peeking into a bag removes nothing', () => {
  const history = calls(
    ['enqueue', 'peek', 'dequeue'].map((f, i) => ({
      client: 1,
      input: { f, value: 1 },
      output: 1,
      start: 2 * i,
      end: 2 * i + 1,
    })),
  );
  expect(checkAgainstModel(history, bagModel, { stepsMax: 1000 }).verdict).toBe('linearizable');
});

function webStream<Item>(items: Iterable<Item>): ReadableStream<Item> {
  return Readable.toWeb(Readable.from(items)) as ReadableStream<Item>;
}

const streams = {
  'an iterator': <Item>(items: Iterable<Item>) => items[Symbol.iterator]() as IterableIterator<Item>,
  'a stream of Node’s': <Item>(items: Iterable<Item>): AsyncIterable<Item> => Readable.from(items),
  'a web stream': webStream,
  'a web stream that can’t be iterated': <Item>(items: Iterable<Item>) => ({
    getReader: () => webStream(items).getReader(),
  }),
};

describe.each(Object.entries(streams))('%s', (_name, streamOf) => {
  it('of calls is checked like a list of them', async () => {
    const list = [1, 2].map((output) => ({ client: output, input: { f: 'read' }, output, start: 0, end: 1 }));
    expect(await streamedCalls(streamOf(list))).toEqual(calls(list));
    expect(calls(list.values())).toEqual(calls(list));
  });

  it('of text or bytes is checked like the whole file, even if a chunk splits a character', async () => {
    const text = ['invoke', 'ok']
      .map((type) => `{:process 0, :type :${type}, :f :read, :value ["键" "é"]}\n`)
      .join('');
    const options = { model: 'registers' };
    const whole = checkRecording(text, options);
    expect(whole.violations[0]?.message).toContain('é');
    const bytes = Array.from(Buffer.from(text), (byte) => Uint8Array.of(byte));
    expect(await checkStream(streamOf(bytes), options)).toEqual(whole);
    expect(await checkStream(streamOf(text.split('')), options)).toEqual(whole);
    await expect(checkStream(streamOf([text]), { model: 'stack' })).rejects.toThrow('--model stack');
  });

  it('that never ends is closed and rejected with its line number', async () => {
    let isClosed = false;
    function* endless(): Generator<string> {
      try {
        for (;;) yield 'abc\n';
      } finally {
        isClosed = true;
      }
    }
    await expect(checkStream(streamOf(endless()), { charactersMax: 10 })).rejects.toThrow(
      'line 3: expected an end within 10 characters, found more',
    );
    await expect.poll(() => isClosed).toBe(true);
  });
});

it('imports only checkers, so that browsers can load it', () => {
  const imports = sources(/^sim\/(?:api\/checkers|files\/history_text)\.ts$/).flatMap(importsOf);
  const allowed =
    /^sim\/(?:(?:services\/etcd\/)?checkers\/|files\/history_(?:file|text)\.ts$|base\/message\.ts$|trace\/violation\.ts$)/;
  expect(imports).not.toEqual([]);
  expect(imports.filter((path) => !allowed.test(path))).toEqual([]);
});
