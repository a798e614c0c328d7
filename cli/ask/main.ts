/** The process that answers one question for ask.ts. */
import { readRun } from '../shared/saved_run.ts';
import { answerHere, isUsageError } from './answer.ts';
import type { AskRequest, AskResponse } from './ask.ts';

function respond({ path, question, flags }: AskRequest): AskResponse {
  try {
    return { answer: answerHere(readRun(path), question, flags) };
  } catch (error) {
    if (!isUsageError(error)) throw error;
    return { problem: error.message };
  }
}

process.once('message', (request: AskRequest) => {
  // The user's modules must not send messages of their own.
  const send = process.send?.bind(process);
  delete process.send;
  send?.(respond(request), () => process.exit());
});
