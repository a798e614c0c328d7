/**
 * The faults of TCP connections and of DNS. They affect only programs that use sockets.
 *
 *     tcpReset          both ends of a connection get a reset          once
 *     tcpClose          both ends of a connection get a FIN            once
 *     tcpStall          a connection's segments are dropped            until `release` or `heal`
 *     tcpBlackhole      a connection's segments are dropped            for good
 *     tcpForget         a connection's segments get a reset            for good
 *     tcpSegmentation   reads are split or coalesced                   until it is set to `normal`
 *     dns               lookups are slow, fail or are stale            until it is set to `normal`
 *
 * Splitting and coalescing are legal at any time. They are faults all the same, so that a failure report can
 * name them as the cause, and so that a shrunk run has them only where it needs them.
 */
import * as z from 'zod';
import { wholeNumber } from '../base/input.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import type { DnsMode } from '../world/dns.ts';
import { portKeyOf, type SocketAddress } from '../world/ports.ts';
import type { Segmentation } from '../world/tcp_segment.ts';
import type { TcpSocket } from '../world/tcp_socket.ts';
import { fault, faultLabel, type FaultWorld, type NameOf, type VerbHost } from './fault.ts';
import { endpointList, type MachineList } from './fields.ts';
import { fewerEnds } from './network.ts';

// --- Faults of single connections

/** The identity of a TCP connection between two machines. Faults on other connections do not change it. */
export interface ConnectionName {
  /** The side that opened it. */
  readonly opener: 'from' | 'to';
  /** The port that accepted it. */
  readonly port: number;
  /**
   * Its number among the open connections from the opener to that port. A new connection takes the lowest
   * free number, from 0.
   */
  readonly slot: number;
}

const connectionFields = {
  from: endpointList,
  to: endpointList,
  nth: wholeNumber(0).optional(),
  connection: z
    .strictObject({ opener: z.enum(['from', 'to']), port: wholeNumber(0), slot: wholeNumber(0) })
    .optional(),
};

interface ConnectionChoice {
  readonly from: readonly number[];
  readonly to: readonly number[];
  readonly nth?: number;
  readonly connection?: ConnectionName;
}

/** A position wraps around, so that the fault still applies when there are fewer connections. */
const atPosition = (sockets: readonly TcpSocket[], nth: number): TcpSocket[] =>
  sockets.filter((_, i) => i === nth % sockets.length);

const clientOf = ({ isAccepted, local, remote }: TcpSocket): SocketAddress => (isAccepted ? remote : local);
const serverOf = ({ isAccepted, local, remote }: TcpSocket): SocketAddress => (isAccepted ? local : remote);

function chosenConnections({ tcp }: FaultWorld, choice: ConnectionChoice): TcpSocket[] {
  const { from, to, nth, connection } = choice;
  const all = tcp.connectionsBetween(from, to);
  if (connection === undefined) return nth === undefined ? all : atPosition(all, nth);
  const { opener, port, slot } = connection;
  // An edit may have changed the port, and an ephemeral one differs between runs.
  const isTo = (server: SocketAddress): boolean =>
    server.port === port || !tcp.everBound.has(portKeyOf({ machine: server.machine, port }));
  const alike = all.filter((each) => choice[opener].includes(clientOf(each).machine) && isTo(serverOf(each)));
  const named = alike.find((each) => each.slot === slot);
  // A smaller workload opens fewer connections, of which any may do.
  return named === undefined ? atPosition(alike, slot) : [named];
}

/** Replaces the choice of one connection, such as the `nth` of an older schedule, with its identity. */
function identifyConnection<Choice extends ConnectionChoice>(world: FaultWorld, choice: Choice): Choice {
  const { nth, ...rest } = choice;
  const [socket] = (nth ?? choice.connection) === undefined ? [] : chosenConnections(world, choice);
  if (socket === undefined) return choice;
  const [client, { machine: server, port }] = [clientOf(socket).machine, serverOf(socket)];
  const opener = choice.from.includes(client) && choice.to.includes(server) ? 'from' : 'to';
  const [from, to] = opener === 'from' ? [client, server] : [server, client];
  return {
    ...(rest as Choice),
    from: [from],
    to: [to],
    connection: { opener, port: Number(port), slot: socket.slot },
  };
}

