/**
 * The network faults that a nemesis can inject. Endpoints are numbered from 1: first the machines, then the
 * clients. `from: [1], to: [2, 3]` names two directed links. sim/world/network.ts has the network model.
 *
 *     partition, hold    drop or hold all messages, or some types    until `release` or `heal`
 *     letThrough         deliver or drop the held messages           once
 *     links, link        set loss, delay and other parameters        until they are set again
 *     clog               delay all messages                          for a given time
 */
import * as z from 'zod';
import { nsPerMs } from '../../core/limits.ts';
import { type MessageTypeName, messageTypeNames } from '../../core/raft/message_names.ts';
import { checkInput, wholeNumber } from '../base/input.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import {
  allTraffic,
  defaultLinks,
  type HeldMessage,
  type LinkParameters,
  type LinkSettings,
  type TrafficSet,
} from '../world/network.ts';
import {
  formatShortDuration,
  fault,
  faultLabel,
  type FaultLabel,
  memberNames,
  formatMilliseconds,
  type NameOf,
  formatPercent,
  type MenuTarget,
  type VerbHost,
  withoutOne,
} from './fault.ts';
import { aDuration, checkArguments, endpointList, type MachineList, nanoseconds, per10k } from './fields.ts';

/** Returns the set of the named message types, or all traffic if `types` is undefined. */
export function trafficOf(types: readonly MessageTypeName[] | undefined): TrafficSet {
  if (types === undefined) return allTraffic;
  return types.reduce((set, name) => set | (1 << messageTypeNames.indexOf(name)), 0);
}

interface LinkEndpoints {
  readonly from: readonly number[];
  readonly to: readonly number[];
}

export function eachLink(ends: LinkEndpoints, visit: (from: number, to: number) => void): void {
  for (const from of ends.from) for (const to of ends.to) if (from !== to) visit(from, to);
}

function releaseAll(held: readonly HeldMessage[]): void {
  for (const message of held) message.release();
}

/** Describes directed links: `from n1 to n2, n3`. */
export function describeLinks({ from, to }: LinkEndpoints, nameOf: NameOf): StructuredMessage {
  return msg('fault/from-to', 'from {from} to {to}', { from: from.map(nameOf), to: to.map(nameOf) });
}

/** Formats directed links: `n1 → n2 n3`. */
export function arrow({ from, to }: LinkEndpoints, nameOf: NameOf): string {
  return `${memberNames(from, nameOf)} \u2192 ${memberNames(to, nameOf)}`;
}

/**
 * Returns one timeline label for link faults that happen at the same time. Faults in both directions between
 * two groups are shown as a single partition.
 */
function groupFlag(
  actions: readonly [LinkEndpoints & { readonly only?: readonly string[] }, ...LinkEndpoints[]],
  nameOf: NameOf,
  label: (what: string) => StructuredMessage,
): FaultLabel {
  const [first, second, ...rest] = actions;
  const names = (ends: readonly number[]): string => memberNames(ends, nameOf);
  const labelOf = (...parts: string[]): StructuredMessage =>
    label([...(first.only ?? []), ...parts].join(' '));
  const [from, to] = [names(first.from), names(first.to)];
  if (second === undefined)
    return faultLabel(
      labelOf(from, '\u2192', to),
      msg('fault/outgoing', '{label} (outgoing)', { label: labelOf(from) }),
    );
  if (rest.length === 0 && names(second.from) === to && names(second.to) === from)
    return faultLabel(labelOf(from, '|', to), labelOf(first.from.length <= first.to.length ? from : to));
  const groups = [...new Set(actions.map((action) => names(action.from)))];
  const senders = [...new Map(actions.map((action) => [names(action.from), action.from])).values()].flat();
  if (new Set(senders).size < senders.length) {
    // Overlapping sides are separate partitions, and not the groups of one.
    const hasReverse = (link: LinkEndpoints, among: readonly LinkEndpoints[]): boolean =>
      among.some((other) => names(other.from) === names(link.to) && names(other.to) === names(link.from));
    const links = actions.filter((link, at) => !hasReverse(link, actions.slice(0, at)));
    const parts = links.map(
      (link) => `${names(link.from)} ${hasReverse(link, actions) ? '|' : '\u2192'} ${names(link.to)}`,
    );
    return faultLabel(labelOf(parts.join('; ')), labelOf(links.map((link) => names(link.from)).join('; ')));
  }
  return faultLabel(
    labelOf(groups.join(' | ')),
    msg('fault/in-groups', '{label}in {count}', { label: labelOf(''), count: groups.length }),
  );
}

