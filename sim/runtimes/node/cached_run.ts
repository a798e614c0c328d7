/**
 * Caches the result of a run of Node programs, such as a database's migrations, under everything that the
 * programs read from the host (host_inputs.ts). That is known only afterwards, so an entry's name covers what
 * is known beforehand, and the entry lists its other inputs.
 */
import thread from 'node:process';
import { cachedOnDisk, ownCodeHash } from './disk_cache.ts';
import { type HostInput, InputLog, isFileInput, isUnchanged, recording } from './host_inputs.ts';
import { areUnchangedInWorker, retireWorker } from './session.ts';

/** The result of a run, and what its programs read. */
export interface RecordedResult<Result> {
  readonly result: Result;
  readonly inputs: readonly HostInput[];
}

/** Calls `run`, which must open and dispose of its runs itself, and records what their Node programs read. */
export function recordInputs<Result>(run: () => Result): RecordedResult<Result> {
  // A worker reads each module once, so an old one may have old text, and has inputs of other programs.
  retireWorker();
  const outer = recording.log;
  const log = (recording.log = new InputLog());
  try {
    return { result: run(), inputs: log.inputs() };
  } finally {
    recording.log = outer;
  }
}

/** Whether the files and directories that a run read are unchanged. It does not resolve packages again. */
export function hasSameFiles({ inputs }: RecordedResult<unknown>): boolean {
  return inputs.filter(isFileInput).every(isUnchanged);
}

/**
 * Like `recordInputs`, but takes the result from the disk while its inputs are unchanged. `key` (JSON) must
 * cover all else that the result depends on, except for detcd's code and Node's version.
 */
export function cachedRun<Result>(key: readonly unknown[], run: () => Result): RecordedResult<Result> {
  // A breakpoint in the program must be hit.
  if (thread.env['DETCD_INSPECT'] !== undefined) return recordInputs(run);
  const { versions, platform, arch } = thread;
  return cachedOnDisk(
    ['run', ownCodeHash(), versions, platform, arch, ...key],
    () => recordInputs(run),
    (stored) =>
      hasSameFiles(stored) && areUnchangedInWorker(stored.inputs.filter((input) => !isFileInput(input))),
  );
}
