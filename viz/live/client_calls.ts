/** Asking a client by hand: a form, an intervention, and what came of it in a list below the live run's bar. */
import { durationText } from '../../sim/faults/fault.ts';
import { type FaultAction } from '../../sim/faults/schedule.ts';
import { argument, Kind } from '../../sim/trace/kinds.ts';
import { momentText } from '../../sim/base/moment_text.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import type { RunModel } from '../model/run_model.ts';
import { later, t, translated, translatedMessage } from '../model/text.ts';
import type { CallStart, Shape } from './acts.ts';
import type { CallDialog, CallRequest } from './call_dialog.ts';
import type { LiveRun } from './live_run.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';

/** A call is answered by then, or its client gives up. */
const answerNsMax = 3_000_000_000;

interface ClientCallsHost {
  /** Does it now to the live run; whether anything was done. */
  readonly actNow: (actions: readonly FaultAction[]) => Promise<boolean>;
  /** Asks how a fork with it is to go on. */
  readonly askFork: (actions: readonly FaultAction[], target: string, atNs: number) => void;
  readonly complain: (words: string) => void;
}

/** What clients are asked for by hand: a form, then an intervention, and the run goes on until the answer if that was asked for. */
export class ClientCalls {
  /** Where the form goes, which is fetched when somebody first asks for it. */
  readonly element = h('div', {});
  private dialog: CallDialog | null = null;
  private readonly host: ClientCallsHost;

  constructor(host: ClientCallsHost) {
    this.host = host;
  }

  /** `live`: the run that it is done to, now; undefined: it is done to the run that is shown, at `atNs`, as a fork. */
  open(start: CallStart, shape: Shape, live: LiveRun | undefined, atNs: number): void {
    const moment = momentText(Math.round(live?.nowNs ?? atNs));
    const when = live === undefined ? t`From ${moment} on, as a fork` : t`Now, at ${moment}`;
    const choose = (request: CallRequest): void => {
      const { action } = request;
      if (live === undefined) this.host.askFork([action], `c${action.client}`, atNs);
      else void this.callNow(live, request);
    };
    this.form()
      .then((form) => form.open(start, shape, when, live?.going === false, choose))
      .catch((error: unknown) => this.host.complain(t`There is no form to ask with: ${String(error)}`));
  }

  /** Fetches the form before somebody asks for it: in a live run one types right after the key for it. */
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

  private async callNow(live: LiveRun, { action, goOn }: CallRequest): Promise<void> {
    const done = await this.host.actNow([action]);
    const event = lastAsked(live.model);
    // A watch is never answered for good.
    if (!done || !goOn || event < 0 || action.request.kind === 'watch') return;
    await live.until((model) => answerOf(model, event, action).state !== 'open', answerNsMax);
  }
}

type AskedAction = Extract<FaultAction, { kind: 'call' }>;

/** What a client was asked for by hand, and what came of it so far. */
interface Answer {
  /** The event that says it best: the return, else the call, else the intervention. */
  readonly event: number;
  readonly words: string;
  readonly result: string;
  readonly state: 'open' | 'ok' | 'failed';
}

const watchNumber = argument('watched', 'watch');
const watchCount = argument('watched', 'count');
const watchText = argument('watched', 'text');

/** Finds what was asked by hand in a run that grows. */
class Answers {
  private readonly asked: { readonly event: number; readonly action: AskedAction }[] = [];
  private seen = 0;

  /** The last of them, the newest first. */
  of(model: RunModel, last: number): readonly Answer[] {
    const { trace } = model;
    for (; this.seen < trace.length; this.seen++) {
      if (trace.kinds[this.seen] !== Kind.fault) continue;
      const action = JSON.parse(trace.text(this.seen, 0)) as FaultAction;
      if (action.kind === 'call') this.asked.push({ event: this.seen, action });
    }
    return this.asked
      .slice(-last)
      .toReversed()
      .map(({ event, action }) => answerOf(model, event, action));
  }
}

