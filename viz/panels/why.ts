/**
 * Explains a violation as a list of trace events, each with a description. If the run has an explanation of
 * the violation, these are its steps. For other runs, such as a fork, it recognizes these patterns of etcd:
 *
 *     lost write      a member acknowledges an entry, crashes and restarts without it
 *     stale read      a member responds while it lags, because of a partition or a newer leader
 *     early commit    an entry is committed before it is durable on a quorum
 *     missing entry   a member that lacks a committed entry is elected
 *     bad recovery    a member misbehaves after a crash, a disk fault or a snapshot
 *     wrong watch     a watch misses or misreports a change, for example after it resumes
 *     no leader       the last leader is gone and no candidate wins
 *     lease handover  a new leader takes over the tracking of lease expiry
 *
 * If no pattern matches, it lists the last fault and the checker's evidence. Only `detcd shrink` can prove
 * that a fault was necessary.
 */
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { messageTypeNames } from '../../core/raft/message_names.ts';
import { argument, Kind, type KindName } from '../../sim/trace/kinds.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { h } from '../drawing/dom.ts';
import { windowAround } from '../drawing/frame.ts';
import type { SessionChange, Session } from '../drawing/session.ts';
import { raftLogAt } from '../model/disk.ts';
import { describeTraceEvent } from '../model/describe_event.ts';
import { type MemberState, memberStateAt, Role } from '../model/members.ts';
import { fieldsOf, formatValue, isSuccessfulGet, type Operation } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { t, translated } from '../model/text.ts';
import { eventsOf, lowerBound } from '../model/trace.ts';
import { describeStep } from '../report/describe_step.ts';
import { jump, section } from './parts.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import type { MessageField, StructuredMessage } from '../../sim/base/message.ts';
import { hasEtcdClients } from '../model/lanes.ts';

interface Cause {
  readonly event: number;
  readonly description: string;
}

/** The most operations, evidence events or members to list for one violation. */
const listedMax = 3;
/** The time window to show around a cause. */
const aroundNs = 60_000_000;

/**
 * The inspector section that explains the current violation. It is visible while nothing is selected, or
 * while the selected event is one of the listed causes.
 */
export function whyPanel(session: Session): HTMLElement {
  const { model } = session;
  const place = h('div', { class: 'why' });
  let causes: readonly Cause[] = [];
  const step = ({ event, description }: Cause): HTMLElement => {
    const atNs = model.trace.timesNs[event] as number;
    return jump(description, formatVirtualTime(Math.round(atNs / 1e6) * 1e6), () => {
      session.show(windowAround(atNs, atNs, model.durationNs, aroundNs));
      session.select(event);
    });
  };
  const follow = (change: SessionChange): void => {
    if (change === 'violation') {
      causes = causesOf(model, model.info.verdict.violations[Math.max(0, session.violation)] as Violation);
      place.replaceChildren(section(t`What led to it`, ...causes.map(step)));
    } else if (change !== 'selection') return;
    const at = causes.findIndex(({ event }) => event === session.selected);
    place.hidden = causes.length < 2 || (session.selected >= 0 && at < 0);
    place.querySelectorAll('button').forEach((each, number) => (each.ariaCurrent = String(number === at)));
  };
  session.onChange(follow);
  follow('violation');
  return place;
}

