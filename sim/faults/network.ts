/**
 * Faults of links. Ends are numbers on the network: machines from 1, then the clients; `from: [1], to: [2, 3]` are two directed links. What a
 * link can do to a message stands in sim/world/network.ts; here is what a nemesis does to links:
 *
 *     cut, hold             from now on, some or all sorts of messages    until `mend` or `heal`
 *     letThrough            once, now
 *     links, link           how they behave from now on                   until the next one; `link` with no settings ends its own
 *     clog                  nothing arrives for a time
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
  durationText,
  fault,
  flagOf,
  type FlagWords,
  memberNames,
  milliseconds,
  type NameOf,
  percent,
  type Target,
  type VerbHost,
  withoutOne,
} from './fault.ts';
import { aDuration, checkArguments, endpointList, type MachineList, nanoseconds, per10k } from './fields.ts';

/** The named types and nothing else; everything if none are named. */
export function trafficOf(types: readonly MessageTypeName[] | undefined): TrafficSet {
  if (types === undefined) return allTraffic;
  return types.reduce((set, name) => set | (1 << messageTypeNames.indexOf(name)), 0);
}

interface Ends {
  readonly from: readonly number[];
  readonly to: readonly number[];
}

export function eachLink(ends: Ends, visit: (from: number, to: number) => void): void {
  for (const from of ends.from) for (const to of ends.to) if (from !== to) visit(from, to);
}

function sendOn(held: readonly HeldMessage[]): void {
  for (const message of held) message.release();
}

/** `from n1 to n2, n3`. */
export function describeLinks({ from, to }: Ends, nameOf: NameOf): StructuredMessage {
  return msg('fault/from-to', 'from {from} to {to}', { from: from.map(nameOf), to: to.map(nameOf) });
}

/** `n1 → n2 n3`. */
export function arrow({ from, to }: Ends, nameOf: NameOf): string {
  return `${memberNames(from, nameOf)} \u2192 ${memberNames(to, nameOf)}`;
}

/** Both directions between two groups read as one cut between them. */
function groupFlag(
  actions: readonly [Ends & { readonly only?: readonly string[] }, ...Ends[]],
  nameOf: NameOf,
  label: (what: string) => StructuredMessage,
): FlagWords {
  const [first, second, ...rest] = actions;
  const names = (ends: readonly number[]): string => memberNames(ends, nameOf);
  const labelOf = (...parts: string[]): StructuredMessage =>
    label([...(first.only ?? []), ...parts].join(' '));
  const [from, to] = [names(first.from), names(first.to)];
  if (second === undefined) return flagOf(labelOf(from, '\u2192', to), labelOf(from, '\u2192'));
  if (rest.length === 0 && names(second.from) === to && names(second.to) === from)
    return flagOf(labelOf(from, '|', to), labelOf(first.from.length <= first.to.length ? from : to));
  const groups = [...new Set(actions.map((action) => names(action.from)))];
  return flagOf(
    labelOf(groups.join(' | ')),
    msg('fault/in-groups', '{label}in {count}', { label: labelOf(''), count: groups.length }),
  );
}

export function fewerEnds<Action extends Ends>(action: Action): Action[] {
  const without = (ends: readonly number[]): number[][] =>
    ends.length < 2 ? [] : ends.map((_, i) => ends.filter((__, j) => j !== i));
  return [
    ...without(action.from).map((from) => ({ ...action, from })),
    ...without(action.to).map((to) => ({ ...action, to })),
  ];
}

/** Messages of one type, if they are of several. */
function fewerTypes<Action extends { readonly only?: readonly MessageTypeName[] }>(action: Action): Action[] {
  const { only = [] } = action;
  return only.length < 2 ? [] : only.map((type) => ({ ...action, only: [type] }));
}

const messageTypes: z.ZodType<readonly MessageTypeName[]> = z.array(z.enum(messageTypeNames)).min(1);

function isMessageType(value: unknown): value is MessageTypeName {
  return messageTypeNames.some((name) => name === value);
}

const only = messageTypes.optional();

