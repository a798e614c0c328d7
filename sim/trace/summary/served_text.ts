/**
 * States how a run served its workload, for the terminal and the viewer:
 *
 *     260 of 266 (97.7%); nothing for 1.5 s from 2.512 s, 940 ms from 7.512 s
 */
import { grouped } from '../../base/format_values.ts';
import { groupBy } from '../../base/group_by.ts';
import type { LaneId } from '../../base/lane.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { formatShortTime } from '../../faults/schedule.ts';
import { longestOf } from '../availability.ts';
import type { Outage, RunInfo } from '../run_info.ts';
import type { ServedFacts } from './served_facts.ts';
import { describeOutage, formatShare, formatSpan } from './service_text.ts';

/** More outages of one kind are summed up. */
const outagesListedMax = 3;

/** Describes how a run served its workload. With `isComplete`, it lists every outage. */
export function describeServed(
  { attempts, served, target, outages }: ServedFacts,
  { lanes }: RunInfo,
  isComplete = false,
): StructuredMessage {
  const counts = { served: grouped(served), attempts: grouped(attempts) };
  const share = formatShare(served / Math.max(1, attempts));
  const parts = [msg('served/counts', '{served} of {attempts} ({share})', { ...counts, share })];
  const nameOf = (lane: LaneId): string => lanes[lane]?.name ?? '';
  if (target !== undefined)
    parts.push(msg('served/others', 'all the others went to {machine}', { machine: nameOf(target) }));
  for (const own of groupBy(outages, (each) => `${each.target} ${each.leader}`).values()) {
    const [{ target: machine, leader }] = own;
    const times = describeTimes(own, isComplete);
    const outage = own.some(({ servesLocally }) => servesLocally)
      ? msg('served/only-local', 'nothing that needs a quorum for {times}', { times })
      : msg('served/nothing', 'nothing for {times}', { times });
    if (machine === undefined) parts.push(outage);
    else if (leader === undefined)
      parts.push(
        msg('served/at-one', '{outage}, while all requests went to {machine}', { outage, machine: nameOf(machine) }),
      );
    else
      parts.push(
        msg('served/at-follower', '{outage}, while all requests went to {machine} and {leader} stayed the leader', {
          outage,
          machine: nameOf(machine),
          leader: nameOf(leader),
        }),
      );
  }
  return parts.reduce((earlier, later) => msg('served/parts', '{earlier}; {later}', { earlier, later }));
}

function describeTimes(outages: readonly Outage[], isComplete: boolean): StructuredMessage[] {
  const lengthOf = ({ startNs, endNs }: Outage): number => endNs - startNs;
  const describe = (outage: Outage): StructuredMessage =>
    msg('served/from', '{length} from {time}', {
      length: describeOutage({ durationNs: lengthOf(outage), end: outage.end }),
      time: formatShortTime(outage.startNs),
    });
  if (isComplete || outages.length <= outagesListedMax) return outages.map(describe);
  const longest = outages.find(({ end }) => end === 'never') ?? (longestOf(outages, lengthOf) as Outage);
  return [
    msg('served/outages', '{total} in {count} outages, the worst {longest}', {
      total: formatSpan(outages.reduce((sum, each) => sum + lengthOf(each), 0)),
      count: grouped(outages.length),
      longest: describe(longest),
    }),
  ];
}

/** Explains why a check may count other operations than `describeServed`. Returns undefined if all count. */
export function describeUncounted({ uncounted }: ServedFacts): StructuredMessage | undefined {
  if (uncounted <= 0) return undefined;
  return msg(
    'served/uncounted',
    'This leaves out {count} of the setup, the recovery and the final reads, or without an end. A check counts the operations that it covers.',
    { count: grouped(uncounted) },
  );
}
