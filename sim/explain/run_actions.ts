/**
 * All actions of a run, linked by causality. An action's parent is found by following the trace's `cause`
 * links back to the nearest event that belongs to another action:
 *
 *     get charged --(response)--> sleep(500) --(timer)--> log "charged" --(same turn)--> put charged
 *
 * Here the log line and the put are both children of the get. A timer has no event of its own: its callback
 * inherits the cause of the code that armed it.
 *
 * An input is a trace event that wakes a process. A service can hide its internals, and its lanes are then
 * internal.
 */
import type { LaneId } from '../base/lane.ts';
import { msg } from '../base/message.ts';
import { dataText } from '../checkers/linearizability/model.ts';
import { parseLogLine, withoutColours } from '../trace/log_formats.ts';
import type { LogLine } from '../run/world/logs.ts';
import type { Moment } from '../run/world/snapshot.ts';
import { argument, Kind, processChangeNames, roleNames } from '../trace/kinds.ts';
import { eventsOfKind } from '../trace/trace.ts';
import type { Violation } from '../trace/violation.ts';
import {
  abridge,
  type Action,
  actionAt,
  byOrder,
  type Capture,
  causeOfEvent,
  isRoutineSetup,
  lastEventAt,
  type LocalAction,
  type ProcessChange,
} from './action.ts';
import { fileActions } from './files.ts';
import { messagesOf } from './messages.ts';

const labelMax = 80;
const textMax = 2048;
const fieldsMax = 30;
/** Bounds the search for a parent, which can lead through the internals of a service. */
const hopsMax = 200;

export class RunActions {
  readonly capture: Capture;
  /** In the order in which they start. */
  readonly all: readonly Action[];
  /** The lanes of services whose internals are hidden: their logs, files and the messages among them. */
  readonly internalLanes: ReadonlySet<LaneId>;
  /** By `lane:event`: the actions that the lane acts on when it handles that event. */
  private readonly byInput = new Map<string, Action[]>();
  private children: Map<Action | undefined, Action[]> | undefined;

  /** `callsMax` suits a caller that shows only the start of a run: see `messagesOf`. */
  constructor(capture: Capture, callsMax = Infinity) {
    this.capture = capture;
    const collapsed = capture.services.filter(({ service }) => service.collapsed);
    this.internalLanes = new Set(collapsed.flatMap(({ machines }) => machines));
    const actions = [
      ...messagesOf(capture, callsMax),
      ...logActions(capture),
      ...fileActions(capture, this.internalLanes),
      ...processActions(capture),
      ...serviceActions(capture, this.internalLanes),
    ];
    this.all = actions.filter((action) => !this.isInternal(action)).sort(byOrder);
    this.indexInputs();
  }

  /**
   * Whether an action is hidden inside a service. The user still sees the service's messages to other
   * machines, the events that it reports, such as elections, and its starts and exits.
   */
  private isInternal(action: Action): boolean {
    if (!this.internalLanes.has(action.lane)) return false;
    if (action.kind === 'message') return this.internalLanes.has(action.to);
    return action.kind !== 'service' && action.kind !== 'process';
  }

  /** Fills `byInput`, with which `causeOf` gets from an event that woke a process to the action behind it. */
  private indexInputs(): void {
    const { trace } = this.capture;
    const returnByInvoke = new Map(
      eventsOfKind(trace, 'return').map((event) => [trace.causes[event], event]),
    );
    // Skip a library's handshakes, so that a chain of causes leads on to what the program did before them.
    for (const action of this.all.filter((each) => !isRoutineSetup(each))) {
      // If the action is a client operation, its first event is its `invoke`.
      for (const key of this.inputKeysOf(action, returnByInvoke.get(action.events[0]))) {
        const earlier = this.byInput.get(key) ?? [];
        this.byInput.set(key, [...earlier, action]);
      }
    }
  }

  /**
   * Returns the inputs with which an action wakes a process, as `lane:event`. A boot, a completed sync or an
   * operation's `returnEvent` wakes its own lane. A request wakes its receiver, and a response its caller.
   */
  private inputKeysOf(action: Action, returnEvent: number | undefined): string[] {
    const keysOf = (lane: LaneId, inputs: readonly number[]) => inputs.map((event) => `${lane}:${event}`);
    const events = returnEvent === undefined ? action.events : [...action.events, returnEvent];
    const ownInputs = events.filter((event) => inputKinds.has(this.capture.trace.kinds[event] as number));
    const wakesSelf = keysOf(action.lane, ownInputs);
    if (action.kind !== 'message') return wakesSelf;
    const wakesReceiver = keysOf(action.to, action.request.deliveries);
    const wakesCaller = action.response ? keysOf(action.lane, action.response.deliveries) : [];
    return [...wakesSelf, ...wakesReceiver, ...wakesCaller];
  }

