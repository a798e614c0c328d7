/**
 * The results file of a swarm: append-only JSON lines. Each session writes a header line, then one line per
 * run. A killed process leaves at most one incomplete line, at the end.
 */
import * as z from 'zod';
import { fromText } from '../../core/base/bytes.ts';
import { arrayOf, findProblem, wholeNumber } from '../base/input.ts';
import { MessageError, msg } from '../base/message.ts';
import { findVersionProblem, storedFormats } from '../base/stored_formats.ts';
import { type Fingerprint, FingerprintUnion } from '../trace/fingerprint.ts';
import { parseUntrustedJson } from '../trace/untrusted_input.ts';
import {
  activitySchema,
  violationSchema,
  warningSchema,
  errorsSchema,
  healthShape,
  messageSchema,
} from '../trace/run_info_schema.ts';
import { migrateResult, migrateSessions } from './migrate_results.ts';
import { type Changes, changesSchema, patchResultSchema } from './patch_results.ts';
import type { GoalRuns } from './search_verdict.ts';
import type { Shard, SwarmResult } from './swarm.ts';
import {
  failurePatternSchema,
  suggestedEntrySchema,
  type KnownFailure,
  knownFailureCountsSchema,
  knownFailuresSchema,
} from '../trace/known_failure.ts';
import { precedence } from '../trace/summary/outcome.ts';
import type { ScenarioSizes } from '../run/scenario/layout.ts';
import { type RecordedEnv, recordedEnvSchema } from '../trace/recorded_env.ts';
import { type ServiceOverrides, serviceOverridesShape } from '../trace/service_overrides.ts';

/** A session's header. It has the settings that must match for results to belong to the same campaign. */
export interface SessionLine extends ServiceOverrides {
  readonly kind: 'detcd swarm';
  readonly version: number;
  /** detcd's version, for reports. */
  readonly build: string;
  /** Node's version. Absent if the file is from before version 4. */
  readonly node?: string;
  /** Identifies the directory in which it was written, which a copy does not share (see `stampOf`). */
  readonly stamp: string;
  /** By scenario name: the fingerprint that is known before any run. */
  readonly fingerprints: Readonly<Record<string, Fingerprint>>;
  /** By scenario name: its own sizes, which a reproduce command omits. */
  readonly defaults: Readonly<Record<string, ScenarioSizes>>;
  /** Overrides of the scenarios' sizes. */
  readonly members?: number;
  readonly clients?: number;
  readonly durationMs?: number;
  readonly bugs: readonly string[];
  /** The build with which each run is compared (`--against`), if any. */
  readonly against?: string;
  /** Set if the runs are on a checkout. */
  readonly changes?: Changes;
  /** The known failures that a flag or an option added, and the path that the flag named. */
  readonly knownFailures?: readonly KnownFailure[];
  readonly knownFailuresPath?: string;
  /** The files of scenarios that are not built in, by scenario name. */
  readonly sources: Readonly<Record<string, SessionSource>>;
  readonly goalRuns: GoalRuns;
  readonly shard: Shard;
  readonly scenarios: readonly string[];
  /** The number of runs in the file once this shard is complete. Absent for a time-limited swarm. */
  readonly runs?: number;
  /** Set if the session is limited by time or by work. It is then complete only with an `end` line. */
  readonly isTimed?: true;
  /** Set if the user named no scenario. One that loses its subject is then only listed. */
  readonly isCatalogue?: true;
  /** Set if the file has one variant of a comparison. The baseline has the index 0. */
  readonly variant?: { readonly label: string; readonly index: number; readonly count: number };
  /** By scenario name: the number of its first seed's single faults. Set if the session tries any. */
  readonly singleFaults?: Readonly<Record<string, number>>;
}

/** A header before its file is known. */
export type UnstampedSession = Omit<SessionLine, 'stamp'>;

export interface SessionSource {
  readonly path: string;
  /** See `RunOptions.env`. */
  readonly env?: RecordedEnv;
}

/** One run's line. */
export interface RunLine extends SwarmResult {
  readonly kind: 'run';
}

/** Any line of the file. */
export type ResultsLine = SessionLine | RunLine | { readonly kind: 'end' };