export function fewerEnds<Action extends LinkEndpoints>(action: Action): Action[] {
  const without = (ends: readonly number[]): number[][] =>
    ends.length < 2 ? [] : ends.map((_, i) => ends.filter((__, j) => j !== i));
  return [
    ...without(action.from).map((from) => ({ ...action, from })),
    ...without(action.to).map((to) => ({ ...action, to })),
  ];
}

/**
 * Returns shrink candidates for a fault that affects several message types. Each candidate affects only one
 * of those types.
 */
function fewerTypes<Action extends { readonly only?: readonly MessageTypeName[] }>(action: Action): Action[] {
  const { only = [] } = action;
  return only.length < 2 ? [] : only.map((type) => ({ ...action, only: [type] }));
}

const messageTypes: z.ZodType<readonly MessageTypeName[]> = z.array(z.enum(messageTypeNames)).min(1);

function isMessageType(value: unknown): value is MessageTypeName {
  return messageTypeNames.some((name) => name === value);
}

const only = messageTypes.optional();

/**
 * Converts a link that the user selected in the viewer to a fault's `from` and `to` lists, plus the selected
 * message type, if any.
 */
function linkOf({ from, to, type }: Extract<MenuTarget, { readonly kind: 'link' }>) {
  return { from: [from], to: [to], type: isMessageType(type) ? type : undefined };
}

const hasDrawnEquivalent = 'A drawn hold, loss or delay has the same effects.';

// --- Faults that drop or hold back all messages on a link

const partition = fault('partition', { from: endpointList, to: endpointList, only })({
  does: "drops messages from the endpoints in `from` to those in `to`, including messages in flight. It affects one direction only. `only: ['MsgApp', ...]` limits it to these raft message types (etcd's names)",
  family: 'partition',
  whyNotDrawn: null,
  apply: ({ network, tcp }, action, cause) =>
    eachLink(action, (from, to) => {
      if (action.only === undefined)
        tcp.tear(({ local, remote }) => remote.machine === from && local.machine === to, cause);
      network.partition(from, to, trafficOf(action.only));
    }),
  hitCounter: ({ network }, { from, to }) => network.counter('partitioned', from, to),
  describe: (action, nameOf) =>
    action.only === undefined
      ? msg('fault/partition', 'partition the links {links}', { links: describeLinks(action, nameOf) })
      : msg('fault/partition-types', 'drop {types} {links}', {
          links: describeLinks(action, nameOf),
          types: action.only,
        }),
  flag: (actions, nameOf) =>
    groupFlag(actions, nameOf, (what) => msg('fault/partition-flag', 'partition {what}', { what })),
  shrink: (action) => [...fewerEnds(action), ...fewerTypes(action)],
  line: (action, literal) =>
    `partitionOneWay(${literal(action.from)}, ${literal(action.to)}${action.only === undefined ? '' : `, ${literal(action.only)}`})`,
  parameters: { partitionOneWay: ['from', 'to', 'types'] },
  nemesisMethods: {
    partitionOneWay(
      this: VerbHost,
      from: MachineList,
      to: MachineList,
      types?: readonly MessageTypeName[],
    ): void {
      checkArguments('partitionOneWay', { types }, { types: only });
      this.inject({ kind: 'partition', from, to, ...(types === undefined ? {} : { only: types }) });
    },
  },
  menu(target) {
    if (target.kind !== 'link') return [];
    const { type, ...ends } = linkOf(target);
    const all = [
      'drop',
      msg('fault/menu-drop', 'drop every message'),
      { kind: 'partition', ...ends },
    ] as const;
    if (type === undefined) return [all];
    return [
      all,
      [
        'drop-type',
        msg('fault/menu-drop-type', 'drop every {type}', { type }),
        { kind: 'partition', ...ends, only: [type] },
      ],
    ];
  },
});

