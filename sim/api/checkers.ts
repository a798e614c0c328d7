/**
 * `detcd/checkers`: checks histories from code, in Node.js or a browser.
 *
 *     checkRecording(text)                 a recorded history in any format that `detcd check` reads
 *     checkAgainstModel(calls(...), model) your own calls, against your own model or a built-in one
 *     await checkStream(chunks)            like checkRecording, for a stream
 *     await streamedCalls(source)          like calls, for a stream
 *
 * This file is in sim/api/ because it awaits streams, which simulation code must not do. It must not import
 * from Node, because browsers load it.
 */
import { countLineBreaks, HistoryFormatError } from '../checkers/history/file_reading.ts';
import type { Operation } from '../checkers/history/operation.ts';
import {
  checkParsedHistory,
  type HistoryCheckOptions,
  type HistoryCheckResult,
  parseRecorded,
} from '../files/history_file.ts';
import { HistoryDecoder } from '../files/history_text.ts';

export { HistoryFormatError };
export type {
  Operation,
  OperationOutcome,
  TransactionStep,
  Transaction,
  TransactionValue,
  ObjectCall,
} from '../checkers/history/operation.ts';
export {
  HistoryCheckError,
  type HistoryCheckResult,
  type HistoryCheckOptions,
  modelNames,
  type HistoryViolation,
} from '../files/history_file.ts';
export {
  type CheckOptions,
  checkAgainstModel,
  type LinearizabilityReport,
  type OperationDescriber,
} from '../checkers/linearizability/check.ts';
export {
  anyOf,
  type Budget,
  impossible,
  type Model,
  type SearchVerdict,
} from '../checkers/linearizability/model.ts';
export type { MessageField, StructuredMessage } from '../base/message.ts';
export type { Property, Violation } from '../trace/violation.ts';
export { virtualTime, type HistoryCheck, type TimeText } from '../checkers/linearizability/report.ts';
export type { Explanation, ExcludedPosition } from '../checkers/linearizability/explanation.ts';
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
  type ObjectModel,
  type BankRules,
  type CollectionState,
  type CounterRules,
  type LockRules,
  type LockState,
} from '../checkers/objects/models.ts';
export {
  checkIsolation,
  pictureSvg,
  type TransactionReport,
  type CycleDiagram,
  type Anomaly,
} from '../checkers/transactions/levels.ts';
export type { KeyOrder } from '../checkers/transactions/register_order.ts';

const defaultStepsMax = 10_000_000;

/**
 * Parses a recorded history and checks it. By default the model is chosen from the history's format, and the
 * search stops after 10,000,000 steps. Throws HistoryFormatError, with the line number, for invalid input.
 * Throws HistoryCheckError if the history is empty or does not fit the model.
 *
 * @example
 * import { readFileSync } from 'node:fs';
 * import { checkRecording } from 'detcd/checkers';
 *
 * const { verdict, violations } = checkRecording(readFileSync('history.edn', 'utf8'));
 * console.log(verdict, violations.length);
 */
export function checkRecording(text: string, options: Partial<HistoryCheckOptions> = {}): HistoryCheckResult {
  return checkParsedHistory(parseRecorded(text), { stepsMax: defaultStepsMax, ...options });
}

/**
 * An iterable, a Node stream or a web stream. Web streams are read with a reader, as not all browsers iterate
 * them.
 */
export type Stream<Item> =
  | Iterable<Item>
  | AsyncIterable<Item>
  | {
      /** Returns the reader of a web stream. */
      getReader(): StreamReader<Item>;
    };

/** The part of a web stream's reader that the checkers use. */
export interface StreamReader<Item> {
  /** Resolves to the next item, or to `done` at the end. */
  read(): Promise<{ readonly done: false; readonly value: Item } | { readonly done: true }>;
  /** Closes the stream. */
  cancel(): Promise<void>;
}

async function* itemsOf<Item>(stream: Stream<Item>): AsyncGenerator<Item> {
  if (Symbol.asyncIterator in Object(stream) || Symbol.iterator in Object(stream))
    return yield* stream as AsyncIterable<Item>;
  const reader = (stream as { getReader(): StreamReader<Item> }).getReader();
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value;
  } finally {
    await reader.cancel();
  }
}

/** About the longest string that JavaScript engines support. */
const defaultCharactersMax = 500_000_000;