function describeConnections(choice: ConnectionChoice, nameOf: NameOf): StructuredMessage {
  const { nth, connection } = choice;
  const [from, to] = [choice.from.map(nameOf), choice.to.map(nameOf)];
  if (connection === undefined)
    return nth === undefined
      ? msg('fault/connections', 'the connections between {from} and {to}', { from, to })
      : msg('fault/one-connection', 'a connection between {from} and {to}', { from, to });
  const [client, server] = connection.opener === 'from' ? [from, to] : [to, from];
  const ends = { client, server, port: String(connection.port) };
  return connection.slot === 0
    ? msg('fault/named-connection', "{client}'s connection to {server}:{port}", ends)
    : msg('fault/numbered-connection', "{client}'s connection {number} to {server}:{port}", {
        ...ends,
        number: connection.slot + 1,
      });
}

/** Returns the fields for the last argument of a nemesis method. */
function selectedBy(
  which: number | ConnectionName | undefined,
): Pick<ConnectionChoice, 'nth' | 'connection'> {
  if (which === undefined) return {};
  return typeof which === 'object' ? { connection: which } : { nth: which };
}

function dropCounter(world: FaultWorld, choice: ConnectionChoice): () => number {
  const paths = chosenConnections(world, choice).map(({ path }) => path);
  return counterOf(world.tcp.pathDrops, paths);
}

function counterOf<Key>(counts: Pick<ReadonlyMap<Key, number>, 'get'>, keys: readonly Key[]): () => number {
  return () => keys.reduce((sum, key) => sum + (counts.get(key) ?? 0), 0);
}

interface ConnectionFault {
  /** The nemesis method that injects it. */
  readonly method: string;
  readonly change: (socket: TcpSocket, world: FaultWorld, cause: number) => void;
  readonly describe: (connections: StructuredMessage) => StructuredMessage;
  /** The short form of its label on the timeline. */
  readonly label: StructuredMessage;
}

function connectionRules({ method, change, describe, label }: ConnectionFault) {
  const describeChoice = (choice: ConnectionChoice, nameOf: NameOf) =>
    describe(describeConnections(choice, nameOf));
  return {
    identify: identifyConnection,
    hasEffect: (world: FaultWorld, choice: ConnectionChoice) => chosenConnections(world, choice).length > 0,
    apply(world: FaultWorld, choice: ConnectionChoice, cause: number): void {
      for (const socket of chosenConnections(world, choice)) change(socket, world, cause);
    },
    describe: describeChoice,
    flag: ([choice]: readonly [ConnectionChoice, ...ConnectionChoice[]], nameOf: NameOf) =>
      faultLabel(describeChoice(choice, nameOf), label),
    shrink: fewerEnds,
    line: ({ from, to, nth, connection }: ConnectionChoice, literal: (value: unknown) => string): string =>
      `${method}(${[from, to, connection ?? nth].flatMap((each) => (each === undefined ? [] : literal(each))).join(', ')})`,
  };
}

const tcpReset = fault(
  'tcpReset',
  connectionFields,
)({
  does: 'resets the open TCP connections between the machines in `from` and those in `to`: both ends get ECONNRESET, and only a prefix of the data in flight arrives. `nth` selects one connection, counting from 0 for the oldest and wrapping around. A run records that as `connection`: its `opener`, its `port`, and its `slot` among the connections to that port',
  family: 'connection',
  whyNotDrawn: null,
  ...connectionRules({
    method: 'resetConnections',
    change: (socket, { tcp }, cause) => tcp.reset(socket, cause),
    describe: (connections) => msg('fault/tcp-reset', 'reset {connections}', { connections }),
    label: msg('fault/tcp-reset-short', 'reset'),
  }),
  parameters: { resetConnections: ['from', 'to', 'which'] },
  nemesisMethods: {
    resetConnections(
      this: VerbHost,
      from: MachineList,
      to: MachineList,
      which?: number | ConnectionName,
    ): boolean {
      return this.inject({ kind: 'tcpReset', from, to, ...selectedBy(which) });
    },
  },
});