const hold = fault('hold', { from: endpointList, to: endpointList, only })({
  does: 'holds messages on these links. `only` limits it to some raft message types',
  family: 'network',
  whyNotDrawn: null,
  apply: ({ network }, action) =>
    eachLink(action, (from, to) => network.startHolding(from, to, trafficOf(action.only))),
  hitCounter: ({ network }, { from, to }) => network.counter('held', from, to),
  describe: (action, nameOf) =>
    action.only === undefined
      ? msg('fault/hold', 'hold messages {links}', { links: describeLinks(action, nameOf) })
      : msg('fault/hold-types', 'hold {types} {links}', {
          links: describeLinks(action, nameOf),
          types: action.only,
        }),
  flag: (actions, nameOf) =>
    groupFlag(actions, nameOf, (what) => msg('fault/hold-flag', 'hold {what}', { what })),
  shrink: (action) => [...fewerEnds(action), ...fewerTypes(action)],
  line: (action, literal) =>
    `hold(${literal(action.from)}, ${literal(action.to)}${action.only === undefined ? '' : `, ${literal(action.only)}`})`,
  parameters: { hold: ['from', 'to', 'types'] },
  nemesisMethods: {
    hold(this: VerbHost, from: MachineList, to: MachineList, types?: readonly MessageTypeName[]): void {
      checkArguments('hold', { types }, { types: only });
      this.inject({ kind: 'hold', from, to, ...(types === undefined ? {} : { only: types }) });
    },
  },
  menu(target) {
    if (target.kind !== 'link') return [];
    const { type, ...ends } = linkOf(target);
    const all = ['hold', msg('fault/menu-hold', 'hold every message'), { kind: 'hold', ...ends }] as const;
    if (type === undefined) return [all];
    return [
      all,
      [
        'hold-type',
        msg('fault/menu-hold-type', 'hold every {type}', { type }),
        { kind: 'hold', ...ends, only: [type] },
      ],
    ];
  },
});

/** The ways to release held messages: delivery in order, delivery in reverse order, or loss. */
const releases = {
  inOrder: faultLabel(msg('fault/release-in-order', 'let through')),
  reversed: faultLabel(
    msg('fault/release-reversed', 'let through, in reverse order,'),
    msg('fault/release-reversed-short', 'let through, reversed'),
  ),
  lost: faultLabel(msg('fault/release-lost', 'lose')),
} as const;
/**
 * The fate of held messages when `letThrough` releases them.
 * @useDeclaredType
 */
export type ReleaseOrder = keyof typeof releases;

/** The options of `letThrough`: which held messages to release, and how. */
export interface LetThroughChoice {
  /** Whether the messages are delivered in order (the default), delivered in reverse order, or lost. */
  readonly how?: ReleaseOrder;
  /** Only raft messages of these types. */
  readonly only?: readonly MessageTypeName[];
  /** Release only this many messages per link, oldest first. */
  readonly first?: number;
}

const choiceFields = {
  how: z.enum(Object.keys(releases) as ReleaseOrder[]),
  only,
  first: wholeNumber(1).optional(),
};
const letThroughChoice = z.strictObject(choiceFields).partial();

