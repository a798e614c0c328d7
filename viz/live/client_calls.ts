/**
 * Client requests that the user sends by hand. This module opens the request form, and lists the results
 * below the live run's control bar.
 */
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { type FaultAction } from '../../sim/faults/schedule.ts';
import { argument, Kind, type WatchedChange } from '../../sim/trace/kinds.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import { isSuccessfulGet } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { lowerBound } from '../model/trace.ts';
import { translatable, t, translated, translatedMessage } from '../model/text.ts';
import { type CallStart, shapeOf } from './acts.ts';
import type { CallDialog, CallRequest } from './call_dialog.ts';
import type { LiveRun } from './live_run.ts';
import type { StagePosition } from '../drawing/stage_position.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';

/**
 * The longest virtual time to wait for a request's result. By then the request has either received a response
 * or timed out.
 */
const responseNsMax = 3_000_000_000;

interface ClientCallsHost {
  /** The run, if it is live. */
  readonly live: LiveRun | undefined;
  readonly position: StagePosition;
  readonly showError: (description: string) => void;
}

/** The form in which the user composes a client request. */
export class ClientCalls {
  /** The container for the lazily loaded form. */
  readonly element = h('div', {});
  private dialog: CallDialog | null = null;
  private readonly host: ClientCallsHost;

  constructor(host: ClientCallsHost) {
    this.host = host;
  }

  /** Opens the form for a request that is sent at `atNs`, and passes the request to `send`. */
  open(start: CallStart, model: RunModel, atNs: number, send: (request: CallRequest) => void): void {
    const { live, position } = this.host;
    const when = t`At ${formatVirtualTime(atNs)}`;
    // The stage stays where it is, so that the user can follow the request.
    const canWait = live?.running === false && position.atNs === null;
    const event = model.facts.eventAt(atNs);
    const members = new Map(
      model.members.map(({ id, name }) => {
        const { status } = model.facts.stateAt(id, event);
        const label =
          status === 'down' ? t`${name} (down)` : status === 'paused' ? t`${name} (paused)` : name;
        return [id, label];
      }),
    );
    this.form()
      .then((form) => form.open(start, shapeOf(model.info.lanes), members, when, canWait, send))
      .catch((error: unknown) => this.host.showError(t`Could not load the request form: ${String(error)}`));
  }

  /**
   * Preloads the form, so that no keystrokes are lost when the user opens it with a keyboard shortcut and
   * starts typing.
   */
  prepare(): void {
    this.form().catch(() => undefined);
  }

  private async form(): Promise<CallDialog> {
    if (this.dialog !== null) return this.dialog;
    const { CallDialog: Made } = await import('./call_dialog.ts');
    this.dialog ??= new Made();
    this.element.append(this.dialog.element);
    return this.dialog;
  }
}

/** Advances a live run until the user's latest request has its response. */
export async function untilResponse(live: LiveRun): Promise<void> {
  const event = lastManualCall(live.model);
  const action = JSON.parse(live.model.trace.text(event, 0)) as CallAction;
  // A watch has no final response to wait for.
  if (action.request.kind !== 'watch')
    await live.until((model) => resultOf(model, event, action, Infinity).state !== 'open', responseNsMax);
}

type CallAction = Extract<FaultAction, { kind: 'call' }>;

/** A client request that the user sent by hand, and its result so far. */
interface CallResult {
  /**
   * The trace event to select when the user clicks the result. This is the request's most recent event: its
   * return, its invocation, or the event that injected it. For a watch, it is the last delivery of changes.
   */
  readonly event: number;
  readonly description: string;
  readonly result: string;
  readonly state: 'open' | 'ok' | 'failed';
}

/** The requests whose result names its revision. That of a read would be mistaken for the key's revision. */
const writeKinds: ReadonlySet<string> = new Set(['put', 'delete']);

const returnRevision = argument('return', 'revision');
const watchNumber = argument('watched', 'watch');
const watchCount = argument('watched', 'count');
const watchText = argument('watched', 'text');

/**
 * Collects the requests that the user sent by hand. As the run grows, each call scans only the new events.
 */
class CallResults {
  private readonly calls: { readonly event: number; readonly action: CallAction }[] = [];
  private seen = 0;

  /** Returns the `last` most recent results as the first `events` events show them, newest first. */
  of(model: RunModel, last: number, events: number): readonly CallResult[] {
    const { trace } = model;
    for (; this.seen < trace.length; this.seen++) {
      if (trace.kinds[this.seen] !== Kind.fault) continue;
      const action = JSON.parse(trace.text(this.seen, 0)) as FaultAction;
      if (action.kind === 'call') this.calls.push({ event: this.seen, action });
    }
    return this.calls
      .filter(({ event }) => event < events)
      .slice(-last)
      .toReversed()
      .map(({ event, action }) => resultOf(model, event, action, events));
  }
}

/**
 * Returns the result of the request injected at `event`, as the first `events` events show it. Its state is
 * `open` until the response arrives.
 */
