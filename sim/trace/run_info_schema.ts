/** Validates the run info of a trace file, which is untrusted. */
import * as z from 'zod';
import { clientsMax, durationMsMax, machinesMax } from '../../core/limits.ts';
import { arrayOf, findProblem, wholeNumber } from '../base/input.ts';
import { msg } from '../base/message.ts';
import { type RunInfo, TraceFormatError } from './run_info.ts';
import { withoutFigures } from './stored_info.ts';
import { knownFailureCountsSchema, knownFailuresSchema } from './known_failure.ts';
import { recordedEnvSchema } from './recorded_env.ts';
import { serviceOverridesShape } from './service_overrides.ts';

const text = z.string();
const flag = z.boolean();
const integer = z.int();
const count = wholeNumber(0);
/** A string without control characters, which is safe to print within a line. */
const name = text.refine((value) => !/\p{Cc}/u.test(value), 'a string on one line');

const messageFields = { messageId: name, fields: z.object({}), message: text };
const message = z.object(messageFields);
const sourceLine = z.object({
  file: name,
  package: z.optional(name),
  line: count,
  function: z.optional(text),
});

/** A `StructuredMessage`. */
export const messageSchema = message;

/** A `RunWarning`. */
export const warningSchema = message.extend({
  location: z.optional(sourceLine),
  kind: z
    .enum(['exit', 'excused', 'leftOut', 'unchecked', 'stale', 'lostSubject', 'incompleteWrite'])
    .optional(),
  topic: text.optional(),
  leaked: z.enum(['socket', 'acceptedSocket', 'file', 'goroutine']).optional(),
  evidence: z.optional(arrayOf(integer)),
});

/** A list of `LoggedError`. */
export const errorsSchema = arrayOf(
  z.object({ service: text, text, stack: arrayOf(text), key: text, count }),
);

const outageSummary = z.object({ durationNs: count, end: z.enum(['served', 'stopped', 'never']) });

/** The fields of a `RunSummary` that a swarm's results have too. */
export const healthShape = {
  metrics: z.record(name, z.number()).optional(),
  service: z.optional(
    z.object({
      attempts: count,
      served: count,
      longestOutage: outageSummary
        .extend({ startNs: count, faults: arrayOf(message), isFromStart: z.literal(true).optional() })
        .optional(),
    }),
  ),
};

/** The schema of a `Violation` in a trace file. */
export const violationSchema = z.object({
  ...messageFields,
  id: name,
  kind: name.optional(),
  scope: name.optional(),
  name: text.optional(),
  subject: z.looseObject({ kind: name }).optional(),
  atNs: integer,
  location: z.optional(sourceLine.extend({ callers: z.optional(arrayOf(sourceLine)) })),
  cause: z.record(text, z.union([text, z.number()])).optional(),
  details: arrayOf(message.extend({ role: name.optional() })),
  operations: arrayOf(integer),
  evidence: arrayOf(integer),
});

/** An `Exercised` in a file. */
export const exercisedSchema = z.record(
  z.enum(['routes', 'failedRoutes', 'read', 'written', 'failedWrites', 'databases']),
  arrayOf(text),
);

/** An `Activity` in a file. */
export const activitySchema = z.object({
  faults: z.record(name, count),
  idleFaults: z.optional(arrayOf(name)),
  machines: arrayOf(text),
  tries: arrayOf(z.tuple([name, text.nullable(), count])),
  expectsFaults: flag,
  exercised: exercisedSchema.optional(),
  properties: z.optional(arrayOf(text)),
  unexercisedModel: name.optional(),
  open: z.optional(arrayOf(message.extend({ key: text, location: sourceLine.optional() }))),
  ended: z.optional(arrayOf(text)),
  reads: arrayOf(
    z.object({
      property: text,
      source: text,
      isEmpty: flag,
      hint: message.optional(),
      hasClientLines: flag.optional(),
    }),
  ),
  operations: arrayOf(
    z.object({
      kind: text,
      successes: count,
      failure: message.optional(),
      hadFaults: z.literal(true).optional(),
    }),
  ),
  tests: z.optional(
    arrayOf(
      z.object({
        file: text,
        services: arrayOf(text),
        longestSilenceNs: count.optional(),
        tests: arrayOf(
          z.object({
            name: text,
            passed: count,
            failed: count,
            skipped: count.optional(),
            unfinished: count.optional(),
            failure: text.optional(),
          }),
        ),
      }),
    ),
  ),
  nearMatches: z.optional(arrayOf(z.object({ property: text, topic: text, hint: message }))),
});

/** The schema of a list of `ClientLoad` in a trace file or a viewer link. */
export const loadSchema = arrayOf(
  z.object({ client: count, operations: arrayOf(z.object({ first: count, last: count, atNs: count })) }),
);

