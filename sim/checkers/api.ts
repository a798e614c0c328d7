/**
 * `detcd/checkers`: histories judged from code, in Node.js or a browser.
 *
 *     judge(text)                        any recorded history that `detcd check` reads
 *     judgeHistory(calls(...), model)    what your own program saw, by a model of yours or one of those below
 */
import type { Operation } from './history/operation.ts';
import { judgeRecorded, type JudgeOptions, type Judgement, parseRecorded } from './judge.ts';

export { HistoryFormatError } from './history/file_reading.ts';
export type { Operation, Outcome, Step, Transaction } from './history/operation.ts';
export { JudgeError, type Judgement, type JudgeOptions, modelNames } from './judge.ts';
export { type CheckOptions, judgeHistory, type LinearizabilityReport } from './linearizability/check.ts';
export { anyOf, type Budget, impossible, type Model } from './linearizability/model.ts';
export { milliseconds } from './linearizability/report.ts';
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
} from './objects/models.ts';
export { judgeTransactions, pictureSvg, type TransactionReport } from './transactions/levels.ts';
export type { KeyOrder } from './transactions/versions.ts';

const usualStepsMax = 10_000_000;

/** Reads a recorded history and judges it by the model that suits it. Throws HistoryFormatError, which names the line, and JudgeError. */
export function judge(text: string, options: Partial<JudgeOptions> = {}): Judgement {
  return judgeRecorded(parseRecorded(text), { stepsMax: usualStepsMax, ...options });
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

/** Calls, in any order, as the judges take them. What begins when another ends overlaps with it: that rules out less. */
export function calls<const List extends readonly Call<unknown, unknown>[]>(
  list: List,
): readonly Operation<List[number]['input'], OutputOf<List[number]>>[] {
  const clients = new Map<number | string, number>();
  return list.map(({ client, input, output, start, end, failed = false }, at) => {
    if (!clients.has(client)) clients.set(client, clients.size + 1);
    const answered = { status: 'ok', output: output as OutputOf<List[number]> } as const;
    return {
      id: at,
      process: clients.get(client) as number,
      client: String(client),
      input,
      callNs: start,
      callSequence: 0,
      returnNs: end ?? null,
      returnSequence: end === undefined ? null : 0,
      outcome: failed ? { status: 'fail' } : end === undefined ? { status: 'unknown' } : answered,
    };
  });
}
