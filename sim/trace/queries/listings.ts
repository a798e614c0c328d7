/** The logs and the calls of a run. They come from its trace alone, without a replay. */
import type { Lane } from '../../base/lane.ts';
import { hintFor } from '../../base/near_name.ts';
import { UsageError } from '../../base/usage_error.ts';
import { isServedReturn } from '../availability.ts';
import { argument, Kind, logLevelNames, statusNames } from '../kinds.ts';
import { operationLabel } from '../operation_label.ts';
import type { RecordedEvents, RunInfo } from '../run_info.ts';

/** A `RunFile`, or the viewer's model of one. */
interface ListedRun {
  readonly info: Pick<RunInfo, 'lanes' | 'detail'>;
  readonly trace: Omit<RecordedEvents, 'textOf' | 'textCount'>;
}

/** The moment just after an event, or after all events up to a virtual time. */
export type RunMoment = { readonly event: number } | { readonly atNs: number };

/** A part of a run (default: all of it). It includes both ends. */
export interface Period {
  /** The name of a machine, a client or a group. */
  readonly machine?: string | undefined;
  readonly from?: RunMoment | undefined;
  readonly to?: RunMoment | undefined;
}

interface ListedEvent {
  readonly event: number;
  readonly atNs: number;
  readonly machine: string;
}

/** A line that a program or a client logged. */
export interface LoggedLine extends ListedEvent {
  readonly level: (typeof logLevelNames)[number];
  readonly text: string;
}

/** An operation or a watch of the workload, or a program's own request or statement. `event` begins it. */
export interface ListedCall extends ListedEvent {
  /** The machine that it was sent to, if that was captured. */
  readonly to?: string;
  readonly request: string;
  /** The request's body, if that was captured. */
  readonly body?: string;
  readonly status: (typeof statusNames)[number] | 'pending';
  /** See served.ts. */
  readonly isServed: boolean;
  /** These three are absent if it never ended. */
  readonly response?: string;
  readonly returnEvent?: number;
  readonly durationNs?: number;
}

/** Returns the lanes of a machine, a client or a group, or all without a name. Throws UsageError. */
export function lanesNamed(lanes: readonly Lane[], name: string | undefined): readonly Lane[] {
  if (name === undefined) return lanes;
  const found = lanes.filter((lane) => lane.name === name || lane.group === name);
  if (found.length > 0) return found;
  const names = lanes.slice(1).map((lane) => lane.name);
  throw new UsageError(
    `the run has no machine "${name}". ${hintFor(name, names, `It has ${names.join(', ')}.`)}`,
  );
}

/** Returns a function that tells whether an event is in a period. Throws UsageError. */
export function periodFilter(
  lanes: readonly Lane[],
  { machine, from, to }: Period,
): (listed: ListedEvent) => boolean {
  const names = new Set(lanesNamed(lanes, machine).map(({ name }) => name));
  const distance = ({ event, atNs }: ListedEvent, moment: RunMoment): number =>
    'event' in moment ? event - moment.event : atNs - moment.atNs;
  return (listed) =>
    names.has(listed.machine) &&
    (from === undefined || distance(listed, from) >= 0) &&
    (to === undefined || distance(listed, to) <= 0);
}

/** Returns the lines that were logged in a period. Throws UsageError for an unknown machine. */
export function logsOf(run: ListedRun, period: Period = {}): LoggedLine[] {
  const { trace, info } = run;
  const clients = info.lanes.filter(({ kind }) => kind === 'client');
  const lines: LoggedLine[] = [];
  for (let event = 0; event < trace.length; event++) {
    if (trace.kinds[event] === Kind.log) {
      const level = logLevelNames[trace.arg(event, argument('log', 'level'))] ?? 'info';
      lines.push({ ...listedEvent(run, event), level, text: trace.text(event, argument('log', 'text')) });
    } else if (trace.kinds[event] === Kind.note) {
      // The trace has `client.log` as a note that starts with the client's name.
      const [machine = '', ...words] = trace.text(event, argument('note', 'text')).split(' ');
      if (clients.some(({ name }) => name === machine))
        lines.push({ ...listedEvent(run, event), machine, level: 'info', text: words.join(' ') });
    }
  }
  return lines.filter(periodFilter(info.lanes, period));
}

