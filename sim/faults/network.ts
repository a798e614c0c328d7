/**
 * Faults of links. Ends are numbers on the network: machines from 1, then the clients; `from: [1], to: [2, 3]` are two directed links. What a
 * link can do to a message stands in sim/world/network.ts; here is what a nemesis does to links:
 *
 *     cut, hold             from now on, some or all sorts of messages    until `mend` or `heal`
 *     letThrough, repeat    once, now
 *     forge                 once, now: somebody in the network brings what he recorded to whom he likes
 *     links, link           how they behave from now on                   until the next one; `link` with no settings ends its own
 *     clog                  nothing arrives for a time
 */
import { nsPerMs } from '../../core/limits.ts';
import {
  allTraffic,
  defaultLinks,
  type LinkParameters,
  type LinkSettings,
  rememberedMessages,
  type TrafficSet,
} from '../world/network.ts';
import {
  aMember,
  durationText,
  endpoints,
  fault,
  type Field,
  type FlagWords,
  integer,
  isRecord,
  memberNames,
  members,
  milliseconds,
  type NameOf,
  type Nemesis,
  ns,
  oneOf,
  optional,
  per10k,
  percent,
  type Target,
  withoutOne,
} from './fault.ts';
import { type MessageTypeName, messageTypeNames } from '../../core/raft/message_names.ts';

/** The named types and nothing else; everything if none are named. */
export function trafficOf(types: readonly MessageTypeName[] | undefined): TrafficSet {
  if (types === undefined) return allTraffic;
  return types.reduce((set, name) => set | (1 << messageTypeNames.indexOf(name)), 0);
}

interface Ends {
  readonly from: readonly number[];
  readonly to: readonly number[];
}

function eachLink(ends: Ends, visit: (from: number, to: number) => void): void {
  for (const from of ends.from) for (const to of ends.to) if (from !== to) visit(from, to);
}

/** `from n1 to n2, n3`. */
function betweenWords({ from, to }: Ends, nameOf: NameOf): string {
  return `from ${from.map(nameOf).join(', ')} to ${to.map(nameOf).join(', ')}`;
}

/** `n1 → n2 n3`. */
function arrow({ from, to }: Ends): string {
  return `${memberNames(from)} \u2192 ${memberNames(to)}`;
}

/** Both directions between two groups read as one cut between them. */
function groupFlag(done: string, actions: readonly [Ends, ...Ends[]]): FlagWords {
  const [first, second, ...rest] = actions;
  const from = memberNames(first.from);
  const to = memberNames(first.to);
  const bothWays = second !== undefined && memberNames(second.from) === to && memberNames(second.to) === from;
  if (bothWays && rest.length === 0) {
    const alone = first.from.length <= first.to.length ? from : to;
    return { long: `${done} ${from} | ${to}`, short: `${done} ${alone}` };
  }
  if (second === undefined) return { long: `${done} ${from} \u2192 ${to}`, short: `${done} ${from} \u2192` };
  const groups = [...new Set(actions.map((action) => memberNames(action.from)))];
  return { long: `${done} ${groups.join(' | ')}`, short: `${done} in ${groups.length}` };
}

