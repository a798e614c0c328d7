/**
 * Reads how a run served its workload. An outage is never attributed to a fault. If the trace shows that all
 * its requests went to one machine of a group, that is kept, because the others may have been able to serve.
 */
import type { LaneId } from '../../base/lane.ts';
import { type Attempt, outageNsMin } from '../availability.ts';
import { findLastWhere, positionAt, selectEvents } from '../facts/events.ts';
import type { TraceFacts } from '../facts/facts.ts';
import { argument } from '../kinds.ts';
import type { Outage } from '../run_info.ts';
import type { MeasuredRun } from './incidents.ts';
import { serviceEventsOf, workloadOf } from './run_figures.ts';

/** An outage, with what the trace shows of its requests. */
export interface DetailedOutage extends Outage {
  /** Whether a request that needs no quorum was served in it. */
  readonly servesLocally: boolean;
  /** The machine to which all its failed and slow requests went, if that is one of several. */
  readonly target: LaneId | undefined;
  /** Another machine of that group, which led throughout, without a pause. */
  readonly leader: LaneId | undefined;
}

/** How a run served its workload. */
export interface ServedFacts {
  readonly attempts: number;
  readonly served: number;
  /** The clients' operations besides `attempts`: those of other phases, and those without an end. */
  readonly uncounted: number;
  /** The machine to which all unserved requests went, if that is one of several. */
  readonly target: LaneId | undefined;
  readonly outages: readonly DetailedOutage[];
}

/** Returns undefined for a run without a workload. */
export function servedFactsOf(run: MeasuredRun, facts: TraceFacts): ServedFacts | undefined {
  const { service, outages = [] } = run.info.summary;
  if (service === undefined) return undefined;
  const events = serviceEventsOf(run);
  const { attempts } = workloadOf(events, run.info);
  const onlyTargetOf = targetReader(run);
  const during = attemptsDuring(outages, attempts);
  return {
    attempts: service.attempts,
    served: service.served,
    uncounted: events.attempts.filter(({ isOfWorkload }) => isOfWorkload).length - service.attempts,
    target: onlyTargetOf(attempts.filter(({ result }) => result === 'error')),
    outages: outages.map((outage) => {
      const own = during.get(outage) ?? [];
      const target = onlyTargetOf(
        own.filter(({ result, startNs, endNs }) => result !== 'served' || endNs - startNs >= outageNsMin),
      );
      return {
        ...outage,
        servesLocally: own.some(({ result, endNs }) => result === 'served' && endNs < outage.endNs),
        target,
        leader: target === undefined ? undefined : otherLeader(run, facts, target, outage),
      };
    }),
  };
}

/** Returns the attempts that overlap each outage. */
function attemptsDuring(outages: readonly Outage[], attempts: readonly Attempt[]): Map<Outage, Attempt[]> {
  const during = new Map<Outage, Attempt[]>();
  for (const attempt of attempts) {
    let at = findLastWhere(outages.length, (each) => (outages[each] as Outage).startNs < attempt.endNs);
    for (; (outages[at]?.endNs ?? -Infinity) > attempt.startNs; at--)
      during.getOrInsertComputed(outages[at] as Outage, () => []).push(attempt);
  }
  return during;
}

/** Returns a function that finds the one machine to which attempts were sent, if its group has others. */
function targetReader({ trace, info }: MeasuredRun): (attempts: readonly Attempt[]) => LaneId | undefined {
  const [to, operation] = [argument('requestSend', 'to'), argument('requestSend', 'operation')];
  const sends = Map.groupBy(selectEvents(trace, 'requestSend'), (event) => trace.arg(event, operation));
  const targetsOf = ({ event }: Attempt): (LaneId | undefined)[] =>
    sends.get(trace.arg(event, 0))?.map((send) => trace.arg(send, to)) ?? [undefined];
  return (attempts) => {
    const [target, ...others] = new Set(attempts.flatMap(targetsOf));
    const lane = info.lanes[target ?? -1];
    const hasPeers = info.lanes.some((each) => each !== lane && each.group === lane?.group);
    return others.length === 0 && lane?.group !== undefined && hasPeers ? target : undefined;
  };
}

function otherLeader(
  { info }: MeasuredRun,
  facts: TraceFacts,
  target: LaneId,
  outage: Outage,
): LaneId | undefined {
  const [first, last] = [facts.eventAt(outage.startNs), facts.eventAt(outage.endNs)];
  return info.lanes.find(({ id, group }) => {
    if (id === target || group !== info.lanes[target]?.group) return false;
    const { roles, gaps } = facts.lifeOf(id);
    const [role, gap] = [roles[positionAt(roles, first)], gaps[positionAt(gaps, last)]];
    const isRunning = gap === undefined || (gap.endEvent ?? Infinity) <= first;
    return isRunning && role?.role === 'leader' && (role.endEvent ?? Infinity) > last;
  })?.id;
}
