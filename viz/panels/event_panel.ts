/**
 * The inspector's view of the selected event: its arguments, causes, effects and causal cone, and the state
 * of its member, the disk, the network and the clocks.
 */
import { formatShortDuration } from '../../sim/faults/fault.ts';
import type { MessageFate } from '../../sim/trace/explanation.ts';
import { Kind, kindSchemas } from '../../sim/trace/kinds.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { type Child, h } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import { countCone } from '../model/cone.ts';
import {
  argumentRows,
  describeRequestAndResult,
  describeTraceEvent,
  laneName,
} from '../model/describe_event.ts';
import { describeCarriers, describePathStep } from '../model/describe_log.ts';
import { appliedFaults, clockAt, isAccurate } from '../model/faults.ts';
import { inFlightAt, type LinkTraffic, messageChip, otherEnd, Outcome } from '../model/messages.ts';
import { logLane } from '../model/logs.ts';
import { carriedOperations, originOf } from '../model/operation_path.ts';
import type { Operation } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { formatCount, translatable, plainName, t, translated, translatedMessage } from '../model/text.ts';
import { detailOf, serviceEventsAt, sourceOfEvent } from '../model/detail.ts';
import { describeFate } from '../report/describe_step.ts';
import { payloadSections, sourceSection } from '../report/step_details.ts';
import { facts, jump, section } from '../drawing/parts.ts';
import { machineSections } from './machine_sections.ts';

const effectsMax = 24;
const siblingsMax = 8;

/** Renders all sections for the selected event. */
export function eventPanel(session: Session, go: (event: number) => void, inside: HTMLElement): Child[] {
  const { model, selected: event } = session;
  const { trace } = model;
  const operation = operationOf(session, event);
  const noted = logLane(trace, model.info.lanes, event);
  // For an operation, leave any violation out of the description, because the operation's own section shows
  // it below.
  const description =
    operation !== undefined && session.selectedOperation >= 0
      ? describeRequestAndResult(model, operation)
      : describeTraceEvent(model, event);
  const name = translated(plainName(kindSchemas[trace.kinds[event] as number]?.name ?? 'event'));
  const head = h(
    'section',
    { class: 'part head' },
    h(
      'div',
      { class: 'head-line' },
      h('span', { class: 'kind' }, name),
      h('span', { class: 'quiet' }, t`event ${formatCount(event)}`),
      h(
        'button',
        {
          type: 'button',
          class: 'close',
          'aria-label': t`Back to the run (Escape)`,
          onclick: () => session.select(-1),
        },
        '\u00d7',
      ),
    ),
    h('p', { class: 'event-description' }, description),
    h(
      'p',
      { class: 'quiet' },
      t`at ${formatVirtualTime(trace.timesNs[event] as number)} on ${laneName(model, noted < 0 ? (trace.lanes[event] as number) : noted)}`,
    ),
  );
  const rows = argumentRows(model, event);
  const source = sourceOfEvent(model, event);
  const carried = carriedOperations(model, event);
  const origin = originOf(model, event, carried);
  return [
    serviceSection(session, event),
    head,
    ...(operation === undefined
      ? []
      : [operationSection(session, operation), pathSection(session, operation, go)]),
    carriedSection(session, carried, origin, go),
    source && sourceSection(source),
    ...payloadSections(detailOf(model, event) ?? {}),
    ...(rows.length === 0 ? [] : [section(t`Arguments`, facts(rows))]),
    chainSection(session, event, origin, go),
    coneSection(session),
    ...machineSections(session, event, go),
    inside,
    linksSection(session, event, go),
    clocksSection(session, event),
  ];
}

/** Shows what services reported at this point of the run, such as an expired lease. */
function serviceSection({ model }: Session, event: number): HTMLElement | null {
  const lines = serviceEventsAt(model, event).map(({ lane, label }) =>
    h('p', { class: 'service-event' }, `${laneName(model, lane)}: ${translatedMessage(label)}`),
  );
  return lines.length === 0 ? null : section(t`Service events`, ...lines);
}

