/** The schema and the defaults of a user's scenario. */
import * as z from 'zod';
import { clientsMax, durationMsMax, machinesMax } from '../../core/limits.ts';
import { plainFunction, syncFunction, typeBy, wholeNumber } from '../base/input.ts';
import { nemesisOptionsSchema } from '../faults/strategies/default_nemesis.ts';
import type { CompleteScenario, HistoryModel, Machines, Scenario } from '../run/scenario/scenario.ts';
import type { Service } from '../run/scenario/service.ts';
import { etcd, type EtcdService } from '../services/etcd/service.ts';
import type { LinkParameters } from '../world/network.ts';
import { knownFailuresSchema } from '../trace/known_failure.ts';
import { millisecondsBetween } from '../faults/fields.ts';

/** Makes the compiler reject a schema that lacks a field of the type. */
export type ShapeOf<Type> = Record<keyof Type, z.ZodType>;

const milliseconds = wholeNumber(0, durationMsMax);
const per10k = wholeNumber(0, 10_000).exactOptional();
const script = typeBy((value) => syncFunction.safeParse(value).success, 'a function* that waits with yield*');

const scriptOrProgram = typeBy(
  (value) => script.safeParse(value).success || ('runtime' in Object(value) && 'create' in Object(value)),
  "a function* that waits with yield*, or nodeWorkload('./clients.ts') for a module whose default export is an async function",
);
const phaseScript = typeBy(
  (value) => script.safeParse(value).success,
  "a function* that waits with yield* (export an async one from the module of nodeWorkload('./clients.ts'))",
);
const arbitrary = typeBy(
  (value) => ['generate', 'shrink'].every((name) => typeof Reflect.get(Object(value), name) === 'function'),
  'a fast-check arbitrary, such as fc.array(fc.nat())',
);
const goals = z.record(
  z.string(),
  typeBy(
    (value) => value === 'reported' || plainFunction.safeParse(value).success,
    "a plain function, or 'reported'",
  ),
  "goals by name, such as { 'a crash': ({ summary }) => summary.crashes > 0, 'a failover': 'reported' }",
);

const serviceShape = {
  kind: z.string().min(1),
  members: wholeNumber(1, machinesMax),
  membersMin: wholeNumber(1, machinesMax).optional(),
  spares: wholeNumber(0, machinesMax).optional(),
  namePrefix: z.string().min(1).optional(),
  numberedFirst: z.boolean().optional(),
  hasRoles: z.boolean().optional(),
  collapsed: z.boolean().optional(),
  hasOwnCheckers: z.boolean().optional(),
  hasFailover: z.boolean().optional(),
  isConfigurable: z.boolean().optional(),
  isUpgradable: z.boolean().optional(),
  tasksName: z.unknown().optional(),
  recoveryMs: milliseconds.optional(),
  briefRecoveryMs: milliseconds.optional(),
  faults: z.array(z.object({ kind: z.string(), apply: plainFunction })).optional(),
  bugs: z.array(z.string()).optional(),
  bugsHint: z.string().optional(),
  clientRules: z
    .strictObject({ nested: z.array(z.string()), checkArguments: plainFunction })
    .partial()
    .optional(),
  options: z.unknown().optional(),
  env: z.unknown().optional(),
  parts: z.unknown().optional(),
  prepare: plainFunction.optional(),
  create: plainFunction,
} satisfies ShapeOf<Service>;

const service = z
  .custom(
    (value) => 'kind' in Object(value) || 'create' in Object(value),
    "a service, such as etcd() or node('./main.ts')",
  )
  .pipe(z.strictObject(serviceShape));

const model = z.strictObject({
  initial: z.unknown(),
  step: plainFunction,
  describe: plainFunction.optional(),
  describeState: plainFunction.optional(),
  part: plainFunction.optional(),
  writes: plainFunction.optional(),
  skips: plainFunction.optional(),
  key: plainFunction.optional(),
  equal: plainFunction.optional(),
  fast: plainFunction.optional(),
  openRules: plainFunction.optional(),
} satisfies ShapeOf<HistoryModel>);

const links = z.strictObject({
  delayMinNs: wholeNumber(0).exactOptional(),
  delayMeanNs: wholeNumber(0).exactOptional(),
  lossPer10k: per10k,
  duplicatePer10k: per10k,
  reorderPer10k: per10k,
} satisfies ShapeOf<LinkParameters>);