const tcpClose = fault(
  'tcpClose',
  connectionFields,
)({
  does: 'like `tcpReset`, but both ends read the end of the stream and no error: a proxy has closed the connections',
  family: 'connection',
  whyNotDrawn: null,
  ...connectionRules({
    method: 'closeConnections',
    change: (socket, { tcp }, cause) => tcp.close(socket, cause),
    describe: (connections) => msg('fault/tcp-close', 'make a proxy close {connections}', { connections }),
    label: msg('fault/tcp-close-short', 'proxy closes'),
  }),
  parameters: { closeConnections: ['from', 'to', 'which'] },
  nemesisMethods: {
    closeConnections(
      this: VerbHost,
      from: MachineList,
      to: MachineList,
      which?: number | ConnectionName,
    ): boolean {
      return this.inject({ kind: 'tcpClose', from, to, ...selectedBy(which) });
    },
  },
});

const tcpStall = fault(
  'tcpStall',
  connectionFields,
)({
  does: 'silently drops all segments of the open TCP connections that it selects like `tcpReset`, until `release` or `heal`. New connections work',
  family: 'connection',
  whyNotDrawn: null,
  ...connectionRules({
    method: 'stallConnections',
    change: (socket, { tcp }, cause) => tcp.breakPath(socket, 'stall', cause),
    describe: (connections) => msg('fault/tcp-stall', 'stall {connections}', { connections }),
    label: msg('fault/tcp-stall-short', 'stall'),
  }),
  hitCounter: dropCounter,
  parameters: { stallConnections: ['from', 'to', 'which'] },
  nemesisMethods: {
    stallConnections(
      this: VerbHost,
      from: MachineList,
      to: MachineList,
      which?: number | ConnectionName,
    ): boolean {
      return this.inject({ kind: 'tcpStall', from, to, ...selectedBy(which) });
    },
  },
});

const tcpBlackhole = fault(
  'tcpBlackhole',
  connectionFields,
)({
  does: 'like `tcpStall`, but nothing ends it, not even the recovery phase: a NAT or firewall has forgotten the connections',
  family: 'connection',
  whyNotDrawn: null,
  ...connectionRules({
    method: 'blackholeConnections',
    change: (socket, { tcp }, cause) => tcp.breakPath(socket, 'blackhole', cause),
    describe: (connections) =>
      msg('fault/tcp-blackhole', 'blackhole {connections} for good', { connections }),
    label: msg('fault/tcp-blackhole-short', 'blackhole'),
  }),
  hitCounter: dropCounter,
  parameters: { blackholeConnections: ['from', 'to', 'which'] },
  nemesisMethods: {
    blackholeConnections(
      this: VerbHost,
      from: MachineList,
      to: MachineList,
      which?: number | ConnectionName,
    ): boolean {
      return this.inject({ kind: 'tcpBlackhole', from, to, ...selectedBy(which) });
    },
  },
});

const tcpForget = fault(
  'tcpForget',
  connectionFields,
)({
  does: 'like `tcpBlackhole`, but an end gets a reset in response to its next segment. An end that sends nothing never finds out',
  family: 'connection',
  whyNotDrawn: null,
  ...connectionRules({
    method: 'forgetConnections',
    change: (socket, { tcp }, cause) => tcp.breakPath(socket, 'forgotten', cause),
    describe: (connections) => msg('fault/tcp-forget', 'make a NAT forget {connections}', { connections }),
    label: msg('fault/tcp-forget-short', 'NAT forgets'),
  }),
  hitCounter: dropCounter,
  parameters: { forgetConnections: ['from', 'to', 'which'] },
  nemesisMethods: {
    forgetConnections(
      this: VerbHost,
      from: MachineList,
      to: MachineList,
      which?: number | ConnectionName,
    ): boolean {
      return this.inject({ kind: 'tcpForget', from, to, ...selectedBy(which) });
    },
  },
});