export interface ResultsFile {
  readonly path: string;
  readonly sessions: readonly SessionLine[];
  readonly results: readonly SwarmResult[];
  /** The total wall time of all sessions, each measured from its start to its last result. */
  readonly elapsedMs: number;
  /** Whether its last session is limited by time, and has not reached its end. */
  readonly isCutShort: boolean;
  /** The size in bytes of the complete lines. */
  readonly wholeBytes: number;
}

/** An invalid results file. The message names the file and the line. */
export class ResultsError extends MessageError {
  override readonly name = 'ResultsError';
}

const count = wholeNumber(0);
const strings = arrayOf(z.string());
const counts = z.record(z.string(), count);
const sizes = z.object({ members: count, clients: count, durationMs: count });
const fingerprint = z.record(z.string(), z.string());
const versionSchema = z.object({ kind: z.literal('detcd swarm'), version: count });

const sessionSchema = versionSchema.extend({
  ...sizes.partial().shape,
  build: z.string(),
  node: z.string().optional(),
  defaults: z.record(z.string(), sizes).optional(),
  fingerprints: z.record(z.string(), fingerprint).optional(),
  bugs: strings,
  ...serviceOverridesShape(z.string()),
  against: z.string().optional(),
  changes: changesSchema.optional(),
  knownFailures: knownFailuresSchema.optional(),
  knownFailuresPath: z.string().optional(),
  sources: z.record(z.string(), z.object({ path: z.string(), env: recordedEnvSchema.optional() })),
  // `migrateSessions` converts the one number of versions 2 and 3.
  goalRuns: counts.or(count),
  shard: z.object({ number: count, count }),
  scenarios: strings.optional(),
  runs: count.optional(),
  variant: z
    .object({ label: z.string().regex(/^\P{Cc}+$/u, 'a string on one line'), index: count, count })
    .optional(),
  isCatalogue: z.literal(true).optional(),
  singleFaults: counts.optional(),
  isTimed: z.literal(true).optional(),
});

const runSchema = z.object({
  kind: z.literal('run'),
  scenario: z.string(),
  seed: z.string(),
  canary: z.boolean(),
  ...sizes.shape,
  bugs: strings,
  ...serviceOverridesShape(z.string()),
  passed: z.boolean(),
  outcome: z.enum(precedence).optional(),
  checks: z.record(z.string(), strings).optional(),
  errors: errorsSchema.optional(),
  ...healthShape,
  digest: z.string().nullable(),
  virtualNs: count,
  traceEvents: count,
  operations: count,
  work: count.optional(),
  wallMs: z.number(),
  endedMs: z.number(),
  reached: strings,
  missed: strings,
  optionalGoals: strings.optional(),
  checked: strings.optional(),
  faults: counts,
  failpoints: counts.optional(),
  patch: patchResultSchema.optional(),
  activity: activitySchema.optional(),
  warnings: arrayOf(warningSchema).optional(),
  fingerprint: fingerprint.optional(),
  knownFailures: knownFailureCountsSchema.optional(),
  strategies: strings.optional(),
  hasRecurred: z.literal(true).optional(),
  untried: arrayOf(messageSchema).optional(),
  failures: arrayOf(
    violationSchema.extend({
      signature: z.string(),
      pattern: failurePatternSchema.optional(),
      entries: arrayOf(suggestedEntrySchema).optional(),
      headline: messageSchema.optional(),
    }),
  ),
});

const lineSchema = z.discriminatedUnion('kind', [
  sessionSchema,
  runSchema,
  z.object({ kind: z.literal('end') }),
]);

/**
 * Collects the fingerprints (hashes of the tested code) in these files by scenario name, so that the caller
 * can tell whether all runs tested the same code. Canaries, which only test the checkers, do not count.
 */
export function fingerprintsIn(
  files: readonly { sessions: readonly UnstampedSession[]; results: readonly SwarmResult[] }[],
): Map<string, FingerprintUnion> {
  const unions = new Map<string, FingerprintUnion>();
  const add = (name: string, added: Fingerprint | undefined): void => {
    if (!unions.has(name)) unions.set(name, new FingerprintUnion());
    unions.get(name)?.add(added);
  };
  for (const { sessions, results } of files) {
    for (const { fingerprints } of sessions)
      for (const [name, each] of Object.entries(fingerprints)) add(name, each);
    for (const result of results) if (!result.canary) add(result.scenario, result.fingerprint);
  }
  return unions;
}