/** The answer to what is asked at this event of the run; `open` as long as there is none. */
function answerOf(model: RunModel, event: number, action: AskedAction): Answer {
  const words = translatedMessage(builtInFaults.flag([action], model.info).long);
  const [effect] = model.effects.of(event);
  if (action.request.kind === 'watch') return { words, ...heard(model, event, effect) };
  if (action.request.kind === 'stopKeeping') return { event, words, result: t`done`, state: 'ok' };
  const operation = effect === undefined ? undefined : model.operations.byId(model.trace.arg(effect, 0));
  if (operation === undefined) return { event, words, result: t`asked`, state: 'open' };
  const { returnEvent, invokeEvent, startNs, endNs, status } = operation;
  if (returnEvent < 0) return { event: invokeEvent, words, result: t`no answer yet`, state: 'open' };
  const took = durationText(endNs - startNs);
  const result = t`${translated(operation.result)}, after ${took}`;
  return { event: returnEvent, words, result, state: status === 0 ? 'ok' : 'failed' };
}

function heard(model: RunModel, event: number, opened: number | undefined): Omit<Answer, 'words'> {
  const { trace } = model;
  if (opened === undefined) return { event, result: t`asked`, state: 'open' };
  const watch = trace.arg(opened, watchNumber);
  let count = 0;
  let last = opened;
  for (let row = opened; row < trace.length; row++) {
    if (trace.kinds[row] !== Kind.watched || trace.arg(row, watchNumber) !== watch) continue;
    const events = trace.arg(row, watchCount);
    count += events;
    if (events > 0) last = row;
  }
  if (count === 0) return { event: opened, result: t`has heard of nothing yet`, state: 'open' };
  const { events = [] } = JSON.parse(trace.text(last, watchText)) as { readonly events?: readonly string[] };
  const newest = (events.at(-1) ?? '').replace(
    /@(\d+)$/,
    (_, revision: string) => t`at revision ${revision}`,
  );
  return {
    event: last,
    result: t`${count} events, the last: ${newest}`,
    state: 'ok',
  };
}

/** The last event at which a client was asked by hand; -1 for none. */
function lastAsked({ trace }: RunModel): number {
  for (let row = trace.length - 1; row >= 0; row--) {
    if (trace.kinds[row] !== Kind.fault) continue;
    const { kind } = JSON.parse(trace.text(row, 0)) as FaultAction;
    if (kind === 'call') return row;
  }
  return -1;
}

/** So many are enough to see what came of what one has just asked. */
const shownMax = 6;

const hint = later(
  'Nobody has asked for anything yet: \u201cPut, get \u2026\u201d (P) asks a client, and its answer stands here.',
);

/** What clients were asked for by hand and what came of it, below the live run's bar. A click selects the event. */
export function answerList(live: LiveRun, go: (event: number) => void): HTMLElement {
  const answers = new Answers();
  const list = h('ol');
  const place = { class: 'answers', role: 'log', 'aria-label': t`What clients were asked for`, tabindex: 0 };
  const nothing = h('li', { class: 'quiet' }, translated(hint));
  const shown = new Map<string, HTMLElement>();
  const render = (): void => {
    const rows = answers.of(live.model, shownMax).map((answer) => {
      const key = `${answer.event} ${answer.words} ${answer.result}`;
      const row = shown.get(key) ?? answerRow(answer, go);
      shown.set(key, row);
      return row;
    });
    const wanted = rows.length === 0 ? [nothing] : rows;
    // What has not changed is not read out again.
    const same =
      wanted.length === list.children.length && wanted.every((row, at) => list.children[at] === row);
    if (!same) replaceChildren(list, ...wanted);
  };
  live.onChange((change) => {
    if (change === 'model') render();
  });
  render();
  return h('div', place, list);
}

function answerRow({ event, words, result, state }: Answer, go: (event: number) => void): HTMLElement {
  const button = h(
    'button',
    {
      type: 'button',
      class: `answer ${state}`,
      title: t`${words}: ${result}. Show it on the timeline`,
      onclick: () => go(event),
    },
    h('b', {}, words),
    h('span', {}, result),
  );
  return h('li', {}, button);
}