const letThrough = fault('letThrough', {
  from: endpointList,
  to: endpointList,
  ...choiceFields,
})({
  does: 'delivers (`inOrder`, `reversed`) or drops (`lost`) the messages that these links hold. `only` selects message types, and `first` limits the count per link. The links keep holding new messages',
  family: 'network',
  whyNotDrawn: null,
  apply(world, action) {
    const choice = { traffic: trafficOf(action.only), first: action.first ?? Infinity };
    eachLink(action, (from, to) => {
      const taken = world.network.takeHeld(from, to, choice);
      if (action.how === 'lost') for (const message of taken) message.lose();
      else releaseAll(action.how === 'reversed' ? taken.toReversed() : taken);
    });
  },
  describe: (action, nameOf) => {
    const how = releases[action.how].long;
    const types = action.only === undefined ? '' : ` (${action.only.join(', ')})`;
    return action.first === undefined
      ? msg('fault/let-through', '{how} the messages held {links}{types}', {
          how,
          links: describeLinks(action, nameOf),
          types,
        })
      : msg('fault/let-through-first', '{how} the first {count} of the messages held {links}{types}', {
          how,
          links: describeLinks(action, nameOf),
          types,
          count: action.first,
        });
  },
  flag: ([action], nameOf) => {
    const how = releases[action.how].short;
    return faultLabel(
      action.only === undefined
        ? msg('fault/let-through-flag', '{how}: messages held {arrow}', { how, arrow: arrow(action, nameOf) })
        : msg('fault/let-through-types-flag', '{how}: {types} held {arrow}', {
            how,
            arrow: arrow(action, nameOf),
            types: action.only.join(' '),
          }),
      how,
    );
  },
  repairs: (action) => action.how !== 'lost',
  shrink: (action) => [
    ...fewerEnds(action),
    ...(action.how === 'inOrder' ? [] : [{ ...action, how: 'inOrder' } as const]),
    ...fewerTypes(action),
  ],
  line(action, literal) {
    const { from, to, how, only: types, first } = action;
    return `letThrough(${literal(from)}, ${literal(to)}, ${literal({ how, only: types, first })})`;
  },
  parameters: { letThrough: ['from', 'to', 'choice'] },
  nemesisMethods: {
    letThrough(this: VerbHost, from: MachineList, to: MachineList, choice: LetThroughChoice = {}): void {
      checkInput(letThroughChoice, choice, 'letThrough');
      const { how = 'inOrder', ...rest } = choice;
      this.inject({ kind: 'letThrough', from, to, how, ...rest });
    },
  },
  menu(target) {
    if (target.kind !== 'link') return [];
    const { from, to } = linkOf(target);
    return [
      [
        'let-through',
        msg('fault/menu-let-through', 'deliver the held messages'),
        { kind: 'letThrough', from, to, how: 'inOrder' },
      ],
      [
        'reverse',
        msg('fault/menu-reverse', 'deliver the held messages in reverse order'),
        { kind: 'letThrough', from, to, how: 'reversed' },
      ],
      [
        'lose',
        msg('fault/menu-lose-held', 'drop the held messages'),
        { kind: 'letThrough', from, to, how: 'lost' },
      ],
    ];
  },
});

const release = fault('release', { from: endpointList, to: endpointList })({
  does: 'ends partitions, holds and TCP stalls on the given links, and delivers the held messages',
  family: null,
  whyNotDrawn: null,
  ends: ['partition', 'hold', 'tcpStall'],
  apply({ network, tcp }, action) {
    tcp.endStalls(tcp.connectionsBetween(action.from, action.to).map(({ path }) => path));
    eachLink(action, (from, to) => releaseAll(network.heal(from, to)));
  },
  describe: (action, nameOf) =>
    msg('fault/release', 'heal the links {links}', { links: describeLinks(action, nameOf) }),
  flag: (actions, nameOf) =>
    groupFlag(actions, nameOf, (what) => msg('fault/release-flag', 'heal {what}', { what })),
  repairs: () => true,
  shrink: (action) => fewerEnds(action),
  line: (action, literal) => `release(${literal(action.from)}, ${literal(action.to)})`,
  parameters: { release: ['from', 'to'] },
  nemesisMethods: {
    release(this: VerbHost, from: MachineList, to: MachineList): void {
      this.inject({ kind: 'release', from, to });
    },
  },
});

