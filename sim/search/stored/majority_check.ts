/**
 * Tries a stored failure that has `mayNeedMajorityCheck` in its second meaning: if etcd is alone, and is
 * faulty at the end of the fault phase, the recovery phase starts with a minority partitioned.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { Run, RunRequest } from '../../run/run.ts';
import type { RunInfo } from '../../trace/run_info.ts';
import type { Attempt } from './attempts.ts';

/** Stored steps repeat the repair that ends the fault phase, and a later run may get to it a little early. */
const earlyRepairMsMax = 1000;

/**
 * Returns the attempt that repeats a finished run with a majority check, or undefined if none applies. A
 * script's properties may rule out any other partition, so there only `violation` counts, unless it is empty.
 */
export function withMajorityCheck(
  run: Run,
  repetition: RunRequest,
  violation: string,
  isFailure: (info: RunInfo) => boolean,
): Attempt | undefined {
  const { scenario, faultSchedule = [] } = repetition;
  const [group, ...others] = run.services;
  const [first] = faultSchedule;
  if (group?.service.hasFailover !== true || others.length > 0 || typeof scenario.workload === 'object')
    return undefined;
  if (first === undefined || faultSchedule.some(({ kind }) => kind === 'checkMajority')) return undefined;
  const lateMs = run.world.faultsEndNs / nsPerMs - earlyRepairMsMax;
  if (!run.state.faults.some(({ toMs }) => toMs >= lateMs)) return undefined;
  const check = {
    atNs: first.atNs,
    kind: 'checkMajority',
    group: group.name,
    minority: 'partitioned',
  } as const;
  const countsAny = typeof scenario.nemesis !== 'function' || violation === '';
  return {
    request: { ...repetition, faultSchedule: [check, ...faultSchedule] },
    isFailure: (info) =>
      isFailure(info) && (countsAny || info.verdict.violations.some(({ id }) => id === violation)),
  };
}
