/** The flags that several commands share, and parsers for their values. A parser throws UsageError. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { expectedSeed, seedPattern, singleFaultOf } from '../../sim/base/seed.ts';
import { basename, dirname, join, resolve } from 'node:path';
import { Option } from 'commander';
import { type BugId, bugIds, isBugId } from '../../core/bugs.ts';
import { parseGoDuration } from '../../core/base/duration.ts';
import { clientsMax, durationMsMax, membersMax, nsPerMs } from '../../core/limits.ts';
import { recordPass } from '../../sim/files/passed_runs.ts';
import { verdictNameOf } from '../../sim/trace/run_info.ts';
import {
  claimDirectory,
  inFileName,
  releaseDirectory,
  runFileNames,
  writeRunFiles,
  type WrittenFiles,
} from '../../sim/files/run_files.ts';
import { recordScenario } from '../../sim/files/run_records.ts';
import { durationMsMin } from '../../sim/load/run_overrides.ts';
import { hintFor } from '../../sim/base/near_name.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import type { JsonFlags } from './command.ts';
import { durationText } from '../../sim/base/format_values.ts';
import { checkInput } from '../../sim/base/input.ts';
import { writeError } from '../../sim/files/errors.ts';
import { readOpened } from '../../sim/files/opened_file.ts';
import { type KnownFailure, knownFailuresSchema } from '../../sim/trace/known_failure.ts';
import { jobsMax } from '../../sim/testing/test_seeds.ts';
import type { RunMoment } from '../../sim/trace/queries/listings.ts';
import { decodeText } from '../../sim/host/text_file.ts';
import type { GivenVariable } from '../../sim/load/variables.ts';
import { envArguments, envOption } from './env_flag.ts';

/** Returns a parser for whole numbers in an inclusive range. */
export function integer(low: number, high = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= low && Number(text) <= high) return Number(text);
    throw new UsageError(`expected a whole number from ${low} to ${high}, got "${text}".`);
  };
}

/** Collects the values of a repeatable flag. */
export function repeated(text: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, text];
}

/** Parses `1500ms`, `30s`, `1.5m` or `1h30m`. */
export function parseDurationMs(text: string): number {
  const ms = (parseGoDuration(text).ns ?? NaN) / nsPerMs;
  if (Number.isInteger(ms) && ms >= durationMsMin && ms <= durationMsMax) return ms;
  throw new UsageError(`expected a time from 1s to 24h such as 1500ms, 30s or 10m, got "${text}".`);
}

/** Parses a virtual time: `12.5s`, `800ms`, `1500000000ns` or `end`. */
export function parseTimeNs(given: string): number | 'end' {
  if (given === 'end') return given;
  const { ns = -1 } = parseGoDuration(given);
  if (ns >= 0 && Number.isSafeInteger(ns)) return ns;
  throw new UsageError(`expected a virtual time such as 12.5s or 800ms, or end, got "${given}".`);
}