const heal = fault(
  'heal',
  {},
)({
  does: 'ends partitions, holds and TCP stalls on all links, and delivers the held messages',
  family: null,
  whyNotDrawn: null,
  ends: ['partition', 'hold', 'tcpStall'],
  apply(world) {
    world.tcp.endStalls();
    for (const [from, to] of world.network.disturbed()) releaseAll(world.network.heal(from, to));
  },
  restores: ({ network, tcp }) =>
    network.disturbed().length + tcp.stalls.size > 0 ? [{ kind: 'heal' }] : [],
  describe: () => msg('fault/heal', 'heal every link'),
  flag: () => faultLabel(msg('fault/heal', 'heal every link'), msg('fault/heal-short', 'heal')),
  repairs: () => true,
  line: () => 'heal()',
  parameters: { heal: [] },
  nemesisMethods: {
    heal(this: VerbHost): void {
      this.inject({ kind: 'heal' });
    },
  },
  menu: (target) =>
    target.kind === 'member' || target.kind === 'cluster'
      ? [['heal', msg('fault/menu-heal', 'heal every link'), { kind: 'heal' }]]
      : [],
});

// --- Faults that change the loss, delay and bandwidth of links

/** Describes a link's loss, duplication, reordering and corruption rates, leaving out those that are zero. */
function describeRates({
  lossPer10k = 0,
  duplicatePer10k = 0,
  reorderPer10k = 0,
  corruptPer10k = 0,
}: LinkSettings): StructuredMessage[] {
  return [
    lossPer10k > 0 && msg('fault/loss-rate', 'lose {share}', { share: formatPercent(lossPer10k) }),
    duplicatePer10k > 0 &&
      msg('fault/duplicate-rate', 'duplicate {share}', { share: formatPercent(duplicatePer10k) }),
    reorderPer10k > 0 &&
      msg('fault/reorder-rate', 'reorder {share}', { share: formatPercent(reorderPer10k) }),
    corruptPer10k > 0 &&
      msg('fault/corrupt-rate', 'corrupt {share}', { share: formatPercent(corruptPer10k) }),
  ].filter((each) => each !== false);
}

/** `LinkParameters` with delays in ms. */
export interface LinksChange extends Partial<Omit<LinkParameters, 'delayMinNs' | 'delayMeanNs'>> {
  /** The minimum one-way delay, in milliseconds. */
  readonly delayMinMs?: number;
  /** The mean of the exponential delay that is added to the minimum, in milliseconds. */
  readonly delayMeanMs?: number;
}

const rateFields = { lossPer10k: per10k, duplicatePer10k: per10k, reorderPer10k: per10k };
const linksChange = z
  .strictObject({ ...rateFields, delayMinMs: aDuration, delayMeanMs: aDuration })
  .partial();