const pairs = arrayOf(z.tuple([text, text]));
const excerpt = sourceLine.extend({ firstLine: count, lines: arrayOf(text) });
const payload = z.object({
  title: text,
  headers: pairs.optional(),
  body: text.optional(),
  isTruncated: flag.optional(),
});
const fate = z.object({
  status: z.enum(['delivered', 'delayed', 'lost']),
  arrivedNs: count.optional(),
  note: message.optional(),
});
const stepBase = z.object({
  atNs: integer,
  label: message,
  events: arrayOf(integer),
  isEvidence: flag.optional(),
  source: excerpt.optional(),
  stack: arrayOf(excerpt).optional(),
});
const step = z.discriminatedUnion('kind', [
  stepBase.extend({
    kind: z.literal('message'),
    from: count,
    to: count,
    fate,
    reply: z.object({ label: message, fate }).optional(),
    request: payload.optional(),
    response: payload.optional(),
  }),
  stepBase.extend({
    kind: z.enum(['log', 'service', 'process', 'file', 'operation']),
    column: count,
    text: text.optional(),
    fields: pairs.optional(),
  }),
  stepBase.extend({
    kind: z.literal('fault'),
    fault: count,
    columns: arrayOf(count),
    endNs: count.optional(),
  }),
  stepBase.extend({ kind: z.literal('violation'), column: count.optional() }),
]);

const figureCell = z.object({ text: message, shade: count.optional(), isMarked: flag.optional() });
const figure = z.discriminatedUnion('kind', [
  z.object({
    kind: z.literal('table'),
    title: message,
    groups: arrayOf(z.object({ title: message.optional(), columns: arrayOf(figureCell) })),
    rows: arrayOf(z.object({ label: message, cells: arrayOf(figureCell), isMarked: flag.optional() })),
  }),
  z.object({
    kind: z.literal('bars'),
    isToScale: flag.optional(),
    title: message,
    bars: arrayOf(
      z.object({ label: message, startNs: count, endNs: count.optional(), isMarked: flag.optional() }),
    ),
  }),
]);

const citedStep = z.object({
  atNs: integer,
  actor: text,
  receiver: text.optional(),
  label: message,
  source: sourceLine.optional(),
  event: count.optional(),
});
const neededLoss = z.object({
  kind: z.enum(['contents', 'create', 'rename', 'remove']),
  machine: text,
  path: text,
  change: citedStep.optional(),
  sync: citedStep.optional(),
  syncStart: citedStep.optional(),
  wasLie: z.literal(true).optional(),
  wasTorn: z.literal(true).optional(),
  wasSyncing: z.literal(true).optional(),
});
const missingResult = z.enum(['deferred', 'outOfBudget', 'inconclusive', 'notForced']).optional();
const experiments = z.object({
  window: z.object({ fault: count, opens: citedStep, closes: citedStep }).optional(),
  losses: z.object({ lostCount: count, needed: arrayOf(neededLoss) }).optional(),
  condition: z
    .object({ code: text, source: sourceLine, passesIf: flag, atNs: count, otherRuns: count })
    .optional(),
});

const explanation = z.object({
  test: text,
  seed: name,
  reproduce: text.optional(),
  violation: violationSchema,
  guarantee: text,
  faults: arrayOf(
    z.object({
      kind: name,
      label: message,
      atNs: count,
      endNs: count.optional(),
      event: count,
      inRecovery: z.literal(true).optional(),
    }),
  ),
  shrunk: z.object({ faultsBefore: count, isMinimal: flag }).optional(),
  columns: arrayOf(z.object({ name, lanes: arrayOf(count) })),
  steps: arrayOf(step),
  figures: z.optional(arrayOf(figure)),
  passing: z
    .object({
      withoutFault: count,
      steps: arrayOf(step),
      rows: arrayOf(z.object({ failing: count.optional(), passing: count.optional(), isSame: flag })),
      firstDifference: z.object({ row: count, label: message }).optional(),
    })
    .optional(),
  withoutFaults: z.enum(['passes', 'fails']).optional(),
  mayBeShift: z.literal(true).optional(),
  experiments: experiments.optional(),
  unanswered: z.object({ window: missingResult, losses: missingResult, condition: missingResult }).optional(),
});

const detail = z.object({
  events: z.record(
    text,
    z
      .object({
        source: count,
        stack: arrayOf(count),
        to: count,
        request: payload,
        requestFate: fate,
        response: payload,
        responseFate: fate,
      })
      .partial(),
  ),
  sources: arrayOf(excerpt),
  serviceEvents: arrayOf(z.object({ atNs: count, lane: count, event: integer, label: message })),
});

/**
 * The schema of a stored `RunInfo`. Unknown fields are allowed, because another version of detcd may have
 * written them.
 */
