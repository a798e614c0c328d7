/** The debugger's logs and requests. They need no replay, so a saved report has them too. */
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { withoutColours } from '../../sim/trace/log_formats.ts';
import {
  callsOf,
  type ListedCall,
  type LoggedLine,
  logsOf,
  type Period,
} from '../../sim/trace/queries/listings.ts';
import { type Child, h } from '../drawing/dom.ts';
import { effectsOfCall } from '../model/call_effects.ts';
import { describeTraceEvent, laneName } from '../model/describe_event.ts';
import { detailOf } from '../model/detail.ts';
import { t } from '../model/text.ts';
import { describeFate } from '../report/describe_step.ts';
import { payloadSections } from '../report/step_details.ts';
import { MomentList, momentRow } from './moment_list.ts';
import { choice, codeField, type DebuggedRun, note, type Panel, toolbar } from './parts.ts';

const effectsMax = 50;

interface Listing<Item> {
  readonly items: (period: Period) => readonly Item[];
  /** The text that the filter searches. */
  readonly text: (item: Item) => string;
  readonly isProblem: (item: Item) => boolean;
  readonly cells: (item: Item) => readonly Child[];
  readonly details?: (item: Item) => HTMLElement;
}

export function logsPanel(run: DebuggedRun): Panel {
  return listingPanel<LoggedLine>(run, t`errors and warnings`, {
    items: (period) => logsOf(run.model, period),
    text: ({ text }) => withoutColours(text),
    isProblem: ({ level }) => level === 'error' || level === 'warning',
    cells: ({ text, level }) => [h('code', { class: `is-${level}` }, withoutColours(text))],
  });
}

export function requestsPanel(run: DebuggedRun): Panel {
  return listingPanel<ListedCall>(run, t`only failed`, {
    items: (period) => callsOf(run.model, period).map((call) => withCapturedTitles(run, call)),
    text: ({ request, body = '', response = '' }) => `${request} ${body} ${response}`,
    isProblem: ({ isServed }) => !isServed,
    cells: callCells,
    details: (call) => callDetails(run, call),
  });
}

/** The trace has a workload's HTTP call as JSON, in which the route would be out of sight. */
function withCapturedTitles({ model }: DebuggedRun, call: ListedCall): ListedCall {
  const { request, response } = detailOf(model, call.event) ?? {};
  if (request === undefined || !model.clients.some(({ name }) => name === call.machine)) return call;
  return {
    ...call,
    request: request.title,
    ...(call.status === 'ok' && response && { response: response.title }),
  };
}

function listingPanel<Item extends LoggedLine | ListedCall>(
  run: DebuggedRun,
  problemsLabel: string,
  listing: Listing<Item>,
): Panel {
  const list = new MomentList<Item>({ ...listing, choose: ({ event }) => run.go(event) });
  const names = run.model.info.lanes.slice(1).map(({ name }) => name);
  const machine = choice(t`Machine`, [t`all machines`, ...names], filter);
  const search = codeField(t`Filter`);
  const onlyProblems = h('input', { type: 'checkbox', onchange: filter });
  let items = listing.items({});
  let now = 0;

  function filter(): void {
    const wanted = search.value.toLowerCase();
    items = listing
      .items({ machine: names[machine.selectedIndex - 1] })
      .filter((item) => !onlyProblems.checked || listing.isProblem(item))
      .filter((item) => listing.text(item).toLowerCase().includes(wanted));
    show({ event: now });
  }

  function show({ event }: { readonly event: number }): void {
    now = event;
    list.show(
      items,
      items.findLastIndex((item) => item.event <= now),
    );
  }

  search.addEventListener('input', filter);
  return {
    element: h(
      'div',
      {},
      toolbar(filter, machine, search, h('label', {}, onlyProblems, problemsLabel)),
      list.element,
    ),
    show,
  };
}

function callCells({
  request,
  body = '',
  response = t`no response`,
  isServed,
  durationNs,
}: ListedCall): Child[] {
  return [
    h('code', { class: 'debug-request', title: request }, request, ' ', h('span', { class: 'quiet' }, body)),
    h('span', { class: `debug-status ${isServed ? 'is-passed' : 'is-failed'}`, title: response }, response),
    h('span', { class: 'debug-duration' }, durationNs === undefined ? '' : formatShortDuration(durationNs)),
  ];
}

function callDetails(run: DebuggedRun, call: ListedCall): HTMLElement {
  const { event, returnEvent, atNs, durationNs = 0, machine, response } = call;
  const detail = detailOf(run.model, event) ?? {};
  const [requestFate, responseFate] = [detail.requestFate, detail.responseFate].map(
    (fate) => fate && describeFate(fate),
  );
  return h(
    'div',
    { class: 'debug-details' },
    requestFate ? note(t`request: ${requestFate}`) : null,
    ...effectRows(run, call),
    responseFate ? note(t`response: ${responseFate}`) : null,
    returnEvent === undefined
      ? null
      : momentRow({ atNs: atNs + durationNs, machine }, [h('code', {}, `\u2190 ${response}`)], () =>
          run.go(returnEvent),
        ),
    h('div', { class: 'debug-payloads' }, ...payloadSections(detail)),
  );
}

function effectRows({ model, go }: DebuggedRun, call: ListedCall): Child[] {
  const effects = effectsOfCall(model, call.event);
  if (effects === null) return [note(t`The run does not show what this request caused.`)];
  const calls = new Map(callsOf(model).map((each) => [each.event, each]));
  const rows = effects.slice(0, effectsMax).map((event) => {
    const inner = calls.get(event);
    const place = {
      atNs: model.trace.timesNs[event] as number,
      machine: laneName(model, model.trace.lanes[event] as number),
    };
    return momentRow(
      place,
      inner ? callCells(inner) : [h('code', {}, describeTraceEvent(model, event))],
      () => go(event),
    );
  });
  return [
    rows.length === 0 ? null : note(t`What its arrival at ${call.to} led to`),
    ...rows,
    effects.length > effectsMax ? note(t`and ${effects.length - effectsMax} more`) : null,
  ];
}