/** Returns the events that explain a violation, in trace order. */
export function causesOf(model: RunModel, violation: Violation): Cause[] {
  const { trace, flags } = model;
  const { explanation } = model.info;
  if (explanation?.violation.id === violation.id && explanation.violation.atNs === violation.atNs)
    return explanation.steps.flatMap((step) =>
      step.events
        .slice(0, 1)
        .filter((event) => event >= 0 && event < trace.length)
        .map((event) => ({ event, description: describeStep(explanation, step) })),
    );
  const operations = violation.operations
    .slice(0, listedMax)
    .flatMap((id) => model.operations.byId(id) ?? []);
  const [illegal] = operations;
  const last = Math.max(lowerBound(trace.timesNs, violation.atNs + 1) - 1, illegal?.returnEvent ?? -1);
  // Limit the search for lost writes. It starts at the violation's earliest operation or, if the violation
  // has no operations, at the last crash.
  const first =
    operations.length > 0
      ? Math.min(...operations.map(({ invokeEvent }) => invokeEvent))
      : (eventsOf(trace, 'crash').findLast((event) => event <= last) ?? 0);
  const isEtcd =
    model.members.length > 0 &&
    (model.members.length === model.machines.length || concernsEtcd(model, violation));
  const explanations = [
    () => [
      ...lostWrite(model, first, last),
      ...leaseHandedOver(model, violation, last),
      ...(illegal === undefined ? [] : staleRead(model, illegal)),
    ],
    ...[earlyCommit, missingEntry, wrongWatch, leaderless, badRecovery].map(
      (explanation) => () => explanation(model, violation, last),
    ),
  ];
  const found = isEtcd
    ? explanations.reduce(
        (previous: Cause[], explanation) => (previous.length > 0 ? previous : explanation()),
        [],
      )
    : [];
  const fault = flags.findLast(({ kind, event }) => kind === 'fault' && event <= last);
  const causes = [
    ...(found.length > 0 || fault === undefined
      ? found
      : [{ event: fault.event, description: t`The last preceding fault: ${translated(fault.label)}` }]),
    ...operations.map((operation) => responseCause(model, operation)),
    ...violation.evidence
      .filter((event) => event >= 0 && event < trace.length)
      // Skip the invocations of the violation's operations, because `responseCause` already lists each of
      // those operations.
      .filter(
        (event) => trace.kinds[event] !== Kind.invoke || !violation.operations.includes(trace.arg(event, 0)),
      )
      .slice(0, listedMax)
      .map((event) => ({
        event,
        description:
          trace.kinds[event] === Kind.violation
            ? t`Violation: ${violation.id}`
            : describeTraceEvent(model, event),
      })),
  ];
  return causes
    .filter(({ event }, at) => causes.findIndex((each) => each.event === event) === at)
    .toSorted((a, b) => a.event - b.event);
}

/**
 * Whether the violated property is one of etcd's. In a run with several services, only such violations are
 * explained by events inside etcd.
 */
function concernsEtcd({ info }: RunModel, { id }: Violation): boolean {
  return (
    /^(?:etcd|raft|storage|lease|watch)\//.test(id) ||
    (id.startsWith('history/') && hasEtcdClients(info.lanes))
  );
}

const nameOf = ({ info }: RunModel, lane: number): string =>
  info.lanes.find(({ id }) => id === lane)?.name ?? t`lane ${lane}`;

const stateOf = ({ trace, lives, progress }: RunModel, lane: number, event: number): MemberState =>
  memberStateAt(trace, lives.get(lane), progress.get(lane), event);

function responseCause(model: RunModel, operation: Operation): Cause {
  const { lane, label: description, result, response, invokeEvent, returnEvent } = operation;
  const name = nameOf(model, lane);
  if (returnEvent < 0)
    return { event: invokeEvent, description: t`${name} sends ${description}, and never gets a response` };
  const outcome = isSuccessfulGet(operation) ? formatValue(response['value']) : translated(result);
  return {
    event: returnEvent,
    description: t`${name} gets the response to ${description}: ${outcome}`,
  };
}

// --- Explaining an acknowledged write that a crash lost

const appendResponse = messageTypeNames.indexOf('MsgAppResp');
const [sendType, sendIndex, sendReject] = ['type', 'index', 'reject'].map((name) =>
  argument('send', name),
) as [number, number, number];
const [recoveredEntries, recoveredSnapshot] = [
  argument('recovered', 'entries'),
  argument('recovered', 'snapshot'),
];

/**
 * Explains a lost write. It looks between the events `first` and `last` for the latest restarts after which a
 * member lacked an entry that it had acknowledged.
 */