// --- Faults that set a mode on some machines

interface ModeChange<Mode> {
  readonly machines: readonly number[];
  readonly mode: Mode;
}

function setMode<Mode extends string>(modes: Map<number, Mode>, { machines, mode }: ModeChange<Mode>): void {
  for (const machine of machines) {
    if (mode === 'normal') modes.delete(machine);
    else modes.set(machine, mode);
  }
}

function restoreModes<Kind>(kind: Kind, modes: ReadonlyMap<number, unknown>) {
  const machines = [...modes.keys()].sort((a, b) => a - b);
  return machines.length === 0 ? [] : [{ kind, machines, mode: 'normal' } as const];
}

function fewerMachines<Action extends ModeChange<string>>(action: Action): Action[] {
  const { machines, mode } = action;
  if (machines.length < 2 || mode === 'normal') return [];
  return machines.map((left) => ({ ...action, machines: machines.filter((each) => each !== left) }));
}

const segmentationDescriptions: Record<Segmentation, (machines: string[]) => StructuredMessage> = {
  normal: (machines) => msg('fault/reads-normal', 'TCP reads of {machines} are normal again', { machines }),
  split: (machines) =>
    msg('fault/reads-split', 'split the TCP reads of {machines} at any byte', { machines }),
  coalesce: (machines) =>
    msg('fault/reads-coalesce', 'coalesce several writes into one TCP read of {machines}', { machines }),
};

const segmentationLabels: Record<Segmentation, StructuredMessage> = {
  normal: msg('fault/reads-normal-short', 'normal reads'),
  split: msg('fault/reads-split-short', 'split reads'),
  coalesce: msg('fault/reads-coalesce-short', 'coalesced reads'),
};

const tcpSegmentation = fault('tcpSegmentation', {
  machines: endpointList,
  mode: z.enum(['normal', 'split', 'coalesce']),
})({
  does: "changes how these machines' TCP reads divide the byte stream. With `split`, a read may end at any byte. With `coalesce`, the reader wakes up 40 to 200 ms late and gets everything that has arrived. `normal` ends the fault",
  family: 'segmentation',
  whyNotDrawn: null,
  apply: ({ tcp }, action) => setMode(tcp.segmentation, action),
  hitCounter: ({ tcp }, { machines }) => counterOf(tcp.disturbedReads, machines),
  restores: ({ tcp }) => restoreModes('tcpSegmentation' as const, tcp.segmentation),
  describe: ({ machines, mode }, nameOf) => segmentationDescriptions[mode](machines.map(nameOf)),
  flag: ([{ machines, mode }], nameOf) =>
    faultLabel(segmentationDescriptions[mode](machines.map(nameOf)), segmentationLabels[mode]),
  repairs: ({ mode }) => mode === 'normal',
  shrink: (action) => fewerMachines(action),
  line: ({ machines, mode }, literal) => `segmentation(${literal(machines)}, ${literal(mode)})`,
  parameters: { segmentation: ['machines', 'mode'] },
  nemesisMethods: {
    segmentation(this: VerbHost, machines: MachineList, mode: Segmentation): void {
      this.inject({ kind: 'tcpSegmentation', machines, mode });
    },
  },
});

const dnsDescriptions: Record<DnsMode, (machines: string[]) => StructuredMessage> = {
  normal: (machines) => msg('fault/dns-normal', 'DNS lookups of {machines} are normal again', { machines }),
  slow: (machines) => msg('fault/dns-slow', 'DNS lookups of {machines} take up to 5 s', { machines }),
  fail: (machines) => msg('fault/dns-fail', 'DNS lookups of {machines} fail with EAI_AGAIN', { machines }),
  stale: (machines) =>
    msg('fault/dns-stale', 'DNS lookups of {machines} return a stale address first', { machines }),
};

