/** The syntax and the values of etcd's flags, for `detcd etcd serve` and for the simulator's `etcd()`. */
import { parseGoDuration } from '../base/duration.ts';
import { type AutoCompaction, nsPerMs } from '../limits.ts';

/**
 * A usage error in flags, environment variables or files. The CLI prints the message without a stack trace.
 */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';
}

/** The type of a flag's value. */
export type FlagKind = 'text' | 'boolean' | 'count' | 'duration';

/** The strings that Go's `strconv.ParseBool` accepts. */
export const booleanLiterals: ReadonlyMap<string, boolean> = new Map([
  ...['1', 't', 'T', 'true', 'TRUE', 'True'].map((word) => [word, true] as const),
  ...['0', 'f', 'F', 'false', 'FALSE', 'False'].map((word) => [word, false] as const),
]);

/** Returns the flag that an environment variable sets: `data-dir` for ETCD_DATA_DIR. */
export function flagOfVariable(variable: string): string {
  return variable.slice('ETCD_'.length).toLowerCase().replaceAll('_', '-');
}

/** Parses flags in Go syntax into values by name. `kindOf` throws for an unknown flag. Throws ConfigError. */
export function parseArguments(
  args: readonly string[],
  kindOf: (name: string) => FlagKind,
): Map<string, string> {
  const given = new Map<string, string>();
  for (let at = 0; at < args.length; at++) {
    const argument = args[at] as string;
    const match = /^--?([^-=][^=]*)(?:=([\s\S]*))?$/.exec(argument);
    if (match === null) throw new ConfigError(`'${argument}' is not a valid flag`);
    const name = match[1] as string;
    const kind = kindOf(name);
    let value = match[2];
    if (value === undefined) {
      if (kind === 'boolean') value = 'true';
      else if (at + 1 < args.length) value = args[++at] as string;
      else throw new ConfigError(`flag needs an argument: -${name}`);
    }
    checkValue(kind, value, `flag -${name}`);
    given.set(name, value);
  }
  return given;
}

const expectations: Readonly<Record<FlagKind, string>> = {
  text: 'a string',
  boolean: 'true or false',
  count: 'a whole number from 0 to 2^53 - 1',
  duration: 'a duration such as 500ms, 10s or 1h30m',
};

/** Throws ConfigError, which names `place`, unless the value is of this kind. */
export function checkValue(kind: FlagKind, value: string, place: string): void {
  const fits =
    kind === 'text' ||
    (kind === 'boolean' && booleanLiterals.has(value)) ||
    (kind === 'count' && /^\d+$/.test(value) && Number.isSafeInteger(Number(value))) ||
    (kind === 'duration' && parseDuration(value) !== null);
  if (fits) return;
  throw new ConfigError(`invalid value "${value}" for ${place}: expected ${expectations[kind]}`);
}

/** Parses a flag's duration, such as 1h30m, into milliseconds. Returns null if it is invalid or negative. */
export function parseDuration(text: string): number | null {
  const { ns = -1 } = parseGoDuration(text);
  return ns < 0 ? null : ns / nsPerMs;
}

const electionMsMax = 50_000;
const electionIntervalsMin = 5;

/** Returns the election timeout in heartbeat intervals. Throws ConfigError if etcd refuses the pair. */
export function electionTicksOf(electionMs: number, heartbeatMs: number): number {
  if (heartbeatMs === 0) throw new ConfigError('--heartbeat-interval must be >0 (set to 0ms)');
  if (electionMs < electionIntervalsMin * heartbeatMs) {
    throw new ConfigError(
      `--election-timeout[${electionMs}ms] should be at least as ${electionIntervalsMin} times as --heartbeat-interval[${heartbeatMs}ms]`,
    );
  }
  if (electionMs > electionMsMax) {
    throw new ConfigError(
      `--election-timeout[${electionMs}ms] is too long, and should be set less than ${electionMsMax}ms`,
    );
  }
  return Math.floor(electionMs / heartbeatMs);
}

/** Parses --auto-compaction-mode and --auto-compaction-retention. Throws ConfigError. */
export function autoCompactionOf(mode: string, retention: string): AutoCompaction {
  if (mode !== 'periodic' && mode !== 'revision') {
    throw new ConfigError(`unknown auto-compaction-mode "${mode}": expected periodic or revision`);
  }
  const isNumber = /^\d+$/.test(retention) && Number.isSafeInteger(Number(retention));
  if (isNumber && Number(retention) === 0) return { mode: 'off' };
  if (mode === 'revision') {
    if (isNumber) return { mode, revisions: Number(retention) };
    throw new ConfigError(
      `error parsing CompactionRetention: --auto-compaction-retention: expected a number of revisions, got "${retention}"`,
    );
  }
  const ms = isNumber ? Number(retention) * 3_600_000 : parseDuration(retention);
  if (ms === null || !Number.isSafeInteger(Math.round(ms))) {
    throw new ConfigError(
      `error parsing CompactionRetention: --auto-compaction-retention: time: invalid duration "${retention}"`,
    );
  }
  return ms === 0 ? { mode: 'off' } : { mode, ms };
}
