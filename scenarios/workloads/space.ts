/** A database that is full (etcd: NOSPACE): what writers hear, and the last thing that a person does after making room. */
import type { WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import type { Observed } from '../../sim/run/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';

export const noSpace = 'etcdserver: mvcc: database space exceeded';

/** Members refuse what grows until their alarms are disarmed, however much room there is. */
export function* disarmAlarms({ etcd }: WorkloadClient): Script {
  const listed = yield* etcd.call({ kind: 'alarm', alarm: { action: 'GET' } });
  if (listed.status !== 'ok' || listed.response.kind !== 'alarm') return;
  for (const { memberID, alarm } of listed.response.alarm.alarms) {
    yield* etcd.call({ kind: 'alarm', alarm: { action: 'DEACTIVATE', memberID, alarm } });
  }
}

/** One alarm may be lost with its member or its leader. */
const refusalsUnalarmedMax = 100;

/** By the notes `full`, of a writer who was refused, and `alarm`, of who saw one. */
export function judgeAlarms({ notes }: Observed): readonly PropertyReport[] {
  const refusals = notes.filter(({ topic }) => topic === 'full');
  const late = notes.some(({ topic }) => topic === 'alarm') ? undefined : refusals[refusalsUnalarmedMax];
  const summary = msg(
    'workload/missing-space-alarm',
    'writes are refused for want of space, and no alarm says so',
  );
  return [
    {
      id: 'etcd/space-alarm',
      guarantee: 'A member that has no room for a write raises NOSPACE for all (etcd: space quota).',
      detail: msg('workload/refusals', '{count} refusals', { count: refusals.length }),
      violations: late === undefined ? [] : [{ ...summary, atNs: late.ns }],
    },
  ];
}
