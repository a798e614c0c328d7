/** Replays a saved run up to the moment that a question is about, and answers it there. */
import * as z from 'zod';
import { checkInput, UsageError } from '../../sim/base/input.ts';
import { redactorOf } from '../../sim/report/redaction.ts';
import { goroutinesOn } from '../../sim/runtimes/go/goroutines.ts';
import { useProjectPaths } from '../../sim/host/project_paths.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { lanesNamed, logsOf, periodFilter } from '../../sim/trace/queries/listings.ts';
import type { Answer, LogsQuestion, Question } from '../../sim/trace/queries/question.ts';
import { loadRecording, prepareRuns } from '../shared/run_selection.ts';
import type { SavedRun } from '../shared/saved_run.ts';
import type { TraceFlags } from '../shared/flags.ts';
import { answerFile } from './files.ts';
import { checkMoments } from './moments.ts';
import { answerQuery } from './queries.ts';
import { Replay } from './replay.ts';
import { answerValue } from './values.ts';
import { isUsageError } from '../../sim/base/usage_error.ts';
import type { GoroutinesQuestion } from '../../sim/runtimes/go_tasks.ts';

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
    onlyChanges: z.boolean().optional(),
    limit: z.int().min(0).optional(),
  }),
]);

/**
 * Answers a question in this process. Call it only once, in a process that ends afterwards: it leaves
 * breakpoints behind, and perhaps a server that was stopped in the middle of a query. Throws UsageError.
 */
export function answerHere(saved: SavedRun, question: Question, flags: TraceFlags): Answer {
  checkInput(questionSchema, question, 'the question');
  checkMoments(saved.file, question);
  useProjectPaths();
  const { request } = loadRecording(saved, flags);
  prepareRuns([request.scenario], request.etcd);
  const replay = new Replay(request, saved.file);
  const redact = redactorOf(request.scenario, replay.file);
  try {
    const answer = redactAnswer(answerIn(replay, question), question, redact);
    const changed = replay.close();
    return changed.length === 0 ? answer : { ...answer, changed };
  } catch (error) {
    throw isUsageError(error) ? new UsageError(redact(error.message)) : error;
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

/** Returns the last name in an expression such as `user.password` or `headers['x-api-key']`. */
function fieldReadBy(expression: string): string | undefined {
  return /(?:^|[.#]|[[(]['"])([\w$-]+)(?:['"][\])])?$/.exec(expression.trim())?.[1];
}

function redactAnswer(answer: Answer, question: Question, redact: ReturnType<typeof redactorOf>): Answer {
  // In JSON, the redactor also recognizes a credential by the name of its column or variable.
  const redactNamed = <Data>(data: Data): Data =>
    (JSON.parse(redact(JSON.stringify({ data }))) as { data: Data }).data;
  if (answer.kind === 'query') return redactNamed(answer);
  if (answer.kind === 'value' && question.kind === 'value') {
    const name = fieldReadBy(question.expression ?? '') ?? 'value';
    const hits = answer.hits.map((hit) =>
      hit.value === undefined ? hit : { ...hit, value: redactNamed({ [name]: hit.value })[name] ?? '' },
    );
    return redactNamed({ ...answer, hits });
  }
  if (answer.kind !== 'file' || answer.encoding === 'utf8') return redact(answer);
  return { ...answer, content: btoa(redact(atob(answer.content))) };
}