function lostWrite(model: RunModel, first: number, last: number): Cause[] {
  const { trace } = model;
  const crashes = eventsOf(trace, 'crash');
  const explanations = [...eventsOf(trace, 'recovered')].flatMap((start) => {
    const lane = trace.lanes[start] as number;
    const crash = crashes.findLast((event) => event < start && trace.lanes[event] === lane);
    if (start < first || start > last || crash === undefined) return [];
    const index = trace.arg(start, recoveredEntries) + trace.arg(start, recoveredSnapshot) + 1;
    const entryAt = (event: number) =>
      raftLogAt(model, lane, event, 1000).find((entry) => entry.index === index);
    const ack = acknowledgement(model, entryAt(start - 1)?.event ?? crash, crash, index);
    if (ack < 0) return [];
    const name = nameOf(model, lane);
    const isEarly = entryAt(ack)?.durability !== 'durable';
    return [
      [
        {
          event: ack,
          description: isEarly
            ? t`${name} acknowledges entry ${index} before its disk has it`
            : t`${name} acknowledges entry ${index}`,
        },
        { event: crash, description: t`${name} crashes` },
        { event: start, description: t`${name} starts again, without entry ${index}` },
        ...electedWithout(model, start, last, index),
      ],
    ];
  });
  return explanations.slice(-listedMax).flat();
}

/**
 * Returns the first election after the event `start`, if its winner's log also ends before `index`. The entry
 * at that index is then lost permanently.
 */
function electedWithout(model: RunModel, start: number, last: number, index: number): Cause[] {
  const { trace } = model;
  const event = eventsOf(trace, 'role').find((each) => each > start && trace.arg(each, 0) === Role.leader);
  if (event === undefined || event > last) return [];
  const [lane, term] = [trace.lanes[event] as number, trace.arg(event, argument('role', 'term'))];
  const end = raftLogAt(model, lane, event).find((entry) => entry.term < term)?.index ?? Infinity;
  return end < index
    ? [
        {
          event,
          description: t`${nameOf(model, lane)} is elected, though its log ends before entry ${index}`,
        },
      ]
    : [];
}

/**
 * Returns the first event in [append, end) at which the member that recorded `append` acknowledged the log up
 * to at least `index`, or -1.
 */
function acknowledgement({ trace }: RunModel, append: number, end: number, index: number): number {
  for (let event = append; event < end; event++) {
    if (trace.kinds[event] !== Kind.send || trace.lanes[event] !== trace.lanes[append]) continue;
    const isYes = trace.arg(event, sendType) === appendResponse && trace.arg(event, sendReject) === 0;
    if (isYes && trace.arg(event, sendIndex) >= index) return event;
  }
  return -1;
}

// --- Explaining a stale read

const responseOperation = argument('responseSend', 'operation');

/** Explains why the member that responded to an operation was lagging, if it was. */
function staleRead(model: RunModel, { id, invokeEvent, returnEvent }: Operation): Cause[] {
  const { trace, members } = model;
  let response = returnEvent;
  const isResponse = (): boolean =>
    trace.kinds[response] === Kind.responseSend && trace.arg(response, responseOperation) === id;
  while (response > invokeEvent && !isResponse()) response--;
  if (response <= invokeEvent) return [];
  const lane = trace.lanes[response] as number;
  const [name, own] = [nameOf(model, lane), stateOf(model, lane, response)];
  // Use the members' state when the operation began, because the response need not reflect entries that were
  // committed later.
  const others = members.map((member) => ({ lane: member.id, ...stateOf(model, member.id, invokeEvent) }));
  const commit = Math.max(...others.map((other) => other.commit));
  if (own.applied >= commit) return [];
  const believes = own.role?.role === Role.leader ? t`, still as leader of term ${own.role.term}` : '';
  const causes = [
    {
      event: response,
      description: t`${name} responds${believes}. It has applied ${own.applied} entries, but ${commit} are committed`,
    },
  ];
  causes.push(...cutAt(model, response));
  const newer = others.find(({ role }) => role?.role === Role.leader && role.term > (own.role?.term ?? 0));
  const elected = eventsOf(trace, 'role').findLast(
    (event) => event < invokeEvent && trace.lanes[event] === newer?.lane,
  );
  if (elected !== undefined)
    causes.push({
      event: elected,
      description: t`${describeTraceEvent(model, elected)}, and ${name} does not know it`,
    });
  return causes;
}

