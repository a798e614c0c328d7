/** Reads the facts of one moment of a run on which its menus depend, and describes a message in flight. */
import { messageTypeNames } from '../../core/raft/message_names.ts';
import { formatShortDuration } from '../../sim/faults/fault.ts';
import type { FaultAction } from '../../sim/faults/schedule.ts';
import type { MessageChoice } from '../../sim/services/etcd/faults/context.ts';
import { argument, Kind } from '../../sim/trace/kinds.ts';
import { h } from '../drawing/dom.ts';
import { laneName } from '../model/describe_event.ts';
import { hasEtcdClients, isEtcdMember } from '../model/lanes.ts';
import { Role } from '../model/members.ts';
import { inFlightAt, isOwn, typeOf } from '../model/messages.ts';
import { paperMessage } from '../model/paper_messages.ts';
import type { RunModel } from '../model/run_model.ts';
import { t, translatable, translated } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';
import { actsOn, dropOf, type MenuAction, type MomentFacts, shapeOf, type Target } from './acts.ts';

/** Returns the facts right after the events of `atNs`. */
export function factsAt(model: RunModel, atNs: number): MomentFacts {
  const event = model.facts.eventAt(atNs);
  const leads = (lane: number): boolean => {
    const span = model.lives.get(lane)?.roles.findLast(({ startNs }) => startNs <= atNs);
    // The stage of a live run can be later than the model's end.
    return span?.role === Role.leader && Math.min(atNs, model.durationNs) <= span.endNs;
  };
  return {
    leaders: model.members.map(({ id }) => id).filter(leads),
    inFlight: rowsInFlight(model, atNs).flatMap((row) => choiceOf(model, row, atNs) ?? []),
    lyingDisks: model.machines.map(({ id }) => id).filter((id) => model.facts.stateAt(id, event).isDiskLying),
    faults: model.info.faultSchedule.filter((fault) => fault.atNs <= atNs),
  };
}

/** Returns the messages in flight right after the events of `atNs`, as rows of the message table. */
export function rowsInFlight(model: RunModel, atNs: number): number[] {
  const event = lowerBound(model.trace.timesNs, atNs + 1) - 1;
  const links = event < 0 ? [] : inFlightAt(model, event);
  return links.flatMap(({ rows }) => rows).filter((row) => model.messages.copies[row] === 0);
}

/** Names a message as a fault does at `atNs`. Returns null unless it is one of detcd's own etcd. */
function choiceOf({ messages, info }: RunModel, row: number, atNs: number): MessageChoice | null {
  const [from, to, type] = [messages.from[row], messages.to[row], messages.types[row]] as [
    number,
    number,
    number,
  ];
  const isOfEtcd = (endpoint: number): boolean => {
    const lane = info.lanes[endpoint];
    return lane !== undefined && (lane.kind === 'client' ? hasEtcdClients(info.lanes) : isEtcdMember(lane));
  };
  if (isOwn(type) || info.options.etcd !== undefined || !isOfEtcd(from) || !isOfEtcd(to)) return null;
  let skip = 0;
  for (let later = row + 1; later < messages.length && (messages.sentNs[later] as number) <= atNs; later++) {
    const isAlike =
      messages.from[later] === from && messages.to[later] === to && messages.types[later] === type;
    if (isAlike && messages.sendEvents[later] !== messages.sendEvents[later - 1]) skip++;
  }
  const name = messageTypeNames[type];
  return { from, to, ...(name !== undefined && { type: name }), skip };
}

/** The delays that the menu offers: one heartbeat interval, and more than an election timeout. */
const delaysNs = [100_000_000, 3_000_000_000];

/** Returns the faults of one message. There are none if it is no longer in flight. */
export function messageActs(model: RunModel, row: number, atNs: number): MenuAction[] {
  const choice = rowsInFlight(model, atNs).includes(row) ? choiceOf(model, row, atNs) : null;
  if (choice === null) return [];
  const group = translatable('This message');
  return [
    { id: 'drop-message', label: t`drop it`, group, actions: [dropOf(choice)] },
    ...delaysNs.map((byNs) => ({
      id: `delay-message-${byNs}`,
      label: t`delay it by ${formatShortDuration(byNs)}`,
      group,
      actions: [{ kind: 'delayMessage', ...choice, byNs } as FaultAction],
    })),
  ];
}

/** Names an entry of the menu of a target, or of the message that the event `send` has sent. */
export type MenuEntry = { readonly id: string } & ({ readonly target: Target } | { readonly send: number });

/** Returns the actions of a menu's entry at `atNs`, or undefined if the menu lacks it then. */
export function actionsOfEntry(
  model: RunModel,
  entry: MenuEntry,
  atNs: number,
): MenuAction['actions'] | undefined {
  const acts =
    'send' in entry
      ? messageActs(model, model.messages.rowOfEvent[entry.send] ?? -1, atNs)
      : actsOn(entry.target, shapeOf(model.info.lanes), factsAt(model, atNs));
  return acts.find(({ id }) => id === entry.id)?.actions;
}

const requestOperation = argument('requestSend', 'operation');

/** Returns a message's name and direction, such as "AppendEntries (MsgApp) n1 → n2", and its contents. */
export function openMessage(model: RunModel, row: number): { name: string; contents: HTMLElement } {
  const { trace, messages, operations } = model;
  const send = messages.sendEvents[row] as number;
  const nameOf = (lane: number): string => laneName(model, lane);
  const paper = paperMessage(trace, send, nameOf);
  const operation =
    trace.kinds[send] === Kind.send ? undefined : operations.byId(trace.arg(send, requestOperation));
  const fields =
    operation === undefined
      ? (paper?.fields ?? [])
      : [{ name: t`operation`, value: translated(operation.label) }];
  const kind = paper?.name ?? translated(typeOf(messages.types[row] as number, messages.ownTypes).label);
  return {
    name: `${kind} ${nameOf(messages.from[row] as number)} \u2192 ${nameOf(messages.to[row] as number)}`,
    contents: h(
      'div',
      { class: 'act-message' },
      ...fields.flatMap(({ name, value }) => [h('span', {}, name), h('b', {}, value)]),
      paper?.difference ? h('p', {}, paper.difference) : null,
    ),
  };
}