  nameOf(lane: LaneId): string {
    return this.capture.world.nameOf(lane);
  }

  /** Returns the lane of the machine that a violation is about, such as the one whose process has crashed. */
  failedLaneOf({ fields }: Violation): LaneId | undefined {
    return this.capture.info.lanes.find(({ name }) => name === fields['machine'])?.id;
  }

  /** Returns the log topics, the files and the SQL queries that a violated property read when it failed. */
  readsOf({ id }: Violation) {
    const reads = this.capture.recorder.failedReads.get(id) ?? [];
    return {
      topics: [...new Set(reads.filter((read) => 'topic' in read).map(({ topic }) => topic))],
      files: reads.filter((read) => 'path' in read),
      selections: reads.filter((read) => 'operations' in read),
      queries: reads.filter((read) => 'sql' in read).map(({ sql }) => sql),
    };
  }

  /**
   * Returns the action that led to a point in the run. It follows the trace's causes back to an event with
   * which an action woke a process, such as the delivery of its request or its response.
   */
  causeOf({ cause, order }: Pick<Moment, 'cause' | 'order'>): Action | undefined {
    let event = cause;
    // The chain ends at a negative event, which stands for no cause.
    for (let hops = 0; event >= 0 && hops < hopsMax; hops++) {
      // One event can deliver several actions, as when a packet has two messages. The latest counts.
      const found = this.actionsDeliveredBy(event).findLast((each) => each.order < order);
      if (found !== undefined) return found;
      event = causeOfEvent(this.capture, event);
    }
    return undefined;
  }

  /** Returns the actions with which an event wakes the process on its own lane. */
  private actionsDeliveredBy(event: number): readonly Action[] {
    return this.byInput.get(`${this.capture.trace.lanes[event]}:${event}`) ?? [];
  }

  /** Returns the action that led to a moment, its parent, and so on, up to `count` actions. */
  ancestorsOf(moment: Pick<Moment, 'cause' | 'order'>, count: number): Action[] {
    const parent = count > 0 ? this.causeOf(moment) : undefined;
    return parent === undefined ? [] : [parent, ...this.ancestorsOf(parent, count - 1)];
  }

  /** Returns the actions that an action led to directly. */
  childrenOf(action: Action): readonly Action[] {
    this.children ??= Map.groupBy(this.all, (each) => this.causeOf(each));
    return this.children.get(action) ?? [];
  }
}

/** The events of an action, besides deliveries, that a process can be given as an input. */
const inputKinds = new Set([Kind.boot, Kind.process, Kind.syncDone, Kind.invoke, Kind.return]);

// --- Logs

/** Fields that JSON loggers add to every line. */
const routineFields = new Set([
  'level',
  'time',
  'timestamp',
  'pid',
  'hostname',
  'msg',
  'message',
  'name',
  'v',
]);

/** Returns an action for each line that a program or a client has logged. */
function logActions(capture: Capture): LocalAction[] {
  const { world, info, recorder } = capture;
  const lanes = new Map(info.lanes.map(({ name, id }) => [name, id]));
  // The violation itself shows an uncaught error, with its source.
  const lines = world.logs.lines.filter(({ event }) => !recorder.crashLines.has(event));
  return lines.map((line) => ({
    kind: 'log',
    ...actionAt(capture, line.event),
    // The trace puts a `client.log` call on the scenario's lane, 0, so find the client's lane by its name.
    lane: lanes.get(line.machine) ?? 0,
    ...summarizeLog(line),
  }));
}

/**
 * Returns a line's summary, its fields, and its full text if that differs. The summary of
 * `{"msg":"paid","id":7}` is `paid id=7`.
 */
function summarizeLog(line: LogLine) {
  // `message` is the message field of a JSON line, or else the text without prefixes such as a timestamp.
  const { message, fields } = parseSingleLine(line);
  const text = withoutColours(line.text);
  const hasJsonMessage = text.startsWith('{') && message !== text;
  // Of the prefixes, only the level of an error or a warning is worth its room.
  const [level] =
    /\b(?:WARN(?:ING)?|ERROR|FATAL)\b/.exec(text.slice(0, Math.max(0, text.indexOf(message)))) ?? [];
  const plain = level === undefined ? message : `${level} ${message}`;
  const summary = abridge(hasJsonMessage ? appendFields(message, fields) : plain, labelMax);
  return {
    summary,
    ...(summary !== text && { text: text.slice(0, textMax) }),
    ...(fields.length > 0 && { fields }),
  };
}

