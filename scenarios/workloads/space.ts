/** The error that writers get when the database exceeds its quota (etcd's NOSPACE alarm). */
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { clientLogs, hasLogged } from './client_logs.ts';

export const noSpace = 'etcdserver: mvcc: database space exceeded';

/** Disarms all alarms. Returns true only if listing the alarms succeeded and none was active. */
export function* disarmAlarms({ etcd }: WorkloadClient): Script<boolean> {
  const listed = yield* etcd.call({ kind: 'alarm', alarm: { action: 'GET' } });
  if (listed.status !== 'ok' || listed.response.kind !== 'alarm') return false;
  const { alarms } = listed.response.alarm;
  for (const raised of alarms)
    yield* etcd.call({ kind: 'alarm', alarm: { action: 'DEACTIVATE', ...raised } });
  return alarms.length === 0;
}

/**
 * The number of writes that may be rejected for lack of space before an alarm must have been raised. It is
 * not 0, because a proposal to raise the alarm can be lost in a crash or an election.
 */
const refusalsUnalarmedMax = 100;

/**
 * Checks that rejected writes raise an alarm. Clients must log `full` for each rejected write and `alarm`
 * when they see an alarm.
 */
export function checkSpaceAlarm(observed: WorkloadRecord): readonly PropertyReport[] {
  const refusals = clientLogs(observed, 'full');
  const late = hasLogged('alarm')(observed) ? undefined : refusals[refusalsUnalarmedMax];
  const summary = msg(
    'workload/missing-space-alarm',
    'writes were rejected for lack of space, but no NOSPACE alarm was raised',
  );
  return [
    {
      id: 'etcd/space-alarm',
      guarantee:
        'A member that has no space for a write raises a cluster-wide NOSPACE alarm (etcd: space quota).',
      detail: msg('workload/refusals', '{count} rejected writes', { count: refusals.length }),
      violations: late === undefined ? [] : [{ ...summary, atNs: late.ns }],
    },
  ];
}
