/** Faults of single messages: they drop or delay one in flight, or deliver recent ones a second time. */
import * as z from 'zod';
import { nsPerSecond } from '../../../../core/limits.ts';
import { type MessageTypeName, messageTypeNames } from '../../../../core/raft/message_names.ts';
import { checkInput, wholeNumber } from '../../../base/input.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { rememberedMessages } from '../../../world/network.ts';
import { faultLabel, formatShortDuration, type NameOf, type VerbHost } from '../../../faults/fault.ts';
import {
  aMember,
  anEndpoint,
  type MachineList,
  type MachineRef,
  memberList,
} from '../../../faults/fields.ts';
import { arrow, describeLinks, eachLink, fewerEnds } from '../../../faults/network.ts';
import { etcdFault, type EtcdFaultContext, type MessageChoice, testsEtcdItself } from './context.ts';

/**
 * The Raft message types that may be delivered twice. Proposals and snapshots are excluded, because TCP
 * delivers them at most once.
 */
const repeatable: z.ZodType<MessageTypeName> = z.enum(messageTypeNames).exclude(['MsgProp', 'MsgSnap']);

/** Formats a count of messages: `MsgApp` or `3 MsgApp`. */
function counted({ last, type }: { readonly last: number; readonly type: string }): string {
  return last === 1 ? type : `${last} ${type}`;
}

function truncated(share: number, forgery: StructuredMessage): StructuredMessage {
  return share === 100
    ? forgery
    : msg('fault/forge-truncated', '{forgery}, truncated to {share} %', { forgery, share });
}

const repeat = etcdFault('repeat', {
  from: memberList,
  to: memberList,
  type: repeatable,
  last: wholeNumber(1, rememberedMessages),
})({
  does: 'delivers the `last` messages of a type again, immediately. A link keeps eight of each type. Proposals and snapshots cannot be repeated',
  disturbs: 'cluster',
  kindLabel: msg('family/repeat', 'duplicated messages'),
  whyNotDrawn: testsEtcdItself,
  apply(world, action) {
    const type = messageTypeNames.indexOf(action.type);
    eachLink(action, (from, to) => world.repeat(from, to, type, action.last));
  },
  describe: (action, nameOf) =>
    msg('fault/repeat', 'deliver again the last {messages} {links}', {
      links: describeLinks(action, nameOf),
      messages: counted(action),
    }),
  flag: ([action], nameOf) =>
    faultLabel(
      msg('fault/repeat-flag', 'deliver again: last {count} {type} {arrow}', {
        arrow: arrow(action, nameOf),
        count: action.last,
        type: action.type,
      }),
      msg('fault/repeat-short', 'repeat {type}', { type: action.type }),
    ),
  shrink: (action) => [...fewerEnds(action), ...(action.last === 1 ? [] : [{ ...action, last: 1 }])],
  line: (action, literal) =>
    `repeat(${literal(action.from)}, ${literal(action.to)}, ${literal(action.type)}, ${action.last})`,
  parameters: { repeat: ['from', 'to', 'type', 'last'] },
  nemesisMethods: {
    repeat(this: VerbHost, from: MachineList, to: MachineList, type: MessageTypeName, last = 1): void {
      this.inject({ kind: 'repeat', from, to, type, last });
    },
  },
});

const forge = etcdFault('forge', {
  from: aMember,
  to: aMember,
  type: repeatable,
  last: wholeNumber(1, rememberedMessages),
  reaches: aMember,
  percent: wholeNumber(1, 100),
})({
  does: 'an attacker replays the `last` messages of a type to the member `reaches`, whole or truncated to `percent` of their bytes. The attacker cannot craft messages: as in etcd, members trust their peers and rely on TLS',
  disturbs: 'cluster',
  kindLabel: msg('family/forge', 'forged message'),
  whyNotDrawn: testsEtcdItself,
  apply: (world, action) =>
    world.forge(action.from, action.to, messageTypeNames.indexOf(action.type), action),
  describe: (action, nameOf) => {
    const [from, to, reaches] = [nameOf(action.from), nameOf(action.to), nameOf(action.reaches)];
    const messages = counted(action);
    return truncated(
      action.percent,
      action.last === 1
        ? msg('fault/forge-one', 'forge: the last {messages} from {from} to {to} is replayed to {reaches}', {
            messages,
            from,
            to,
            reaches,
          })
        : msg(
            'fault/forge-many',
            'forge: the last {messages} from {from} to {to} are replayed to {reaches}',
            {
              messages,
              from,
              to,
              reaches,
            },
          ),
    );
  },
  flag: ([action], nameOf) => {
    const [from, to, reaches] = [nameOf(action.from), nameOf(action.to), nameOf(action.reaches)];
    const { type } = action;
    return faultLabel(
      truncated(
        action.percent,
        msg('fault/forge-flag', 'forged: {type} {from} \u2192 {to} replayed to {reaches}', {
          type,
          from,
          to,
          reaches,
        }),
      ),
      msg('fault/forge-short', 'forged {type}', { type }),
    );
  },
  shrink: (action) => [
    ...(action.last === 1 ? [] : [{ ...action, last: 1 }]),
    ...(action.percent === 100 ? [] : [{ ...action, percent: 100 }]),
  ],
  line: ({ from, to, type, last, reaches, percent: share }, literal) =>
    `forge(${from}, ${to}, ${literal(type)}, ${literal({ last, reaches, percent: share })})`,
  parameters: { forge: ['from', 'to', 'type', 'how'] },
  nemesisMethods: {
    forge(
      this: VerbHost,
      from: MachineRef,
      to: MachineRef,
      type: MessageTypeName,
      how: { readonly last?: number; readonly reaches?: MachineRef; readonly percent?: number } = {},
    ): void {
      checkInput(
        z
          .strictObject({ last: z.int(), reaches: z.union([z.int(), z.string()]), percent: z.int() })
          .partial(),
        how,
        'forge',
      );
      const { last = 1, reaches = to, percent: share = 100 } = how;
      this.inject({ kind: 'forge', from, to, type, last, reaches, percent: share });
    },
  },
});

