/**
 * Checks each row and arrow of an explanation against the run's trace. It shares no code with sim/explain,
 * and does not use the recorder, so that a mistake there cannot confirm itself.
 *
 * The trace has each attempt of a client's operation, and each datagram, so those arrows are checked exactly.
 * Of a TCP connection it has only the packets. There an arrow needs a packet that left as the arrow starts,
 * and one that was delivered while the arrow was on its way.
 */
import type { RunFile } from '../../../sim/trace/codec.ts';
import type {
  Explanation,
  LocalStep,
  MessageFate,
  MessageStep,
  Step,
} from '../../../sim/trace/explanation.ts';
import type { Figure } from '../../../sim/trace/figure.ts';
import { dropReasons, Kind, type KindName, roleNames } from '../../../sim/trace/kinds.ts';

/** A request, a response, a datagram or a packet, as the trace has it. */
interface Transmission {
  readonly event: number;
  readonly from: number;
  /** The lane that it reached, which a fault can make differ from the one that it was addressed to. */
  to: number;
  readonly sentNs: number;
  /** The client operation that it belongs to. */
  readonly operation: number | undefined;
  deliveredNs?: number;
  dropReason?: string | undefined;
}

/** One direction of a message step. A reply in its request's row does not state when it was sent. */
interface Arrow {
  readonly from: readonly number[];
  readonly to: readonly number[];
  readonly sentNs: number;
  readonly isReply: boolean;
  readonly fate: MessageFate;
}

/** The drop reasons that justify each obstacle that an arrow's note may name. */
const reasonsByObstacle: Readonly<Record<string, readonly string[]>> = {
  'explain/by-partition': ['partition'],
  'explain/by-unstarted': ['targetDown', 'restarted'],
  'explain/by-sender-down': ['senderDown'],
  'explain/by-stalled-connection': ['stall'],
  'explain/by-forgotten': ['forgotten'],
  'explain/by-blackhole': ['blackhole'],
  'explain/by-proxy': ['closed'],
  'explain/by-reset': ['reset'],
  'explain/by-loss': ['loss', 'queueFull', 'corrupt'],
};

/** The kind of event that each of these labels reports. */
const kindsByLabel: Readonly<Record<string, KindName>> = {
  'explain/starts': 'boot',
  'explain/restarts': 'boot',
  'explain/exits': 'stopped',
  'explain/fails': 'failed',
  'explain/process-starts': 'process',
  'explain/process-exits': 'process',
  'explain/leads': 'role',
  'explain/leads-term': 'role',
};

/** Returns a line for each statement of the run's explanation that its trace contradicts. */
export function falseStatements(file: RunFile): string[] {
  const { explanation } = file.info;
  if (explanation === undefined) return ['the run has no explanation'];
  const checker = new StepChecker(file, explanation);
  const rows = explanation.steps.flatMap((step, at) => {
    const problem = checker.checkPlace(step, at) ?? checker.checkContent(step);
    return problem === undefined ? [] : `row ${at}, "${step.label.message}" at ${step.atNs} ns: ${problem}`;
  });
  const figures = (explanation.figures ?? []).flatMap((figure) =>
    checkFigure(file, figure).map((problem) => `figure "${figure.title.message}": ${problem}`),
  );
  return [...rows, ...figures];
}

/** A table's moments are in order, and an operation's bar extends from a call to a return of the trace. */
function checkFigure({ trace }: RunFile, figure: Figure): string[] {
  if (figure.kind === 'table') {
    const times = figure.groups.map(({ title }) => Number(title?.fields['atNs'] ?? 0));
    return times.some((atNs, at) => atNs < (times[at - 1] ?? 0)) ? ['its moments are out of order'] : [];
  }
  if (figure.title.messageId !== 'etcd-figure/operations') return [];
  const has = (kind: number, atNs: number): boolean =>
    trace.kinds.some((each, event) => each === kind && trace.timesNs[event] === atNs);
  return figure.bars
    .filter(
      ({ startNs, endNs }) => !has(Kind.invoke, startNs) || !(endNs === undefined || has(Kind.return, endNs)),
    )
    .map(({ label }) => `no operation has the times of "${label.message}"`);
}