/** Describes what the network did with a call's request and response, if that was captured. */
function deliveryFacts(
  { model }: Session,
  { invokeEvent, startNs }: Operation,
): (readonly [string, string])[] {
  const { to, requestFate, responseFate } = detailOf(model, invokeEvent) ?? {};
  if (to === undefined || requestFate === undefined) return [];
  const name = laneName(model, to);
  const after = ({ arrivedNs = startNs }: MessageFate): string => formatShortDuration(arrivedNs - startNs);
  const request =
    requestFate.status === 'delivered'
      ? t`reached ${name} after ${after(requestFate)}`
      : t`to ${name}: ${describeFate(requestFate)}`;
  if (responseFate === undefined) return [[t`request`, request]];
  const response =
    responseFate.status === 'delivered'
      ? t`answered by ${name} after ${after(responseFate)}`
      : t`from ${name}: ${describeFate(responseFate)}`;
  return [
    [t`request`, request],
    [t`response`, response],
  ];
}

function operationOf(session: Session, event: number): Operation | undefined {
  const { trace, operations } = session.model;
  const kind = trace.kinds[event];
  if (kind === Kind.invoke || kind === Kind.return) return operations.byId(trace.arg(event, 0));
  const carries =
    kind === Kind.requestSend ||
    kind === Kind.requestDeliver ||
    kind === Kind.responseSend ||
    kind === Kind.responseDeliver ||
    kind === Kind.requestDrop;
  return carries ? operations.byId(trace.arg(event, 1)) : undefined;
}

const statusLabels = [translatable('ok'), translatable('failed'), translatable('unknown')];

function operationSection(session: Session, operation: Operation): HTMLElement {
  const place =
    operation.order > 0
      ? t`number ${operation.order} of ${operation.orderOf} in the linearization, at ${formatVirtualTime(Math.round(operation.placeNs))}`
      : t`none`;
  return section(
    t`Operation`,
    operation.illegal === null
      ? null
      : h('p', { class: 'illegal' }, t`\u2717 Illegal: ${translatedMessage(operation.illegal)}`),
    facts([
      [t`client`, laneName(session.model, operation.lane)],
      [t`call`, operation.label],
      [
        t`status`,
        operation.returnEvent < 0 ? t`never returned` : translated(statusLabels[operation.status] ?? ''),
      ],
      [t`result`, operation.result === '' ? t`none` : translated(operation.result)],
      [t`took`, formatShortDuration(operation.endNs - operation.startNs)],
      ...deliveryFacts(session, operation),
      ...(operation.key === '' && operation.order === 0 ? [] : [[t`place`, place] as const]),
    ]),
  );
}

/** Links to the operations in a message or an append. `origin` is the event to which `[` leads. */
function carriedSection(
  { model }: Session,
  carried: readonly Operation[],
  origin: number,
  go: (event: number) => void,
): HTMLElement | null {
  if (carried.length === 0) return null;
  const links = carried.slice(0, effectsMax).map(({ id, lane, label, invokeEvent }) => {
    const link = jump(`${laneName(model, lane)}: ${label} `, t`op ${id}`, () => go(invokeEvent));
    if (invokeEvent === origin) link.lastElementChild?.append(h('kbd', {}, '['));
    return link;
  });
  const more = carried.length - links.length;
  return section(
    t`Operations that it carries`,
    ...links,
    more > 0 ? h('p', { class: 'quiet' }, t`and ${more} more`) : null,
  );
}

function chainSection(
  session: Session,
  event: number,
  origin: number,
  go: (event: number) => void,
): HTMLElement {
  const { model } = session;
  const { trace, effects } = model;
  const link = (to: number): HTMLElement =>
    jump(
      describeTraceEvent(model, to),
      `+${formatShortDuration((trace.timesNs[to] as number) - (trace.timesNs[event] as number))}`.replace(
        '+-',
        '\u2212',
      ),
      () => go(to),
    );
  const cause = trace.causes[event] as number;
  const other = otherEnd(trace, model.messages, effects, event);
  const caused = [...effects.of(event)];
  const more = caused.length - effectsMax;
  const siblings = othersInStep(model, event).slice(0, siblingsMax);
  return section(
    t`Cause and effect`,
    h('h4', {}, t`caused by `, origin === cause ? h('kbd', {}, '[') : null),
    cause < 0 ? h('p', { class: 'quiet' }, t`nothing in the trace`) : link(cause),
    ...(other >= 0 && other !== cause && !caused.includes(other)
      ? [h('h4', {}, t`other end `, h('kbd', {}, 'M')), link(other)]
      : []),
    h('h4', {}, t`caused `, h('kbd', {}, ']')),
    ...(caused.length === 0
      ? [h('p', { class: 'quiet' }, t`nothing`)]
      : caused.slice(0, effectsMax).map(link)),
    more > 0 ? h('p', { class: 'quiet' }, t`and ${more} more`) : null,
    ...(siblings.length === 0 ? [] : [h('h4', {}, t`in the same step`), ...siblings.map(link)]),
  );
}