const dnsLabels: Record<DnsMode, StructuredMessage> = {
  normal: msg('fault/dns-normal-short', 'normal DNS'),
  slow: msg('fault/dns-slow-short', 'slow DNS'),
  fail: msg('fault/dns-fail-short', 'DNS fails'),
  stale: msg('fault/dns-stale-short', 'stale DNS'),
};

const dns = fault('dns', { machines: endpointList, mode: z.enum(['normal', 'slow', 'fail', 'stale']) })({
  does: "changes these machines' DNS lookups. With `slow` they take up to 5 s, with `fail` they fail with EAI_AGAIN, and with `stale` the first address is one where nothing responds. `normal` ends the fault",
  family: 'dns',
  whyNotDrawn: null,
  apply: ({ resolver }, action) => setMode(resolver.modes, action),
  hitCounter: ({ resolver }, { machines }) => counterOf(resolver.disturbedLookups, machines),
  restores: ({ resolver }) => restoreModes('dns' as const, resolver.modes),
  describe: ({ machines, mode }, nameOf) => dnsDescriptions[mode](machines.map(nameOf)),
  flag: ([{ machines, mode }], nameOf) =>
    faultLabel(dnsDescriptions[mode](machines.map(nameOf)), dnsLabels[mode]),
  repairs: ({ mode }) => mode === 'normal',
  shrink: (action) => fewerMachines(action),
  line: ({ machines, mode }, literal) => `dns(${literal(machines)}, ${literal(mode)})`,
  parameters: { dns: ['machines', 'mode'] },
  nemesisMethods: {
    dns(this: VerbHost, machines: MachineList, mode: DnsMode): void {
      this.inject({ kind: 'dns', machines, mode });
    },
  },
});

/** The nemesis methods of the faults of TCP and DNS. */
export interface TcpFaultMethods {
  /**
   * Resets the open TCP connections between these machines, whichever side opened them. `which` selects one:
   * by its identity, or by its position, counting from 0 for the oldest and wrapping around. The run records
   * the identity. Returns false if there is none.
   */
  resetConnections(from: MachineList, to: MachineList, which?: number | ConnectionName): boolean;
  /**
   * Like `resetConnections`, but closes them cleanly, as a proxy does. Both ends read the end of the stream,
   * and data in flight may be lost.
   */
  closeConnections(from: MachineList, to: MachineList, which?: number | ConnectionName): boolean;
  /**
   * Silently drops all segments of the connections that `resetConnections` would select, until `release` or
   * `heal`. New connections work. Returns false if there is none.
   */
  stallConnections(from: MachineList, to: MachineList, which?: number | ConnectionName): boolean;
  /**
   * Makes a NAT or firewall forget the connections that `resetConnections` would select, and silently drop
   * their segments. Nothing ends this fault, not even the recovery phase. New connections work. Returns false
   * if there is none.
   */
  blackholeConnections(from: MachineList, to: MachineList, which?: number | ConnectionName): boolean;
  /**
   * Like `blackholeConnections`, but an end gets a reset in response to its next segment. An end that sends
   * nothing never finds out.
   */
  forgetConnections(from: MachineList, to: MachineList, which?: number | ConnectionName): boolean;
  /** Splits or coalesces these machines' TCP reads, until the mode is set to 'normal'. */
  segmentation(machines: MachineList, mode: Segmentation): void;
  /** Makes these machines' DNS lookups slow, failing or stale, until the mode is set to 'normal'. */
  dns(machines: MachineList, mode: DnsMode): void;
}

export const tcpFaults = [
  tcpReset,
  tcpClose,
  tcpStall,
  tcpBlackhole,
  tcpForget,
  tcpSegmentation,
  dns,
] as const;
