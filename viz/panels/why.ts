/**
 * How a run came to break a promise, in sentences that each lead to their moment. Every sentence is a fact of the trace. They are chosen by the two
 * ways in which most promises break:
 *
 *     something is forgotten   a member acknowledges an entry, crashes, and starts again without it
 *     something is not known   a member answers while others are ahead: it is cut off, or another one leads
 *
 * Where neither is found, the last fault stands before the events that the checker names. Whether a fault was needed only `detcd shrink` can tell.
 */
import { messageTypeNames } from '../../sim/faults/message_types.ts';
import { argument, Kind } from '../../sim/trace/kinds.ts';
import { momentText } from '../../sim/trace/moment_text.ts';
import type { Violation } from '../../sim/trace/run_info.ts';
import { h } from '../drawing/dom.ts';
import { windowAround } from '../drawing/frame.ts';
import type { Change, Session } from '../drawing/session.ts';
import { raftLogAt } from '../model/disk.ts';
import { eventSentence } from '../model/event_words.ts';
import { type MemberState, memberStateAt, Role } from '../model/members.ts';
import type { Operation } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { eventsOf, lowerBound } from '../model/trace.ts';
import { jump, section } from './parts.ts';

interface Cause {
  readonly event: number;
  readonly words: string;
}

/** Of the operations and events that a checker names, and of the members that forgot something. */
const toldMax = 3;
/** So much time around a cause shows it with its messages. */
const aroundNs = 60_000_000;

/** A part of the inspector, for the violation that is shown. It stays while one goes from cause to cause. */
export function whyPanel(session: Session): HTMLElement {
  const { model } = session;
  const place = h('div', { class: 'why' });
  let causes: readonly Cause[] = [];
  const step = ({ event, words }: Cause): HTMLElement => {
    const atNs = model.trace.timesNs[event] as number;
    return jump(words, momentText(Math.round(atNs / 1e6) * 1e6), () => {
      session.show(windowAround(atNs, atNs, model.durationNs, aroundNs));
      session.select(event);
    });
  };
  const follow = (change: Change): void => {
    if (change === 'violation') {
      causes = causesOf(model, model.info.verdict.violations[Math.max(0, session.violation)] as Violation);
      place.replaceChildren(section('What led to it', ...causes.map(step)));
    } else if (change !== 'selection') return;
    const at = causes.findIndex(({ event }) => event === session.selected);
    place.hidden = causes.length < 2 || (session.selected >= 0 && at < 0);
    place.querySelectorAll('button').forEach((each, number) => (each.ariaCurrent = String(number === at)));
  };
  session.onChange(follow);
  follow('violation');
  return place;
}

/** In the order of time. */
export function causesOf(model: RunModel, violation: Violation): Cause[] {
  const { trace, flags } = model;
  const operations = violation.operations.slice(0, toldMax).flatMap((id) => model.operations.byId(id) ?? []);
  const [illegal] = operations;
  const last = Math.max(lowerBound(trace.timesNs, violation.atNs + 1) - 1, illegal?.returnEvent ?? -1);
  // What was forgotten before the operations began is not their story; without operations only the last crash is.
  const first =
    operations.length > 0
      ? Math.min(...operations.map(({ invokeEvent }) => invokeEvent))
      : (eventsOf(trace, 'crash').findLast((event) => event <= last) ?? 0);
  const isEtcd = model.info.messageTypes === undefined;
  const found = isEtcd
    ? [...forgotten(model, first, last), ...(illegal === undefined ? [] : notKnown(model, illegal))]
    : [];
  const fault = flags.findLast(({ kind, event }) => kind === 'fault' && event <= last);
  const causes = [
    ...(found.length > 0 || fault === undefined
      ? found
      : [{ event: fault.event, words: `The last fault before: ${fault.words}` }]),
    ...operations.map((operation) => heard(model, operation)),
    ...violation.events
      .filter((event) => event >= 0 && event < trace.length)
      .slice(0, toldMax)
      .map((event) => ({
        event,
        words:
          trace.kinds[event] === Kind.violation
            ? `A promise breaks: ${violation.check}`
            : eventSentence(model, event),
      })),
  ];
  return causes
    .filter(({ event }, at) => causes.findIndex((each) => each.event === event) === at)
    .toSorted((a, b) => a.event - b.event);
}

const nameOf = ({ info }: RunModel, lane: number): string =>
  info.lanes.find(({ id }) => id === lane)?.name ?? `lane ${lane}`;

const stateOf = ({ trace, lives, progress }: RunModel, lane: number, event: number): MemberState =>
  memberStateAt(trace, lives.get(lane), progress.get(lane), event);

function heard(model: RunModel, { lane, words, result, invokeEvent, returnEvent }: Operation): Cause {
  const name = nameOf(model, lane);
  if (returnEvent < 0)
    return { event: invokeEvent, words: `${name} asks: ${words}, and never hears an answer` };
  return { event: returnEvent, words: `${name} has its answer to ${words}: ${result.replace(/^= /, '')}` };
}

