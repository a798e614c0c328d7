/** The process that answers one question for ask.ts. */
import * as z from 'zod';
import { checkInput, UsageError } from '../../sim/base/input.ts';
import { redactorOf } from '../../sim/report/redaction.ts';
import { goroutinesOn } from '../../sim/runtimes/go/goroutines.ts';
import { useProjectPaths } from '../../sim/runtimes/node/project_paths.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { lanesNamed, logsOf, periodFilter } from '../../sim/trace/listings.ts';
import type { Answer, GoroutinesQuestion, LogsQuestion, Question } from '../../sim/trace/question.ts';
import { loadRecording, prepareRuns } from '../shared/run_selection.ts';
import { readRun } from '../shared/saved_run.ts';
import type { AskRequest, AskResponse } from './ask.ts';
import { answerFile } from './files.ts';
import { checkMoments } from './moments.ts';
import { answerQuery } from './queries.ts';
import { Replay } from './replay.ts';
import { answerValue } from './values.ts';

const text = z.string().min(1);
const moment = z
  .union([z.object({ event: z.int().min(0) }), z.object({ atNs: z.number().min(0) })])
  .optional();
const period = { machine: text.optional(), from: moment, to: moment };
const questionSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('file'), machine: text, path: text, at: moment }),
  z.object({ kind: z.literal('query'), service: text, text, at: moment }),
  z.object({ kind: z.literal('goroutines'), machine: text.optional(), at: moment }),
  z.object({ kind: z.literal('logs'), ...period }),
  z.object({
    kind: z.literal('value'),
    ...period,
    file: text,
    line: z.int().min(1),
    expression: text.optional(),
    limit: z.int().min(0).optional(),
  }),
]);

function respond({ path, question, flags }: AskRequest): AskResponse {
  let replay: Replay | undefined;
  try {
    checkInput(questionSchema, question, 'the question');
    const saved = readRun(path);
    checkMoments(saved.file, question);
    const { request } = loadRecording(saved, flags);
    prepareRuns([request.scenario], request.etcd);
    replay = new Replay(request, saved.file);
    const answer = redactAnswer(answerIn(replay, question), redactorOf(request.scenario, replay.file));
    const changed = replay.close();
    return { answer: changed.length === 0 ? answer : { ...answer, changed } };
  } catch (error) {
    // By name, because a scenario may import another copy of detcd.
    if (!(error instanceof Error) || error.name !== 'UsageError') throw error;
    const { message } = error;
    return { problem: replay ? redactorOf(replay.request.scenario, replay.file)(message) : message };
  }
}

function answerIn(replay: Replay, question: Question): Answer {
  switch (question.kind) {
    case 'file':
      return answerFile(replay, question);
    case 'query':
      return answerQuery(replay, question);
    case 'value':
      return answerValue(replay, question);
    case 'goroutines':
      return answerGoroutines(replay, question);
    case 'logs':
      return answerLogs(replay, question);
  }
}

function answerGoroutines(replay: Replay, { machine, at }: GoroutinesQuestion): Answer {
  const { lanes, endpoints } = replay.run.world;
  const named = lanesNamed(lanes, machine);
  replay.runTo(at);
  const goroutines = named.flatMap(({ id, name }) =>
    goroutinesOn(endpoints[id] ?? {}).map((each) => ({ machine: name, ...each })),
  );
  if (goroutines.length > 0) return { kind: 'goroutines', ...replay.position, goroutines };
  throw new UsageError(
    `no Go program is running on ${machine ?? 'any machine'} at ${formatVirtualTime(replay.run.nowNs)}. If it is down, choose another moment.`,
  );
}

function answerLogs(replay: Replay, question: LogsQuestion): Answer {
  const isInPeriod = periodFilter(replay.run.world.lanes, question);
  replay.runThrough(question.to);
  const logs = logsOf(replay.file).map((line) => ({ ...line, event: replay.recordedIdOf(line.event) }));
  return { kind: 'logs', logs: logs.filter(isInPeriod) };
}

function redactAnswer(answer: Answer, redact: ReturnType<typeof redactorOf>): Answer {
  // In JSON, the redactor also recognizes a credential by the name of its column or variable.
  const redactNamed = <Data>(data: Data): Data =>
    (JSON.parse(redact(JSON.stringify({ data }))) as { data: Data }).data;
  if (answer.kind === 'query' || answer.kind === 'value') return redactNamed(answer);
  if (answer.kind !== 'file' || answer.encoding === 'utf8') return redact(answer);
  return { ...answer, content: btoa(redact(atob(answer.content))) };
}

useProjectPaths();
process.once('message', (request: AskRequest) => {
  // The user's modules must not mistake this process for a child of their own.
  const send = process.send?.bind(process);
  delete process.send;
  send?.(respond(request), () => process.exit());
});
