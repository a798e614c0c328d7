/**
 * Lays out selected actions as the steps of a sequence diagram. A call takes one row if nothing that is shown
 * happens between its request and its response. Otherwise the response gets a row of its own, and so does a
 * call's failure.
 */
import { msg, type StructuredMessage, verbatim } from '../base/message.ts';
import type { ServiceAccount } from '../run/scenario/service.ts';
import type { ExplanationColumn, MessageFate, SourceExcerpt, Step } from '../trace/explanation.ts';
import type { SourceLine } from '../trace/violation.ts';
import {
  abridge,
  type Action,
  type Capture,
  isSlow,
  type Leg,
  type MessageAction,
  momentOf,
} from './action.ts';
import type { FaultGroup } from '../trace/fault_groups.ts';
import { rowsMax } from './select.ts';
import { nameTransactions } from './transactions.ts';

/** A step with its place among the trace's events, and the action that it shows. */
export interface PlacedStep {
  readonly step: Step;
  readonly order: number;
  readonly action?: Action;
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
  constructor({ info, services }: Capture, lanes: Iterable<number>, expanded: ReadonlySet<string>) {
    const columns = new Map<string, ExplanationColumn>();
    for (const lane of lanes) {
      const group = services.find(
        ({ name, service, machines }) => service.collapsed && machines.includes(lane) && !expanded.has(name),
      );
      const name = group?.name ?? info.lanes[lane]?.name ?? '';
      if (!columns.has(name)) columns.set(name, { name, lanes: group?.machines ?? [lane] });
    }
    // Clients come first. Otherwise the order of first appearance keeps most arrows short.
    const rank = ({ lanes: [lane = 0] }: ExplanationColumn): number =>
      info.lanes[lane]?.kind === 'client' ? 0 : 1;
    this.list = [...columns.values()].sort((a, b) => rank(a) - rank(b));
  }

  /** Returns the index of a lane's column, or -1. */
  of(lane: number): number {
    return this.list.findIndex(({ lanes }) => lanes.includes(lane));
  }
}

/** The inputs of `layOut`, besides the actions. */
export interface Layout {
  readonly capture: Capture;
  readonly columns: Columns;
  /** The time by which a message must have arrived, or else it counts as lost. */
  readonly endNs: number;
  readonly evidence: ReadonlySet<Action>;
  readonly excerptOf: (line: SourceLine) => SourceExcerpt;
  readonly firings: ServiceAccount['firings'];
}

/** States what became of a message by `endNs`. */
export function fateOf(leg: Leg, endNs: number): MessageFate {
  const { arrival, obstacle, framing, torn } = leg;
  if (torn !== undefined) {
    const note = msg('explain/torn', 'only {readBytes} of {bytes} bytes are received', torn);
    return {
      status: 'lost',
      note: obstacle === undefined ? note : msg('explain/torn-by', '{note} ({obstacle})', { note, obstacle }),
    };
  }
  if (arrival === undefined) {
    const note =
      obstacle === undefined
        ? msg('explain/never-received', 'never received')
        : msg('explain/lost', 'never arrives ({obstacle})', { obstacle });
    return { status: 'lost', note };
  }
  const arrivedNs = arrival.atNs;
  // Milliseconds are precise enough for a delay, and much easier to read.
  const atNs = Math.round(arrivedNs / 1e6) * 1e6;
  if (obstacle === undefined && isSlow(leg, arrival))
    return { status: 'delayed', arrivedNs, note: msg('explain/slow', 'arrives only at {atNs}', { atNs }) };
  if (obstacle === undefined) return { status: 'delivered', arrivedNs, ...(framing && { note: framing }) };
  if (arrivedNs <= endNs)
    return {
      status: 'delayed',
      arrivedNs,
      note:
        framing === undefined
          ? msg('explain/delayed', 'held up until {atNs} ({obstacle})', { atNs, obstacle })
          : msg('explain/delayed-framing', 'held up until {atNs} ({obstacle}), then {framing}', {
              atNs,
              obstacle,
              framing,
            }),
    };
  const note = msg('explain/too-late', 'does not arrive in time ({obstacle})', { obstacle });
  return { status: 'lost', arrivedNs, note };
}