function resultOf(model: RunModel, event: number, action: CallAction, events: number): CallResult {
  const description = translatedMessage(builtInFaults.flag([action], model.info).long);
  const [effect] = model.effects.of(event);
  if (action.request.kind === 'watch') return { description, ...watchResult(model, event, effect, events) };
  if (action.request.kind === 'stopKeeping') return { event, description, result: t`done`, state: 'ok' };
  const operation = effect === undefined ? undefined : model.operations.byId(model.trace.arg(effect, 0));
  if (operation === undefined) return { event, description, result: t`requested`, state: 'open' };
  const { returnEvent, invokeEvent, startNs, endNs, status } = operation;
  if (returnEvent < 0 || returnEvent >= events)
    return { event: invokeEvent, description, result: t`no response yet`, state: 'open' };
  const took = formatShortDuration(endNs - startNs);
  const revision = model.trace.arg(returnEvent, returnRevision);
  const isMissing = isSuccessfulGet(operation) && (operation.response['value'] ?? null) === null;
  const outcome = isMissing ? t`no such key` : translated(operation.result);
  const result =
    status === 0 && revision > 0 && writeKinds.has(action.request.kind)
      ? t`${outcome}, revision ${revision}, after ${took}`
      : t`${outcome}, after ${took}`;
  return { event: returnEvent, description, result, state: status === 0 ? 'ok' : 'failed' };
}

function watchResult(
  model: RunModel,
  event: number,
  opened: number | undefined,
  end: number,
): Omit<CallResult, 'description'> {
  const { trace } = model;
  if (opened === undefined) return { event, result: t`requested`, state: 'open' };
  const watch = trace.arg(opened, watchNumber);
  let count = 0;
  let last = opened;
  for (let row = opened; row < Math.min(end, trace.length); row++) {
    if (trace.kinds[row] !== Kind.watched || trace.arg(row, watchNumber) !== watch) continue;
    const events = trace.arg(row, watchCount);
    count += events;
    if (events > 0) last = row;
  }
  if (count === 0) return { event: opened, result: t`no events received yet`, state: 'open' };
  const { events = [] } = JSON.parse(trace.text(last, watchText)) as {
    readonly events?: readonly WatchedChange[];
  };
  const change = events.at(-1);
  const newest = change === undefined ? '' : describeChange(change);
  return {
    event: last,
    result: t`${count} events, the last: ${newest}`,
    state: 'ok',
  };
}

/** Describes a watch event, such as "put a = 1 at revision 2". */
function describeChange({ type, key, value, revision }: WatchedChange): string {
  const request = value === undefined ? `${type} ${key}` : `${type} ${key} = ${value}`;
  return `${request} ${t`at revision ${revision}`}`;
}

/** Returns the event that injected the user's most recent client request, or -1. */
function lastManualCall({ trace }: RunModel): number {
  for (let row = trace.length - 1; row >= 0; row--) {
    if (trace.kinds[row] !== Kind.fault) continue;
    const { kind } = JSON.parse(trace.text(row, 0)) as FaultAction;
    if (kind === 'call') return row;
  }
  return -1;
}

/** The number of recent requests to list. */
const shownMax = 6;

const hint = translatable('Send your own request with \u201cPut, get \u2026\u201d (P).');

/** Renders the manual requests and their results at the moment shown. Clicking one selects its event. */
export function callResultList(
  live: LiveRun,
  position: StagePosition,
  go: (event: number) => void,
  closed: AbortSignal,
): HTMLElement {
  let results = new CallResults();
  let shownEvents = -1;
  const list = h('ol');
  const place = { class: 'call-results', role: 'log', 'aria-label': t`Manual client requests`, tabindex: 0 };
  const nothing = h('li', { class: 'quiet' }, translated(hint));
  const shown = new Map<string, HTMLElement>();
  const render = (): void => {
    const events = lowerBound(live.model.trace.timesNs, Math.floor(position.atNs ?? live.nowNs) + 1);
    if (events === shownEvents) return;
    shownEvents = events;
    const rows = results.of(live.model, shownMax, events).map((callResult) => {
      const key = `${callResult.event} ${callResult.description} ${callResult.result}`;
      const row = shown.get(key) ?? resultRow(callResult, go);
      shown.set(key, row);
      return row;
    });
    const wanted = rows.length === 0 ? [nothing] : rows;
    // Leave an unchanged list alone, or screen readers would announce it again.
    const same =
      wanted.length === list.children.length && wanted.every((row, at) => list.children[at] === row);
    if (!same) replaceChildren(list, ...wanted);
  };
  live.onChange((change) => {
    if (change === 'rewind') [results, shownEvents] = [new CallResults(), -1];
    if (change !== 'state') render();
  }, closed);
  position.onMove(render);
  render();
  return h('div', place, list);
}

function resultRow(
  { event, description, result, state }: CallResult,
  go: (event: number) => void,
): HTMLElement {
  const button = h(
    'button',
    {
      type: 'button',
      class: `call-result ${state}`,
      title: t`${description}: ${result}. Show it on the timeline`,
      onclick: () => go(event),
    },
    h('b', {}, description),
    h('span', {}, result),
  );
  return h('li', {}, button);
}