const links = fault('links', { ...rateFields, delayMinNs: nanoseconds, delayMeanNs: nanoseconds })({
  does: "sets every link's loss, duplication and reordering (parts per 10,000 per message) and delay (minimum plus an exponential part)",
  family: 'network',
  whyNotDrawn: null,
  apply: ({ network }, action) => network.setParameters(action),
  hitCounter: ({ network, endpoints }) => network.counter('sent', endpoints, endpoints),
  restores: ({ network, usualLinks }) =>
    network.hasParameters(usualLinks) ? [] : [{ kind: 'links', ...usualLinks }],
  describe: (action) => {
    const settings = [
      ...describeRates(action),
      msg('fault/delay-range', 'delay at least {min}, on average {mean}', {
        min: formatMilliseconds(action.delayMinNs),
        mean: formatMilliseconds(action.delayMinNs + action.delayMeanNs),
      }),
    ];
    return msg('fault/links', 'links: {settings}', { settings });
  },
  flag: ([{ lossPer10k, duplicatePer10k, delayMinNs, delayMeanNs }]) => {
    const settings = [
      ...describeRates({ lossPer10k, duplicatePer10k }),
      msg('fault/delay', 'delay {time}', { time: formatShortDuration(delayMinNs + delayMeanNs) }),
    ];
    return faultLabel(msg('fault/links', 'links: {settings}', { settings }), settings[0]);
  },
  /** Returns shrink candidates that each reset one link parameter to its default. */
  shrink(action) {
    const names = ['lossPer10k', 'duplicatePer10k', 'reorderPer10k', 'delayMinNs', 'delayMeanNs'] as const;
    return names
      .filter((name) => action[name] !== defaultLinks[name])
      .map((name) => ({ ...action, [name]: defaultLinks[name] }));
  },
  line(action, literal) {
    const { kind: _, delayMinNs, delayMeanNs, ...rates } = action;
    const delays = { delayMinMs: delayMinNs / nsPerMs, delayMeanMs: delayMeanNs / nsPerMs };
    return `links(${literal({ ...rates, ...delays })})`;
  },
  parameters: { links: ['change'] },
  nemesisMethods: {
    links(this: VerbHost, change: LinksChange): void {
      checkInput(linksChange, change, 'links');
      const usual = this.usualLinks;
      this.inject({
        kind: 'links',
        lossPer10k: change.lossPer10k ?? usual.lossPer10k,
        duplicatePer10k: change.duplicatePer10k ?? usual.duplicatePer10k,
        reorderPer10k: change.reorderPer10k ?? usual.reorderPer10k,
        delayMinNs: Math.round((change.delayMinMs ?? usual.delayMinNs / nsPerMs) * nsPerMs),
        delayMeanNs: Math.round((change.delayMeanMs ?? usual.delayMeanNs / nsPerMs) * nsPerMs),
      });
    },
  },
  menu(target) {
    if (target.kind !== 'cluster') return [];
    const { reorderPer10k, delayMinNs, delayMeanNs } = defaultLinks;
    const usual = { reorderPer10k, delayMinNs, delayMeanNs, lossPer10k: 0, duplicatePer10k: 0 };
    return [
      [
        'lossy',
        msg('fault/menu-lossy-links', 'every link loses 10 %'),
        { kind: 'links', ...usual, lossPer10k: 1000 },
      ],
      [
        'slow',
        msg('fault/menu-slow-links', 'every link takes 50 ms more'),
        { kind: 'links', ...usual, delayMinNs: 50_000_000 },
      ],
      ['usual', msg('fault/menu-usual-links', 'default links'), { kind: 'links', ...usual }],
    ];
  },
});

const perLinkFields = { corruptPer10k: per10k, bytesPerSecond: wholeNumber(1), queueBytes: wholeNumber(0) };
const linkSettings = z
  .strictObject({ ...links.fields, ...perLinkFields })
  .partial() as z.ZodType<LinkSettings>;
const linkChange = linksChange.extend(perLinkFields).partial();

function describeSettings(settings: LinkSettings): StructuredMessage[] {
  const { delayMinNs, delayMeanNs, bytesPerSecond, queueBytes } = settings;
  return [
    ...describeRates(settings),
    delayMinNs !== undefined &&
      msg('fault/delay-min', 'delay at least {time}', { time: formatShortDuration(delayMinNs) }),
    delayMeanNs !== undefined &&
      msg('fault/delay-mean', '{time} more on average', { time: formatShortDuration(delayMeanNs) }),
    bytesPerSecond !== undefined &&
      msg('fault/bandwidth', '{bytesPerSecond} bytes per second', { bytesPerSecond }),
    queueBytes !== undefined && msg('fault/queue', 'queue {queueBytes} bytes', { queueBytes }),
  ].filter((each) => each !== false);
}

/** `LinkSettings` with delays in ms. */
export interface LinkChange extends Omit<LinkSettings, 'delayMinNs' | 'delayMeanNs'> {
  /** The minimum one-way delay, in milliseconds. */
  readonly delayMinMs?: number;
  /** The mean of the exponential delay that is added to the minimum, in milliseconds. */
  readonly delayMeanMs?: number;
}