/** Returns the steps of these actions and faults, in order. `all` numbers the faults. */
export function layOut(
  layout: Layout,
  actions: readonly Action[],
  faultGroups: readonly FaultGroup[],
  all: readonly FaultGroup[],
): PlacedStep[] {
  const { columns } = layout;
  const faults = faultGroups.map((faultGroup): PlacedStep => {
    const { atNs, wholeUntilNs: endNs = faultGroup.endNs, label, event, targets } = faultGroup;
    const affected = [...new Set(targets.map((lane) => columns.of(lane)))].filter((column) => column >= 0);
    const step = { atNs, label, events: [event], fault: all.indexOf(faultGroup), columns: affected };
    const firing = layout.firings.find(({ fault }) => fault === event);
    if (firing !== undefined) {
      const fired = {
        atNs: momentOf(layout.capture.trace, firing.event).atNs,
        label: firing.label,
        events: [firing.event, event],
      };
      return { order: firing.event, step: { kind: 'fault', ...step, ...fired } };
    }
    return { order: event, step: { kind: 'fault', ...step, ...(endNs !== undefined && { endNs }) } };
  });
  const starts = [...actions.map(({ order }) => order), ...faults.map(({ order }) => order)];
  const waits = actions.filter(({ lockWait }) => lockWait !== undefined).map(({ order }) => order);
  const names = nameTransactions(actions);
  const steps = actions.flatMap((action) => {
    // Statements overlap all the time. A result is easier to read in its statement's row, unless it had to
    // wait.
    const between = action.sql === undefined ? starts : [...waits, ...faults.map(({ order }) => order)];
    const own =
      action.kind === 'message' && action.to !== action.lane
        ? messageSteps(layout, action, between)
        : [localStep(layout, action)];
    return own.map((placed) => ({
      ...placed,
      step: { ...placed.step, label: inTransaction(action, placed.step.label, names) },
    }));
  });
  const rows = [...steps, ...faults].sort((a, b) => a.order - b.order);
  const lastStart = Math.max(...starts);
  const isShown = ({ isRoutine = false, order }: PlacedStep): boolean =>
    !isRoutine || (rows.length <= rowsMax && order < lastStart);
  return rows.filter(isShown);
}

/** Adds the names of the action's transactions to its label, if they have any. */
function inTransaction(
  { sql, lockWait }: Action,
  label: StructuredMessage,
  names: ReadonlyMap<number, string>,
): StructuredMessage {
  const name = names.get((sql ?? lockWait)?.transaction ?? 0);
  if (name === undefined) return label;
  const holders = lockWait?.holders.flatMap((holder) => names.get(holder) ?? []) ?? [];
  const { lock = '' } = label.fields;
  return holders.length > 0
    ? msg('explain/transaction-waits', '{name} waits for {holders} ({lock})', { name, holders, lock })
    : msg('explain/in-transaction', '{name}: {step}', { name, step: label });
}

function baseOf({ evidence, excerptOf }: Layout, action: Action) {
  const { atNs, events, source } = action;
  return {
    atNs,
    events,
    ...(evidence.has(action) && { isEvidence: true }),
    ...(source && { source: excerptOf(source) }),
  };
}

