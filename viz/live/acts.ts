/**
 * What a person can do to a run, by what was pointed at: a member, a client, a link, the whole cluster. Each fault offers itself (sim/faults);
 * what is made of several, such as a partition, and calls of clients are put together here.
 */
import type { ClientCall } from '../../sim/services/etcd/faults/client.ts';
import { type FaultAction } from '../../sim/faults/schedule.ts';
import type { MessageTypeName } from '../../core/raft/message_names.ts';
import type { Lane } from '../../sim/base/lane.ts';
import { later, t, translated, translatedMessage } from '../model/text.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import type { Target as FaultTarget } from '../../sim/faults/fault.ts';
import { hasEtcdClients, isEtcdMember, isMachine } from '../model/lanes.ts';

/** An entry of the menu: faults that are applied together, in this order. */
export interface Act {
  readonly id: string;
  /** In the current language. */
  readonly words: string;
  readonly group: string;
  readonly actions: readonly FaultAction[];
  /** A form asks for the particulars first, and begins with this; `actions` is then only the plainest of its kind. */
  readonly asks?: CallStart;
}

/** Who is to be asked for what; a person may still change all of it. */
export interface CallStart {
  readonly kind: ClientCall['kind'];
  /** From 1. */
  readonly client: number;
  /** The only member to ask; 0: any. */
  readonly via: number;
}

export type LifeState = 'up' | 'down' | 'paused';

/** What is acted on. Members and clients are numbers on the network, where clients come after all machines. */
export type Target =
  | { readonly kind: 'cluster' }
  | { readonly kind: 'member'; readonly member: number; readonly life: LifeState }
  | { readonly kind: 'client'; readonly endpoint: number }
  | {
      readonly kind: 'link';
      readonly from: number;
      readonly to: number;
      /** Of the raft message that was pointed at. */
      readonly type?: MessageTypeName;
    };

/** Who is there. */
export interface Shape {
  readonly machines: readonly number[];
  readonly etcdMembers: readonly number[];
  readonly clients: readonly number[];
  readonly hasEtcdClients: boolean;
  readonly names: ReadonlyMap<number, string>;
}

export function shapeOf(lanes: readonly Lane[]): Shape {
  const of = (matches: (lane: Lane) => boolean): number[] => lanes.filter(matches).map((lane) => lane.id);
  return {
    machines: of(isMachine),
    etcdMembers: of(isEtcdMember),
    clients: of(({ kind }) => kind === 'client'),
    hasEtcdClients: hasEtcdClients(lanes),
    names: new Map(lanes.map(({ id, name }) => [id, name])),
  };
}

export function targetName(target: Target, { names }: Shape): string {
  if (target.kind === 'member') return names.get(target.member) ?? '';
  if (target.kind === 'client') return names.get(target.endpoint) ?? '';
  if (target.kind === 'link') return `${names.get(target.from) ?? ''} \u2192 ${names.get(target.to) ?? ''}`;
  return t`the cluster`;
}

function actsWith(target: FaultTarget): Act[] {
  return builtInFaults.menu(target).map(({ id, label, group, action }) => ({
    id,
    group,
    words: translatedMessage(label),
    actions: [action],
  }));
}

/** Everything that can be done to a target, in the order of the menu. Each fault says itself what it offers (sim/faults). */
export function actsOn(target: Target, shape: Shape): readonly Act[] {
  const acts = allActsOn(target, shape);
  return isEtcdTarget(target, shape)
    ? acts
    : acts.filter(({ actions }) => actions.every((action) => builtInFaults.isGeneric(action)));
}

/** Whether etcd's own faults apply to the target, besides the generic ones. */
function isEtcdTarget(target: Target, shape: Shape): boolean {
  const isEtcd = (endpoint: number): boolean =>
    shape.clients.includes(endpoint) ? shape.hasEtcdClients : shape.etcdMembers.includes(endpoint);
  if (target.kind === 'cluster') return shape.etcdMembers.length > 0;
  if (target.kind === 'link') return isEtcd(target.from) && isEtcd(target.to);
  return isEtcd(target.kind === 'member' ? target.member : target.endpoint);
}

function allActsOn(target: Target, shape: Shape): readonly Act[] {
  if (target.kind === 'cluster')
    return [...inOrder([...actsWith(target), ...splitActs(shape)]), ...wholeActs(shape)];
  if (target.kind === 'client') return clientActs(target.endpoint, shape);
  if (target.kind === 'link') return linkActs(target, shape);
  const { member } = target;
  const own = inOrder(actsWith(target));
  const isProcess = ({ group }: Act): boolean => group === 'Process';
  return [
    ...own.filter(isProcess),
    ...(!shape.hasEtcdClients ? [] : callActs(t`Ask it, through a client`, 1, member, ['put', 'get'])),
    ...partitionActs(member, shape),
    ...own.filter((act) => !isProcess(act)),
  ];
}

/** Where an act stands among those of its target. One that is not named here comes last. */
const places = (
  'kill power tear stop resume pause lead heal ' +
  'split lossy slow usual slow-20 slow-200 disk-usual stall ' +
  'release lying fast slow-clock right forward back freeze ' +
  'thaw drop drop-type hold-type drop-both hold let-through reverse ' +
  'lose delay loss repeat clog mend'
).split(' ');