// --- something is forgotten

const appendResponse = messageTypeNames.indexOf('MsgAppResp');
const [sendType, sendIndex, sendReject] = ['type', 'index', 'reject'].map((name) =>
  argument('send', name),
) as [number, number, number];
const [recoveredEntries, recoveredSnapshot] = [
  argument('recovered', 'entries'),
  argument('recovered', 'snapshot'),
];

/** The last starts between two events at which a member lacked an entry that it had acknowledged. */
function forgotten(model: RunModel, first: number, last: number): Cause[] {
  const { trace } = model;
  const crashes = eventsOf(trace, 'crash');
  const stories = [...eventsOf(trace, 'recovered')].flatMap((start) => {
    const lane = trace.lanes[start] as number;
    const crash = crashes.findLast((event) => event < start && trace.lanes[event] === lane);
    if (start < first || start > last || crash === undefined) return [];
    const index = trace.arg(start, recoveredEntries) + trace.arg(start, recoveredSnapshot) + 1;
    const entryAt = (event: number) =>
      raftLogAt(model, lane, event, 1000).find((entry) => entry.index === index);
    const ack = acknowledgement(model, entryAt(start - 1)?.event ?? crash, crash, index);
    if (ack < 0) return [];
    const name = nameOf(model, lane);
    const early = entryAt(ack)?.durability === 'durable' ? '' : ' before its disk has it';
    return [
      [
        { event: ack, words: `${name} acknowledges entry ${index}${early}` },
        { event: crash, words: `${name} crashes` },
        { event: start, words: `${name} starts again, without entry ${index}` },
        ...electedWithout(model, start, last, index),
      ],
    ];
  });
  return stories.slice(-toldMax).flat();
}

/** The next leader, if it lacks the entry too: then that is lost for good. */
function electedWithout(model: RunModel, start: number, last: number, index: number): Cause[] {
  const { trace } = model;
  const event = eventsOf(trace, 'role').find((each) => each > start && trace.arg(each, 0) === Role.leader);
  if (event === undefined || event > last) return [];
  const [lane, term] = [trace.lanes[event] as number, trace.arg(event, argument('role', 'term'))];
  const end = raftLogAt(model, lane, event).find((entry) => entry.term < term)?.index ?? Infinity;
  return end < index
    ? [{ event, words: `${nameOf(model, lane)} is elected, though its log ends before entry ${index}` }]
    : [];
}

/** The first message between an append and a crash by which the member says that it has an entry; -1 for none. */
function acknowledgement({ trace }: RunModel, append: number, crash: number, index: number): number {
  for (let event = append; event < crash; event++) {
    if (trace.kinds[event] !== Kind.send || trace.lanes[event] !== trace.lanes[crash]) continue;
    const isYes = trace.arg(event, sendType) === appendResponse && trace.arg(event, sendReject) === 0;
    if (isYes && trace.arg(event, sendIndex) >= index) return event;
  }
  return -1;
}

// --- something is not known

const responseOperation = argument('responseSend', 'operation');

/** Why the member that answered an operation was behind, if it was. */
function notKnown(model: RunModel, { id, invokeEvent, returnEvent }: Operation): Cause[] {
  const { trace, members, cuts, flags } = model;
  let answer = returnEvent;
  const isAnswer = (): boolean =>
    trace.kinds[answer] === Kind.responseSend && trace.arg(answer, responseOperation) === id;
  while (answer > invokeEvent && !isAnswer()) answer--;
  if (answer <= invokeEvent) return [];
  const lane = trace.lanes[answer] as number;
  const [name, own] = [nameOf(model, lane), stateOf(model, lane, answer)];
  // What was committed while the operation was under way it need not know.
  const others = members.map((member) => ({ lane: member.id, ...stateOf(model, member.id, invokeEvent) }));
  const commit = Math.max(...others.map((other) => other.commit));
  if (own.applied >= commit) return [];
  const believes = own.role?.role === Role.leader ? `, still as leader of term ${own.role.term}` : '';
  const causes = [
    {
      event: answer,
      words: `${name} answers${believes}. It has applied ${own.applied} entries, but ${commit} are committed`,
    },
  ];
  const answerNs = trace.timesNs[answer] as number;
  const cut = cuts.find(({ startNs, endNs }) => startNs <= answerNs && answerNs <= endNs);
  const flag = flags.find(({ kind, atNs }) => kind === 'fault' && atNs === cut?.startNs);
  if (flag !== undefined) causes.push({ event: flag.event, words: `The network is cut: ${cut?.words}` });
  const newer = others.find(({ role }) => role?.role === Role.leader && role.term > (own.role?.term ?? 0));
  const elected = eventsOf(trace, 'role').findLast(
    (event) => event < invokeEvent && trace.lanes[event] === newer?.lane,
  );
  if (elected !== undefined)
    causes.push({ event: elected, words: `${eventSentence(model, elected)}, and ${name} does not know it` });
  return causes;
}
