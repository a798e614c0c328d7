/**
 * The results of a swarm: lines of JSON, only ever appended. Each session writes a line that says what it runs, then one line per run.
 * A process that is killed leaves at most one line unfinished, at the end.
 */
import * as z from 'zod';
import { fromText } from '../../core/base/bytes.ts';
import { arrayOf, findProblem, wholeNumber } from '../base/input.ts';
import { MessageError, msg } from '../base/message.ts';
import { parsedJson } from '../trace/outside.ts';
import { violationSchema } from '../trace/run_info_schema.ts';
import type { Shard, SwarmResult } from './swarm.ts';

export const resultsVersion = 2;

/** What must be the same for results to be results of one campaign. */
export interface SessionLine {
  readonly kind: 'detcd swarm';
  readonly version: number;
  readonly build: string;
  /** Sizes that are not the scenarios' own. */
  readonly members?: number;
  readonly clients?: number;
  readonly durationMs?: number;
  readonly bugs: readonly string[];
  /** Scenarios that are not of the catalogue. */
  readonly sources: Readonly<Record<string, SessionSource>>;
  /** How many runs of a scenario it takes to judge its goals; 0 if they are not judged. */
  readonly goalRuns: number;
  readonly jobs: number;
  readonly shard: Shard;
  /** Older builds don't say them. */
  readonly scenarios?: readonly string[];
  /** How many runs the file has when its part of the campaign is done; none if the clock ends it. */
  readonly runs?: number;
}

export interface SessionSource {
  readonly path: string;
  readonly crc32c: string;
}

/** One run's line. */
export interface RunLine extends SwarmResult {
  readonly kind: 'run';
}

export interface ResultsFile {
  readonly path: string;
  readonly sessions: readonly SessionLine[];
  readonly results: readonly SwarmResult[];
  /** Real time of all sessions, each from its start to its last result. */
  readonly elapsedMs: number;
  /** Bytes of the lines that are whole. */
  readonly wholeBytes: number;
}

/** A damaged file of results. The message names the file and the line. */
export class ResultsError extends MessageError {
  override readonly name = 'ResultsError';
}

const count = wholeNumber(0);
const strings = arrayOf(z.string());
const counts = z.record(z.string(), count);
const sizes = z.object({ members: count, clients: count, durationMs: count });
const versionSchema = z.object({ kind: z.literal('detcd swarm'), version: count });

const sessionSchema = versionSchema.extend({
  ...sizes.partial().shape,
  build: z.string(),
  bugs: strings,
  sources: z.record(z.string(), z.object({ path: z.string(), crc32c: z.string() })),
  goalRuns: count,
  jobs: count,
  shard: z.object({ number: count, count }),
  scenarios: strings.optional(),
  runs: count.optional(),
});

const runSchema = z.object({
  kind: z.literal('run'),
  scenario: z.string(),
  seed: z.string(),
  canary: z.boolean(),
  ...sizes.shape,
  bugs: strings,
  passed: z.boolean(),
  digest: z.string().nullable(),
  virtualNs: count,
  traceEvents: count,
  operations: count,
  wallMs: z.number(),
  endedMs: z.number(),
  reached: strings,
  missed: strings,
  faults: counts,
  failpoints: counts.optional(),
  failures: arrayOf(violationSchema.extend({ signature: z.string() })),
});

const lineSchema = z.discriminatedUnion('kind', [sessionSchema, runSchema]);

/** Parses a file of results, without its last line if that is unfinished. Throws ResultsError. */
export function parsedResults(path: string, text: string): ResultsFile {
  const sessions: SessionLine[] = [];
  const results: SwarmResult[] = [];
  let [elapsedMs, sessionMs, wholeBytes] = [0, 0, 0];
  for (const [index, json] of text.split('\n').slice(0, -1).entries()) {
    const line = parseLine(path, index + 1, json);
    wholeBytes += fromText(json).length + 1;
    if (line.kind === 'run') {
      const { kind: _, ...result } = line;
      sessionMs = Math.max(sessionMs, result.endedMs);
      results.push(result);
    } else {
      elapsedMs += sessionMs;
      sessionMs = 0;
      sessions.push(line);
    }
  }
  if (sessions.length === 0)
    throw new ResultsError(
      msg('results/empty', '{path}: expected the results of `detcd swarm`, found none', { path }),
    );
  return { path, sessions, results, elapsedMs: elapsedMs + sessionMs, wholeBytes };
}

function parseLine(path: string, line: number, json: string): SessionLine | RunLine {
  let value: unknown;
  try {
    value = parsedJson(json);
  } catch {
    throw new ResultsError(
      msg('results/not-json', '{path}: line {line}: expected a line of `detcd swarm`, found no JSON', {
        path,
        line,
      }),
    );
  }
  // The version comes first, because another version may have other fields.
  const version = versionSchema.safeParse(value).data?.version ?? resultsVersion;
  if (version !== resultsVersion)
    throw new ResultsError(
      msg('results/version', '{path}: expected results of version {expected}, found version {version}', {
        path,
        expected: resultsVersion,
        version,
      }),
    );
  const problem = findProblem(line === 1 ? sessionSchema : lineSchema, value);
  if (problem === null) return value as SessionLine | RunLine;
  const { field, expected, found } = problem;
  throw new ResultsError(
    msg('results/invalid-field', '{path}: line {line}: expected {field} to be {expected}, found {found}', {
      path,
      line,
      field: field || 'JSON',
      expected,
      found,
    }),
  );
}
