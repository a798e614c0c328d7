/**
 * The inspector's view of the selected event: its arguments, causes, effects and causal cone, and the state
 * of its member, the disk, the network and the clocks.
 */
import type { LaneId } from '../../sim/base/lane.ts';
import { formatShortDuration } from '../../sim/faults/fault.ts';
import type { MessageFate } from '../../sim/trace/explanation.ts';
import { Kind, kindSchemas } from '../../sim/trace/kinds.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { type Child, h } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import { countCone } from '../model/cone.ts';
import { diskStateAt, type Durability, type FileState, type LogEntry, raftLogAt } from '../model/disk.ts';
import {
  argumentRows,
  describeGap,
  describeRequestAndResult,
  describeRole,
  describeTraceEvent,
  laneName,
} from '../model/describe_event.ts';
import { appliedFaults, clockAt, isAccurate } from '../model/faults.ts';
import { memberStateAt, Role } from '../model/members.ts';
import { inFlightAt, type LinkTraffic, messageChip, otherEnd, Outcome } from '../model/messages.ts';
import { logLane } from '../model/logs.ts';
import { operationPath, type PathEvent } from '../model/operation_path.ts';
import type { Operation } from '../model/operations.ts';
import { formatCount, translatable, plainName, t, translated, translatedMessage } from '../model/text.ts';
import { detailOf, serviceEventsAt, sourceOfEvent } from '../model/detail.ts';
import { describeFate } from '../report/describe_step.ts';
import { payloadSections, sourceSection } from '../report/step_details.ts';
import { facts, jump, section } from '../drawing/parts.ts';
import { isEtcdMember } from '../model/lanes.ts';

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
  return [
    serviceSection(session, event),
    head,
    ...(operation === undefined
      ? []
      : [operationSection(session, operation), pathSection(session, operation, go)]),
    source && sourceSection(source),
    ...payloadSections(detailOf(model, event) ?? {}),
    ...(rows.length === 0 ? [] : [section(t`Arguments`, facts(rows))]),
    chainSection(session, event, go),
    coneSection(session),
    ...memberSection(session, event, go),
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

function chainSection(session: Session, event: number, go: (event: number) => void): HTMLElement {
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
  // List the other effects of this event's cause. One input can make a member do several things, and all of
  // them have that input as their cause.
  const siblings = (cause < 0 ? [] : [...effects.of(cause)])
    .filter((effect) => effect !== event && trace.kinds[effect] !== Kind.log)
    .slice(0, siblingsMax);
  return section(
    t`Cause and effect`,
    h('h4', {}, t`caused by `, h('kbd', {}, '[')),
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

function memberSection(session: Session, event: number, go: (event: number) => void): HTMLElement[] {
  const { model } = session;
  const lane = model.trace.lanes[event] as number;
  const life = model.lives.get(lane);
  const machine = model.machines.find(({ id }) => id === lane);
  if (life === undefined || machine === undefined) return [];
  const { role, gap, commit, applied, revision } = memberStateAt(
    model.trace,
    life,
    model.progress.get(lane),
    event,
  );
  const hasRole = role !== undefined && role.role !== Role.none;
  const state =
    gap === undefined
      ? role === undefined
        ? t`not started`
        : describeRole(role)
      : describeGap(model, lane, gap);
  const rows: [string, string][] = [[hasRole ? t`role` : t`state`, state]];
  if (hasRole) {
    if (isEtcdMember(machine) || role.term > 0)
      rows.push([isEtcdMember(machine) || machine.hasTerms === true ? t`term` : t`epoch`, String(role.term)]);
    rows.push([t`leader`, role.leader === 0 ? t`unknown` : laneName(model, role.leader)]);
  }
  if (isEtcdMember(machine))
    rows.push(
      [t`commit index`, String(commit)],
      [t`applied index`, String(applied)],
      [t`revision`, String(revision)],
    );
  return [section(t`${machine.name} at this moment`, facts(rows)), storageSections(session, lane, event, go)];
}

const eventsMax = 40;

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
  const { events } = session.path ?? operationPath(model, operation);
  const rows = events.slice(0, eventsMax).map((one) => {
    const tookNs = (model.trace.timesNs[one.event] as number) - operation.startNs;
    return jump(describeStep(session, one), `+${formatShortDuration(tookNs)}`, () => go(one.event));
  });
  const more = events.length - rows.length;
  return section(
    t`Path through the cluster`,
    ...(rows.length === 0 ? [h('p', { class: 'quiet' }, t`its request reached no member`)] : rows),
    more > 0 ? h('p', { class: 'quiet' }, t`and ${more} more`) : null,
  );
}

function describeStep({ model }: Session, { event, step }: PathEvent): string {
  const { trace } = model;
  const name = laneName(model, trace.lanes[event] as number);
  switch (step) {
    case 'request':
      return t`${name} gets the request`;
    case 'proposal':
      return t`${name} forwards the proposal to ${laneName(model, trace.arg(event, 0))}`;
    case 'read index':
      return t`${name}: ReadIndex, to ${laneName(model, trace.arg(event, 0))}`;
    case 'append':
      return t`${name} appends ${entryRange(trace.arg(event, 0), trace.arg(event, 1))}, term ${trace.arg(event, 2)}`;
    case 'fsync':
      return trace.arg(event, 1) === 0 ? t`${name} has it on its disk` : t`${name}: the sync failed`;
    case 'commit':
      return t`${name} knows index ${trace.arg(event, 0)} committed`;
    case 'apply':
      return t`${name} has applied index ${trace.arg(event, 0)}, revision ${trace.arg(event, 1)}`;
    case 'response':
      return t`${name} responds`;
    default:
      return name;
  }
}

function entryRange(first: number, count: number): string {
  return count === 1 ? t`entry ${first}` : t`entries ${first} to ${first + count - 1}`;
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

const durabilityLabels: Readonly<Record<Durability, string>> = {
  durable: translatable('durable'),
  syncing: translatable('sync under way'),
  cached: translatable('page cache only'),
};

const restMs = 80;

/**
 * Shows a member's log and disk at an event. Computing them takes a pass over the whole trace up to that
 * event, so it starts only after the event has stayed selected for `restMs`.
 */
function storageSections(
  session: Session,
  lane: LaneId,
  event: number,
  go: (event: number) => void,
): HTMLElement {
  const place = h('div', { class: 'storage' });
  setTimeout(() => {
    if (!place.isConnected) return;
    if (session.model.members.some(({ id }) => id === lane))
      place.append(logSection(session, lane, event, go));
    place.append(diskSection(session, lane, event));
  }, restMs);
  return place;
}

/**
 * Shows the tail of a member's log. Durable entries are solid, and those only in the page cache are hatched.
 */
function logSection(session: Session, lane: LaneId, event: number, go: (event: number) => void): HTMLElement {
  const entries = raftLogAt(session.model, lane, event);
  if (entries.length === 0)
    return section(t`Log`, h('p', { class: 'quiet' }, t`no entries in the trace yet`));
  const volatile = entries.filter(({ durability }) => durability !== 'durable').length;
  const cells = entries.toReversed().map((entry) => cell(entry, go));
  return section(
    t`Log, its last entries`,
    h('div', { class: 'log-cells' }, ...cells),
    h(
      'p',
      { class: 'quiet' },
      t`up to index ${entries[0]?.index ?? 0}; `,
      volatile === 0 ? t`all durable` : t`${volatile} would not survive a crash now`,
    ),
  );
}

function cell(entry: LogEntry, go: (event: number) => void): HTMLElement {
  const progress = entry.applied ? t`applied` : entry.committed ? t`committed` : t`not committed`;
  const text = t`entry ${entry.index}, term ${entry.term}: ${translated(durabilityLabels[entry.durability])}, ${progress}`;
  return h(
    'button',
    {
      type: 'button',
      class: `log-cell ${entry.durability} ${entry.committed ? 'committed' : ''}`,
      title: text,
      'aria-label': text,
      onclick: () => go(entry.event),
    },
    h('span', {}, String(entry.index % 1000)),
  );
}

const bytesText = (bytes: number): string =>
  bytes >= 10_000 ? `${(bytes / 1000).toFixed(0)} kB` : `${bytes.toLocaleString('en-US')} B`;

/** Lists the member's files, with the unsynced bytes that a crash could lose. */
function diskSection(session: Session, lane: LaneId, event: number): HTMLElement {
  const { files, lyingSyncs, looseNames } = diskStateAt(session.model, lane, event);
  const lost = files.filter((file) => file.cachedBytes > 0);
  const sum = lost.reduce((total, file) => total + file.cachedBytes, 0);
  const verdict =
    sum === 0 && looseNames.length === 0
      ? t`A crash now would lose nothing that was written.`
      : t`A crash now could lose ${bytesText(sum)} in ${lost.length} files${looseNames.length === 0 ? '' : t` and ${looseNames.length} renames or removals`}.`;
  return section(
    t`Disk`,
    h('p', { class: sum > 0 ? 'at-risk' : '' }, verdict),
    lyingSyncs === 0
      ? null
      : h(
          'p',
          { class: 'illegal' },
          t`${lyingSyncs} syncs falsely reported success: more than shown may be lost.`,
        ),
    files.length === 0
      ? h('p', { class: 'quiet' }, t`no files`)
      : h('ul', { class: 'files' }, ...files.map(fileRow)),
  );
}

function fileRow(file: FileState): HTMLElement {
  const { path, bytes, cachedBytes, syncingBytes } = file;
  const share = bytes === 0 ? 0 : Math.min(1, cachedBytes / bytes);
  const cached =
    cachedBytes === 0
      ? t`durable`
      : t`${bytesText(cachedBytes)} in the page cache${syncingBytes > 0 ? t`, sync under way` : ''}`;
  const bar = h('span', { class: 'file-bar', 'aria-hidden': 'true' }, h('span', { class: 'file-cached' }));
  // Use a minimum width, so that even a few unsynced bytes are visible.
  (bar.firstChild as HTMLElement).style.width = cachedBytes === 0 ? '0' : `${Math.max(8, share * 100)}%`;
  return h(
    'li',
    { title: path },
    h('span', { class: 'file-name' }, shortName(path)),
    h('span', { class: 'file-size' }, bytesText(bytes)),
    bar,
    h('span', { class: cachedBytes > 0 ? 'at-risk' : 'quiet' }, cached),
  );
}

/** Abbreviates the runs of zeros in WAL segment names. */
function shortName(path: string): string {
  return path.replace(/^member\//, '').replaceAll(/0{6,}/g, '0\u2026');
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