/**
 * Like `checkRecording`, for a stream of strings or UTF-8 bytes that may be split anywhere. The whole history
 * is buffered and then checked. If it exceeds `charactersMax` (default 500,000,000), this closes the stream
 * and rejects with HistoryFormatError, as it does for bytes that are not UTF-8.
 *
 * @example
 * import { createReadStream } from 'node:fs';
 * import { checkStream } from 'detcd/checkers';
 *
 * const { verdict } = await checkStream(createReadStream('history.edn'));
 * console.log(verdict);
 */
export async function checkStream(
  chunks: Stream<string | Uint8Array>,
  options: Partial<HistoryCheckOptions> & { readonly charactersMax?: number } = {},
): Promise<HistoryCheckResult> {
  const { charactersMax = defaultCharactersMax, ...rest } = options;
  const decoder = new HistoryDecoder();
  let text = '';
  for await (const chunk of itemsOf(chunks)) {
    const more = typeof chunk === 'string' ? chunk : decoder.decode(chunk, true);
    text += more.slice(0, charactersMax + 1 - text.length);
    if (text.length <= charactersMax) continue;
    const line = 1 + countLineBreaks(text.slice(0, charactersMax));
    throw new HistoryFormatError(line, `an end within ${charactersMax} characters`, 'more');
  }
  return checkRecording(text + decoder.decode(new Uint8Array()), rest);
}

/** One operation that a client performed. Times can be in any unit, but must come from one clock. */
export interface Call<Input, Output> {
  /** The client's id. A client has at most one call in progress at a time. */
  readonly client: number | string;
  /** The request, in the form that the model takes. */
  readonly input: Input;
  /** The time at which the client sent the request. */
  readonly start: number;
  /**
   * Omit this if no response arrived. The call may then have taken effect at any time after `start`, or
   * never.
   */
  readonly end?: number;
  /** The response. Omit it if none arrived. */
  readonly output?: Output;
  /** True if the call certainly had no effect (default false). */
  readonly failed?: boolean;
}

type OutputOf<Recorded> = 'output' extends keyof Recorded ? Exclude<Recorded['output'], undefined> : never;

type ItemOf<List> = List extends Iterable<infer Item extends Call<unknown, unknown>> ? Item : never;

/** The history that `calls` returns for calls of type `Recorded`. */
type OperationsOf<Recorded extends Call<unknown, unknown>> = readonly Operation<
  Recorded['input'],
  OutputOf<Recorded>
>[];

/**
 * Converts calls, given in any order, to the operations that the checkers take. A call that starts exactly
 * when another ends counts as concurrent with it, which avoids false positives.
 *
 * @example
 * import { calls } from 'detcd/checkers';
 *
 * const history = calls([
 *   { client: 'a', input: { f: 'write', value: 1 }, start: 0 }, // No response arrived.
 *   { client: 'b', input: { f: 'read' }, output: 1, start: 5, end: 8 },
 * ]);
 * console.log(history[0]?.outcome.status); // unknown
 */
export function calls<const List extends Iterable<Call<unknown, unknown>>>(
  list: List,
): OperationsOf<ItemOf<List>> {
  const clients = new Map<number | string, number>();
  return Array.from(list, ({ client, input, output, start, end, failed = false }, at) => {
    if (!clients.has(client)) clients.set(client, clients.size + 1);
    const succeeded = { status: 'ok', output: output as OutputOf<ItemOf<List>> } as const;
    return {
      id: at,
      process: clients.get(client) as number,
      client: String(client),
      input: input as ItemOf<List>['input'],
      callNs: start,
      callSequence: 0,
      returnNs: end ?? null,
      returnSequence: end === undefined ? null : 0,
      outcome: failed ? { status: 'fail' } : end === undefined ? { status: 'unknown' } : succeeded,
    };
  });
}

/**
 * Reads a stream to its end, and converts it like `calls`.
 *
 * @example
 * import { type Call, streamedCalls } from 'detcd/checkers';
 *
 * async function* recorded(): AsyncGenerator<Call<string, number>> {
 *   yield { client: 1, input: 'increment', output: 1, start: 0, end: 4 };
 * }
 * const history = await streamedCalls(recorded());
 * console.log(history.length); // 1
 */
export async function streamedCalls<Recorded extends Call<unknown, unknown>>(
  stream: Stream<Recorded>,
): Promise<OperationsOf<Recorded>> {
  const list: Call<unknown, unknown>[] = [];
  for await (const call of itemsOf(stream)) list.push(call);
  return calls(list) as OperationsOf<Recorded>;
}
