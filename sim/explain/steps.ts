/**
 * Lays out selected actions as the steps of a sequence diagram. A call takes one row if nothing that is shown
 * happens between its request and its response. Otherwise the response gets a row of its own, and so does a
 * call's failure.
 *
 * A step is one row. A leg is a request or a response, drawn as an arrow. A leg has no `arrival` if it never
 * arrived, and its `obstacle` is the known cause of its loss or delay. A call's separators are the other rows
 * that give its response its own row if they come between its legs.
 */
import type { LaneId } from '../base/lane.ts';
import { msg, type StructuredMessage, verbatim } from '../base/message.ts';
import type { ServiceAccount } from '../run/scenario/service.ts';
import type {
  ExplanationColumn,
  FaultStep,
  MessageFate,
  MessageStep,
  SourceExcerpt,
  Step,
} from '../trace/explanation.ts';
import type { LockWait } from '../trace/sql.ts';
import type { CallSite } from '../run/world/location.ts';
import type { TracePosition } from '../trace/trace.ts';
import type { SourceLine } from '../trace/violation.ts';
import {
  abridge,
  type Action,
  byOrder,
  type Capture,
  isErrorResponse,
  isSlow,
  type Leg,
  type LocalAction,
  type MessageAction,
  momentOf,
  roundToMs,
} from './action.ts';
import { describeOutcome, labelOf } from './action_text.ts';
import { sortByPreference } from './lists.ts';
import type { FaultGroup } from '../trace/summary/fault_groups.ts';
import { rowsMax, type Selection } from './select.ts';
import { nameTransactions } from './transactions.ts';