/** Names a variant's scenario after its label, because the variants of a comparison may share a name. */
export function withVariantLabel(file: ResultsFile): ResultsFile {
  const label = file.sessions[0]?.variant?.label;
  if (label === undefined) return file;
  return {
    ...file,
    results: file.results.map((result) => ({ ...result, scenario: label })),
    sessions: file.sessions.map((session) => withScenarioName(session, label)),
  };
}

/** Renames the only scenario of a session. */
export function withScenarioName<Session extends UnstampedSession>(session: Session, name: string): Session {
  const renamed = <Value>(byName: Readonly<Record<string, Value>>): Record<string, Value> =>
    Object.fromEntries(Object.values(byName).map((value) => [name, value]));
  return {
    ...session,
    scenarios: [name],
    fingerprints: renamed(session.fingerprints),
    defaults: renamed(session.defaults),
    goalRuns: renamed(session.goalRuns),
    ...(session.singleFaults && { singleFaults: renamed(session.singleFaults) }),
    // A built-in scenario has no source, and commands take its name.
    sources: { [name]: Object.values(session.sources)[0] ?? { path: session.scenarios[0] ?? name } },
  };
}

/**
 * Parses a results file, ignoring an incomplete last line. It also adds up the sessions' wall times, each
 * until its last result, and the bytes of the complete lines. Throws ResultsError.
 */
export function parseResults(path: string, text: string): ResultsFile {
  const sessions: SessionLine[] = [];
  const results: SwarmResult[] = [];
  const checkedBefore = new Map<string, SwarmResult['checked']>();
  let earlierSessionsMs = 0;
  let sessionMs = 0;
  let wholeBytes = 0;
  let isCutShort = false;
  const completeLines = text.split('\n').slice(0, -1);
  for (const [index, json] of completeLines.entries()) {
    const line = parseLine(path, index + 1, json);
    wholeBytes += fromText(`${json}\n`).length;
    if (line.kind === 'run') {
      const { kind: _, ...result } = line;
      sessionMs = Math.max(sessionMs, result.endedMs);
      result.checked ??= checkedBefore.get(result.scenario);
      checkedBefore.set(result.scenario, result.checked);
      results.push(result);
    } else if (line.kind === 'end') isCutShort = false;
    else {
      // A new session starts its clock at 0. A timed one is incomplete until its `end` line.
      isCutShort = line.isTimed === true;
      earlierSessionsMs += sessionMs;
      sessionMs = 0;
      sessions.push(line);
    }
  }
  if (sessions.length === 0)
    throw new ResultsError(
      msg('results/empty', '{path}: expected the results of `detcd swarm`, found none', { path }),
    );
  const elapsedMs = earlierSessionsMs + sessionMs;
  return { path, sessions: migrateSessions(sessions, results), results, elapsedMs, isCutShort, wholeBytes };
}

/** Parses and validates the line with this number. The first must start a session. Throws ResultsError. */
function parseLine(path: string, line: number, json: string): ResultsLine {
  let value: unknown;
  try {
    value = migrateResult(parseUntrustedJson(json));
  } catch {
    throw new ResultsError(
      msg('results/not-json', '{path}: line {line}: expected a line of `detcd swarm`, found no JSON', {
        path,
        line,
      }),
    );
  }
  // The version comes first, because another version may have other fields. Only a header line has one.
  const header = versionSchema.safeParse(value).data;
  const reason = header === undefined ? null : findVersionProblem(storedFormats.results, header.version);
  if (reason !== null) throw new ResultsError(msg('results/version', '{path}: {reason}', { path, reason }));
  const problem = findProblem(line === 1 ? sessionSchema : lineSchema, value);
  if (problem === null) return value as ResultsLine;
  const { field, expected, found } = problem;
  throw new ResultsError(
    msg('results/invalid-field', '{path}: line {line}: expected {field} to be {expected}, found {found}', {
      path,
      line,
      // A problem with the line as a whole has no field.
      field: field || 'JSON',
      expected,
      found,
    }),
  );
}