// --- Helpers for the remaining patterns

/** Returns the last event of a kind, up to `upTo`, that satisfies `where`, or -1. */
function lastOf(
  { trace }: RunModel,
  kind: KindName,
  upTo: number,
  where: (event: number) => boolean,
): number {
  return eventsOf(trace, kind).findLast((event) => event <= upTo && where(event)) ?? -1;
}

const onLane =
  ({ trace }: RunModel, lane: number) =>
  (event: number): boolean =>
    trace.lanes[event] === lane;
const laneNameAt = (model: RunModel, event: number): string =>
  nameOf(model, model.trace.lanes[event] as number);
const isElected =
  ({ trace }: RunModel) =>
  (event: number): boolean =>
    trace.arg(event, 0) === Role.leader;

/** Returns a list of one cause, or an empty list if `event` is -1. */
const cause = (event: number, description: (event: number) => string): Cause[] =>
  event < 0 ? [] : [{ event, description: description(event) }];

/** A message and all messages nested in its fields. */
function partsOf(field: MessageField): StructuredMessage[] {
  if (typeof field !== 'object' || field === null) return [];
  if ('messageId' in field) return [field, ...Object.values(field.fields).flatMap(partsOf)];
  return Object.values(field).flatMap(partsOf);
}

/** Returns the id of the member that a violation's fields name, or -1. */
function blamed({ members }: RunModel, { fields }: Violation): number {
  const name = fields['member'] ?? fields['leader'] ?? fields['first'];
  return members.find((member) => member.name === name)?.id ?? -1;
}

/**
 * Returns the log index that a violation names, and the first event at which any member committed that index
 * (or -1).
 */
function commitOf({ trace }: RunModel, { fields }: Violation): { index: number; commit: number } {
  const index = Number(fields['index']);
  return { index, commit: eventsOf(trace, 'commit').find((event) => trace.arg(event, 0) >= index) ?? -1 };
}

/** Returns the start of the partition that is active at an event, if any. */
function cutAt({ trace, cuts, flags }: RunModel, event: number): Cause[] {
  const atNs = trace.timesNs[event] as number;
  const cut = cuts.find(({ startNs, endNs }) => startNs <= atNs && atNs <= endNs);
  const flag = flags.find((each) => each.kind === 'fault' && each.atNs === cut?.startNs);
  return cause(flag?.event ?? -1, () => t`The network is partitioned: ${translated(cut?.label ?? '')}`);
}

// --- Explaining an entry that was committed before a quorum had it on disk

function earlyCommit(model: RunModel, violation: Violation): Cause[] {
  const { trace, members } = model;
  const { index, commit } = commitOf(model, violation);
  if (commit < 0 || violation.messageId !== 'raft/commit-without-quorum') return [];
  const entryAt = (lane: number, event: number) =>
    raftLogAt(model, lane, event, 1000).find((entry) => entry.index === index);
  const early = members.flatMap(({ id, name }) => {
    // Also look at later events with the same timestamp. The effects of one input are not recorded in causal
    // order, so a leader's append may come after its commit.
    const entry =
      entryAt(id, commit) ??
      entryAt(id, lowerBound(trace.timesNs, (trace.timesNs[commit] as number) + 1) - 1);
    if (entry === undefined || entry.durability === 'durable') return [];
    const ack = acknowledgement(model, entry.event, commit, index);
    if (ack < 0)
      return cause(entry.event, () => t`${name} writes entry ${index}, and its disk does not have it yet`);
    const durable = eventsOf(trace, 'syncDone').find(
      (event) => event > ack && trace.lanes[event] === id && entryAt(id, event)?.durability === 'durable',
    );
    return cause(ack, () =>
      durable === undefined
        ? t`${name} acknowledges entry ${index} before its disk has it`
        : t`${name} acknowledges entry ${index} while its disk still has ${formatShortDuration((trace.timesNs[durable] as number) - (trace.timesNs[ack] as number))} to go`,
    );
  });
  return [
    ...early.slice(0, listedMax),
    ...cause(commit, () => t`${laneNameAt(model, commit)} counts entry ${index} as committed`),
  ];
}

