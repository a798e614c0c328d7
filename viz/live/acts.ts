/**
 * The actions that a user can apply to a member, a client, a link or the cluster. Each fault type defines its
 * own menu entries (sim/faults). This module adds client requests and compound actions, such as partitions.
 */
import type { ClientCall } from '../../sim/services/etcd/faults/client.ts';
import type { MessageChoice } from '../../sim/services/etcd/faults/context.ts';
import type { FaultAction, ScheduledFault } from '../../sim/faults/schedule.ts';
import { isRepair } from '../../sim/faults/classify.ts';
import { eachLink } from '../../sim/faults/network.ts';
import type { MessageTypeName } from '../../core/raft/message_names.ts';
import { isMachine, type Lane } from '../../sim/base/lane.ts';
import { translatable, t, translated, translatedMessage } from '../model/text.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import type { MenuTarget as FaultTarget } from '../../sim/faults/fault.ts';
import { isDiskStalled } from '../model/disk.ts';
import { hasEtcdClients, isEtcdMember } from '../model/lanes.ts';
import { followerLinks, replicateOnly } from './replication.ts';

/** A context menu entry. Choosing it injects its `actions` (faults or client requests) together, in order. */
export interface MenuAction {
  readonly id: string;
  /** The label, already translated. */
  readonly label: string;
  readonly group: string;
  readonly actions: readonly FaultAction[];
  /**
   * If set, choosing the entry opens the client request form, filled in with these values. The request is
   * then built from the form, and `actions` holds only an example request.
   */
  readonly form?: CallStart;
  /**
   * If set, the entry states an intent, and `actions` does not carry it out. To `elect` a member takes
   * several steps of a live run (elect.ts). For `replicate`, the user first chooses the followers.
   */
  readonly intent?: 'elect' | 'replicate';
}

/** The initial values of the request form. */
export interface CallStart {
  readonly kind: ClientCall['kind'];
  /** The number of the client that sends the request, counted from 1. */
  readonly client: number;
  /** The member to send the request to, or 0 for any. */
  readonly via: number;
}

export type LifeState = 'up' | 'down' | 'paused';

/**
 * The target of a menu entry: the cluster, a member, a client or a link. Members and clients are identified
 * by network endpoint number. Machines are numbered first, then clients.
 */
export type Target =
  | { readonly kind: 'cluster' }
  | { readonly kind: 'member'; readonly member: number; readonly life: LifeState }
  | { readonly kind: 'client'; readonly endpoint: number }
  | {
      readonly kind: 'link';
      readonly from: number;
      readonly to: number;
      /** If the user chose the link by clicking a Raft message, that message's type. */
      readonly type?: MessageTypeName;
    };

/** The run's machines and clients. */
export interface ClusterShape {
  readonly machines: readonly number[];
  readonly etcdMembers: readonly number[];
  readonly clients: readonly number[];
  readonly hasEtcdClients: boolean;
  readonly names: ReadonlyMap<number, string>;
}

/** The state of the run at the moment of a menu. */
export interface MomentFacts {
  readonly leaders: readonly number[];
  /** The messages in flight that a fault can name. */
  readonly inFlight: readonly MessageChoice[];
  /** The machines whose fsync lies. */
  readonly lyingDisks: readonly number[];
  /** The faults so far. */
  readonly faults: readonly ScheduledFault[];
}

const atStart: MomentFacts = { leaders: [], inFlight: [], lyingDisks: [], faults: [] };

export function shapeOf(lanes: readonly Lane[]): ClusterShape {
  const of = (matches: (lane: Lane) => boolean): number[] => lanes.filter(matches).map((lane) => lane.id);
  return {
    machines: of(isMachine),
    etcdMembers: of(isEtcdMember),
    clients: of(({ kind }) => kind === 'client'),
    hasEtcdClients: hasEtcdClients(lanes),
    names: new Map(lanes.map(({ id, name }) => [id, name])),
  };
}

export function targetName(target: Target, { names }: ClusterShape): string {
  if (target.kind === 'member') return names.get(target.member) ?? '';
  if (target.kind === 'client') return names.get(target.endpoint) ?? '';
  if (target.kind === 'link') return `${names.get(target.from) ?? ''} \u2192 ${names.get(target.to) ?? ''}`;
  return t`the cluster`;
}