/**
 * Returns the other things that a process did in response to the same input. A cause can also have effects
 * at other times, through the timers that it has set.
 */
export function othersInStep({ trace, effects }: RunModel, event: number): number[] {
  const { causes, timesNs, lanes, kinds } = trace;
  const cause = causes[event] as number;
  const isInStep = (other: number): boolean =>
    timesNs[other] === timesNs[event] && lanes[other] === lanes[event];
  return (cause < 0 ? [] : [...effects.of(cause)]).filter(
    (other) => other !== event && kinds[other] !== Kind.log && isInStep(other),
  );
}

const stepsMax = 40;

/**
 * Lists the steps that members performed for an operation, in order. Returns null for a call over TCP, whose
 * segments do not name the operation.
 */
function pathSection(
  session: Session,
  operation: Operation,
  go: (event: number) => void,
): HTMLElement | null {
  const { model } = session;
  if (!model.effects.of(operation.invokeEvent).some((event) => model.trace.kinds[event] === Kind.requestSend))
    return null;
  const path = model.facts.pathOf(operation.id);
  const rows = path.steps
    .slice(0, stepsMax)
    .map((step) =>
      jump(describePathStep(model, step), `+${formatShortDuration(step.atNs - operation.startNs)}`, () =>
        go(step.event),
      ),
    );
  const more = path.steps.length - rows.length;
  const isForEtcd = model.members.some(({ id }) => id === path.steps[0]?.lane);
  return section(
    t`Path through the cluster`,
    ...(isForEtcd ? describeCarriers(path).map((text) => h('p', {}, text)) : []),
    ...(rows.length === 0 ? [h('p', { class: 'quiet' }, t`its request reached no member`)] : rows),
    more > 0 ? h('p', { class: 'quiet' }, t`and ${more} more`) : null,
  );
}

const depths = [
  { hops: Infinity, text: translatable('all'), label: translatable('All causes and effects') },
  { hops: 1, text: '1', label: translatable('Up to 1 message away') },
  { hops: 2, text: '2', label: translatable('Up to 2 messages away') },
  { hops: 4, text: '4', label: translatable('Up to 4 messages away') },
] as const;

/**
 * Shows the depth and size of the selected event's causal cone (its possible causes and effects). If the cone
 * is hidden, shows a button that turns it on.
 */
function coneSection(session: Session): HTMLElement {
  const { cone: shown, model } = session;
  const key = h('kbd', {}, 'C');
  if (shown === null) {
    return section(
      t`Causal cone`,
      h(
        'button',
        { type: 'button', class: 'plain wide', onclick: () => session.showCone(Infinity) },
        t`Dim causally unrelated events `,
        key,
      ),
    );
  }
  const { order, cone } = shown;
  const counts = countCone(model.trace, order, cone);
  return section(
    t`Causal cone`,
    h(
      'div',
      { class: 'choices', role: 'group', 'aria-label': t`How many messages away the cone ends` },
      h('span', { class: 'quiet' }, t`messages away`),
      ...depths.map(({ hops, text, label }) =>
        h(
          'button',
          {
            type: 'button',
            class: 'plain',
            'aria-label': translated(label),
            'aria-pressed': String(hops === cone.hopsMax),
            onclick: () => session.showCone(hops),
          },
          translated(text),
        ),
      ),
    ),
    facts([
      [t`follows from`, eventsOn(counts.past, counts.pastLanes)],
      [t`leads to`, eventsOn(counts.future, counts.futureLanes)],
    ]),
    h(
      'p',
      { class: 'quiet' },
      t`After a crash, a member\u2019s events follow from its last durable write, not from what it had in memory.`,
    ),
    h(
      'button',
      { type: 'button', class: 'plain wide', onclick: () => session.showCone(null) },
      t`Show everything again `,
      key,
    ),
  );
}