// --- Explaining a leader that lacks a committed entry

function missingEntry(model: RunModel, violation: Violation, last: number): Cause[] {
  const { trace } = model;
  const { index, commit } = commitOf(model, violation);
  const lane = blamed(model, violation);
  const elected = lastOf(
    model,
    'role',
    last,
    (event) => trace.lanes[event] === lane && isElected(model)(event),
  );
  if (commit < 0 || elected < 0 || violation.messageId !== 'raft/leader-lacks-entry') return [];
  const [name, term] = [nameOf(model, lane), trace.arg(elected, argument('role', 'term'))];
  const votes = eventsOf(trace, 'vote').filter(
    (event) =>
      event < elected &&
      trace.lanes[event] !== lane &&
      trace.arg(event, 0) === term &&
      trace.arg(event, 1) === lane,
  );
  return [
    ...cutAt(model, commit),
    { event: commit, description: t`${laneNameAt(model, commit)} counts entry ${index} as committed` },
    ...[...votes]
      .slice(0, listedMax)
      .map((event) => ({ event, description: describeTraceEvent(model, event) })),
    { event: elected, description: t`${name} is elected for term ${term}, without that entry` },
  ];
}

// --- Explaining a member that misbehaves after a restart or a snapshot

/**
 * Explains a violation by showing where the state of the member that it names last came from: its disk after
 * a restart, a leader's snapshot, or both.
 */
function badRecovery(model: RunModel, violation: Violation, last: number): Cause[] {
  const { trace } = model;
  const lane = blamed(model, violation);
  const [name, isOwn] = [nameOf(model, lane), onLane(model, lane)];
  const [crash, stop] = [lastOf(model, 'crash', last, isOwn), lastOf(model, 'stopped', last, isOwn)];
  const end = Math.max(crash, stop);
  const boot = lastOf(model, 'boot', last, (event) => end >= 0 && event > end && isOwn(event));
  const lifeBefore = lastOf(model, 'boot', end, isOwn);
  const since = (kind: KindName): Cause[] =>
    cause(
      lastOf(model, kind, last, (event) => event > lifeBefore && isOwn(event)),
      (event) => describeTraceEvent(model, event),
    );
  const lost = crash > stop ? trace.arg(crash, argument('crash', 'droppedSectors')) : 0;
  const explanation = [
    ...since('diskFault'),
    ...since('snapshotInstalled'),
    ...cause(end, () =>
      stop > crash
        ? describeTraceEvent(model, stop)
        : lost > 0
          ? t`${name} crashes, and ${lost} sectors that it had written are lost`
          : t`${name} crashes`,
    ),
    ...cause(boot, () => t`${name} starts again, from what its disk has`),
  ];
  return explanation.length === 0 ? [] : [...explanation, ...since('failed')];
}

// --- Explaining a watch that missed or misreported a change

