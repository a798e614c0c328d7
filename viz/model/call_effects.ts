/**
 * Finds what a request caused on its receiver, by following the trace's causes from its arrival:
 *
 *     arrival -> statement -> packet -> (the database) -> packet -> log line -> response
 *
 * It never goes by time, so the work for a concurrent request is left out. So is work that the trace
 * attributes to something else, such as a batch that a timer flushes. A request that hands a pooled
 * connection to a waiting one does lead to that one's statements.
 */
import { argument, Kind } from '../../sim/trace/kinds.ts';
import type { RunModel } from './run_model.ts';
import { eventsOf, lowerBound } from './trace.ts';

const listedKinds: ReadonlySet<number | undefined> = new Set([
  Kind.invoke,
  Kind.log,
  Kind.write,
  Kind.rename,
  Kind.remove,
  Kind.failed,
]);

/** Returns the receiver's calls, logs and writes in order, or null if the run does not show the arrival. */
export function effectsOfCall(model: RunModel, invoke: number): number[] | null {
  const { trace, effects } = model;
  const arrival = arrivalOf(model, invoke);
  if (arrival === undefined) return null;
  const arrivals = new Set(Array.from(eventsOf(trace, 'invoke'), (call) => arrivalOf(model, call)));
  const isOnReceiver = (event: number): boolean => trace.lanes[event] === trace.lanes[arrival];
  // The chain ends at the caller, and where the receiver gets another request.
  const isEnd = (event: number): boolean =>
    isOnReceiver(event) ? arrivals.has(event) : trace.lanes[event] === trace.lanes[invoke];
  const reached = new Set([arrival]);
  for (const event of reached)
    for (const effect of effects.of(event)) if (!isEnd(effect)) reached.add(effect);
  return [...reached]
    .filter((event) => isOnReceiver(event) && listedKinds.has(trace.kinds[event]))
    .sort((a, b) => a - b);
}

/** Returns the delivery of a request, unless several packets of its caller arrived at that same instant. */
function arrivalOf({ trace, info }: RunModel, invoke: number): number | undefined {
  const { to, requestFate } = info.detail?.events[invoke] ?? {};
  const arrivedNs = requestFate?.arrivedNs;
  if (arrivedNs === undefined) return undefined;
  const deliveries: number[] = [];
  for (let event = lowerBound(trace.timesNs, arrivedNs); trace.timesNs[event] === arrivedNs; event++) {
    if (trace.kinds[event] !== Kind.deliver || trace.lanes[event] !== to) continue;
    if (trace.arg(event, argument('deliver', 'from')) === trace.lanes[invoke]) deliveries.push(event);
  }
  return deliveries.length === 1 ? deliveries[0] : undefined;
}