/** Splits a log line into its message and its first fields, as `[name, text]` pairs of bounded length. */
function parseSingleLine({ text, fields: loggedObjectJson }: LogLine) {
  // The parser asks for the following lines to join an object that spans several. Here each stands alone.
  const noFollowingLines = (): string[] => [];
  const parsed = parseLogLine(text, loggedObjectJson, noFollowingLines);
  const asText = (value: unknown): string => (typeof value === 'string' ? value : dataText(value));
  const fields = Object.entries(parsed.fields)
    .slice(0, fieldsMax)
    .map(([name, value]) => [name, asText(value).slice(0, textMax)] as const);
  return { message: parsed.message, fields };
}

/** Appends fields to a message, as in `paid id=7`, except those that a logger adds to every line. */
function appendFields(message: string, fields: readonly (readonly [string, string])[]): string {
  const informative = fields.filter(([name]) => !routineFields.has(name));
  return [message, ...informative.map(([name, value]) => `${name}=${value}`)].join(' ');
}

// --- Processes and services

/** Returns an action for each start and each end of a process. A kill is shown as a fault instead. */
function processActions(capture: Capture): LocalAction[] {
  const { trace } = capture;
  const changes = new Map<number, ProcessChange>();
  const bootsByLane = Map.groupBy(eventsOfKind(trace, 'boot'), (boot) => trace.lanes[boot]);
  for (const [first, ...later] of bootsByLane.values()) {
    changes.set(first, { kind: 'start' });
    for (const event of later) changes.set(event, { kind: 'restart' });
  }
  for (const event of eventsOfKind(trace, 'process')) {
    const name = trace.text(event, argument('process', 'text'));
    const change = processChangeNames[trace.arg(event, argument('process', 'change'))];
    const code = trace.arg(event, argument('process', 'code'));
    if (change === 'started') changes.set(event, { kind: 'childStart', name });
    if (change === 'exited') changes.set(event, { kind: 'childExit', name, code });
  }
  for (const event of eventsOfKind(trace, 'stopped')) changes.set(event, { kind: 'exit' });
  for (const event of eventsOfKind(trace, 'failed')) {
    const reason = trace.text(event, argument('failed', 'text'));
    if (reason !== 'killed') changes.set(event, { kind: 'failure', reason: abridge(reason, labelMax) });
  }
  return [...changes].map(([event, change]): LocalAction => {
    const action = { kind: 'process' as const, ...actionAt(capture, event), change };
    // Node exits when its event loop is empty, even if an `await` is still pending.
    const idle = capture.recorder.idleExits.find(
      ({ lane, atNs }) => lane === action.lane && atNs === action.atNs,
    );
    if (change.kind !== 'exit' || idle?.awaited === undefined) return action;
    return { ...action, change: { kind: 'exit', isIdle: true }, source: idle.awaited };
  });
}

/** Returns an action for each election of a leader, and for each event that a service has reported. */
function serviceActions(capture: Capture, internalLanes: ReadonlySet<LaneId>): LocalAction[] {
  const { trace, recorder } = capture;
  const elections = eventsOfKind(trace, 'role')
    .filter((event) => roleNames[trace.arg(event, argument('role', 'role'))] === 'leader')
    .map((event) => electionAction(capture, event, internalLanes));
  const reported = recorder.serviceEvents.map((each): LocalAction => ({
    ...each,
    kind: 'service',
    events: [lastEventAt(each.order)],
  }));
  return [...elections, ...reported];
}

/** Returns the action of a `role` event in which a machine becomes the leader. */
function electionAction(capture: Capture, event: number, internalLanes: ReadonlySet<LaneId>): LocalAction {
  const action = { kind: 'service' as const, ...actionAt(capture, event) };
  const term = capture.trace.arg(event, argument('role', 'term'));
  const hasNoTerms = term === 0;
  const what = hasNoTerms
    ? msg('explain/leads', 'becomes the leader')
    : msg('explain/leads-term', 'becomes the leader of term {term}', { term });
  if (!internalLanes.has(action.lane)) return { ...action, label: what };
  // A service with hidden internals has one column, so name the machine, and omit the line of its code.
  const machine = capture.world.nameOf(action.lane);
  return {
    ...action,
    source: undefined,
    label: msg('explain/on-machine', '{machine} {what}', { machine, what }),
  };
}