function actsWith(target: FaultTarget): MenuAction[] {
  return builtInFaults.menu(target).map(({ id, label, group, action }) => ({
    id,
    group,
    label: translatedMessage(label),
    actions: [action],
  }));
}

/** Returns the actions available for a target, in menu order. */
export function actsOn(target: Target, shape: ClusterShape, facts = atStart): readonly MenuAction[] {
  const isEtcd = isEtcdTarget(target, shape);
  const acts = allActsOn(target, shape, facts)
    .filter(({ actions }) => isEtcd || actions.every((action) => builtInFaults.isGeneric(action)))
    .map((act) => ({ ...act, actions: [...act.actions, ...linkResets(act, facts)] }));
  if (target.kind === 'member') {
    const repairs = isDiskStalled(facts.faults, target.member) ? ['release'] : [];
    return commonFirst(acts, [...commonIds[target.life], ...repairs]);
  }
  return target.kind === 'client' ? commonFirst(acts, commonIds.client) : acts;
}

/**
 * Returns the repairs that an entry needs, besides its own, to leave its links as fast and reliable as at the
 * start. The faults `heal` and `release` end only partitions and holds, and `links` keeps a link's overrides.
 */
function linkResets({ id, actions }: MenuAction, { faults }: MomentFacts): FaultAction[] {
  if (!['heal', 'heal-links', 'usual'].includes(id)) return [];
  const isCovered = (from: number, to: number): boolean =>
    actions.some((each) => each.kind !== 'release' || (each.from.includes(from) && each.to.includes(to)));
  /** The last override of each link, and its last clog. */
  const resets = new Map<string, FaultAction | null>();
  for (const fault of faults) {
    if (fault.kind !== 'link' && fault.kind !== 'clog') continue;
    eachLink(fault, (from, to) => {
      const ends = { from: [from], to: [to] };
      const reset: FaultAction =
        fault.kind === 'link' ? { kind: 'link', ...ends, settings: {} } : { kind: 'clog', ...ends, forNs: 0 };
      if (isCovered(from, to))
        resets.set(`${fault.kind} ${from} ${to}`, builtInFaults.isRepair(fault) ? null : reset);
    });
  }
  const last = faults.findLast(({ kind }) => kind === 'links');
  const usual = id === 'heal' && last !== undefined && !isRepair(last, builtInFaults, {});
  return [
    ...[...resets.values()].filter((reset) => reset !== null),
    ...actsWith({ kind: 'cluster' }).flatMap((act) => (usual && act.id === 'usual' ? act.actions : [])),
  ];
}

/**
 * Whether the target is part of etcd. If so, etcd-specific faults apply to it in addition to the generic
 * faults.
 */
function isEtcdTarget(target: Target, shape: ClusterShape): boolean {
  const isEtcd = (endpoint: number): boolean =>
    shape.clients.includes(endpoint) ? shape.hasEtcdClients : shape.etcdMembers.includes(endpoint);
  if (target.kind === 'cluster') return shape.etcdMembers.length > 0;
  if (target.kind === 'link') return isEtcd(target.from) && isEtcd(target.to);
  return isEtcd(target.kind === 'member' ? target.member : target.endpoint);
}

function allActsOn(target: Target, shape: ClusterShape, facts: MomentFacts): readonly MenuAction[] {
  if (target.kind === 'cluster')
    return [...inOrder([...actsWith(target), ...splitActs(shape)]), ...wholeActs(shape)];
  if (target.kind === 'client') return clientActs(target.endpoint, shape);
  if (target.kind === 'link') return linkActs(target, shape);
  const { member } = target;
  const isLeader = facts.leaders.includes(member);
  const own = inOrder([
    ...actsWith(target).filter(({ id }) => id !== 'time-out' || !isLeader),
    ...(isLeader ? crashBeforeSends(member, facts) : []),
    ...(facts.lyingDisks.includes(member) ? [endOfLie(member)] : []),
    ...(shape.etcdMembers.length > 1 && target.life !== 'paused' ? [intentOf(member, isLeader)] : []),
  ]);
  const isProcess = ({ group }: MenuAction): boolean => group === 'Process';
  return [
    ...own.filter(isProcess),
    ...(isLeader && shape.etcdMembers.length > 2 ? replicationActs(member, shape, facts) : []),
    ...(!shape.hasEtcdClients ? [] : callActs(t`Send it a request`, 1, member, ['put', 'get'])),
    ...partitionActs(member, shape),
    ...own.filter((act) => !isProcess(act)),
  ];
}