/** Returns the calls that began in a period, by or to its machine. Throws UsageError for an unknown one. */
export function callsOf(run: ListedRun, period: Period = {}): ListedCall[] {
  const { trace, info } = run;
  const calls = new Map<number, ListedCall>();
  for (let event = 0; event < trace.length; event++) {
    if (trace.kinds[event] === Kind.invoke)
      calls.set(trace.arg(event, argument('invoke', 'operation')), pendingCall(run, event));
    if (trace.kinds[event] === Kind.watched) {
      const id = -trace.arg(event, argument('watched', 'watch'));
      const watch = withWatchEvent(run, event, calls.get(id));
      if (watch !== undefined) calls.set(id, watch);
    }
    if (trace.kinds[event] !== Kind.return) continue;
    const id = trace.arg(event, argument('return', 'operation'));
    const call = calls.get(id);
    if (call === undefined) continue;
    const response = descriptionIn(trace.text(event, argument('return', 'text')));
    calls.set(id, {
      ...call,
      status: statusNames[trace.arg(event, argument('return', 'status'))] ?? 'unknown',
      isServed: isServedReturn(trace, event),
      response: formatHttp(response, ['status']) ?? response,
      returnEvent: event,
      durationNs: (trace.timesNs[event] as number) - call.atNs,
    });
  }
  const isInPeriod = periodFilter(info.lanes, period);
  return [...calls.values()].filter(
    (call) => isInPeriod(call) || (call.to !== undefined && isInPeriod({ ...call, machine: call.to })),
  );
}

/** Returns a watch after one of its events. Like a program's, it returns when it is established. */
function withWatchEvent(run: ListedRun, event: number, watch?: ListedCall): ListedCall | undefined {
  if (watch?.returnEvent !== undefined) return watch;
  const { trace } = run;
  const { kind, key, rangeEnd, reason } = fieldsIn(trace.text(event, argument('watched', 'text')));
  const revision = trace.arg(event, argument('watched', 'revision'));
  const listed = listedEvent(run, event);
  if (kind === 'opened') {
    const end = typeof rangeEnd === 'string' ? `..${rangeEnd.replace(/^\0$/, '')}` : '';
    const request = `watch ${String(key)}${end}${revision > 0 ? ` from revision ${revision}` : ''}`;
    return { ...listed, request, status: 'pending', isServed: false };
  }
  if (watch === undefined || (kind !== 'created' && kind !== 'canceled')) return watch;
  const isServed = kind === 'created';
  return {
    ...watch,
    status: isServed ? 'ok' : 'fail',
    isServed,
    response: isServed ? `created at revision ${revision}` : typeof reason === 'string' ? reason : kind,
    returnEvent: event,
    durationNs: listed.atNs - watch.atNs,
  };
}

function pendingCall(run: ListedRun, event: number): ListedCall {
  const detail = run.info.detail?.events[event];
  const to = run.info.lanes[detail?.to ?? -1]?.name;
  const body = detail?.request?.body;
  const request = descriptionIn(run.trace.text(event, argument('invoke', 'text')));
  return {
    ...listedEvent(run, event),
    ...(to !== undefined && { to }),
    request: formatHttp(request, ['method', 'url']) ?? operationLabel(request),
    ...(body !== undefined && { body }),
    status: 'pending',
    isServed: false,
  };
}

function listedEvent({ trace, info }: ListedRun, event: number): ListedEvent {
  const machine = info.lanes[trace.lanes[event] as number]?.name ?? '';
  return { event, atNs: trace.timesNs[event] as number, machine };
}

/** Returns the `description` in the JSON of a request or a response, or else all of the JSON. */
function descriptionIn(json: string): string {
  const { description } = fieldsIn(json);
  return typeof description === 'string' ? description : json;
}

/**
 * Formats a request or a response of `client.fetch` as the fields of its first line, followed by its body.
 * Returns undefined for other data.
 */
function formatHttp(json: string, firstLine: readonly string[]): string | undefined {
  const { headers: _headers, body = '', ...fields } = fieldsIn(json);
  const parts = [...firstLine.map((name) => fields[name]), body];
  const isHttp =
    Object.keys(fields).length === firstLine.length &&
    parts.every((part) => typeof part === 'string' || typeof part === 'number');
  return isHttp ? parts.join(' ').trimEnd() : undefined;
}

function fieldsIn(json: string): Readonly<Record<string, unknown>> {
  try {
    return json.startsWith('{') ? (JSON.parse(json) as Record<string, unknown>) : {};
  } catch {
    // A trace is untrusted.
    return {};
  }
}
