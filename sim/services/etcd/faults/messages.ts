/** Faults that deliver recorded raft messages again. */
import * as z from 'zod';
import { type MessageTypeName, messageTypeNames } from '../../../../core/raft/message_names.ts';
import { checkInput, wholeNumber } from '../../../base/input.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { rememberedMessages } from '../../../world/network.ts';
import { flagOf, type VerbHost } from '../../../faults/fault.ts';
import { aMember, type MachineList, type MachineRef, memberList } from '../../../faults/fields.ts';
import { arrow, describeLinks, eachLink, fewerEnds } from '../../../faults/network.ts';
import { etcdFault } from './context.ts';

/** Proposals and snapshots travel over TCP and arrive once. */
const repeatable: z.ZodType<MessageTypeName> = z.enum(messageTypeNames).exclude(['MsgProp', 'MsgSnap']);

/** `MsgApp`, `3 MsgApp`. */
function counted({ last, type }: { readonly last: number; readonly type: string }): string {
  return last === 1 ? type : `${last} ${type}`;
}

function truncated(share: number, forgery: StructuredMessage): StructuredMessage {
  return share === 100
    ? forgery
    : msg('fault/forge-truncated', '{forgery}, cut to {share} %', { forgery, share });
}

const repeat = etcdFault('repeat', {
  from: memberList,
  to: memberList,
  type: repeatable,
  last: wholeNumber(1, rememberedMessages),
})({
  does: 'the last so many delivered messages of a type come once more, at once; a link remembers eight of each type. Not proposals and snapshots: they arrive once',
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
    flagOf(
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
  verbs: {
    /** Delivers once more the last messages of a type that these links delivered (up to 8 of each link), at once. */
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
  does: "somebody in the members' network recorded the last so many messages of a type and brings them now to `reaches`, whole or only the first `percent` of their bytes. He records, repeats, redirects and cuts; he can't write one: members believe what a peer says, as etcd's do, and TLS is there so that nobody else says it",
  apply: (world, action) =>
    world.forge(action.from, action.to, messageTypeNames.indexOf(action.type), action),
  describe: (action, nameOf) => {
    const [from, to, reaches] = [nameOf(action.from), nameOf(action.to), nameOf(action.reaches)];
    const messages = counted(action);
    return truncated(
      action.percent,
      action.last === 1
        ? msg('fault/forge-one', 'forge: the last {messages} from {from} to {to} comes to {reaches}', {
            messages,
            from,
            to,
            reaches,
          })
        : msg('fault/forge-many', 'forge: the last {messages} from {from} to {to} come to {reaches}', {
            messages,
            from,
            to,
            reaches,
          }),
    );
  },
  flag: ([action], nameOf) => {
    const [from, to, reaches] = [nameOf(action.from), nameOf(action.to), nameOf(action.reaches)];
    const { type } = action;
    return flagOf(
      truncated(
        action.percent,
        msg('fault/forge-flag', 'forged: {type} {from} \u2192 {to} comes to {reaches}', {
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
  verbs: {
    /** What `from` sent to `to` comes once more: to whom it was for or to somebody else, whole or cut. */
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

export const messageFaults = [repeat, forge] as const;