function transmissionsOf({ trace }: RunFile): Transmission[] {
  const byEvent = new Map<number, Transmission>();
  for (let event = 0; event < trace.length; event++) {
    const [kind, atNs] = [trace.kinds[event], trace.timesNs[event] as number];
    const sent = byEvent.get(trace.causes[event] as number);
    if (kind === Kind.send || kind === Kind.requestSend || kind === Kind.responseSend) {
      const operation = kind === Kind.send ? undefined : trace.arg(event, 1);
      const [from, to] = [trace.lanes[event] as number, trace.arg(event, 0)];
      byEvent.set(event, { event, from, to, sentNs: atNs, operation });
    } else if (sent === undefined) continue;
    else if (kind === Kind.drop || kind === Kind.requestDrop)
      sent.dropReason = dropReasons[trace.arg(event, 2)];
    else if ([Kind.deliver, Kind.duplicate, Kind.requestDeliver, Kind.responseDeliver].includes(kind ?? -1))
      if (sent.deliveredNs === undefined) [sent.deliveredNs, sent.to] = [atNs, trace.lanes[event] as number];
  }
  return [...byEvent.values()];
}

/** Each method returns the problem that it finds, or undefined. */
class StepChecker {
  private readonly trace: RunFile['trace'];
  private readonly faultSchedule: RunFile['info']['faultSchedule'];
  private readonly explanation: Explanation;
  private readonly transmissions: readonly Transmission[];

  constructor(file: RunFile, explanation: Explanation) {
    this.trace = file.trace;
    this.faultSchedule = file.info.faultSchedule;
    this.explanation = explanation;
    this.transmissions = transmissionsOf(file);
  }

  checkPlace(step: Step, at: number): string | undefined {
    const { steps } = this.explanation;
    if (step.atNs < (steps[at - 1]?.atNs ?? 0)) return 'it is earlier than the row above it';
    if ((step.kind === 'violation') !== (at === steps.length - 1))
      return 'the violation must be the last row';
    if (step.events.some((event) => !(event >= 0 && event < this.trace.length)))
      return 'it cites an event that does not exist';
    return undefined;
  }

  checkContent(step: Step): string | undefined {
    if (step.kind === 'message') return this.checkMessage(step);
    if (step.kind === 'violation')
      // A fault that the failure needs may follow the operation at which a check has dated it.
      return step.atNs > this.explanation.violation.atNs &&
        this.explanation.violation.atNs > 0 &&
        this.explanation.steps.at(-2)?.kind !== 'fault'
        ? 'it is later than the violation'
        : undefined;
    if (step.kind !== 'fault') return this.checkLocal(step);
    if (!step.events.some((event) => this.timeOf(event) === step.atNs)) return 'no cited event has its time';
    const fault = this.explanation.faults[step.fault];
    if (this.trace.kinds[fault?.event ?? -1] !== Kind.fault) return 'the trace has no such fault';
    return (step.endNs ?? Infinity) < step.atNs ? 'it ends before it starts' : undefined;
  }

  private timeOf(event: number): number {
    return this.trace.timesNs[event] ?? Infinity;
  }

  private lanesOf(column: number): readonly number[] {
    return this.explanation.columns[column]?.lanes ?? [];
  }

  private eventsOn(lanes: readonly number[], ...kinds: KindName[]): number[] {
    const [found, wanted] = [[] as number[], kinds.map((kind) => Kind[kind])];
    this.trace.kinds.forEach((kind, event) => {
      if (event < this.trace.length && wanted.includes(kind) && lanes.includes(this.trace.lanes[event] ?? -1))
        found.push(event);
    });
    return found;
  }