function wrongWatch(model: RunModel, violation: Violation, last: number): Cause[] {
  const { trace, operations } = model;
  const parts = partsOf(violation);
  const fields =
    parts.find(({ messageId }) => messageId === 'watch/id-and-client')?.fields ?? violation.fields;
  const { id, watch = id, client } = fields;
  if (typeof watch !== 'number' || typeof client !== 'string') return [];
  const news = eventsOf(trace, 'watched').filter(
    (event) => event <= last && trace.arg(event, 0) === watch && laneNameAt(model, event) === client,
  );
  const [opened] = news;
  if (opened === undefined) return [];
  // The last change that the violation's message mentions is the one that the watch missed or misreported.
  const revision = Number(
    parts.findLast(({ messageId }) => messageId === 'watch/change')?.fields['revision'],
  );
  const made = eventsOf(trace, 'apply').find((event) => trace.arg(event, 1) >= revision) ?? -1;
  const resumed =
    news.findLast(
      (event) => fieldsOf(trace.text(event, argument('watched', 'text')))['kind'] === 'resumed',
    ) ?? -1;
  const since = (kind: KindName, where: (event: number) => boolean = () => true): number =>
    lastOf(model, kind, last, (event) => event > made && made >= 0 && where(event));
  const isCompaction = (event: number): boolean => operations.byId(trace.arg(event, 0))?.method === 'compact';
  return [
    ...cause(made, () => t`The change of revision ${revision} is made, first on ${laneNameAt(model, made)}`),
    ...cause(opened, () => t`${client} begins watch ${watch}`),
    ...cause(since('return', isCompaction), (event) => describeTraceEvent(model, event)),
    ...cause(since('crash'), (event) => t`${laneNameAt(model, event)} crashes`),
    ...cause(since('snapshotInstalled'), (event) => describeTraceEvent(model, event)),
    ...cause(resumed, () => t`Watch ${watch} resumes on a new connection`),
    ...cause(news.at(-1) ?? -1, (event) => describeTraceEvent(model, event)),
  ];
}

// --- Explaining a cluster without a leader

function leaderless(model: RunModel, violation: Violation, last: number): Cause[] {
  const { trace, flags } = model;
  const elected = lastOf(model, 'role', last, isElected(model));
  const hasNoLeader = partsOf(violation).some(
    ({ messageId }) => messageId === 'liveness/no-leader' || messageId === 'progress/no-leader',
  );
  if (!hasNoLeader || elected < 0) return [];
  const lane = trace.lanes[elected] as number;
  const ends = [...eventsOf(trace, 'role', 'crash', 'stopped', 'failed')];
  const gone = ends.find((event) => event > elected && event <= last && trace.lanes[event] === lane) ?? -1;
  const tries = ends.filter(
    (event) =>
      event > elected &&
      event <= last &&
      trace.kinds[event] === Kind.role &&
      (trace.arg(event, 0) === Role.preCandidate || trace.arg(event, 0) === Role.candidate),
  );
  const fault = flags.findLast(({ kind, event }) => kind === 'fault' && event <= last);
  return [
    ...cause(gone, () => t`${nameOf(model, lane)}, the last leader, stops leading`),
    ...cause(fault?.event ?? -1, () => t`The last preceding fault: ${translated(fault?.label ?? '')}`),
    ...cause(
      tries[0] ?? -1,
      (event) => t`${laneNameAt(model, event)} campaigns. From here on no candidate wins an election`,
    ),
  ];
}

// --- Explaining a lease violation after a change of leader

function leaseHandedOver(model: RunModel, { id }: Violation, last: number): Cause[] {
  const elected = lastOf(model, 'role', last, isElected(model));
  const before = lastOf(model, 'role', elected - 1, isElected(model));
  if (!/\blease\b/.test(id) || before < 0) return [];
  const lane = model.trace.lanes[before] as number;
  const since = (kind: KindName): number =>
    lastOf(model, kind, last, (event) => event > before && onLane(model, lane)(event));
  return [
    ...cutAt(model, elected),
    ...cause(since('crash'), () => t`${nameOf(model, lane)} crashes`),
    ...[since('pause'), since('resume')].flatMap((event) =>
      cause(event, () => describeTraceEvent(model, event)),
    ),
    {
      event: elected,
      description: t`${laneNameAt(model, elected)} leads after ${nameOf(model, lane)}. From now on its clock measures the leases`,
    },
  ];
}
