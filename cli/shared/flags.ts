/** The flags that several commands share. Their parsers throw UsageError. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { Option } from 'commander';
import { clientsMax, membersMax } from '../../core/limits.ts';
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
import { UsageError } from '../../sim/base/usage_error.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import type { JsonFlags } from './command.ts';
import { durationText } from '../../sim/base/format_values.ts';
import { checkInput } from '../../sim/base/input.ts';
import { writeError } from '../../sim/files/errors.ts';
import { readOpened } from '../../sim/files/opened_file.ts';
import { type KnownFailure, knownFailuresSchema } from '../../sim/trace/known_failure.ts';
import { decodeText } from '../../sim/host/text_file.ts';
import type { GivenVariable } from '../../sim/load/variables.ts';
import { envArguments, envOption } from './env_flag.ts';
import { integer, parseDurationMs, repeated, sharedOption } from './flag_values.ts';

export * from './flag_values.ts';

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