  private checkLocal(step: LocalStep): string | undefined {
    const { trace } = this;
    const lanes = this.lanesOf(step.column);
    if (lanes.length === 0) return 'it has no column';
    const { what } = step.label.fields;
    const label = typeof what === 'object' && what !== null && 'messageId' in what ? what : step.label;
    const expected = kindsByLabel[label.messageId];
    const own = step.events.filter((event) => this.timeOf(event) === step.atNs);
    // Only the recorder has a socket's opening, some events of services, and some calls. They cite the event
    // before them.
    const isOpening = label.messageId === 'explain/connects' || label.messageId === 'explain/accepts';
    if (expected === undefined && (step.kind === 'service' || step.kind === 'operation' || isOpening)) {
      const isBetween = (event: number) =>
        this.timeOf(event) <= step.atNs && step.atNs <= this.timeOf(event + 1);
      const isOfCall = step.kind === 'operation' && trace.kinds[step.events[0] ?? -1] === Kind.invoke;
      if (isOfCall && !lanes.includes(trace.lanes[step.events[0] ?? -1] ?? -1))
        return 'another client called it';
      if (step.events.some(isBetween)) return undefined;
      // A call fails some time after the events that it cites.
      const isOutcome =
        label.messageId === 'explain/outcome' && this.timeOf(step.events[0] ?? -1) <= step.atNs;
      return isOutcome ? this.checkReturn(step) : 'no cited event has its time';
    }
    // A client's log line is an event of lane 0.
    const event = own.find(
      (each) => lanes.includes(trace.lanes[each] ?? -1) || trace.kinds[each] === Kind.note,
    );
    if (event === undefined) return 'no cited event has its time and its machine';
    if (expected !== undefined && trace.kinds[event] !== Kind[expected])
      return `it cites no ${expected} event`;
    if (expected === 'boot') {
      const isFirst = this.eventsOn([trace.lanes[event] ?? -1], 'boot')[0] === event;
      if (isFirst !== (label.messageId === 'explain/starts')) return 'it confuses a start with a restart';
    }
    if (expected === 'role') {
      const [role, term] = [roleNames[trace.arg(event, 0)], trace.arg(event, 1)];
      if (role !== 'leader' || term !== (label.fields['term'] ?? 0)) return `it is ${role} in term ${term}`;
    }
    if (step.kind === 'log' && trace.kinds[event] !== Kind.log && trace.kinds[event] !== Kind.note)
      return 'it cites no log line';
    return undefined;
  }

  private checkReturn({ events, atNs, column }: LocalStep): string | undefined {
    const returned = this.eventsOn(this.lanesOf(column), 'return').find((event) =>
      events.includes(this.trace.causes[event] ?? -1),
    );
    if (returned === undefined || this.timeOf(returned) === atNs) return undefined;
    return `the call returned at ${this.timeOf(returned)} ns`;
  }

  private checkMessage(step: MessageStep): string | undefined {
    const { trace } = this;
    const [from, to] = [this.lanesOf(step.from), this.lanesOf(step.to)];
    const arrows: Arrow[] = [{ from, to, sentNs: step.atNs, isReply: false, fate: step.fate }];
    if (step.reply !== undefined) {
      const sentNs = step.fate.arrivedNs ?? step.atNs;
      arrows.push({ from: to, to: from, sentNs, isReply: true, fate: step.reply.fate });
    }
    const operations = step.events.flatMap((event) => {
      const kind = trace.kinds[event];
      if (kind === Kind.requestSend || kind === Kind.responseSend) return trace.arg(event, 1);
      return kind === Kind.invoke ? trace.arg(event, 0) : [];
    });
    const attempts = this.transmissions.filter(({ operation }) => operations.includes(operation ?? -1));
    // A datagram's step cites its `send`, and then what became of it.
    const datagram = this.transmissions.filter(({ event }) => event === step.events[0]);
    const isDatagram =
      step.reply === undefined &&
      step.events.slice(1).every((event) => trace.causes[event] === step.events[0]);
    for (const arrow of arrows) {
      const exact = attempts.length > 0 ? attempts : isDatagram ? datagram : [];
      const problem =
        attempts.length > 0 || (exact[0]?.deliveredNs ?? -1) === arrow.fate.arrivedNs
          ? this.checkAttempt(arrow, exact)
          : this.checkPackets(arrow);
      if (problem !== undefined) return `${arrow.isReply ? 'its reply: ' : ''}${problem}`;
    }
    return undefined;
  }

  /** An arrow must be exactly one of the `attempts`. */
  private checkAttempt(arrow: Arrow, attempts: readonly Transmission[]): string | undefined {
    const { sentNs, isReply, fate } = arrow;
    const matching = attempts.filter(
      (each) => isOnLink(each, arrow) && (isReply ? each.sentNs >= sentNs : each.sentNs === sentNs),
    );
    if (matching.length === 0) {
      const listed = attempts.map((each) => `${each.from} to ${each.to} at ${each.sentNs} ns`);
      return `nothing was sent between these lanes at that time, only ${listed.join(', ')}`;
    }
    const problems = matching.map((each) =>
      each.deliveredNs === fate.arrivedNs || this.wasHeldByPause(each, fate)
        ? this.checkFate(arrow, [each])
        : `it arrived at ${each.deliveredNs} ns, not at ${fate.arrivedNs} ns`,
    );
    return problems.includes(undefined) ? undefined : problems[0];
  }