const zoneName = z.string().regex(/^[a-z][\w.-]*$/i, 'a name such as us-east-1a');
const roundTrip = millisecondsBetween(0, 60_000);
const writePolicy = z.enum(['warn', 'fail', 'accept', 'acceptLost']);

/**
 * Every field is optional. It also accepts a complete scenario, so that users can vary one of the catalogue.
 */
export const scenarioSchema: z.ZodObject = z
  .strictObject({
    name: z.string().regex(/^[a-z0-9]+(?:-[a-z0-9]+)*$/, "lower-case words joined by '-'"),
    description: z.string().min(1),
    machines: z.record(z.string().regex(/^\w[\w.-]*$/, 'a host name'), service),
    primary: z.string(),
    env: z.record(z.string(), z.string().optional()),
    durationMs: wholeNumber(1, durationMsMax),
    recoveryMs: milliseconds,
    recoverWithinMs: wholeNumber(1, durationMsMax),
    failover: z.record(z.string(), z.boolean(), 'true or false for each group, such as { raft: true }'),
    eventsMax: wholeNumber(1, 2_000_000_000),
    links,
    zones: z.union([z.array(zoneName), z.record(zoneName, z.array(z.string()))]),
    zoneRoundTripMs: z.union([roundTrip, z.record(z.string(), z.record(z.string(), roundTrip))]),
    input: arbitrary,
    workload: scriptOrProgram,
    setup: phaseScript,
    finalReads: phaseScript,
    clients: wholeNumber(0, clientsMax),
    windDownMs: milliseconds,
    model,
    consistency: z.enum(['linearizable', 'sequential']),
    operationKind: plainFunction,
    mayStayOpen: z.array(
      z.string().regex(/^[A-Z-]+ \/[^\s?]*$/, "a method and a path, such as 'GET /updates'"),
    ),
    nemesis: z.union([script, nemesisOptionsSchema]),
    always: z.record(z.string(), plainFunction),
    eventually: z.record(
      z.string(),
      z.union([plainFunction, z.strictObject({ withinMs: milliseconds.optional(), holds: plainFunction })]),
    ),
    sometimes: goals,
    check: plainFunction,
    metrics: plainFunction,
    incompleteWrites: z.union([
      writePolicy,
      z.record(
        z.string().regex(/^(?:\*$|(?:[A-Z]+|\*) [/*])/, "a route such as 'POST /orders/*', or '*'"),
        writePolicy,
      ),
    ]),
    knownFailures: knownFailuresSchema,
    seedPrefix: z.string(),
    subject: z.string(),
    expectsRequests: z.boolean(),
    rejectsVacuousPass: z.boolean(),
    waitsForIo: z.boolean(),
  } satisfies ShapeOf<CompleteScenario>)
  .partial();

/** The machines of a scenario that names none. */
export type DefaultMachines = { readonly etcd: EtcdService };

/** Fills in the defaults of a valid scenario. */
export function withDefaults(written: Scenario, defaultName: string): CompleteScenario {
  const program = typeof written.workload === 'object' ? written.workload : undefined;
  const { machines: named = {}, ...others } = written;
  const defaults = Object.keys(named).length === 0 ? program?.withoutMachines : undefined;
  const given: Scenario = defaults === undefined ? written : { ...defaults, ...others };
  const {
    name,
    workload,
    durationMs = 20_000,
    clients = workload === undefined ? Number((given.setup ?? given.finalReads) !== undefined) : 3,
  } = given;
  const machines: Machines = given.machines ?? { etcd: etcd() };
  return {
    // A default name does not seed the run, so that renaming the file changes nothing.
    ...(name === undefined && { seedPrefix: '' }),
    // A workload that sends no request has probably forgotten a `yield*`. But a workload without a parameter
    // is idle on purpose, and a scenario with `input` may draw an empty value.
    expectsRequests:
      given.input === undefined &&
      (typeof workload === 'function' ? workload.length > 0 : workload !== undefined),
    rejectsVacuousPass: true,
    ...given,
    name: name ?? defaultName,
    description: given.description ?? `A simulation of ${Object.keys(machines).join(', ')}.`,
    machines,
    clients,
    durationMs,
  };
}