function endOfLie(member: number): MenuAction {
  const actions = [{ kind: 'diskFaults', member, faults: {} } as const];
  return { id: 'honest', label: t`end the lie: fsync persists again`, group: 'Disk', actions };
}

function intentOf(member: number, isLeader: boolean): MenuAction {
  const group = 'Process';
  if (!isLeader) {
    const actions = [{ kind: 'electionTimeout', member } as FaultAction];
    return { id: 'elect', label: t`elect this member`, group, actions, intent: 'elect' };
  }
  return { id: 'replicate', label: t`replicate only to \u2026`, group, actions: [], intent: 'replicate' };
}

/** The group of the entries that make a leader replicate to one follower. The menu shows it as one row. */
export const replicationGroup = translatable('Replicate only to');

function replicationActs(
  leader: number,
  { etcdMembers, names }: ClusterShape,
  facts: MomentFacts,
): MenuAction[] {
  const links = followerLinks(leader, etcdMembers, facts.faults);
  return links.map(({ follower }) => ({
    id: `only-${follower}`,
    label: names.get(follower) ?? '',
    group: replicationGroup,
    actions: replicateOnly(leader, [follower], links),
  }));
}

/**
 * A leader writes an entry and sends it in one step, so no moment lies between the two. A power loss can
 * still come after the write and before the packets have left the machine, which this entry stands for.
 */
function crashBeforeSends(member: number, { inFlight }: MomentFacts): MenuAction[] {
  const drops = inFlight.filter(({ from }) => from === member).map(dropOf);
  if (drops.length === 0) return [];
  const label = t`power loss after its write, before its messages leave`;
  return [
    { id: 'unsent', label, group: 'Process', actions: [...drops, { kind: 'crash', member, mode: 'keep' }] },
  ];
}

/** Returns the fault that drops a message. */
export const dropOf = (choice: MessageChoice): FaultAction =>
  ({ kind: 'dropMessage', ...choice }) as FaultAction;

/** The group with which a machine's or client's menu starts. The stage's short menu has only this one. */
export const commonGroup = translatable('Common actions');

/** The candidates for that group, commonest first. */
const commonIds: Readonly<Record<LifeState | 'client', readonly string[]>> = {
  client: ['call-put', 'call-get', 'cut-off', 'heal-links'],
  up: [
    'power',
    'unsent',
    'elect',
    'replicate',
    'isolate',
    'pause',
    'time-out',
    'heal-links',
    'honest',
    'call-put',
  ],
  paused: ['resume', 'power', 'isolate', 'heal-links', 'call-put', 'call-get'],
  down: ['restart', 'elect', 'isolate', 'heal-links', 'honest'],
};

function commonFirst(all: readonly MenuAction[], ids: readonly string[]): MenuAction[] {
  const common = ids.flatMap((id) => all.filter((act) => act.id === id));
  return [
    ...common.map((act) => ({ ...act, group: commonGroup })),
    ...all.filter((act) => !common.includes(act)),
  ];
}

/** The menu order, by action id. Unlisted actions come last. */
const places = (
  'kill power unsent tear stop resume pause time-out lead heal ' +
  'split lossy slow usual slow-20 slow-200 disk-usual stall ' +
  'release lying fast slow-clock right forward back freeze ' +
  'thaw drop drop-type hold-type drop-both hold let-through reverse ' +
  'lose delay loss repeat clog heal-links'
).split(' ');

function inOrder(acts: readonly MenuAction[]): MenuAction[] {
  const place = ({ id }: MenuAction): number => (places.includes(id) ? places.indexOf(id) : places.length);
  return acts.toSorted((a, b) => place(a) - place(b));
}

/**
 * The most common client requests, which get their own menu entries. The remaining kinds are available only
 * in the request form.
 */
const plainCalls: readonly (readonly [ClientCall, string])[] = [
  [{ kind: 'put', key: 'a', value: '1' }, translatable('put a key')],
  [{ kind: 'get', key: 'a' }, translatable('get a key')],
  [{ kind: 'delete', key: 'a' }, translatable('delete a key')],
  [{ kind: 'watch', key: 'a' }, translatable('watch a key')],
  [{ kind: 'grant', lease: 1, ttlSeconds: 5, keep: true }, translatable('grant a lease')],
];