  private wasHeldByPause(
    { to, deliveredNs = Infinity }: Transmission,
    { arrivedNs = -1 }: MessageFate,
  ): boolean {
    return (
      deliveredNs < arrivedNs && this.eventsOn([to], 'resume').some((each) => this.timeOf(each) === arrivedNs)
    );
  }

  private checkPackets(arrow: Arrow): string | undefined {
    const { sentNs, isReply, fate } = arrow;
    const packets = this.transmissions.filter((each) => isOnLink(each, arrow));
    const later = packets.filter((each) => each.sentNs >= sentNs);
    const { arrivedNs } = fate;
    if (arrivedNs !== undefined && !later.some((packet) => this.hasArrived(packet, arrivedNs)))
      return `no packet between these lanes was delivered by ${arrivedNs} ns`;
    const leftNs = later[0]?.sentNs ?? Infinity;
    if (!isReply && fate.status === 'delivered' && leftNs > sentNs + setupNsMax + this.dnsDelayNsMax(arrow))
      return `the first packet between these lanes left at ${leftNs} ns`;
    return this.checkFate(arrow, packets);
  }

  /** Returns the longest time for which the DNS fault of an arrow's sender delays a new connection. */
  private dnsDelayNsMax({ from, sentNs }: Arrow): number {
    const fault = this.faultSchedule
      .filter((entry) => entry.kind === 'dns')
      .findLast(({ atNs, machines }) => atNs <= sentNs && machines.some((lane) => from.includes(lane)));
    // Node tries the next address after 250 ms.
    return fault?.mode === 'stale' ? 250e6 : fault?.mode === 'slow' ? 5e9 : 0;
  }

  /**
   * A packet that is read in pieces is delivered with its last one. An earlier piece shows by its effects, or
   * by the fault that tore the packet on its way, and whose event stands for the arrival of the first piece.
   */
  private hasArrived({ event, to, deliveredNs = Infinity }: Transmission, byNs: number): boolean {
    const { causes, lanes, kinds } = this.trace;
    const tears = (kind: number, fault: number): boolean =>
      kind === Kind.fault && fault > event && byNs >= this.timeOf(fault) && byNs - this.timeOf(fault) < 1e6;
    return (
      deliveredNs <= byNs ||
      kinds.some(tears) ||
      causes.some((cause, effect) => cause === event && lanes[effect] === to && this.timeOf(effect) === byNs)
    );
  }

  /** `carriers` are the transmissions that may have carried the arrow's message, or held it up. */
  private checkFate({ to, fate }: Arrow, carriers: readonly Transmission[]): string | undefined {
    const { status, arrivedNs, note } = fate;
    const endNs = this.explanation.steps.at(-1)?.atNs ?? Infinity;
    if (status === 'lost' ? (arrivedNs ?? Infinity) <= endNs : arrivedNs === undefined)
      return `it is ${status}, but its arrival is at ${arrivedNs} ns`;
    const obstacle = note?.fields['obstacle'];
    if (typeof obstacle !== 'object' || obstacle === null || !('messageId' in obstacle)) return undefined;
    const { messageId, message } = obstacle;
    const reasons = reasonsByObstacle[messageId];
    const isShown =
      messageId === 'explain/by-pause'
        ? this.eventsOn(to, 'pause').some((event) => this.timeOf(event) <= (arrivedNs ?? Infinity))
        : messageId === 'explain/by-down'
          ? this.eventsOn(to, 'crash', 'failed', 'stopped').length > 0
          : reasons === undefined || carriers.some(({ dropReason = '' }) => reasons.includes(dropReason));
    return isShown ? undefined : `the trace does not show its obstacle: ${message}`;
  }
}

/** An arrow starts with its call, whose first packet may wait for a DNS lookup or an acknowledgement. */
const setupNsMax = 100_000_000;

function isOnLink(transmission: Transmission, { from, to }: Arrow): boolean {
  return from.includes(transmission.from) && to.includes(transmission.to);
}