const runInfo = z.object({
  build: name,
  scenario: name,
  description: text,
  seed: name,
  options: z.object({
    members: wholeNumber(0, machinesMax),
    clients: wholeNumber(0, clientsMax),
    durationMs: wholeNumber(0, durationMsMax),
    spares: z.optional(wholeNumber(0, machinesMax)),
    load: loadSchema.optional(),
    inputPath: z.optional(arrayOf(count)),
    knobs: z.optional(z.record(text, integer)),
    bugs: arrayOf(name),
    hasBriefRecovery: z.optional(z.literal(true)),
    ...serviceOverridesShape(name),
    env: recordedEnvSchema.optional(),
    knownFailures: knownFailuresSchema.optional(),
    imported: z.optional(
      arrayOf(z.object({ member: name, cluster: name, files: count, bytes: count, crc32c: name })),
    ),
    source: z.optional(z.object({ file: name })),
  }),
  input: z.optional(text),
  faultSchedule: arrayOf(z.object({ atNs: count, kind: name })),
  lanes: arrayOf(
    z.object({
      id: count,
      kind: name,
      name,
      group: name.optional(),
      service: name.optional(),
      zone: name.optional(),
      hasTerms: z.literal(true).optional(),
      target: name.optional(),
    }),
  ),
  verdict: z.object({
    passed: flag,
    checks: arrayOf(z.object({ id: name, guarantee: text, status: name, detail: z.optional(message) })),
    violations: arrayOf(violationSchema),
    knownFailures: knownFailureCountsSchema.optional(),
    damage: z.optional(
      z.object({
        members: arrayOf(z.object({ member: count, faults: arrayOf(name), copy: name })),
        effects: arrayOf(violationSchema),
      }),
    ),
  }),
  summary: z.object({
    virtualNs: count,
    schedulerEvents: count,
    traceEvents: count,
    operations: z.object({ ok: count, fail: count, unknown: count }),
    metrics: healthShape.metrics,
    faults: z.optional(
      arrayOf(
        z.object({
          atNs: count,
          endNs: count,
          event: count,
          family: name,
          label: message,
          targets: arrayOf(count),
          isOnLeader: flag,
        }),
      ),
    ),
    messages: z.object({ sent: count, delivered: count, dropped: count }),
    elections: count,
    crashes: count,
    revision: count,
    firedFailpoints: z.optional(arrayOf(name)),
    restores: z.optional(
      arrayOf(
        z.object({
          kind: z.enum(['restoreSnapshot', 'forceNewCluster']),
          atMs: z.number(),
          revision: count,
          bumpRevision: count,
          lostWrites: arrayOf(
            z.object({
              operation: count,
              client: text,
              request: name,
              keys: arrayOf(text),
              revision: count,
              atMs: z.number(),
            }),
          ),
          staleWatchers: arrayOf(z.object({ watch: count, client: text, key: text, revision: count })),
        }),
      ),
    ),
  }),
  measurement: z.optional(
    z.object({
      fromNs: count,
      toNs: count.optional(),
      faultsEndNs: count,
      usualNs: count.optional(),
      hasDefaultMetrics: z.literal(true).optional(),
    }),
  ),
  activity: activitySchema.optional(),
  sometimes: arrayOf(z.object({ goal: text, reached: flag, isOptional: flag.optional() })),
  linearizations: arrayOf(z.object({ key: text, operations: arrayOf(integer) })),
  messageTypes: z.optional(arrayOf(name)),
  fingerprint: z.optional(z.record(text, text)),
  links: z.optional(z.record(name, count)),
  bootMs: z.optional(integer),
  strategies: z.optional(arrayOf(text)),
  faultStrategies: z.optional(arrayOf(z.nullable(text))),
  stalledLines: z.optional(arrayOf(text)),
  stalledPoints: z.optional(arrayOf(z.object({ seed: count, line: text, point: text }))),
  testStalls: z.optional(
    z.object({
      count,
      longestNs: count,
      list: z.optional(
        arrayOf(z.object({ test: text, line: text, point: z.optional(text), visit: count, stallNs: count })),
      ),
    }),
  ),
  warnings: z.optional(arrayOf(warningSchema)),
  errors: errorsSchema.optional(),
  obstacles: z.optional(
    arrayOf(
      warningSchema.extend({
        kind: z.enum(['add-on', 'host', 'api']),
        name: text,
        machine: name,
        isBlocking: flag,
      }),
    ),
  ),
  faultDescriptions: z.record(text, text).optional(),
  unscriptedOperations: z.optional(arrayOf(integer)),
  explanation: explanation.optional(),
  detail: detail.optional(),
  redactedDigest: name.optional(),
  digest: name,
});

/**
 * Validates a run info that was read from a file. Throws TraceFormatError.
 *
 * Only the time and kind of each fault are validated here, so that the viewer's file-reading workers need not
 * load all fault definitions. Call `checkRecorded` to validate the rest before displaying faults.
 */
export function parseRunInfo(value: unknown): RunInfo {
  checkRunInfo(runInfo, value);
  return withoutFigures(value as RunInfo);
}

/** Throws TraceFormatError unless a run info matches `schema`. */
export function checkRunInfo(schema: z.ZodType, value: unknown): void {
  const problem = findProblem(schema, value);
  if (problem === null) return;
  const { field: place, expected, found } = problem;
  throw new TraceFormatError(
    msg('trace/invalid-field', 'expected "{place}" in the run info to be {expected}, found {found}', {
      place,
      expected,
      found,
    }),
  );
}