const link = fault('link', { from: endpointList, to: endpointList, settings: linkSettings })({
  does: 'overrides the parameters of directed links: those of `links`, plus `corruptPer10k`, `bytesPerSecond` and `queueBytes`. Omitted parameters follow the other links, so `{}` removes the override',
  family: 'network',
  whyNotDrawn: null,
  apply: ({ network }, action) => eachLink(action, (from, to) => network.setLink(from, to, action.settings)),
  hitCounter: ({ network }, { from, to }) => network.counter('sent', from, to),
  restores: ({ network, endpoints: all }) =>
    network.hasOwnSettings() ? [{ kind: 'link', from: all, to: all, settings: {} }] : [],
  describe: (action, nameOf) => {
    const settings = describeSettings(action.settings);
    return settings.length === 0
      ? msg('fault/link-usual', 'links {links} are back to normal', { links: describeLinks(action, nameOf) })
      : msg('fault/link', 'links {links}: {settings}', { links: describeLinks(action, nameOf), settings });
  },
  flag: ([action], nameOf) => {
    const settings = describeSettings(action.settings);
    return settings.length === 0
      ? faultLabel(
          msg('fault/link-usual-flag', 'links {arrow} are back to normal', { arrow: arrow(action, nameOf) }),
          msg('fault/link-usual-short', 'normal links'),
        )
      : faultLabel(
          msg('fault/link-flag', 'links {arrow}: {settings}', { arrow: arrow(action, nameOf), settings }),
          settings[0],
        );
  },
  repairs: (action) => Object.keys(action.settings).length === 0,
  shrink: (action) => [
    ...withoutOne(action.settings).map((settings) => ({ ...action, settings })),
    ...fewerEnds(action),
  ],
  line(action, literal) {
    const { delayMinNs, delayMeanNs, ...rest } = action.settings;
    const change = {
      ...rest,
      ...(delayMinNs === undefined ? {} : { delayMinMs: delayMinNs / nsPerMs }),
      ...(delayMeanNs === undefined ? {} : { delayMeanMs: delayMeanNs / nsPerMs }),
    };
    return `link(${literal(action.from)}, ${literal(action.to)}, ${literal(change)})`;
  },
  parameters: { link: ['from', 'to', 'change'] },
  nemesisMethods: {
    link(this: VerbHost, from: MachineList, to: MachineList, change: LinkChange): void {
      checkInput(linkChange, change, 'link');
      const { delayMinMs, delayMeanMs, ...rest } = change;
      const settings: LinkSettings = {
        // An undefined value would replace the link's usual one, but not in a replay of the stored schedule.
        ...Object.fromEntries(Object.entries<unknown>(rest).filter(([, value]) => value !== undefined)),
        ...(delayMinMs === undefined ? {} : { delayMinNs: Math.round(delayMinMs * nsPerMs) }),
        ...(delayMeanMs === undefined ? {} : { delayMeanNs: Math.round(delayMeanMs * nsPerMs) }),
      };
      this.inject({ kind: 'link', from, to, settings });
    },
  },
  menu(target) {
    if (target.kind !== 'link') return [];
    const { from, to } = linkOf(target);
    const settings = (own: LinkSettings) => ({ kind: 'link', from, to, settings: own }) as const;
    return [
      ['delay', msg('fault/menu-delay', 'delay by 200 ms'), settings({ delayMinNs: 200_000_000 })],
      ['loss', msg('fault/menu-loss', 'lose 30 %'), settings({ lossPer10k: 3000 })],
      [
        'repeat',
        msg('fault/menu-duplicate', 'deliver every second message twice'),
        settings({ duplicatePer10k: 5000 }),
      ],
    ];
  },
});

