/**
 * Caches the result of a run of Node programs, such as a database's migrations, under everything that the
 * programs read from the host (sim/host/inputs.ts). That is known only afterwards, so an entry's name covers
 * what is known beforehand, and the entry lists its other inputs.
 */
import thread from 'node:process';
import { withCoverage } from './code_coverage/counts.ts';
import { cachedOnDisk, ownCodeHash } from '../../host/disk_cache.ts';
import { findChanged, type HostInput, type InputLog, recordIn } from '../../host/inputs.ts';
import { isUnderDebugger } from './session.ts';

/** The result of a run, and what its programs read. */
export interface RecordedResult<Result> {
  readonly result: Result;
  readonly inputs: readonly HostInput[];
}

/** Calls `run`, which must open and dispose of its runs itself, and records what their Node programs read. */
export function recordInputs<Result>(run: () => Result): RecordedResult<Result> {
  const log: InputLog = new Set();
  // Their code coverage would depend on whether the result is in a cache.
  return { result: recordIn(log, () => withCoverage(undefined, run)), inputs: [...log] };
}

/** Whether all that a run read is unchanged. */
export function hasSameInputs({ inputs }: RecordedResult<unknown>): boolean {
  return findChanged(inputs) === undefined;
}

/**
 * Like `recordInputs`, but takes the result from the disk while its inputs are unchanged. `key` (JSON) must
 * cover all else that the result depends on, except for detcd's code and Node's version.
 */
export function cachedRun<Result>(key: readonly unknown[], run: () => Result): RecordedResult<Result> {
  // A breakpoint in the program must be hit.
  if (isUnderDebugger()) return recordInputs(run);
  const { versions, platform, arch } = thread;
  return cachedOnDisk(
    ['run', ownCodeHash(), versions, platform, arch, ...key],
    () => recordInputs(run),
    hasSameInputs,
  );
}