function localStep(layout: Layout, action: Action): PlacedStep {
  const { order, lane } = action;
  const column = layout.columns.of(lane);
  const base = { ...baseOf(layout, action), column };
  if (action.kind === 'message') {
    const outcome = action.failure?.text ?? action.response?.label;
    const call = action.request.label;
    const label =
      outcome === undefined
        ? msg('explain/calls', 'starts the call {call}', { call })
        : outcomeLabel(call, outcome);
    return { order, action, step: { kind: 'operation', ...base, label } };
  }
  const { kind, text, fields } = action;
  // In a column for several machines, the label must name the machine.
  const isShared = kind === 'process' && (layout.columns.list[column]?.lanes.length ?? 0) > 1;
  const machine = layout.capture.world.nameOf(lane);
  const label = isShared
    ? msg('explain/on-machine', '{machine} {what}', { machine, what: action.label })
    : action.label;
  return {
    order,
    action,
    step: { kind, ...base, label, ...(text !== undefined && { text }), ...(fields && { fields }) },
  };
}

function outcomeLabel(call: string, outcome: string): StructuredMessage {
  return msg('explain/outcome', '{call}: {outcome}', {
    call: abridge(call, 32),
    outcome: abridge(outcome, 60),
  });
}

function messageSteps(layout: Layout, action: MessageAction, starts: readonly number[]): PlacedStep[] {
  const { columns, endNs } = layout;
  const { request, failure, attempts } = action;
  // An operation may wait, or try other servers, before it sends the request that decides its outcome.
  const { order, atNs } = attempts === undefined ? action : request;
  if (attempts !== undefined && atNs > endNs) return firstAttempt(layout, action);
  const response =
    action.response !== undefined && action.response.atNs <= endNs ? action.response : undefined;
  const [from, to] = [columns.of(action.lane), columns.of(action.to)];
  const base = {
    kind: 'message' as const,
    ...baseOf(layout, action),
    atNs,
    ...(request.payload && { request: request.payload }),
    ...(response?.payload && { response: response.payload }),
  };
  const reply = response && { label: verbatim(response.label), fate: fateOf(response, endNs) };
  const isApart =
    response !== undefined &&
    (starts.some((other) => other > order && other < response.order) ||
      (failure?.order ?? Infinity) < response.order);
  const attempt = (attempts?.length ?? 0) + 1;
  const label =
    attempt === 1
      ? (request.message ?? verbatim(request.label))
      : msg('explain/attempt', '{call} (attempt {attempt})', { call: request.label, attempt });
  const first = { ...base, from, to, label, fate: fateOf(request, endNs) };
  const steps: PlacedStep[] = [
    ...firstAttempt(layout, action),
    { order, action, step: { ...first, ...(reply && !isApart && { reply }) } },
  ];
  if (reply !== undefined && isApart) {
    const { source: _, ...rest } = base;
    const source = response.source && { source: layout.excerptOf(response.source) };
    const step = { ...rest, ...source, ...reply, from: to, to: from, atNs: response.atNs };
    const isRoutine =
      reply.fate.status === 'delivered' &&
      failure === undefined &&
      action.sql === undefined &&
      !layout.evidence.has(action);
    steps.push({ order: response.order, action, step, isRoutine });
  }
  if (failure !== undefined && failure.atNs <= endNs) {
    const step = {
      kind: 'operation' as const,
      ...baseOf(layout, action),
      column: from,
      atNs: failure.atNs,
      label: outcomeLabel(request.label.replace(/ [{[].*/, ''), failure.text),
    };
    steps.push({ order: failure.order, action, step });
  }
  return steps;
}

/** Returns the row of an operation's first request, if a later one decided its outcome. */
function firstAttempt(layout: Layout, action: MessageAction): PlacedStep[] {
  const { to, request } = action.attempts?.[0] ?? {};
  if (to === undefined || request === undefined) return [];
  const { columns, endNs } = layout;
  const step: Step = {
    kind: 'message',
    ...baseOf(layout, action),
    atNs: request.atNs,
    events: [request.order, ...action.events.slice(0, 1)],
    from: columns.of(action.lane),
    to: columns.of(to),
    label: msg('explain/attempt', '{call} (attempt {attempt})', { call: request.label, attempt: 1 }),
    fate: fateOf(request, endNs),
  };
  return [{ order: request.order, step }];
}