/** What the page's menu offers to do to a link. */
function linkOf({ from, to, type }: Extract<Target, { readonly kind: 'link' }>) {
  return { from: [from], to: [to], type: isMessageType(type) ? type : undefined };
}

// --- cuts and holds

const cut = fault('cut', { from: endpointList, to: endpointList, only })({
  does: "drops what travels from the endpoints in `from` to those in `to`, also what is in flight; one direction only. With `only: ['MsgApp', ...]`, only raft messages of these types (etcd's names)",
  apply: ({ network }, action) =>
    eachLink(action, (from, to) => network.cut(from, to, trafficOf(action.only))),
  describe: (action, nameOf) =>
    action.only === undefined
      ? msg('fault/cut', 'cut the links {links}', { links: describeLinks(action, nameOf) })
      : msg('fault/cut-types', 'cut off {types} {links}', {
          links: describeLinks(action, nameOf),
          types: action.only,
        }),
  flag: (actions, nameOf) =>
    groupFlag(actions, nameOf, (what) => msg('fault/cut-flag', 'cut {what}', { what })),
  shrink: (action) => [...fewerEnds(action), ...fewerTypes(action)],
  line: (action, literal) =>
    `cutOneWay(${literal(action.from)}, ${literal(action.to)}${action.only === undefined ? '' : `, ${literal(action.only)}`})`,
  verbs: {
    /** Drops what travels from `from` to `to`, or only raft messages of some types; the way back stays open. */
    cutOneWay(this: VerbHost, from: MachineList, to: MachineList, types?: readonly MessageTypeName[]): void {
      checkArguments('cutOneWay', { types }, { types: only });
      this.inject({ kind: 'cut', from, to, ...(types === undefined ? {} : { only: types }) });
    },
  },
  menu(target) {
    if (target.kind !== 'link') return [];
    const { type, ...ends } = linkOf(target);
    const all = ['drop', msg('fault/menu-drop', 'drop every message'), { kind: 'cut', ...ends }] as const;
    if (type === undefined) return [all];
    return [
      all,
      [
        'drop-type',
        msg('fault/menu-drop-type', 'drop every {type}', { type }),
        { kind: 'cut', ...ends, only: [type] },
      ],
    ];
  },
});

