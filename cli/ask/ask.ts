/**
 * Answers questions about saved runs, for a caller that lives on, such as the viewer's server.
 *
 * Each question gets a replay of its own, in a process of its own (main.ts), which ends with the answer. So
 * no question can change a later answer, and no loop, exit or output of the user's code reaches the caller.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import type { Readable } from 'node:stream';
import { packageRoot } from '../../core/host/package_root.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import type { Answer, Question } from '../../sim/trace/question.ts';
import type { TraceFlags } from '../shared/flags.ts';

/** The message to the replay's process. */
export interface AskRequest {
  readonly path: string;
  readonly question: Question;
  readonly flags: TraceFlags;
}

/** Its response: an answer, or the message of a UsageError. */
export type AskResponse = { readonly answer: Answer } | { readonly problem: string };

/**
 * Answers a question about the run whose directory or trace is at `path`. It writes no file, and credentials
 * in the answer are redacted. `signal` ends the replay.
 *
 * Rejects with a UsageError if the question is malformed or has no answer, or if the code has changed so that
 * the replay differs from the trace in more than log lines.
 */
export async function ask(
  path: string,
  question: Question,
  flags: TraceFlags = {},
  signal?: AbortSignal,
): Promise<Answer> {
  const child = fork(new URL('dist/program/ask_process.js', packageRoot), {
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    // Nothing may wait for a debugger.
    execArgv: [],
    env: { ...process.env, DETCD_INSPECT: undefined },
    signal,
  });
  let response: AskResponse | undefined;
  child.on('message', (message) => (response = message as AskResponse));
  child.send({ path, question, flags } satisfies AskRequest);
  const [errors] = await Promise.all([text(child.stderr as Readable), once(child, 'close')]);
  if (response !== undefined && 'answer' in response) return response.answer;
  if (response !== undefined) throw new UsageError(response.problem);
  // The watchdog ends the process if the scenario's own code loops.
  if (child.exitCode === exitCodes.usage) throw new UsageError(errors.trim());
  throw new Error(`the replay ended without an answer: ${errors.trim()}`);
}