function inOrder(acts: readonly Act[]): Act[] {
  const place = ({ id }: Act): number => (places.includes(id) ? places.indexOf(id) : places.length);
  return acts.toSorted((a, b) => place(a) - place(b));
}

/** What clients are asked for most; the form has the rest. */
const plainCalls: readonly (readonly [ClientCall, string])[] = [
  [{ kind: 'put', key: 'a', value: '1' }, later('put a key')],
  [{ kind: 'get', key: 'a' }, later('get a key')],
  [{ kind: 'delete', key: 'a' }, later('delete a key')],
  [{ kind: 'watch', key: 'a' }, later('watch a key')],
  [{ kind: 'grant', lease: 1, ttlSeconds: 5, keep: true }, later('grant a lease')],
];

function callActs(group: string, client: number, via: number, kinds: readonly ClientCall['kind'][]): Act[] {
  return plainCalls
    .filter(([{ kind }]) => kinds.includes(kind))
    .map(([request, words]) => ({
      id: `call-${request.kind}`,
      words: `${translated(words)} \u2026`,
      group,
      actions: [{ kind: 'call', client, request }],
      asks: { kind: request.kind, client, via },
    }));
}

/** Both ways between two groups. */
function apart(one: readonly number[], other: readonly number[]): FaultAction[] {
  return [
    { kind: 'cut', from: one, to: other },
    { kind: 'cut', from: other, to: one },
  ];
}

function partitionActs(member: number, { machines, clients, names }: Shape): Act[] {
  const group = 'Network';
  const others = machines.filter((machine) => machine !== member);
  const acts: Act[] = [];
  if (others.length > 0)
    acts.push({
      id: 'isolate',
      words: t`isolate from the other members`,
      group,
      actions: apart([member], others),
    });
  // With one more: a partition that is neither isolation nor that of another member.
  if (machines.length > 3)
    for (const mate of others) {
      const rest = others.filter((other) => other !== mate);
      acts.push({
        id: `with-${mate}`,
        words: t`partition: ${names.get(member)} ${names.get(mate)} | the others`,
        group,
        actions: apart([member, mate], rest),
      });
    }
  if (clients.length > 0)
    acts.push({
      id: 'no-clients',
      words: t`cut off from every client`,
      group,
      actions: apart([member], clients),
    });
  const everyone = [...others, ...clients];
  if (everyone.length > 0)
    acts.push({
      id: 'mend',
      words: t`mend its links`,
      group,
      actions: [
        { kind: 'mend', from: [member], to: everyone },
        { kind: 'mend', from: everyone, to: [member] },
      ],
    });
  return acts;
}

function clientActs(endpoint: number, { machines }: Shape): Act[] {
  const client = endpoint - machines.length;
  const group = 'Client';
  return [
    ...callActs(t`Ask it to`, client, 0, ['put', 'get', 'delete', 'watch', 'grant']),
    { id: 'cut-off', words: t`cut off from every member`, group, actions: apart([endpoint], machines) },
    {
      id: 'mend',
      words: t`mend its links`,
      group,
      actions: [
        { kind: 'mend', from: [endpoint], to: machines },
        { kind: 'mend', from: machines, to: [endpoint] },
      ],
    },
    ...actsWith({ kind: 'client', endpoint, client }),
  ];
}

function linkActs(link: Extract<Target, { kind: 'link' }>, { names, machines }: Shape): Act[] {
  const [from, to] = [[link.from], [link.to]];
  const back = `${names.get(link.to) ?? ''} \u2192 ${names.get(link.from) ?? ''}`;
  const group = later('Network link');
  // Only members send each other raft messages.
  const isRaft = machines.includes(link.from) && machines.includes(link.to);
  const { type: _, ...bare } = link;
  return inOrder([
    ...actsWith(isRaft ? link : bare),
    { id: 'drop-both', words: t`drop every message, also ${back}`, group, actions: apart(from, to) },
    {
      id: 'mend',
      words: t`mend, and as all other links`,
      group,
      actions: [
        { kind: 'mend', from, to },
        { kind: 'link', from, to, settings: {} },
      ],
    },
  ]);
}

function splitActs({ machines }: Shape): Act[] {
  const half = Math.floor(machines.length / 2);
  const split: Act = {
    id: 'split',
    words: t`partition into two halves`,
    group: 'Cluster',
    actions: apart(machines.slice(0, half), machines.slice(half)),
  };
  return machines.length > 1 ? [split] : [];
}

function wholeActs(shape: Shape): Act[] {
  const { machines } = shape;
  const group = 'Cluster';
  return [
    {
      id: 'power',
      words: t`power loss of all members`,
      group,
      actions: machines.map((member) => ({ kind: 'crash', member, mode: 'drop' })),
    },
    {
      id: 'start',
      words: t`start every member that is down`,
      group,
      actions: machines.map((member) => ({ kind: 'restart', member })),
    },
    ...(!shape.hasEtcdClients ? [] : callActs(t`Ask a client to`, 1, 0, ['put', 'get', 'watch'])),
  ];
}
