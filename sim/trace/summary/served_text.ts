/**
 * States how a run served its workload, for the terminal and the viewer:
 *
 *     260 of 266 requests (97.7%)
 *     nothing for 1.5 s from 2.532 s, while all requests went to n2
 *     nothing for 1.3 s from 4.357 s, 940 ms from 7.589 s
 */
import { grouped } from '../../base/format_values.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { formatShortTime } from '../../faults/schedule.ts';
import { longestOf } from '../availability.ts';
import type { Outage, RunInfo } from '../run_info.ts';
import type { DetailedOutage, ServedFacts } from './served_facts.ts';
import { describeOutage, formatShare, formatSpan } from './service_text.ts';

/** More outages in one line are summed up, and more lines are joined into one. */
const listedMax = 3;

/** Returns the counts, and a line for the outages that are alike. With `isComplete`, each has its own. */
export function describeServed(facts: ServedFacts, info: RunInfo, isComplete = false): StructuredMessage[] {
  const { outages } = facts;
  const alike = Map.groupBy(
    outages,
    ({ target, leader, startNs }) => `${target} ${leader} ${isComplete && startNs}`,
  );
  const lines =
    isComplete || alike.size <= listedMax
      ? [...alike.values()].map((own) => describeAtTarget(own, info))
      : [describeOutages(outages)];
  return [describeCounts(facts, info), ...lines];
}

function describeCounts({ attempts, served, target }: ServedFacts, { lanes }: RunInfo): StructuredMessage {
  if (attempts === 0) return msg('served/none-ended', 'no request ended');
  const counts = msg('served/counts', '{served} of {attempts} requests ({share})', {
    served: grouped(served),
    attempts: grouped(attempts),
    share: formatShare(served / attempts),
  });
  const machine = lanes[target ?? -1]?.name;
  return machine === undefined
    ? counts
    : msg('served/others', '{counts}; every unserved request went to {machine}', { counts, machine });
}

function describeOutages(outages: readonly DetailedOutage[]): StructuredMessage {
  const times = describeTimes(outages);
  return outages.some(({ servesLocally }) => servesLocally)
    ? msg('served/only-local', 'nothing that needs a quorum for {times}', { times })
    : msg('served/nothing', 'nothing for {times}', { times });
}

/** Describes outages that have the same `target` and `leader`. */
function describeAtTarget(
  outages: readonly [DetailedOutage, ...DetailedOutage[]],
  { lanes }: RunInfo,
): StructuredMessage {
  const [[known], outage] = [outages, describeOutages(outages)];
  const [machine, leader] = [lanes[known.target ?? -1]?.name, lanes[known.leader ?? -1]?.name];
  if (machine === undefined) return outage;
  // The requests that were served locally may have gone to any machine.
  const requests = outages.some(({ servesLocally }) => servesLocally)
    ? msg('served/such-requests', 'all such requests')
    : msg('served/all-requests', 'all requests');
  return leader === undefined
    ? msg('served/at-one', '{outage}, while {requests} went to {machine}', { outage, requests, machine })
    : msg(
        'served/at-follower',
        '{outage}, while {requests} went to {machine} and {leader} stayed the leader',
        {
          outage,
          requests,
          machine,
          leader,
        },
      );
}

function describeTimes(outages: readonly Outage[]): StructuredMessage[] {
  const lengthOf = ({ startNs, endNs }: Outage): number => endNs - startNs;
  const describe = (outage: Outage): StructuredMessage =>
    msg('served/from', '{length} from {time}', {
      length: describeOutage({ durationNs: lengthOf(outage), end: outage.end }),
      time: formatShortTime(outage.startNs),
    });
  if (outages.length <= listedMax) return outages.map(describe);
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
    'Not counted: {count} more in the setup, the recovery or the final reads, or without an end. Each check counts the operations that it covers.',
    { count: grouped(uncounted) },
  );
}