function eventsOn(events: number, lanes: number): string {
  if (events === 0) return t`nothing`;
  return t`${events} events on ${lanes} lanes`;
}

/** Returns the screen reader announcement for showing or hiding the selected event's causal cone. */
export function describeCone({ cone, model }: Session): string {
  if (cone === null) return t`Every event is shown again`;
  const { past, future } = countCone(model.trace, cone.order, cone.cone);
  return t`The causal cone: it follows from ${formatCount(past)} events and leads to ${formatCount(future)}`;
}

const perLinkMax = 4;
const linksMax = 24;

/** Shows the partitions and the messages in flight at the selected event. */
function linksSection(session: Session, event: number, go: (event: number) => void): HTMLElement {
  const { model } = session;
  const atNs = model.trace.timesNs[event] as number;
  const cuts = model.cuts.filter(({ startNs, endNs }) => startNs <= atNs && atNs < endNs);
  const links = inFlightAt(model, event);
  const sum = links.reduce((total, { rows }) => total + rows.length, 0);
  return section(
    t`Network`,
    ...cuts.map(({ label }) => h('p', { class: 'at-risk' }, translated(label))),
    sum === 0
      ? h('p', { class: 'quiet' }, t`nothing in flight`)
      : h('p', {}, t`${sum} in flight on ${links.length} links`),
    ...links.slice(0, linksMax).flatMap((link) => linkRows(session, link, atNs, go)),
    links.length > linksMax ? h('p', { class: 'quiet' }, t`and ${links.length - linksMax} more links`) : null,
  );
}

function linkRows(
  { model }: Session,
  { from, to, rows }: LinkTraffic,
  atNs: number,
  go: (event: number) => void,
): Child[] {
  const { trace, messages } = model;
  const shown = rows.slice(0, perLinkMax).map((row) => {
    const age = atNs - (messages.sentNs[row] as number);
    const lost = messages.outcomes[row] === Outcome.dropped ? t`, will be lost` : '';
    const text = `${messageChip(trace, messages, row)}${lost}`;
    return jump(text, `\u2212${formatShortDuration(age)}`, () => go(messages.sendEvents[row] as number));
  });
  const more = rows.length - shown.length;
  return [
    h('h4', {}, `${laneName(model, from)} \u2192 ${laneName(model, to)}`),
    ...shown,
    more > 0 ? h('p', { class: 'quiet' }, t`and ${more} more`) : null,
  ];
}

/** Lists the machines whose clocks are skewed at an event. Returns null if there are none. */
function clocksSection(session: Session, event: number): HTMLElement | null {
  const { model } = session;
  const atNs = model.trace.timesNs[event] as number;
  const faults = appliedFaults(model.trace);
  const rows = model.machines.flatMap((lane, i) => {
    const clock = clockAt(faults, i + 1, atNs);
    return isAccurate(clock) ? [] : [[lane.name, describeClock(clock)] as const];
  });
  return rows.length === 0 ? null : section(t`Clock skew`, facts(rows));
}

function describeClock({ offsetNs, driftPpm, frozen, steppedNs }: ReturnType<typeof clockAt>): string {
  const parts: string[] = [];
  const [offset, ppm, step] = [
    formatShortDuration(Math.abs(offsetNs)),
    Math.abs(driftPpm),
    formatShortDuration(Math.abs(steppedNs)),
  ];
  if (offsetNs !== 0) parts.push(offsetNs > 0 ? t`${offset} ahead` : t`${offset} behind`);
  if (frozen) parts.push(t`frozen`);
  else if (driftPpm !== 0) parts.push(driftPpm > 0 ? t`${ppm} ppm too fast` : t`${ppm} ppm too slow`);
  if (steppedNs !== 0)
    parts.push(steppedNs > 0 ? t`time of day set forward by ${step}` : t`time of day set back by ${step}`);
  return parts.join('; ');
}