const clog = fault('clog', { from: endpointList, to: endpointList, forNs: nanoseconds })({
  does: 'delays messages on these links until `forNs` has passed, then delivers them. 0 ends the clog',
  family: 'network',
  whyNotDrawn: hasDrawnEquivalent,
  apply: ({ network, nowNs }, action) =>
    eachLink(action, (from, to) => network.clog(from, to, nowNs + action.forNs)),
  hitCounter: ({ network }, { from, to }) => network.counter('clogged', from, to),
  restores: ({ network, nowNs, endpoints: all }) =>
    network.isClogged(nowNs) ? [{ kind: 'clog', from: all, to: all, forNs: 0 }] : [],
  describe: (action, nameOf) =>
    action.forNs === 0
      ? msg('fault/unclog', 'unclog the links {links}', { links: describeLinks(action, nameOf) })
      : msg('fault/clog', 'clog the links {links}: nothing arrives for {time}', {
          links: describeLinks(action, nameOf),
          time: formatMilliseconds(action.forNs),
        }),
  flag: ([action], nameOf) =>
    action.forNs === 0
      ? faultLabel(
          msg('fault/unclog-flag', 'links {arrow} are unclogged', { arrow: arrow(action, nameOf) }),
          msg('fault/unclog-short', 'unclog'),
        )
      : faultLabel(
          msg('fault/clog-flag', 'links {arrow} are clogged for {time}', {
            arrow: arrow(action, nameOf),
            time: formatShortDuration(action.forNs),
          }),
          msg('fault/clog-short', 'clog'),
        ),
  repairs: (action) => action.forNs === 0,
  shrink: (action) => fewerEnds(action),
  line: (action, literal) =>
    `clog(${literal(action.from)}, ${literal(action.to)}, ${action.forNs / nsPerMs})`,
  parameters: { clog: ['from', 'to', 'forMs'] },
  nemesisMethods: {
    clog(this: VerbHost, from: MachineList, to: MachineList, forMs: number): void {
      checkArguments('clog', { forMs }, { forMs: aDuration });
      this.inject({ kind: 'clog', from, to, forNs: Math.round(forMs * nsPerMs) });
    },
  },
  menu: (target) =>
    target.kind === 'link'
      ? [
          [
            'clog',
            msg('fault/menu-clog', 'clog for 1 s'),
            { kind: 'clog', from: [target.from], to: [target.to], forNs: 1_000_000_000 },
          ],
        ]
      : [],
});

/** The nemesis methods of the network faults. */
export interface NetworkFaultMethods {
  /**
   * Drops all messages from `from` to `to`, or only raft messages of the given types. The reverse direction
   * stays open.
   */
  partitionOneWay(from: MachineList, to: MachineList, types?: readonly MessageTypeName[]): void;
  /**
   * Holds all messages from `from` to `to`, or only raft messages of the given types, until `release` or
   * `heal`.
   */
  hold(from: MachineList, to: MachineList, types?: readonly MessageTypeName[]): void;
  /** Delivers the messages that are held from `from` to `to`. The links keep holding new messages. */
  letThrough(from: MachineList, to: MachineList, choice?: LetThroughChoice): void;
  /** Ends partitions, holds and TCP stalls on these links, and delivers the held messages. */
  release(from: MachineList, to: MachineList): void;
  /** Ends all partitions, holds and TCP stalls, and delivers the held messages. Other faults stay active. */
  heal(): void;
  /**
   * Changes the parameters of every link from now on. An omitted parameter returns to its value in the
   * scenario's `links`, so `{}` restores the normal network. Probabilities are per message, in parts per
   * 10,000.
   */
  links(change: LinksChange): void;
  /**
   * Overrides the parameters of these directed links, replacing any earlier override. Omitted parameters keep
   * the network-wide values, so `{}` removes the override. Probabilities are per message, in parts per
   * 10,000. Delays are in ms.
   */
  link(from: MachineList, to: MachineList, change: LinkChange): void;
  /** Clogs these directed links: messages sent from now on arrive only after `forMs` has passed. */
  clog(from: MachineList, to: MachineList, forMs: number): void;
}

export const networkFaults = [partition, hold, letThrough, release, heal, links, link, clog] as const;
