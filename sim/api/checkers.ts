/**
 * `detcd/checkers`: histories judged from code, in Node.js or a browser.
 *
 *     judge(text)                        any recorded history that `detcd check` reads
 *     judgeHistory(calls(...), model)    what your own program saw, by a model of yours or one of those below
 *     await judgeStream(chunks)          the same of streams
 *     await streamedCalls(source)
 *
 * It stands here because it waits for streams, which nothing in sim/ may. Unlike its neighbours it must not import from Node.
 */
import { HistoryFormatError } from '../checkers/history/file_reading.ts';
import type { Operation } from '../checkers/history/operation.ts';
import { judgeRecorded, type JudgeOptions, type Judgement, parseRecorded } from './history_file.ts';

export { HistoryFormatError };
export type { Operation, Outcome, Step, Transaction } from '../checkers/history/operation.ts';
export { JudgeError, type Judgement, type JudgeOptions, modelNames } from './history_file.ts';
export {
  type CheckOptions,
  judgeHistory,
  type LinearizabilityReport,
} from '../checkers/linearizability/check.ts';
export { anyOf, type Budget, impossible, type Model } from '../checkers/linearizability/model.ts';
export type { MessageField, StructuredMessage } from '../base/message.ts';
export type { Property, Violation } from '../trace/violation.ts';
export { virtualTime } from '../checkers/linearizability/report.ts';
export {
  bagModel,
  bankModel,
  counterModel,
  growingIdsModel,
  lockModel,
  multiRegisterModel,
  queueModel,
  registerModel,
  semaphoreModel,
  setModel,
  stackModel,
} from '../checkers/objects/models.ts';
export { judgeTransactions, pictureSvg, type TransactionReport } from '../checkers/transactions/levels.ts';
export type { KeyOrder } from '../checkers/transactions/versions.ts';

const usualStepsMax = 10_000_000;

/** Reads a recorded history and judges it by the model that suits it. Throws HistoryFormatError, which names the line, and JudgeError. */
export function judge(text: string, options: Partial<JudgeOptions> = {}): Judgement {
  return judgeRecorded(parseRecorded(text), { stepsMax: usualStepsMax, ...options });
}

/** What comes piece by piece: a generator, a stream of Node's, or a web stream, which not all browsers can iterate. */
export type Stream<Item> = Iterable<Item> | AsyncIterable<Item> | { getReader(): Reader<Item> };

interface Reader<Item> {
  read(): Promise<{ readonly done: false; readonly value: Item } | { readonly done: true }>;
  cancel(): Promise<void>;
}

async function* itemsOf<Item>(stream: Stream<Item>): AsyncGenerator<Item> {
  if (Symbol.asyncIterator in Object(stream) || Symbol.iterator in Object(stream))
    return yield* stream as AsyncIterable<Item>;
  const reader = (stream as { getReader(): Reader<Item> }).getReader();
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value;
  } finally {
    await reader.cancel();
  }
}

/** About the longest text that engines hold. */
const usualCharactersMax = 500_000_000;

/**
 * `judge` of a text that comes in chunks, of text or of UTF-8, cut anywhere. It is held in memory and judged at its end. One that goes on beyond
 * `charactersMax` is closed and refused.
 */
export async function judgeStream(
  chunks: Stream<string | Uint8Array>,
  options: Partial<JudgeOptions> & { readonly charactersMax?: number } = {},
): Promise<Judgement> {
  const { charactersMax = usualCharactersMax, ...rest } = options;
  const decoder = new TextDecoder();
  let text = '';
  for await (const chunk of itemsOf(chunks)) {
    const more = typeof chunk === 'string' ? chunk : decoder.decode(chunk, { stream: true });
    text += more.slice(0, charactersMax + 1 - text.length);
    if (text.length <= charactersMax) continue;
    let line = 1;
    for (let at = 0; at < charactersMax; at++) if (text[at] === '\n') line++;
    throw new HistoryFormatError(line, `an end within ${charactersMax} characters`, 'more');
  }
  return judge(text + decoder.decode(), rest);
}

/** What somebody asked and heard. Times are in any unit that your clock has. */
export interface Call<Input, Output> {
  /** Who asked: one question at a time. */
  readonly client: number | string;
  readonly input: Input;
  readonly start: number;
  /** Absent: nobody heard an answer, so it may have happened at any later time, or never. */
  readonly end?: number;
  readonly output?: Output;
  /** It certainly had no effect. */
  readonly failed?: boolean;
}

type OutputOf<Made> = 'output' extends keyof Made ? Exclude<Made['output'], undefined> : never;

type ItemOf<List> = List extends Iterable<infer Item extends Call<unknown, unknown>> ? Item : never;

type OperationsOf<Made extends Call<unknown, unknown>> = readonly Operation<Made['input'], OutputOf<Made>>[];

/** Calls, in any order, as the judges take them. What begins when another ends overlaps with it: that rules out less. */
export function calls<const List extends Iterable<Call<unknown, unknown>>>(
  list: List,
): OperationsOf<ItemOf<List>> {
  const clients = new Map<number | string, number>();
  return Array.from(list, ({ client, input, output, start, end, failed = false }, at) => {
    if (!clients.has(client)) clients.set(client, clients.size + 1);
    const answered = { status: 'ok', output: output as OutputOf<ItemOf<List>> } as const;
    return {
      id: at,
      process: clients.get(client) as number,
      client: String(client),
      input: input as ItemOf<List>['input'],
      callNs: start,
      callSequence: 0,
      returnNs: end ?? null,
      returnSequence: end === undefined ? null : 0,
      outcome: failed ? { status: 'fail' } : end === undefined ? { status: 'unknown' } : answered,
    };
  });
}

/** `calls` of a stream, once it has ended. */
export async function streamedCalls<Made extends Call<unknown, unknown>>(
  stream: Stream<Made>,
): Promise<OperationsOf<Made>> {
  const list: Call<unknown, unknown>[] = [];
  for await (const call of itemsOf(stream)) list.push(call);
  return calls(list) as OperationsOf<Made>;
}