const hold = fault('hold', { from: endpointList, to: endpointList, only })({
  does: 'keeps messages back on these links; `only` as above',
  apply: ({ network }, action) =>
    eachLink(action, (from, to) => network.startHolding(from, to, trafficOf(action.only))),
  describe: (action, nameOf) =>
    action.only === undefined
      ? msg('fault/hold', 'hold back what goes {links}', { links: describeLinks(action, nameOf) })
      : msg('fault/hold-types', 'hold back {types} {links}', {
          links: describeLinks(action, nameOf),
          types: action.only,
        }),
  flag: (actions, nameOf) =>
    groupFlag(actions, nameOf, (what) => msg('fault/hold-flag', 'hold {what}', { what })),
  shrink: (action) => [...fewerEnds(action), ...fewerTypes(action)],
  line: (action, literal) =>
    `hold(${literal(action.from)}, ${literal(action.to)}${action.only === undefined ? '' : `, ${literal(action.only)}`})`,
  verbs: {
    /** Keeps messages from `from` to `to` back, or only raft messages of some types, until `release` or `heal`. */
    hold(this: VerbHost, from: MachineList, to: MachineList, types?: readonly MessageTypeName[]): void {
      checkArguments('hold', { types }, { types: only });
      this.inject({ kind: 'hold', from, to, ...(types === undefined ? {} : { only: types }) });
    },
  },
  menu(target) {
    if (target.kind !== 'link') return [];
    const { type, ...ends } = linkOf(target);
    const all = ['hold', msg('fault/menu-hold', 'hold messages back'), { kind: 'hold', ...ends }] as const;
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

/** What becomes of held messages: they go on as they were sent, or the last first, or not at all. */
const releases = {
  inOrder: flagOf(msg('fault/release-in-order', 'let through')),
  reversed: flagOf(
    msg('fault/release-reversed', 'let through, the last first,'),
    msg('fault/release-reversed-short', 'let through, last first'),
  ),
  lost: flagOf(msg('fault/release-lost', 'lose')),
} as const;
export type ReleaseOrder = keyof typeof releases;

/** What of the held messages is sent on. */
export interface LetThroughChoice {
  /** In the order in which they were sent, unless told; or the last first, or they are lost. */
  readonly how?: ReleaseOrder;
  /** Only raft messages of these types. */
  readonly only?: readonly MessageTypeName[];
  /** Only so many of each link, the earliest ones. */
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
  does: 'what these links hold now goes on (`inOrder`, `reversed`) or is `lost`; all of it, or `only` some types, or the `first` so many of each link. The links go on holding',
  apply(world, action) {
    const choice = { traffic: trafficOf(action.only), first: action.first ?? Infinity };
    eachLink(action, (from, to) => {
      const taken = world.network.takeHeld(from, to, choice);
      if (action.how === 'lost') for (const message of taken) message.lose();
      else sendOn(action.how === 'reversed' ? taken.toReversed() : taken);
    });
  },
  describe: (action, nameOf) => {
    const how = releases[action.how].long;
    const types = action.only === undefined ? '' : ` (${action.only.join(', ')})`;
    return action.first === undefined
      ? msg('fault/let-through', '{how} what is held {links}{types}', {
          how,
          links: describeLinks(action, nameOf),
          types,
        })
      : msg('fault/let-through-first', '{how} the first {count} that is held {links}{types}', {
          how,
          links: describeLinks(action, nameOf),
          types,
          count: action.first,
        });
  },
  flag: ([action], nameOf) => {
    const how = releases[action.how].short;
    return flagOf(
      action.only === undefined
        ? msg('fault/let-through-flag', '{how}: what is held {arrow}', { how, arrow: arrow(action, nameOf) })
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
  verbs: {
    /** Sends on what is held from `from` to `to` now, and goes on holding what comes. */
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
        msg('fault/menu-let-through', 'let through what is held'),
        { kind: 'letThrough', from, to, how: 'inOrder' },
      ],
      [
        'reverse',
        msg('fault/menu-reverse', 'let through what is held, last first'),
        { kind: 'letThrough', from, to, how: 'reversed' },
      ],
      [
        'lose',
        msg('fault/menu-lose-held', 'lose what is held'),
        { kind: 'letThrough', from, to, how: 'lost' },
      ],
    ];
  },
});

const mend = fault('mend', { from: endpointList, to: endpointList })({
  does: 'removes cuts and holds on the given links, and sends on what was held',
  apply: (world, action) => eachLink(action, (from, to) => sendOn(world.network.mend(from, to))),
  describe: (action, nameOf) =>
    msg('fault/mend', 'mend the links {links}', { links: describeLinks(action, nameOf) }),
  flag: (actions, nameOf) =>
    groupFlag(actions, nameOf, (what) => msg('fault/mend-flag', 'mend {what}', { what })),
  repairs: () => true,
  shrink: (action) => fewerEnds(action),
  line: (action, literal) => `release(${literal(action.from)}, ${literal(action.to)})`,
  verbs: {
    /** Mends these links: what they hold is sent on. */
    release(this: VerbHost, from: MachineList, to: MachineList): void {
      this.inject({ kind: 'mend', from, to });
    },
  },
});

const heal = fault(
  'heal',
  {},
)({
  does: 'the same on all links',
  apply(world) {
    for (const [from, to] of world.network.disturbed()) sendOn(world.network.mend(from, to));
  },
  restores: ({ network }) => (network.disturbed().length > 0 ? [{ kind: 'heal' }] : []),
  describe: () => msg('fault/heal', 'heal every link'),
  flag: () => flagOf(msg('fault/heal', 'heal every link'), msg('fault/heal-short', 'heal')),
  repairs: () => true,
  line: () => 'heal()',
  verbs: {
    heal(this: VerbHost): void {
      this.inject({ kind: 'heal' });
    },
  },
  menu: (target) =>
    target.kind === 'member' || target.kind === 'cluster'
      ? [['heal', msg('fault/menu-heal', 'heal every link'), { kind: 'heal' }]]
      : [],
});

// --- how links behave

/** Describes the probabilities that are above zero. */
function describeRates({
  lossPer10k = 0,
  duplicatePer10k = 0,
  reorderPer10k = 0,
  corruptPer10k = 0,
}: LinkSettings): StructuredMessage[] {
  return [
    lossPer10k > 0 && msg('fault/loss-rate', 'lose {share}', { share: percent(lossPer10k) }),
    duplicatePer10k > 0 &&
      msg('fault/duplicate-rate', 'duplicate {share}', { share: percent(duplicatePer10k) }),
    reorderPer10k > 0 && msg('fault/reorder-rate', 'reorder {share}', { share: percent(reorderPer10k) }),
    corruptPer10k > 0 && msg('fault/corrupt-rate', 'corrupt {share}', { share: percent(corruptPer10k) }),
  ].filter((each) => each !== false);
}

/** `LinkParameters` with delays in ms. */
export interface LinksChange extends Partial<Omit<LinkParameters, 'delayMinNs' | 'delayMeanNs'>> {
  readonly delayMinMs?: number;
  readonly delayMeanMs?: number;
}

const rateFields = { lossPer10k: per10k, duplicatePer10k: per10k, reorderPer10k: per10k };
const linksChange = z
  .strictObject({ ...rateFields, delayMinMs: aDuration, delayMeanMs: aDuration })
  .partial();

const links = fault('links', { ...rateFields, delayMinNs: nanoseconds, delayMeanNs: nanoseconds })({
  does: "sets every link's loss, duplication and reordering (parts per 10,000 per message) and delay (minimum plus an exponential part)",
  apply: ({ network }, action) => network.setParameters(action),
  restores: ({ network, usualLinks }) =>
    network.hasParameters(usualLinks) ? [] : [{ kind: 'links', ...usualLinks }],
  describe: (action) => {
    const settings = [
      ...describeRates(action),
      msg('fault/delay-range', 'delay from {min}, on average {mean}', {
        min: milliseconds(action.delayMinNs),
        mean: milliseconds(action.delayMinNs + action.delayMeanNs),
      }),
    ];
    return msg('fault/links', 'links: {settings}', { settings });
  },
  flag: ([{ lossPer10k, duplicatePer10k, delayMeanNs }]) => {
    const settings = [
      ...describeRates({ lossPer10k, duplicatePer10k }),
      msg('fault/delay', 'delay {time}', { time: durationText(delayMeanNs) }),
    ];
    return flagOf(
      msg('fault/links', 'links: {settings}', { settings }),
      lossPer10k > 0 ? settings[0] : msg('fault/links-short', 'links'),
    );
  },
  repairs: (action) => action.lossPer10k === 0 && action.duplicatePer10k === 0,
  /** One parameter after the other as on a good network. */
  shrink(action) {
    const names = ['lossPer10k', 'duplicatePer10k', 'reorderPer10k', 'delayMinNs', 'delayMeanNs'] as const;
    return names
      .filter((name) => action[name] !== defaultLinks[name])
      .map((name) => ({ ...action, [name]: defaultLinks[name] }));
  },
  line(action, literal) {
    const { kind: _, delayMinNs, delayMeanNs, ...chances } = action;
    const delays = { delayMinMs: delayMinNs / nsPerMs, delayMeanMs: delayMeanNs / nsPerMs };
    return `links(${literal({ ...chances, ...delays })})`;
  },
  verbs: {
    /**
     * Changes every link from now on. An absent setting is that of the scenario's `links`, so `{}` restores
     * them. Probabilities are per message, in parts per 10,000.
     */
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
      ['usual', msg('fault/menu-usual-links', 'links as usual'), { kind: 'links', ...usual }],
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
      msg('fault/delay-min', 'delay from {time}', { time: durationText(delayMinNs) }),
    delayMeanNs !== undefined &&
      msg('fault/delay-mean', '{time} more on average', { time: durationText(delayMeanNs) }),
    bytesPerSecond !== undefined &&
      msg('fault/bandwidth', '{bytesPerSecond} bytes per second', { bytesPerSecond }),
    queueBytes !== undefined && msg('fault/queue', 'queue {queueBytes} bytes', { queueBytes }),
  ].filter((each) => each !== false);
}

/** `LinkSettings` with delays in ms. */
export interface LinkChange extends Omit<LinkSettings, 'delayMinNs' | 'delayMeanNs'> {
  readonly delayMinMs?: number;
  readonly delayMeanMs?: number;
}

const link = fault('link', { from: endpointList, to: endpointList, settings: linkSettings })({
  does: 'gives directed links settings of their own: any of the above, `corruptPer10k`, `bytesPerSecond`, `queueBytes`. What is left out is as everywhere; `{}` ends all',
  apply: ({ network }, action) => eachLink(action, (from, to) => network.setLink(from, to, action.settings)),
  restores: ({ network, endpoints: all }) =>
    network.hasOwnSettings() ? [{ kind: 'link', from: all, to: all, settings: {} }] : [],
  describe: (action, nameOf) => {
    const settings = describeSettings(action.settings);
    return settings.length === 0
      ? msg('fault/link-usual', 'links {links}: as all others', { links: describeLinks(action, nameOf) })
      : msg('fault/link', 'links {links}: {settings}', { links: describeLinks(action, nameOf), settings });
  },
  flag: ([action], nameOf) => {
    const settings = describeSettings(action.settings);
    return settings.length === 0
      ? flagOf(
          msg('fault/link-usual-flag', 'links {arrow} are as all others', { arrow: arrow(action, nameOf) }),
          msg('fault/link-usual-short', 'usual links'),
        )
      : flagOf(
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
  verbs: {
    /**
     * Gives these directed links settings of their own, in place of those they had: what is left out is as on all other links, so `{}`
     * ends all. Chances are per message, in parts per 10,000; delays in ms.
     */
    link(this: VerbHost, from: MachineList, to: MachineList, change: LinkChange): void {
      checkInput(linkChange, change, 'link');
      const { delayMinMs, delayMeanMs, ...rest } = change;
      const settings: LinkSettings = {
        ...rest,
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
  does: 'what is sent on these links arrives when the time is over, in its order; 0 ends it',
  apply: ({ network, nowNs }, action) =>
    eachLink(action, (from, to) => network.clog(from, to, nowNs + action.forNs)),
  restores: ({ network, nowNs, endpoints: all }) =>
    network.isClogged(nowNs) ? [{ kind: 'clog', from: all, to: all, forNs: 0 }] : [],
  describe: (action, nameOf) =>
    action.forNs === 0
      ? msg('fault/unclog', 'unclog the links {links}', { links: describeLinks(action, nameOf) })
      : msg('fault/clog', 'clog the links {links}: nothing arrives for {time}', {
          links: describeLinks(action, nameOf),
          time: milliseconds(action.forNs),
        }),
  flag: ([action], nameOf) =>
    action.forNs === 0
      ? flagOf(
          msg('fault/unclog-flag', 'links {arrow} are clogged no more', { arrow: arrow(action, nameOf) }),
          msg('fault/unclog-short', 'unclog'),
        )
      : flagOf(
          msg('fault/clog-flag', 'links {arrow} are clogged for {time}', {
            arrow: arrow(action, nameOf),
            time: durationText(action.forNs),
          }),
          msg('fault/clog-short', 'clog'),
        ),
  repairs: (action) => action.forNs === 0,
  shrink: (action) => fewerEnds(action),
  line: (action, literal) =>
    `clog(${literal(action.from)}, ${literal(action.to)}, ${action.forNs / nsPerMs})`,
  verbs: {
    /** Delays everything on these directed links: what is sent from now on arrives when the time is over, in its order. */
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

export const networkFaults = [cut, hold, letThrough, mend, heal, links, link, clog] as const;