/** Like `parseTimeNs`, but a whole number is an event. */
export function parseMoment(text: string): RunMoment | 'end' {
  if (/^#?\d+$/.test(text)) return { event: Number(text.replace('#', '')) };
  const atNs = parseTimeNs(text);
  return atNs === 'end' ? atNs : { atNs };
}

function parseSeed(text: string): number | string {
  if (/f|\dr/.test(text) && !seedPattern.test(text))
    throw new UsageError(`expected ${expectedSeed}, got "${text}".`);
  return singleFaultOf(text) > 0 ? text : integer(0)(text);
}

/** The most seeds that one command runs. */
const seedsMax = 1e12;

/** The flags whose scope or default depends on the command, but whose meaning does not. */
const sharedFlags = {
  at: { value: 'T', meaning: 'a virtual time in the run, such as 12.5s or 800ms', parse: parseTimeNs },
  bug: { value: 'IDS', meaning: 'inject these comma-separated bugs', parse: (ids: string) => ids.split(',') },
  from: {
    value: 'FIRST',
    meaning: 'the start of the range',
    parse: integer(0, Number.MAX_SAFE_INTEGER - seedsMax),
  },
  html: { value: 'FILE', meaning: 'write the result as a self-contained page', parse: String },
  jobs: { value: 'J', meaning: 'the number of runs at a time', parse: integer(1, jobsMax) },
  limit: { value: 'N', meaning: 'the most records to print', parse: integer(0) },
  members: { value: 'N', meaning: 'size of the primary service', parse: integer(1, membersMax) },
  out: { value: 'PATH', meaning: 'where to write the output', parse: String },
  'run-limit': { value: 'T', meaning: 'abort a run after this much wall time', parse: parseDurationMs },
  scenario: { value: 'SCENARIO', meaning: 'the scenario of the run', parse: String },
  seed: { value: 'N', meaning: 'the same seed gives the same run, byte for byte', parse: parseSeed },
  seeds: { value: 'N', meaning: 'the number of seeds to run', parse: integer(1, seedsMax) },
  time: { value: 'T', meaning: 'the wall time limit, such as 30s or 10m', parse: parseDurationMs },
};

/** Defines a flag that several commands have. `detail` is its scope or default in this command. */
export function sharedOption(name: keyof typeof sharedFlags, detail?: string): Option {
  const { value, meaning, parse } = sharedFlags[name];
  const description = detail === undefined ? meaning : `${meaning} (${detail})`;
  return new Option(`--${name} <${value}>`, description).argParser<unknown>(parse);
}

/** Returns the name if it is one of etcd's injected bugs. */
export function etcdBugNamed(name: string): BugId {
  if (isBugId(name)) return name;
  throw new UsageError(
    `--bug: there is no injectable bug "${name}". ${hintFor(name, bugIds, '`detcd etcd bugs` lists them.')}`,
  );
}

/** The values of `runOptions`. */
export interface RunFlags extends JsonFlags {
  /** The words after `--`, in a command that calls `takesGoArgs()`. */
  readonly goArgs?: readonly string[];
  readonly seed?: number | string;
  readonly members?: number;
  readonly clients?: number;
  /** In milliseconds. */
  readonly duration?: number;
  readonly bug?: readonly string[];
  readonly etcd?: string;
  readonly env?: readonly GivenVariable[];
  /** The value of `knownFailuresOption`. */
  readonly knownFailures?: KnownFailuresFile;
}

/** The flags that select a run of a scenario. */
export const runFlagNames = ['seed', 'members', 'clients', 'duration', 'bug', 'etcd'] as const;

/**
 * Defines the flags that select a run (`runFlagNames`), and `--env`. `except` omits flags that the command
 * sets itself or does not support.
 */
export function runOptions(...except: readonly (keyof RunFlags)[]): Option[] {
  return [
    sharedOption('seed', 'default: 1'),
    sharedOption('members', `1 to ${membersMax}; default: the scenario's`),
    new Option('--clients <N>', `1 to ${clientsMax} (default: the scenario's)`).argParser(
      integer(1, clientsMax),
    ),
    new Option(
      '--duration <T>',
      "virtual time of the fault phase, such as 30s or 10m (default: the scenario's)",
    ).argParser(parseDurationMs),
    sharedOption('bug', 'with --etcd: stop avoiding these known issues, such as etcd-18667'),
    etcdOption(),
    envOption(),
  ].filter((option) => !except.some((name) => name === option.name()));
}

/** Defines the flags that a command needs to replay a trace: `traceOptions`, `--etcd` and `--env`. */
export function replayOptions(): Option[] {
  return [...traceOptions(), etcdOption(), envOption()];
}

/** `--etcd`, which selects upstream etcd. */
function etcdOption(): Option {
  return new Option(
    '--etcd <VERSION>',
    "run upstream etcd, which needs Go: a release such as v3.6.18 or 3.7, or the path of a checkout (default: detcd's own etcd)",
  );
}

/** A file of known failures, with its path as the user wrote it. */
export interface KnownFailuresFile {
  readonly path: string;
  readonly entries: readonly KnownFailure[];
}

/** `--known-failures`, for the commands that search for failures, and those that they print. */
export function knownFailuresOption(): Option {
  return new Option(
    '--known-failures <FILE>',
    "a JSON list of failures to count apart, besides the scenario's (docs/how-to/keep-a-failure.md)",
  ).argParser(readKnownFailures);
}

function readKnownFailures(path: string): KnownFailuresFile {
  const text = readOpened(path, (bytes) => decodeText(bytes, path));
  let entries: KnownFailure[];
  try {
    entries = JSON.parse(text) as KnownFailure[];
  } catch (error) {
    throw new UsageError(`${path}: expected a JSON list of known failures: ${(error as Error).message}`);
  }
  return { path, entries: checkInput(knownFailuresSchema, entries, path) };
}

/** Converts the parsed run flags back into command-line arguments, to pass to another process. */
export function runArguments(flags: RunFlags): string[] {
  const values = { ...flags, duration: flags.duration && durationText(flags.duration) };
  const own = runFlagNames.flatMap((name) => (name in flags ? [`--${name}`, String(values[name])] : []));
  return [...own, ...envArguments(flags.env)];
}

/** The values of `traceOptions`. */
export interface TraceFlags extends JsonFlags, Pick<RunFlags, 'etcd' | 'env'> {
  readonly import?: readonly string[];
  readonly scenario?: string;
}

/**
 * Defines `--import` and `--scenario`, which locate the data directories and the scenario file that a trace
 * needs in order to be replayed.
 */
export function traceOptions(): Option[] {
  return [
    new Option('--import <DIR...>', 'the unchanged directories that the trace was recorded on').argParser(
      repeated,
    ),
    sharedOption('scenario', 'its file, if the run was copied from elsewhere'),
  ];
}

/** The flags of a command that calls `verbose()`. */
export interface VerboseFlags {
  readonly verbose?: true;
}

/** The value of `outputOptions`. */
export interface OutputFlags {
  readonly out?: string | false;
}

/** Defines `--out` and `--no-out`. `folder` is the default folder under runs/, as shown in the help. */
export function outputOptions(folder: string): Option[] {
  return [
    sharedOption('out', `a folder for trace.detcd and report.html; default: runs/${folder}`),
    new Option('--no-out', 'write no files'),
  ];
}

/**
 * Writes a run's trace and report to `--out`, or by default to `runs/<name parts joined with "-">`. Returns
 * null for `--no-out`. `path` is the scenario's file, which keeps apart the runs of scenarios with the same
 * name.
 */
export function saveRun(
  file: RunFile,
  flags: OutputFlags,
  name: readonly string[],
  path?: string,
): WrittenFiles | null {
  const directory = directoryOfRun(file, flags, name, path);
  if (directory === null) return null;
  const written = writeRunFiles(directory, file);
  if (file.info.options.source !== undefined && path !== undefined) recordScenario(directory, path);
  if (flags.out === undefined && file.info.verdict.passed) recordPass(directory, runFileNames);
  return written;
}

/** Writes the file that `flag` names, and creates its directory. Throws UsageError if it cannot. */
export function writeOutput(flag: string, path: string, text: string, options?: { flag: 'a' }): void {
  try {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text, options);
  } catch (error) {
    throw writeError(`${flag} ${path}: can't write there`, error);
  }
}

/** Claims and returns the directory to which `saveRun` writes. Returns null with `--no-out`. */
export function directoryOfRun(
  file: RunFile,
  { out }: OutputFlags,
  name: readonly string[],
  path?: string,
): string | null {
  if (out === false) return null;
  if (out !== undefined) {
    releaseDirectory(out);
    return out;
  }
  const { options, verdict, digest } = file.info;
  const folder = [...name, ...(options.etcd === undefined ? [] : [basename(resolve(options.etcd))])].join(
    '-',
  );
  // The files of a failure are replaced only by those of the very same run.
  const outcome = verdictNameOf(verdict);
  const owner = [name, options.source && resolve(path ?? ''), outcome, outcome === 'failed' && digest];
  return claimDirectory(join('runs', inFileName(folder)), owner);
}