function callActs(
  group: string,
  client: number,
  via: number,
  kinds: readonly ClientCall['kind'][],
): MenuAction[] {
  return plainCalls
    .filter(([{ kind }]) => kinds.includes(kind))
    .map(([request, label]) => ({
      id: `call-${request.kind}`,
      label: `${translated(label)} \u2026`,
      group,
      actions: [{ kind: 'call', client, request }],
      form: { kind: request.kind, client, via },
    }));
}

/** Returns the faults that partition two groups in both directions. */
function partition(one: readonly number[], other: readonly number[]): FaultAction[] {
  return [
    { kind: 'partition', from: one, to: other },
    { kind: 'partition', from: other, to: one },
  ];
}

function partitionActs(member: number, { machines, clients, names }: ClusterShape): MenuAction[] {
  const group = 'Network';
  const others = machines.filter((machine) => machine !== member);
  const acts: MenuAction[] = [];
  if (others.length > 0)
    acts.push({
      id: 'isolate',
      label: t`partition: isolate from the other members`,
      group,
      actions: partition([member], others),
    });
  // Offer to partition this member together with a second one, but only with four or more machines. With
  // three, that would be the same as isolating the remaining machine.
  if (machines.length > 3)
    for (const mate of others) {
      const rest = others.filter((other) => other !== mate);
      acts.push({
        id: `with-${mate}`,
        label: t`partition: ${names.get(member)} ${names.get(mate)} | the others`,
        group,
        actions: partition([member, mate], rest),
      });
    }
  if (clients.length > 0)
    acts.push({
      id: 'no-clients',
      label: t`cut off from every client`,
      group,
      actions: partition([member], clients),
    });
  const everyone = [...others, ...clients];
  if (everyone.length > 0)
    acts.push({
      id: 'heal-links',
      label: t`heal its links`,
      group,
      actions: [
        { kind: 'release', from: [member], to: everyone },
        { kind: 'release', from: everyone, to: [member] },
      ],
    });
  return acts;
}

function clientActs(endpoint: number, { machines }: ClusterShape): MenuAction[] {
  const client = endpoint - machines.length;
  const group = 'Client';
  return [
    ...callActs(t`Send a request`, client, 0, ['put', 'get', 'delete', 'watch', 'grant']),
    { id: 'cut-off', label: t`cut off from every member`, group, actions: partition([endpoint], machines) },
    {
      id: 'heal-links',
      label: t`heal its links`,
      group,
      actions: [
        { kind: 'release', from: [endpoint], to: machines },
        { kind: 'release', from: machines, to: [endpoint] },
      ],
    },
    ...actsWith({ kind: 'client', endpoint, client }),
  ];
}

function linkActs(link: Extract<Target, { kind: 'link' }>, { names, machines }: ClusterShape): MenuAction[] {
  const [from, to] = [[link.from], [link.to]];
  const back = `${names.get(link.to) ?? ''} \u2192 ${names.get(link.from) ?? ''}`;
  const group = translatable('Network link');
  // Offer actions on one Raft message type only for a link between two machines, because clients exchange no
  // Raft messages.
  const isRaft = machines.includes(link.from) && machines.includes(link.to);
  const { type: _, ...bare } = link;
  return inOrder([
    ...actsWith(isRaft ? link : bare),
    { id: 'drop-both', label: t`drop every message, also ${back}`, group, actions: partition(from, to) },
    {
      id: 'heal-links',
      label: t`heal and reset this link`,
      group,
      actions: [{ kind: 'release', from, to }],
    },
  ]);
}

function splitActs({ machines }: ClusterShape): MenuAction[] {
  const half = Math.floor(machines.length / 2);
  const split: MenuAction = {
    id: 'split',
    label: t`partition into two halves`,
    group: 'Cluster',
    actions: partition(machines.slice(0, half), machines.slice(half)),
  };
  return machines.length > 1 ? [split] : [];
}

function wholeActs(shape: ClusterShape): MenuAction[] {
  const { machines } = shape;
  const group = 'Cluster';
  return [
    {
      id: 'power',
      label: t`power loss of all members`,
      group,
      actions: machines.map((member) => ({ kind: 'crash', member, mode: 'drop' })),
    },
    {
      id: 'start',
      label: t`start every member that is down`,
      group,
      actions: machines.map((member) => ({ kind: 'restart', member })),
    },
    ...(!shape.hasEtcdClients ? [] : callActs(t`Send a client request`, 1, 0, ['put', 'get', 'watch'])),
  ];
}
