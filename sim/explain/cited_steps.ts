/** Describes the steps that the results of experiments refer to. They include those inside a service. */
import type { LaneId } from '../base/lane.ts';
import { msg, type StructuredMessage, verbatim } from '../base/message.ts';
import { type CallSite, lineOf } from '../run/world/location.ts';
import type { Moment } from '../run/world/recorder.ts';
import type { CitedStep } from '../trace/experiments.ts';
import { argument, Kind } from '../trace/kinds.ts';
import {
  type Action,
  byOrder,
  type Capture,
  type FileChange,
  lastEventAt,
  type Leg,
  momentOf,
} from './action.ts';
import { describeFileChange, labelOf } from './action_text.ts';
import { changeOf } from './files.ts';
import type { RunActions } from './run_actions.ts';

/** A cited step, with its place in its run. */
export interface PlacedCitation extends Pick<Moment, 'order'> {
  readonly lane: LaneId;
  readonly step: CitedStep;
}

interface Deed {
  readonly lane: LaneId;
  readonly label: StructuredMessage;
  readonly to?: LaneId;
  readonly source?: CallSite | undefined;
}

function cite(
  { world }: Capture,
  { atNs, order }: Moment,
  { lane, label, to, source }: Deed,
): PlacedCitation {
  const step = {
    atNs,
    actor: world.nameOf(lane),
    ...(to !== undefined && { receiver: world.nameOf(to) }),
    label,
    ...(source && { source: lineOf(source) }),
    event: lastEventAt(order),
  };
  return { order, lane, step };
}

/** Describes a trace event that changes or syncs a file, or returns undefined for any other. */
export function citeFileEvent(capture: Capture, event: number): PlacedCitation | undefined {
  const { trace, recorder } = capture;
  const change: FileChange | undefined =
    trace.kinds[event] === Kind.syncStart
      ? { kind: 'syncStart', path: trace.text(event, argument('syncStart', 'file')) }
      : changeOf(capture, event);
  const moment = momentOf(trace, event);
  // The start of a sync has its line.
  const source = recorder.sources.get(trace.kinds[event] === Kind.syncDone ? moment.cause : event);
  const lane = trace.lanes[event] as LaneId;
  return change && cite(capture, moment, { lane, source, label: describeFileChange(change) });
}

/** Returns what these lanes do at one instant, in order. */
export function stepsAt(run: RunActions, lanes: readonly LaneId[], atNs: number): PlacedCitation[] {
  const { capture } = run;
  const { timesNs, length } = capture.trace;
  const steps = run.all
    .filter((action) => action.atNs <= atNs)
    .flatMap((action) => citeAction(capture, action));
  for (let event = timesNs.indexOf(atNs); event >= 0 && event < length && timesNs[event] === atNs; event++) {
    const step = citeFileEvent(capture, event) ?? citePeerMessage(capture, event);
    if (step !== undefined) steps.push(step);
  }
  return steps.filter(({ lane, step }) => step.atNs === atNs && lanes.includes(lane)).sort(byOrder);
}

function citeAction(capture: Capture, action: Action): PlacedCitation[] {
  const { lane, source } = action;
  if (action.kind === 'file') return [];
  if (action.kind !== 'message') {
    const line = labelOf(action);
    const label = action.kind === 'log' ? msg('experiment/logs', 'logs {line}', { line }) : line;
    return [cite(capture, action, { lane, source, label })];
  }
  const citeLeg = (leg: Leg, from: LaneId, to: LaneId, line: CallSite | undefined): PlacedCitation[] => {
    const label = leg.label ?? verbatim(leg.summary);
    const sent = cite(capture, leg, { lane: from, to, label, source: line });
    return leg.arrival ? [sent, cite(capture, leg.arrival, receipt(capture, from, to, label))] : [sent];
  };
  const { to, request, response } = action;
  return [
    ...citeLeg(request, lane, to, source),
    ...(response ? citeLeg(response, to, lane, response.source) : []),
  ];
}

function receipt({ world }: Capture, from: LaneId, lane: LaneId, message: StructuredMessage): Deed {
  const sender = world.nameOf(from);
  return { lane, label: msg('experiment/receives', 'receives {message} from {sender}', { message, sender }) };
}

/** Describes the sending or the delivery of a message that only its service can read. */
function citePeerMessage(capture: Capture, event: number): PlacedCitation | undefined {
  const { trace, services } = capture;
  const send = trace.kinds[event] === Kind.deliver ? (trace.causes[event] as number) : event;
  if (trace.kinds[send] !== Kind.send) return undefined;
  const [from, to] = [trace.lanes[send] as LaneId, trace.arg(send, argument('send', 'to'))];
  const text = services.find(({ machines }) => machines.includes(from))?.instance.describeSend?.(send);
  if (text === undefined) return undefined;
  const label = verbatim(text);
  const deed = send === event ? { lane: from, to, label } : receipt(capture, from, to, label);
  return cite(capture, momentOf(trace, event), deed);
}