function fewerEnds<Action extends Ends>(action: Action): Action[] {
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

const messageTypes: Field<readonly MessageTypeName[]> = {
  expects: (value) =>
    Array.isArray(value) && value.length > 0 && value.every((each) => isMessageType(each))
      ? null
      : `a list of message types among ${messageTypeNames.join(', ')}`,
};

function isMessageType(value: unknown): value is MessageTypeName {
  return messageTypeNames.some((name) => name === value);
}

/** Proposals and snapshots travel over TCP and arrive once. */
const repeatable: Field<MessageTypeName> = {
  expects: (value) =>
    isMessageType(value) && value !== 'MsgProp' && value !== 'MsgSnap'
      ? null
      : 'a message type that may come twice: any but MsgProp and MsgSnap',
};

const only = optional(messageTypes);

/** What the page's menu offers to do to a link. */
function linkOf({ from, to, type }: Extract<Target, { readonly kind: 'link' }>) {
  return { from: [from], to: [to], type: isMessageType(type) ? type : undefined };
}

// --- cuts and holds

const cut = fault('cut', { from: endpoints, to: endpoints, only })({
  does: "drops what travels from the endpoints in `from` to those in `to`, also what is in flight; one direction only. With `only: ['MsgApp', ...]`, only raft messages of these types (etcd's names)",
  act: ({ network }, action) => eachLink(action, (from, to) => network.cut(from, to, trafficOf(action.only))),
  sentence: (action, nameOf) =>
    action.only === undefined
      ? `cut the links ${betweenWords(action, nameOf)}`
      : `cut off ${action.only.join(', ')} ${betweenWords(action, nameOf)}`,
  flag: (actions) => groupFlag(['cut', ...(actions[0].only ?? [])].join(' '), actions),
  milder: (action) => [...fewerEnds(action), ...fewerTypes(action)],
  line: (action, literal) =>
    `cutOneWay(${literal(action.from)}, ${literal(action.to)}${action.only === undefined ? '' : `, ${literal(action.only)}`})`,
  verbs: {
    /** Drops what travels from `from` to `to`, or only raft messages of some types; the way back stays open. */
    cutOneWay(
      this: Nemesis,
      from: readonly number[],
      to: readonly number[],
      types?: readonly MessageTypeName[],
    ): void {
      this.intervene({ kind: 'cut', from, to, ...(types === undefined ? {} : { only: types }) });
    },
  },
  menu(target) {
    if (target.kind !== 'link') return [];
    const { type, ...ends } = linkOf(target);
    const all = ['drop', 'drop every message', { kind: 'cut', ...ends }] as const;
    if (type === undefined) return [all];
    return [all, ['drop-type', `drop every ${type}`, { kind: 'cut', ...ends, only: [type] }]];
  },
});

const hold = fault('hold', { from: endpoints, to: endpoints, only })({
  does: 'keeps messages back on these links; `only` as above',
  act: ({ network }, action) =>
    eachLink(action, (from, to) => network.startHolding(from, to, trafficOf(action.only))),
  sentence: (action, nameOf) =>
    `hold back ${action.only?.join(', ') ?? 'what goes'} ${betweenWords(action, nameOf)}`,
  flag: (actions) => groupFlag(['hold', ...(actions[0].only ?? [])].join(' '), actions),
  milder: (action) => [...fewerEnds(action), ...fewerTypes(action)],
  line: (action, literal) =>
    `hold(${literal(action.from)}, ${literal(action.to)}${action.only === undefined ? '' : `, ${literal(action.only)}`})`,
  verbs: {
    /** Keeps messages from `from` to `to` back, or only raft messages of some types, until `release` or `heal`. */
    hold(
      this: Nemesis,
      from: readonly number[],
      to: readonly number[],
      types?: readonly MessageTypeName[],
    ): void {
      this.intervene({ kind: 'hold', from, to, ...(types === undefined ? {} : { only: types }) });
    },
  },
  menu(target) {
    if (target.kind !== 'link') return [];
    const { type, ...ends } = linkOf(target);
    const all = ['hold', 'hold messages back', { kind: 'hold', ...ends }] as const;
    if (type === undefined) return [all];
    return [all, ['hold-type', `hold every ${type}`, { kind: 'hold', ...ends, only: [type] }]];
  },
});

/** What becomes of held messages: they go on as they were sent, or the last first, or not at all. */
const releases = {
  inOrder: { said: 'let through', flag: 'let through' },
  reversed: { said: 'let through, the last first,', flag: 'let through, last first' },
  lost: { said: 'lose', flag: 'lose' },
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

const letThrough = fault('letThrough', {
  from: endpoints,
  to: endpoints,
  how: oneOf(...(Object.keys(releases) as ReleaseOrder[])),
  only,
  first: optional(integer(1)),
})({
  does: 'what these links hold now goes on (`inOrder`, `reversed`) or is `lost`; all of it, or `only` some types, or the `first` so many of each link. The links go on holding',
  act(world, action) {
    const choice = { traffic: trafficOf(action.only), first: action.first ?? Infinity };
    eachLink(action, (from, to) => {
      const taken = world.network.takeHeld(from, to, choice);
      if (action.how === 'lost') world.lose(taken);
      else world.sendOn(action.how === 'reversed' ? taken.toReversed() : taken);
    });
  },
  sentence(action, nameOf) {
    const what = action.first === undefined ? 'what' : `the first ${action.first} that`;
    const types = action.only === undefined ? '' : ` (${action.only.join(', ')})`;
    return `${releases[action.how].said} ${what} is held ${betweenWords(action, nameOf)}${types}`;
  },
  flag([action]) {
    const short = releases[action.how].flag;
    return { long: `${short}: ${action.only?.join(' ') ?? 'what is'} held ${arrow(action)}`, short };
  },
  repairs: (action) => action.how !== 'lost',
  milder: (action) => [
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
    letThrough(
      this: Nemesis,
      from: readonly number[],
      to: readonly number[],
      choice: LetThroughChoice = {},
    ): void {
      const { how = 'inOrder', ...rest } = choice;
      this.intervene({ kind: 'letThrough', from, to, how, ...rest });
    },
  },
  menu(target) {
    if (target.kind !== 'link') return [];
    const { from, to } = linkOf(target);
    return [
      ['let-through', 'let through what is held', { kind: 'letThrough', from, to, how: 'inOrder' }],
      ['reverse', 'let through what is held, last first', { kind: 'letThrough', from, to, how: 'reversed' }],
      ['lose', 'lose what is held', { kind: 'letThrough', from, to, how: 'lost' }],
    ];
  },
});

const repeat = fault('repeat', {
  from: members,
  to: members,
  type: repeatable,
  last: integer(1, rememberedMessages),
})({
  needsEtcd: true,
  does: 'the last so many delivered messages of a type come once more, at once; a link remembers eight of each type. Not proposals and snapshots: they arrive once',
  act(world, action) {
    const type = messageTypeNames.indexOf(action.type);
    eachLink(action, (from, to) => world.repeat(from, to, type, action.last));
  },
  sentence: (action, nameOf) =>
    `deliver again the last ${action.last === 1 ? '' : `${action.last} `}${action.type} ${betweenWords(action, nameOf)}`,
  flag: ([action]) => ({
    long: `deliver again: last ${action.last} ${action.type} ${arrow(action)}`,
    short: `repeat ${action.type}`,
  }),
  milder: (action) => [...fewerEnds(action), ...(action.last === 1 ? [] : [{ ...action, last: 1 }])],
  line: (action, literal) =>
    `repeat(${literal(action.from)}, ${literal(action.to)}, ${literal(action.type)}, ${action.last})`,
  verbs: {
    /** Delivers once more the last messages of a type that these links delivered (up to 8 of each link), at once. */
    repeat(
      this: Nemesis,
      from: readonly number[],
      to: readonly number[],
      type: MessageTypeName,
      last = 1,
    ): void {
      this.intervene({ kind: 'repeat', from, to, type, last });
    },
  },
});

const forge = fault('forge', {
  from: aMember,
  to: aMember,
  type: repeatable,
  last: integer(1, rememberedMessages),
  reaches: aMember,
  percent: integer(1, 100),
})({
  needsEtcd: true,
  does: "somebody in the members' network recorded the last so many messages of a type and brings them now to `reaches`, whole or only the first `percent` of their bytes. He records, repeats, redirects and cuts; he can't write one: members believe what a peer says, as etcd's do, and TLS is there so that nobody else says it",
  act: (world, action) => world.forge(action.from, action.to, messageTypeNames.indexOf(action.type), action),
  sentence({ from, to, type, last, reaches, percent: share }, nameOf) {
    const what = `the last ${last === 1 ? '' : `${last} `}${type} from ${nameOf(from)} to ${nameOf(to)}`;
    return `forge: ${what} ${last === 1 ? 'comes' : 'come'} to ${nameOf(reaches)}${share === 100 ? '' : `, cut to ${share} %`}`;
  },
  flag: ([{ from, to, type, reaches, percent: share }]) => ({
    long: `forged: ${type} n${from} \u2192 n${to} comes to n${reaches}${share === 100 ? '' : `, cut to ${share} %`}`,
    short: `forged ${type}`,
  }),
  milder: (action) => [
    ...(action.last === 1 ? [] : [{ ...action, last: 1 }]),
    ...(action.percent === 100 ? [] : [{ ...action, percent: 100 }]),
  ],
  line: ({ from, to, type, last, reaches, percent: share }, literal) =>
    `forge(${from}, ${to}, ${literal(type)}, ${literal({ last, reaches, percent: share })})`,
  verbs: {
    /** What `from` sent to `to` comes once more: to whom it was for or to somebody else, whole or cut. */
    forge(
      this: Nemesis,
      from: number,
      to: number,
      type: MessageTypeName,
      how: { readonly last?: number; readonly reaches?: number; readonly percent?: number } = {},
    ): void {
      const { last = 1, reaches = to, percent: share = 100 } = how;
      this.intervene({ kind: 'forge', from, to, type, last, reaches, percent: share });
    },
  },
});

const mend = fault('mend', { from: endpoints, to: endpoints })({
  does: 'removes cuts and holds on the given links, and sends on what was held',
  act: (world, action) => eachLink(action, (from, to) => world.sendOn(world.network.mend(from, to))),
  sentence: (action, nameOf) => `mend the links ${betweenWords(action, nameOf)}`,
  flag: (actions) => groupFlag('mend', actions),
  repairs: () => true,
  milder: (action) => fewerEnds(action),
  line: (action, literal) => `release(${literal(action.from)}, ${literal(action.to)})`,
  verbs: {
    /** Mends these links: what they hold is sent on. */
    release(this: Nemesis, from: readonly number[], to: readonly number[]): void {
      this.intervene({ kind: 'mend', from, to });
    },
  },
});

const heal = fault(
  'heal',
  {},
)({
  does: 'the same on all links',
  act(world) {
    for (const [from, to] of world.network.disturbed()) world.sendOn(world.network.mend(from, to));
  },
  restores: ({ network }) => (network.disturbed().length > 0 ? [{ kind: 'heal' }] : []),
  sentence: () => 'heal every link',
  flag: () => ({ long: 'heal every link', short: 'heal' }),
  repairs: () => true,
  line: () => 'heal()',
  verbs: {
    heal(this: Nemesis): void {
      this.intervene({ kind: 'heal' });
    },
  },
  menu: (target) =>
    target.kind === 'member' || target.kind === 'cluster'
      ? [['heal', 'heal every link', { kind: 'heal' }]]
      : [],
});

// --- how links behave

const chanceWords = (chance: number, what: string): string[] =>
  chance === 0 ? [] : [`${what} ${percent(chance)}`];

/** `LinkParameters` with delays in ms. */
export interface LinksChange extends Partial<Omit<LinkParameters, 'delayMinNs' | 'delayMeanNs'>> {
  readonly delayMinMs?: number;
  readonly delayMeanMs?: number;
}

const links = fault('links', {
  lossPer10k: per10k,
  duplicatePer10k: per10k,
  reorderPer10k: per10k,
  delayMinNs: ns,
  delayMeanNs: ns,
})({
  does: "sets every link's loss, duplication and reordering (parts per 10,000 per message) and delay (minimum plus an exponential part)",
  act: ({ network }, action) => network.setParameters(action),
  restores: ({ network, usualLinks }) =>
    network.hasParameters(usualLinks) ? [] : [{ kind: 'links', ...usualLinks }],
  sentence(action) {
    const { lossPer10k, duplicatePer10k, reorderPer10k, delayMinNs, delayMeanNs } = action;
    const parts = [
      ...chanceWords(lossPer10k, 'lose'),
      ...chanceWords(duplicatePer10k, 'double'),
      ...chanceWords(reorderPer10k, 'reorder'),
      `delay from ${milliseconds(delayMinNs)}, on average ${milliseconds(delayMinNs + delayMeanNs)}`,
    ];
    return `links: ${parts.join(', ')}`;
  },
  flag([action]) {
    const { lossPer10k, duplicatePer10k, delayMeanNs } = action;
    const parts = [
      ...chanceWords(lossPer10k, 'lose'),
      ...chanceWords(duplicatePer10k, 'duplicate'),
      `delay ${durationText(delayMeanNs)}`,
    ];
    return {
      long: `links: ${parts.join(', ')}`,
      short: lossPer10k > 0 ? `lose ${percent(lossPer10k)}` : 'links',
    };
  },
  repairs: (action) => action.lossPer10k === 0 && action.duplicatePer10k === 0,
  /** One parameter after the other as on a good network. */
  milder(action) {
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
    /** Changes every link from now on. Chances are per message, in parts per 10,000; delays in ms. */
    links(this: Nemesis, change: LinksChange): void {
      this.intervene({
        kind: 'links',
        lossPer10k: change.lossPer10k ?? 0,
        duplicatePer10k: change.duplicatePer10k ?? 0,
        reorderPer10k: change.reorderPer10k ?? 500,
        delayMinNs: Math.round((change.delayMinMs ?? 0.2) * nsPerMs),
        delayMeanNs: Math.round((change.delayMeanMs ?? 0.8) * nsPerMs),
      });
    },
  },
  menu(target) {
    if (target.kind !== 'cluster') return [];
    const { reorderPer10k, delayMinNs, delayMeanNs } = defaultLinks;
    const usual = { reorderPer10k, delayMinNs, delayMeanNs, lossPer10k: 0, duplicatePer10k: 0 };
    return [
      ['lossy', 'every link loses 10 %', { kind: 'links', ...usual, lossPer10k: 1000 }],
      ['slow', 'every link takes 50 ms more', { kind: 'links', ...usual, delayMinNs: 50_000_000 }],
      ['usual', 'links as usual', { kind: 'links', ...usual }],
    ];
  },
});

/** The settings' names, each with the least that it may be. */
const settingsMin: Readonly<Record<keyof LinkSettings, number>> = {
  delayMinNs: 0,
  delayMeanNs: 0,
  lossPer10k: 0,
  duplicatePer10k: 0,
  reorderPer10k: 0,
  corruptPer10k: 0,
  bytesPerSecond: 1,
  queueBytes: 0,
};

const linkSettings: Field<LinkSettings> = {
  expects(value, run) {
    if (!isRecord(value)) return 'an object of settings';
    for (const [name, setting] of Object.entries(value)) {
      if (!Object.hasOwn(settingsMin, name)) return `settings among ${Object.keys(settingsMin).join(', ')}`;
      const low = settingsMin[name as keyof LinkSettings];
      const expected = (name.endsWith('Per10k') ? per10k : integer(low)).expects(setting, run);
      if (expected !== null) return `${name} to be ${expected}`;
    }
    return null;
  },
};

/** `LinkSettings` with delays in ms. */
export interface LinkChange extends Omit<LinkSettings, 'delayMinNs' | 'delayMeanNs'> {
  readonly delayMinMs?: number;
  readonly delayMeanMs?: number;
}

const link = fault('link', { from: endpoints, to: endpoints, settings: linkSettings })({
  does: 'gives directed links settings of their own: any of the above, `corruptPer10k`, `bytesPerSecond`, `queueBytes`. What is left out is as everywhere; `{}` ends all',
  act: ({ network }, action) => eachLink(action, (from, to) => network.setLink(from, to, action.settings)),
  restores: ({ network, endpoints: all }) =>
    network.hasOwnSettings() ? [{ kind: 'link', from: all, to: all, settings: {} }] : [],
  sentence(action, nameOf) {
    const { delayMinNs, delayMeanNs, bytesPerSecond, queueBytes, ...chances } = action.settings;
    const words = [
      ...chanceWords(chances.lossPer10k ?? 0, 'lose'),
      ...chanceWords(chances.duplicatePer10k ?? 0, 'double'),
      ...chanceWords(chances.reorderPer10k ?? 0, 'reorder'),
      ...chanceWords(chances.corruptPer10k ?? 0, 'corrupt'),
      ...(delayMinNs === undefined ? [] : [`delay from ${milliseconds(delayMinNs)}`]),
      ...(delayMeanNs === undefined ? [] : [`${milliseconds(delayMeanNs)} more on average`]),
      ...(bytesPerSecond === undefined ? [] : [`${bytesPerSecond} bytes per second`]),
      ...(queueBytes === undefined ? [] : [`a queue of ${queueBytes} bytes`]),
    ];
    return `links ${betweenWords(action, nameOf)}: ${words.length === 0 ? 'as all others' : words.join(', ')}`;
  },
  flag([action]) {
    const { delayMinNs, delayMeanNs, bytesPerSecond, queueBytes, ...chances } = action.settings;
    const chance = (each: number | undefined, what: string): string[] =>
      each === undefined ? [] : [`${what} ${percent(each)}`];
    const words = [
      ...chance(chances.lossPer10k, 'lose'),
      ...chance(chances.duplicatePer10k, 'duplicate'),
      ...chance(chances.reorderPer10k, 'reorder'),
      ...chance(chances.corruptPer10k, 'corrupt'),
      ...(delayMinNs === undefined ? [] : [`delay from ${durationText(delayMinNs)}`]),
      ...(delayMeanNs === undefined ? [] : [`delay ${durationText(delayMeanNs)}`]),
      ...(bytesPerSecond === undefined ? [] : [`${bytesPerSecond} bytes/s`]),
      ...(queueBytes === undefined ? [] : [`queue ${queueBytes} bytes`]),
    ];
    return words.length === 0
      ? { long: `links ${arrow(action)} are as all others`, short: 'usual links' }
      : { long: `links ${arrow(action)}: ${words.join(', ')}`, short: words[0] ?? '' };
  },
  repairs: (action) => Object.keys(action.settings).length === 0,
  milder: (action) => [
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
    link(this: Nemesis, from: readonly number[], to: readonly number[], change: LinkChange): void {
      const { delayMinMs, delayMeanMs, ...rest } = change;
      const settings: LinkSettings = {
        ...rest,
        ...(delayMinMs === undefined ? {} : { delayMinNs: Math.round(delayMinMs * nsPerMs) }),
        ...(delayMeanMs === undefined ? {} : { delayMeanNs: Math.round(delayMeanMs * nsPerMs) }),
      };
      this.intervene({ kind: 'link', from, to, settings });
    },
  },
  menu(target) {
    if (target.kind !== 'link') return [];
    const { from, to } = linkOf(target);
    const settings = (own: LinkSettings) => ({ kind: 'link', from, to, settings: own }) as const;
    return [
      ['delay', 'delay by 200 ms', settings({ delayMinNs: 200_000_000 })],
      ['loss', 'lose 30 %', settings({ lossPer10k: 3000 })],
      ['repeat', 'deliver every second message twice', settings({ duplicatePer10k: 5000 })],
    ];
  },
});

const clog = fault('clog', { from: endpoints, to: endpoints, forNs: ns })({
  does: 'what is sent on these links arrives when the time is over, in its order; 0 ends it',
  act: ({ network, nowNs }, action) =>
    eachLink(action, (from, to) => network.clog(from, to, nowNs + action.forNs)),
  restores: ({ network, nowNs, endpoints: all }) =>
    network.isClogged(nowNs) ? [{ kind: 'clog', from: all, to: all, forNs: 0 }] : [],
  sentence: (action, nameOf) =>
    action.forNs === 0
      ? `unclog the links ${betweenWords(action, nameOf)}`
      : `clog the links ${betweenWords(action, nameOf)}: nothing arrives for ${milliseconds(action.forNs)}`,
  flag: ([action]) =>
    action.forNs === 0
      ? { long: `links ${arrow(action)} are clogged no more`, short: 'unclog' }
      : { long: `links ${arrow(action)} are clogged for ${durationText(action.forNs)}`, short: 'clog' },
  repairs: (action) => action.forNs === 0,
  milder: (action) => fewerEnds(action),
  line: (action, literal) =>
    `clog(${literal(action.from)}, ${literal(action.to)}, ${action.forNs / nsPerMs})`,
  verbs: {
    /** Delays everything on these directed links: what is sent from now on arrives when the time is over, in its order. */
    clog(this: Nemesis, from: readonly number[], to: readonly number[], forMs: number): void {
      this.intervene({ kind: 'clog', from, to, forNs: Math.round(forMs * nsPerMs) });
    },
  },
  menu: (target) =>
    target.kind === 'link'
      ? [
          [
            'clog',
            'clog for 1 s',
            { kind: 'clog', from: [target.from], to: [target.to], forNs: 1_000_000_000 },
          ],
        ]
      : [],
});

export const networkFaults = [cut, hold, letThrough, repeat, forge, mend, heal, links, link, clog] as const;
