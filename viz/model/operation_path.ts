/** Traces an operation's path through the cluster by following event causes. */
import { messageTypeNames } from '../../core/raft/message_names.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import { memberStateAt } from './members.ts';
import { isWrite, type Operation } from './operations.ts';
import type { RunModel } from './run_model.ts';
import { lowerBound } from './trace.ts';

/** A step that a member performs for an operation. */
export type PathStep =
  'request' | 'proposal' | 'append' | 'fsync' | 'commit' | 'apply' | 'read index' | 'response';

export interface PathEvent {
  readonly event: number;
  readonly step: PathStep;
}

/** The events and messages that served an operation, from its request to its response. */
export interface OperationPath {
  readonly operation: number;
  /** The events on the path, in trace order. */
  readonly events: readonly PathEvent[];
  /** The messages on the path, as row indexes into the `MessageTable`. */
  readonly messages: readonly number[];
}

/**
 * The maximum number of events in an operation's path. It is enough for one log entry in a nine-member
 * cluster, and keeps a long series of retransmissions from highlighting the whole timeline.
 */
const eventsMax = 400;

const ackTypes = new Set(['MsgAppResp', 'MsgHeartbeatResp'].map((name) => number(name)));
const readIndexTypes = new Set(['MsgReadIndex', 'MsgReadIndexResp'].map((name) => number(name)));
const proposalType = number('MsgProp');

function number(name: string): number {
  return messageTypeNames.findIndex((each) => each === name);
}

/**
 * Collects an operation's path by following effects forward from its invocation: the request, the proposal,
 * each member's append and fsync, and the acknowledgements or the ReadIndex round. The effects of an
 * acknowledgement are followed only if it triggered the client's response.
 */
export function operationPath(model: RunModel, operation: Operation): OperationPath {
  const { effects, messages } = model;
  const responseChain = ancestorsOfResponse(model, operation);
  const found = new Map<number, PathStep>();
  const rows = new Set<number>();
  const queue = [operation.invokeEvent];
  for (const event of queue) {
    if (found.size >= eventsMax) break;
    const row = messages.rowOfEvent[event] ?? -1;
    if (row >= 0) rows.add(row);
    const step = stepOf(model, event);
    if (step !== null) found.set(event, step);
    if (isAck(model, event) && !responseChain.has(event)) continue;
    for (const effect of effects.of(event)) if (isOnPath(model, effect, responseChain)) queue.push(effect);
  }
  // Also add the chain of events that triggered the response. The forward search can miss them, because one
  // append can cover many operations and then has another operation as its cause.
  for (const event of responseChain) {
    const row = messages.rowOfEvent[event] ?? -1;
    if (row >= 0) rows.add(row);
    const step = stepOf(model, event);
    if (step !== null) found.set(event, step);
    if (!isWrite(operation)) continue;
    for (const effect of effects.of(event))
      if (stepOf(model, effect) === 'append') found.set(effect, 'append');
  }
  addProgress(model, found);
  const events = [...found].map(([event, step]) => ({ event, step })).sort((a, b) => a.event - b.event);
  return { operation: operation.id, events, messages: [...rows].sort((a, b) => a - b) };
}

/** Returns the event that sends the operation's response, and its chain of causes. */
function ancestorsOfResponse({ trace }: RunModel, operation: Operation): ReadonlySet<number> {
  const chain = new Set<number>();
  for (let event = operation.returnEvent; event > operation.invokeEvent; event--) {
    if (trace.kinds[event] !== Kind.responseSend || trace.arg(event, 1) !== operation.id) continue;
    for (let at = event; at > operation.invokeEvent; at = trace.causes[at] as number) chain.add(at);
    break;
  }
  return chain;
}

/**
 * Whether an effect of an event on the operation's path also belongs to the path. Disk writes, log lines,
 * returns and the effects of acknowledgements are excluded, unless they led to the response.
 */
function isOnPath({ trace }: RunModel, event: number, responseChain: ReadonlySet<number>): boolean {
  const kind = trace.kinds[event] as number;
  if (responseChain.has(event)) return true;
  if (kind === Kind.write || kind === Kind.log || kind === Kind.return) return false;
  const cause = trace.causes[event] as number;
  const causeKind = trace.kinds[cause] as number;
  // Do not follow the effects of an acknowledgement. If it completes a quorum, it triggers work for many
  // other operations.
  if (causeKind === Kind.deliver && ackTypes.has(trace.arg(cause, 1))) return false;
  return true;
}

function isAck({ trace }: RunModel, event: number): boolean {
  return trace.kinds[event] === Kind.deliver && ackTypes.has(trace.arg(event, 1));
}

function stepOf({ trace }: RunModel, event: number): PathStep | null {
  switch (trace.kinds[event]) {
    case Kind.requestDeliver:
      return 'request';
    case Kind.append:
      return 'append';
    case Kind.syncDone:
      return 'fsync';
    case Kind.responseSend:
      return 'response';
    case Kind.send: {
      const type = trace.arg(event, 1);
      if (type === proposalType) return 'proposal';
      return readIndexTypes.has(type) ? 'read index' : null;
    }
    default:
      return null;
  }
}

/** Adds the events at which each member committed and applied the operation's log entry. */
function addProgress({ trace, progress, lives }: RunModel, found: Map<number, PathStep>): void {
  const append = Math.min(...[...found].flatMap(([event, step]) => (step === 'append' ? [event] : [])));
  if (append === Infinity) return;
  const index = trace.arg(append, 0);
  for (const [lane, { commits, applies }] of progress) {
    const before = memberStateAt(trace, lives.get(lane), { commits, applies }, append);
    const commit = commits[firstReaching(trace, commits, append, index)];
    if (commit !== undefined && before.commit < index) found.set(commit, 'commit');
    const apply = applies[firstReaching(trace, applies, append, index)];
    if (apply !== undefined && before.applied < index) found.set(apply, 'apply');
  }
}

/**
 * Returns the position in `events` of the first commit or apply event that is not before `after` and whose
 * log index is at least `index`.
 */
function firstReaching(trace: RunModel['trace'], events: Int32Array, after: number, index: number): number {
  let at = lowerBound(events, after);
  while (at < events.length && trace.arg(events[at] as number, 0) < index) at++;
  return at;
}
