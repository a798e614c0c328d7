/** The families of faults, by which users select the default nemesis's faults and reports count them. */

export const faultFamilies = [
  'crash',
  'kill',
  'stop',
  'pause',
  'preemption',
  'partition',
  'network',
  'connection',
  'segmentation',
  'dns',
  'slowDisk',
  'fullDisk',
  'diskError',
  'openFiles',
  'clock',
  'service',
] as const;

/**
 * A family of faults that the default nemesis can inject:
 *
 * - `crash`: power loss of one machine or of its whole group.
 * - `kill`, `pause`: SIGKILL and SIGSTOP.
 * - `stop`: SIGTERM, and SIGKILL if the process outlives its grace period.
 * - `preemption`: stalls of single goroutines in Go programs.
 * - `partition`: isolation, splits and one-way partitions.
 * - `network`: loss, duplication, reordering, delay, and links that hold their messages for a while.
 * - `connection`: a reset, a close or a stall of one TCP connection, or a NAT that forgets it for good.
 * - `segmentation`: TCP reads that are split at any byte, or that join several writes.
 * - `dns`: lookups that are slow, fail or return a stale address.
 * - `slowDisk`: slow fsync, slow reads, and a disk that hangs.
 * - `fullDisk`: ENOSPC and short writes.
 * - `diskError`: EIO from writes or reads, for a while.
 * - `openFiles`: EMFILE for a process that opens more files and sockets at once than it has needed so far.
 * - `clock`: drift of up to 5 % and steps of up to 10 s.
 * - `service`: the services' own faults and routine operations, such as etcd's compaction.
 *
 * @useDeclaredType
 */
export type FaultFamily = (typeof faultFamilies)[number];

/** The default nemesis's families, `disk` for the damage that only a script injects, and `upgrade`. */
export type Family = FaultFamily | 'disk' | 'upgrade';

/**
 * Whether a fault of this family can itself end or pause a process. A program that exits because of any other
 * fault, such as a disk error, does so on its own. A service's kinds of fault count as families.
 */
export function canInterrupt(family: string): boolean {
  const isGeneric = family === 'disk' || faultFamilies.some((each) => each === family);
  return !isGeneric || ['crash', 'kill', 'stop', 'pause'].includes(family);
}