const choiceFields = {
  from: anEndpoint,
  to: anEndpoint,
  type: z.enum(messageTypeNames).optional(),
  skip: wholeNumber(0),
};

/** Describes a message: `one MsgVote from n1 to n2`. */
function describeChoice({ from, to, type }: MessageChoice, nameOf: NameOf): StructuredMessage {
  const links = describeLinks({ from: [from], to: [to] }, nameOf);
  return type === undefined
    ? msg('fault/one-message', 'one message {links}', { links })
    : msg('fault/one-of-type', 'one {type} {links}', { type, links });
}

function whyNotInFlight(world: EtcdFaultContext, choice: MessageChoice): StructuredMessage | undefined {
  if (world.messages.isInFlight(choice)) return undefined;
  return msg('fault/not-in-flight', 'it has reached its machine, or is lost or held, or was never sent');
}

const dropMessage = etcdFault(
  'dropMessage',
  choiceFields,
)({
  does: "drops one message in flight: the last one of this Raft `type` that `from` has sent to `to`, after skipping `skip` newer ones. Without `type`, it is a client's request or response",
  disturbs: 'cluster',
  kindLabel: msg('family/drop-message', 'dropped message'),
  whyNotDrawn: testsEtcdItself,
  whyImpossible: whyNotInFlight,
  apply: (world, action) => world.messages.drop(action),
  describe: (action, nameOf) =>
    msg('fault/drop-message', 'drop {message}', { message: describeChoice(action, nameOf) }),
  flag: (actions, nameOf) =>
    faultLabel(
      msg('fault/drop-message', 'drop {message}', {
        message: actions.map((action) => describeChoice(action, nameOf)),
      }),
      msg('fault/drop-message-short', 'drop'),
    ),
});

const delayMessage = etcdFault('delayMessage', { ...choiceFields, byNs: wholeNumber(1, 60 * nsPerSecond) })({
  does: 'makes one message in flight arrive `byNs` later, so that others overtake it. It is chosen as for `dropMessage`',
  disturbs: 'cluster',
  kindLabel: msg('family/delay-message', 'delayed message'),
  whyNotDrawn: testsEtcdItself,
  whyImpossible: whyNotInFlight,
  apply: (world, action) => world.messages.delay(action, action.byNs),
  describe: describeDelay,
  flag: ([action], nameOf) =>
    faultLabel(describeDelay(action, nameOf), msg('fault/delay-message-short', 'delay')),
});

function describeDelay(action: MessageChoice & { readonly byNs: number }, nameOf: NameOf): StructuredMessage {
  return msg('fault/delay-message', 'delay {message} by {time}', {
    message: describeChoice(action, nameOf),
    time: formatShortDuration(action.byNs),
  });
}

/** The nemesis methods of the faults of messages. */
export interface MessageFaultMethods {
  /**
   * Immediately delivers a second copy of the most recent Raft messages of this type on each link from `from`
   * to `to`. `last` is the number of messages per link (default 1, at most 8).
   */
  repeat(from: MachineList, to: MachineList, type: MessageTypeName, last?: number): void;
  /**
   * Replays the last messages that `from` sent to `to`, optionally truncated or redirected to another member.
   */
  forge(
    from: MachineRef,
    to: MachineRef,
    type: MessageTypeName,
    how?: { readonly last?: number; readonly reaches?: MachineRef; readonly percent?: number },
  ): void;
}

export const messageFaults = [repeat, forge, dropMessage, delayMessage] as const;
