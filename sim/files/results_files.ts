/** Reads, finds and appends to the files of a swarm's results. */
import { closeSync, mkdirSync, openSync, readdirSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type Shard, type SwarmResult, withoutFingerprint } from '../search/swarm.ts';
import { FingerprintUnion } from '../trace/fingerprint.ts';
import {
  fingerprintsIn,
  parseResults,
  ResultsError,
  type ResultsFile,
  type RunLine,
  type UnstampedSession,
  type ResultsLine,
} from '../search/swarm_results.ts';
import { failureReason, writeError } from './errors.ts';
import { UsageError } from '../base/usage_error.ts';
import { readOpened } from './opened_file.ts';
import { stampOf } from './run_records.ts';

export const resultsExtension = '.jsonl';

/** Parses a shard such as `2/8`. Throws UsageError. */
export function parseShard(given: string): Shard {
  const match = /^(\d{1,6})\/(\d{1,6})$/.exec(given);
  const shard = { number: Number(match?.[1]), count: Number(match?.[2]) };
  if (match !== null && shard.number >= 1 && shard.number <= shard.count) return shard;
  throw new UsageError(`expected I/N with I from 1 to N, such as 2/8, got "${given}".`);
}

/** Returns the name of a shard's results file, so that the files of all shards can share a directory. */
export function resultsFileName({ number, count }: Shard): string {
  return count === 1 ? `results${resultsExtension}` : `results-${number}-of-${count}${resultsExtension}`;
}

/**
 * Reads a file of results. An unfinished last line is left out. Throws UsageError that names the file and the
 * line.
 */
export function readResults(path: string): ResultsFile {
  const text = readOpened(path, (bytes) => bytes.toString('utf8'));
  try {
    return parseResults(path, text);
  } catch (error) {
    throw error instanceof ResultsError ? new UsageError(`${error.message}.`) : error;
  }
}

/**
 * Returns `path` if it is a file, or else all results files below that directory. Throws UsageError if there
 * are none.
 */
export function resultsFiles(path: string): string[] {
  try {
    if (!statSync(path).isDirectory()) return [path];
    const found = readdirSync(path, { recursive: true, encoding: 'utf8' }).filter((name) =>
      name.endsWith(resultsExtension),
    );
    if (found.length === 0) {
      throw new UsageError(
        `${path}: expected a run's trace, or results of \`detcd swarm\` (*${resultsExtension}), found none.`,
      );
    }
    return found.sort((a, b) => (a < b ? -1 : 1)).map((name) => join(path, name));
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new UsageError(`${path}: can't read it: ${failureReason(error)}`);
  }
}

/**
 * Appends to a results file, creating its directory if needed. It first truncates the file to `wholeBytes`,
 * which removes an incomplete last line.
 */
export class ResultsWriter {
  readonly path: string;
  private readonly file: number;
  private readonly fingerprints: Map<string, FingerprintUnion>;
  private readonly checkedBefore = new Map<string, SwarmResult['checked']>();

  constructor(path: string, session: UnstampedSession, wholeBytes: number) {
    this.path = path;
    this.fingerprints = fingerprintsIn([{ sessions: [session], results: [] }]);
    try {
      mkdirSync(dirname(path), { recursive: true });
      this.file = openSync(path, 'a');
      truncateSync(path, wholeBytes);
    } catch (error) {
      throw writeError(`--out: can't write ${path}`, error);
    }
    // The viewer recognizes the file by its first bytes.
    const { kind, ...fields } = session;
    this.write({ kind, ...fields, stamp: stampOf(dirname(path)) });
  }

  add(result: SwarmResult): void {
    const known = this.fingerprints.get(result.scenario) ?? new FingerprintUnion();
    this.fingerprints.set(result.scenario, known);
    const fingerprint = known.add(result.fingerprint);
    const line: RunLine = { kind: 'run', ...withoutFingerprint(result), ...(fingerprint && { fingerprint }) };
    const isRepeated = isDeepStrictEqual(result.checked, this.checkedBefore.get(result.scenario));
    this.checkedBefore.set(result.scenario, result.checked);
    this.write(isRepeated ? { ...line, checked: undefined } : line);
  }

  /** Records that a session with a time limit was not interrupted. */
  end(): void {
    this.write({ kind: 'end' });
  }

  close(): void {
    closeSync(this.file);
  }

  private write(line: ResultsLine): void {
    try {
      writeFileSync(this.file, `${JSON.stringify(line)}\n`);
    } catch (error) {
      throw writeError(`--out: can't write ${this.path}`, error);
    }
  }
}