const callLengthMax = 32;
const outcomeLengthMax = 60;
const sizesLengthMax = 24;
/** The JSON that follows a call's name, as in `POST /orders {"id":1}`. */
const jsonBody = / [{[].*/;

/** A step with its place among the trace's events, and the action that it shows. */
export interface PlacedStep {
  readonly step: Step;
  readonly order: TracePosition;
  readonly action?: Action;
  /** The messages that it draws: a request, a response, or both. */
  readonly legs?: readonly Leg[];
  /** Whether it is a response that simply arrived, which can be left out if rows are short. */
  readonly isRoutine?: boolean;
}

/** The columns of a diagram. */
export class Columns {
  readonly list: readonly ExplanationColumn[];

  /**
   * Creates a column for each of these lanes. A collapsed service has one column for all its machines, unless
   * it is among the `expanded` ones.
   */
  constructor({ info, services }: Capture, lanes: Iterable<LaneId>, expanded: ReadonlySet<string>) {
    const columns = new Map<string, ExplanationColumn>();
    for (const lane of lanes) {
      const group = services.find(
        ({ name, service, machines }) => service.collapsed && machines.includes(lane) && !expanded.has(name),
      );
      const name = group?.name ?? info.lanes[lane]?.name ?? '';
      if (!columns.has(name)) columns.set(name, { name, lanes: group?.machines ?? [lane] });
    }
    // Clients come first. Otherwise the order of first appearance keeps most arrows short.
    const isClient = (lane: LaneId): boolean => info.lanes[lane]?.kind === 'client';
    this.list = sortByPreference([...columns.values()], (column) => column.lanes.some(isClient));
  }

  /** Returns the index of a lane's column, or -1. */
  indexOf(lane: LaneId): number {
    return this.list.findIndex(({ lanes }) => lanes.includes(lane));
  }
}

/** The inputs of `layOut`, besides the actions. */
export interface Layout extends Pick<Selection, 'progress' | 'repeats'> {
  readonly capture: Capture;
  readonly columns: Columns;
  /** The time by which a message must have arrived, or else it counts as lost. */
  readonly endNs: number;
  readonly evidence: ReadonlySet<Action>;
  readonly excerptOf: (line: SourceLine) => SourceExcerpt;
  /** Returns the line that labels a call site, and its stack. */
  readonly codeOf: (site: CallSite) => Pick<Step, 'source' | 'stack'>;
  readonly firings: ServiceAccount['firings'];
  /** All faults of the run. A step refers to one by its index. */
  readonly faultGroups: readonly FaultGroup[];
  /** The summaries to show instead of the usual ones (distinguish.ts). */
  readonly summaries?: ReadonlyMap<Action | Leg, string>;
}

/** States whether a message was delivered, delayed or lost, as seen at `endNs`. */
export function fateOf(leg: Leg, endNs: number): MessageFate {
  const { arrival, obstacle } = leg;
  if (arrival === undefined) return { status: 'lost', note: describeLoss(leg) };
  const arrivedNs = arrival.atNs;
  // A message that a fault held up until after the diagram ends is as good as lost.
  if (obstacle !== undefined && arrivedNs > endNs) {
    const note = msg('explain/too-late', 'does not arrive in time ({obstacle})', { obstacle });
    return { status: 'lost', arrivedNs, note };
  }
  if (obstacle !== undefined || isSlow(leg, arrival))
    return { status: 'delayed', arrivedNs, note: describeDelay(leg, roundToMs(arrivedNs)) };
  return { status: 'delivered', arrivedNs, ...(leg.framing && { note: describeFraming(leg.framing) }) };
}

/** Describes a message that never arrived, or did so only in part, with the reason if that is known. */
function describeLoss({ torn, obstacle }: Leg): StructuredMessage {
  if (torn !== undefined) {
    const note = msg('explain/torn', 'only {readBytes} of {bytes} bytes are received', torn);
    return obstacle === undefined ? note : msg('explain/torn-by', '{note} ({obstacle})', { note, obstacle });
  }
  if (obstacle === undefined) return msg('explain/never-received', 'never received');
  return msg('explain/lost', 'never arrives ({obstacle})', { obstacle });
}

/**
 * Describes a message that arrived only at `atNs`. A known obstacle is followed by how TCP split or joined
 * the bytes (`framing`): "held up until 2 s (a partition), then read in pieces of 3 + 5 bytes". Without an
 * obstacle, the note states only the time.
 */
function describeDelay({ obstacle, framing }: Leg, atNs: number): StructuredMessage {
  if (obstacle === undefined) return msg('explain/slow', 'arrives only at {atNs}', { atNs });
  if (framing === undefined)
    return msg('explain/delayed', 'held up until {atNs} ({obstacle})', { atNs, obstacle });
  const fields = { atNs, obstacle, framing: describeFraming(framing) };
  return msg('explain/delayed-framing', 'held up until {atNs} ({obstacle}), then {framing}', fields);
}

/** Describes how TCP has split a message, or joined it with another. */
function describeFraming(framing: NonNullable<Leg['framing']>): StructuredMessage {
  if (framing.kind === 'joined') return msg('explain/joined', 'read together with another write');
  const sizes = abridge(framing.sizes.join(' + '), sizesLengthMax);
  return msg('explain/split', 'read in pieces of {sizes} bytes', { sizes });
}

/** Returns the steps of these actions and faults, in order. */
export function layOut(
  layout: Layout,
  actions: readonly Action[],
  faultGroups: readonly FaultGroup[],
): PlacedStep[] {
  const faults = faultGroups.map((faultGroup) => faultStep(layout, faultGroup));
  const names = nameTransactions(actions);
  const steps = actions
    .flatMap((action) =>
      withRepeats(layout, action, stepsOf(layout, action, separatorsFor(action, actions, faults))),
    )
    .map((placed) => withTransactionName(placed, names));
  const rows = [...steps, ...faults].sort(byOrder);
  // A routine row is a response that simply arrived. Such rows are the first to go if room is short.
  if (rows.length > rowsMax) return rows.filter(({ isRoutine }) => !isRoutine);
  // Even with room, drop the routine rows after the last action or fault: they lead to nothing shown.
  const lastStartOrder = Math.max(...[...actions, ...faults].map(({ order }) => order));
  return rows.filter(({ isRoutine, order }) => !isRoutine || order < lastStartOrder);
}

/** Adds the count to the first row of an action that stands for a series. */
function withRepeats({ repeats }: Layout, action: Action, rows: PlacedStep[]): PlacedStep[] {
  const [series, [first, ...others]] = [repeats?.get(action), rows];
  if (series === undefined || first === undefined) return rows;
  const fields = { count: series.count, step: first.step.label };
  const label = series.areEqual
    ? msg('explain/repeated', '{count} times: {step}', fields)
    : msg('explain/similar', '{count} similar: {step}', fields);
  return [{ ...first, step: { ...first.step, label } }, ...others];
}

/** Returns the orders of the rows that split a call into two rows if they come before its response. */
function separatorsFor(
  call: Action,
  actions: readonly Action[],
  faults: readonly PlacedStep[],
): TracePosition[] {
  // SQL statements overlap all the time, so only a lock wait or a fault splits one.
  const lockWaits = actions.filter(({ lockWait }) => lockWait !== undefined);
  return [...(call.sql === undefined ? actions : lockWaits), ...faults].map(({ order }) => order);
}

/** Returns the step of a fault. One that only arms a failpoint is shown when that fires. */
function faultStep(layout: Layout, faultGroup: FaultGroup): PlacedStep {
  const { columns, faultGroups, firings, capture } = layout;
  const { atNs, event, targets } = faultGroup;
  const isShown = (column: number): boolean => column >= 0;
  const affected = new Set(targets.map((lane) => columns.indexOf(lane)).filter(isShown));
  const faultIndex = faultGroups.indexOf(faultGroup);
  const base = { kind: 'fault' as const, fault: faultIndex, columns: [...affected] };
  const firing = firings.find(({ fault: armingEvent }) => armingEvent === event);
  if (firing === undefined)
    return { order: event, step: { ...base, atNs, events: [event], ...extentOf(layout, faultGroup) } };
  // A firing is an instant, so its row has no `endNs`.
  const fired = momentOf(capture.trace, firing.event);
  const step = { ...base, atNs: fired.atNs, label: firing.label, events: [firing.event, event] };
  return { order: fired.order, step };
}

/** Returns a fault's label, and its end unless that is in the same millisecond or after the violation. */
function extentOf(layout: Layout, fault: FaultGroup): Pick<FaultStep, 'label' | 'endNs'> {
  const { label, kind, atNs } = fault;
  const { endNs = Infinity } = shownEndOf(fault);
  if (endNs > layout.endNs) return { label };
  if (roundToMs(endNs) > roundToMs(atNs)) return { label, endNs };
  const restarts = ['crash', 'kill', 'stop'].includes(kind) && fault.wholeUntilNs === undefined;
  return {
    label: restarts ? msg('explain/restarts-at-once', '{fault}; restarts at once', { fault: label }) : label,
  };
}

/** Returns the time until which a fault is shown, if it ends: that of its first repair. */
export function shownEndOf(faultGroup: FaultGroup): { endNs?: number } {
  const endNs = faultGroup.wholeUntilNs ?? faultGroup.endNs;
  return endNs === undefined ? {} : { endNs };
}

/** Adds the name of a step's transaction to its label, if it has one: `T1: COMMIT`, or `T1 waits for T2`. */
function withTransactionName(placed: PlacedStep, names: ReadonlyMap<number, string>): PlacedStep {
  const { action, step } = placed;
  // Only a SQL statement or a wait for a lock belongs to a transaction.
  const transaction = action?.sql?.transaction ?? action?.lockWait?.transaction;
  const name = transaction === undefined ? undefined : names.get(transaction);
  if (name === undefined) return placed;
  const prefixed = msg('explain/in-transaction', '{name}: {step}', { name, step: step.label });
  const waitForHolders = action?.lockWait ? describeLockWait(name, action.lockWait, names) : undefined;
  return { ...placed, step: { ...step, label: waitForHolders ?? prefixed } };
}

/** States for which transactions the one called `name` waits, or returns undefined if none has a name. */
function describeLockWait(name: string, wait: LockWait, names: ReadonlyMap<number, string>) {
  const holders = wait.holders.map((number) => names.get(number)).filter((each) => each !== undefined);
  if (holders.length === 0) return undefined;
  const { lock } = wait;
  return msg('explain/transaction-waits', '{name} waits for {holders} ({lock})', { name, holders, lock });
}

/** Returns an action's rows. A call has its first attempt if it was retried, its arrows, and any error. */
function stepsOf(layout: Layout, action: Action, separatorOrders: readonly TracePosition[]): PlacedStep[] {
  if (action.kind === 'file' && action.start !== undefined) {
    const change = { kind: 'syncStart', path: action.change.path } as const;
    const start = { ...action, ...action.start, events: [action.start.order], change };
    return [localStep(layout, start), localStep(layout, action)];
  }
  if (action.kind !== 'message') return [localStep(layout, action)];
  // An arrow needs two columns.
  if (action.to === action.lane) return [localCallStep(layout, action)];
  return [
    ...firstAttemptSteps(layout, action),
    ...arrowSteps(layout, action, separatorOrders),
    ...failureSteps(layout, action),
  ];
}

function commonFields({ evidence, codeOf }: Layout, action: Action) {
  const { atNs, events, source } = action;
  return {
    atNs,
    events,
    ...(evidence.has(action) && { isEvidence: true }),
    ...(source && codeOf(source)),
  };
}

/** Returns the row of an action that stays on one machine, such as a log line or a write to a file. */
function localStep(layout: Layout, action: LocalAction): PlacedStep {
  const { order, lane, text, fields } = action;
  // A note is a row that the analysis has added, such as a wait. It borrows the style of another kind.
  const kind = action.kind === 'note' ? action.shownAs : action.kind;
  const column = layout.columns.indexOf(lane);
  const label = localLabel(layout, action, kind, column);
  const details = { ...(text !== undefined && { text }), ...(fields && { fields }) };
  return { order, action, step: { kind, ...commonFields(layout, action), column, label, ...details } };
}

/** Returns the one-line label of a local action's row, which has this kind and column. */
function localLabel(layout: Layout, action: LocalAction, kind: Step['kind'], column: number) {
  // If two different actions would read the same, `summaries` has replacements that tell them apart.
  const summary = layout.summaries?.get(action);
  const what = labelOf({ ...action, ...(summary !== undefined && { summary }) });
  // A service's machines can share a column, so a start or an exit there must name its machine.
  const needsName = kind === 'process' && (layout.columns.list[column]?.lanes.length ?? 0) > 1;
  const machine = layout.capture.world.nameOf(action.lane);
  return needsName ? msg('explain/on-machine', '{machine} {what}', { machine, what }) : what;
}

/** Returns the step of a call without an arrow, because it got no connection or went to its own machine. */
function localCallStep(layout: Layout, action: MessageAction): PlacedStep {
  const { order, lane, request, response, failure } = action;
  // A call with neither an error nor a response is still pending.
  const outcome = failure?.text ?? response?.summary;
  const label =
    outcome === undefined
      ? msg('explain/calls', 'starts the call {call}', { call: request.summary })
      : outcomeLabel(request.summary, outcome);
  const column = layout.columns.indexOf(lane);
  return { order, action, step: { kind: 'operation', ...commonFields(layout, action), column, label } };
}

/** Describes a call with its outcome, each shortened so that both fit one row. */
function outcomeLabel(call: string, outcome: string): StructuredMessage {
  return describeOutcome(abridge(call, callLengthMax), abridge(outcome, outcomeLengthMax));
}

/**
 * Returns the rows of a call's arrows, without those that start after `endNs`:
 *
 * - the request alone, if there is no response
 * - two rows, if the caller's error or another row (`separatorOrders`) comes before the response
 * - otherwise one row for the round trip
 */
function arrowSteps(
  layout: Layout,
  action: MessageAction,
  separatorOrders: readonly TracePosition[],
): PlacedStep[] {
  const { request, failure } = action;
  const { order, atNs } = startOfArrow(action);
  if (atNs > layout.endNs) return [];
  const hasResponseInTime = action.response !== undefined && action.response.atNs <= layout.endNs;
  const response = hasResponseInTime ? action.response : undefined;
  const arrow: MessageStep = {
    ...requestArrow(layout, action, request, action.to),
    atNs,
    ...(request.payload && { request: request.payload }),
    ...(response?.payload && { response: response.payload }),
  };
  const requestRow = { order, action, legs: [request], step: arrow };
  if (response === undefined) return [requestRow];
  const hasFailedFirst = failure !== undefined && failure.order < response.order;
  const hasRowBetween = separatorOrders.some((other) => other > order && other < response.order);
  if (hasFailedFirst || hasRowBetween) return [requestRow, responseStep(layout, action, response, arrow)];
  // One row has room for one line. For an error response, the server's says more than the caller's.
  const site = action.source === undefined || isErrorResponse(action) ? response.source : undefined;
  const { source: _, stack: __, ...withoutCode } = arrow;
  const placed = site === undefined ? arrow : { ...withoutCode, ...layout.codeOf(site) };
  const roundTrip = { ...placed, reply: labelAndFate(layout, response) };
  return [{ order, action, legs: [request, response], step: roundTrip }];
}

/** Returns when a call's arrow starts. If the call can wait or retry, that is when its last request does. */
function startOfArrow(call: MessageAction): Pick<Leg, 'order' | 'atNs'> {
  const canRetry = call.attempts !== undefined;
  return canRetry ? call.request : call;
}

function requestArrow(layout: Layout, action: MessageAction, request: Leg, receiver: LaneId): MessageStep {
  const from = layout.columns.indexOf(action.lane);
  const to = layout.columns.indexOf(receiver);
  return { kind: 'message', ...commonFields(layout, action), from, to, ...labelAndFate(layout, request) };
}

/** Returns the label of a message's arrow, and whether the message arrived. */
function labelAndFate({ summaries, endNs }: Layout, leg: Leg): Pick<MessageStep, 'label' | 'fate'> {
  const { attempt } = leg;
  // `summaries` replaces the texts of different messages that would otherwise read the same.
  const call = summaries?.get(leg) ?? leg.summary;
  const fate = fateOf(leg, endNs);
  // Only a retried operation numbers its attempts, and only a service, such as etcd, supplies a `label`.
  if (attempt === undefined) return { label: leg.label ?? verbatim(call), fate };
  return { label: msg('explain/attempt', '{call} (attempt {attempt})', { call, attempt }), fate };
}

/** Returns the separate row of a response: its request's arrow reversed, with the server's source line. */
function responseStep(layout: Layout, action: MessageAction, response: Leg, arrow: MessageStep): PlacedStep {
  const { source: _, stack: __, from, to, ...shared } = arrow;
  const source = response.source && layout.codeOf(response.source);
  const step = {
    ...shared,
    ...source,
    ...labelAndFate(layout, response),
    from: to,
    to: from,
    atNs: response.atNs,
  };
  const hasSucceeded =
    step.fate.status === 'delivered' && action.failure === undefined && !isErrorResponse(action);
  // A routine row may be left out. SQL results, evidence and the last progress never are,
  // because their content matters.
  const matters = action.sql !== undefined || layout.evidence.has(action) || action === layout.progress;
  const isRoutine = hasSucceeded && !matters;
  return { order: response.order, action, legs: [response], step, isRoutine };
}

/** Returns the row in which a caller sees its call fail, if it does so by `endNs`. */
function failureSteps(layout: Layout, action: MessageAction): PlacedStep[] {
  const { lane, request, failure } = action;
  if (failure === undefined || failure.atNs > layout.endNs) return [];
  // The request's arrow already shows its body, so leave the room to the error.
  const label = outcomeLabel(request.summary.replace(jsonBody, ''), failure.text);
  const column = layout.columns.indexOf(lane);
  const step: Step = {
    kind: 'operation',
    ...commonFields(layout, action),
    column,
    atNs: failure.atNs,
    label,
  };
  return [{ order: failure.order, action, step }];
}

/** Returns the row of a retried operation's first request, or none if there was no retry. */
function firstAttemptSteps(layout: Layout, action: MessageAction): PlacedStep[] {
  const { attempts: earlierAttempts } = action;
  if (earlierAttempts?.[0] === undefined) return [];
  const { to, request } = earlierAttempts[0];
  // The row links to the event that sent this request, and to the one that invoked the operation.
  const events = [request.order, ...action.events.slice(0, 1)];
  const step = { ...requestArrow(layout, action, request, to), atNs: request.atNs, events };
  return [{ order: request.order, legs: [request], step }];
}
