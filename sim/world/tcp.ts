/**
 * TCP over the world's links: ports, listeners, and the path of a segment between two machines. One end of a
 * connection is in tcp_socket.ts, and docs/reference/network.md describes what programs see.
 *
 *     no listener             the kernel responds with a reset: ECONNREFUSED
 *     the process ends        its kernel closes its sockets
 *     the process is paused   its kernel accepts connections, and data until the buffer is full
 *     power loss              the machine is silent. After its restart it resets the connections it forgot
 *
 * Acknowledgements and window updates are not segments. The sender learns of them, and of losses, at once.
 * Only a partition stops an acknowledgement.
 *
 * One segment stands for all the packets of a write, so that a healthy run has one event for it. It arrives
 * in parts only if its receiver's reads are split, or if a fault tears it on its way:
 *
 *     in transit    [ write 1 ] [ write 2    ] [ write 3 ]
 *     after `tear`  [ arrived ] [ arr|       ] [         ]      the fault decides the fate of the rest
 */
import { nsPerMs } from '../../core/limits.ts';
import { type DropReason, otherTraffic } from './network.ts';
import {
  type BindOptions,
  isLoopback,
  portKeyOf,
  PortTable,
  type SocketAddress,
  sourceFor,
} from './ports.ts';
import type { RandomStream } from './random.ts';
import { splitGapNs } from './tcp_reads.ts';
import type {
  ConnectionTap,
  PathFault,
  Segmentation,
  SegmentDecoder,
  TcpHost,
  TcpOwner,
  TcpPath,
  TcpSegment,
} from './tcp_segment.ts';
import { type Binding, TcpSocket } from './tcp_socket.ts';

/** A listening port. */
export interface TcpListener {
  /** The port that it listens on. */
  readonly port: SocketAddress['port'];
  /** Stops accepting connections. */
  close(): void;
}

/** A data segment on its way. */
interface Transit {
  readonly segment: TcpSegment;
  readonly receiver: TcpSocket;
  /** When its last byte is due. */
  readonly dueNs: number;
  /** Makes the rest of it arrive now. */
  arrive(): void;
  /** Whether the rest of it has never left its sender. */
  isUnsent: boolean;
}

/** The first bytes of a segment arrive at most this long before its last, so a slow link stays slow. */
const spreadNsMax = 10 * nsPerMs;

/** Higher slots are never reused, which keeps a connect cheap while thousands of connections are open. */
const reusedSlotsMax = 64;

const isOpen = ({ isEstablished, path }: TcpSocket): boolean => isEstablished && path.fault !== 'closed';

/** The ports and connections of all machines in one simulation. */
export class TcpNetwork {
  readonly host: TcpHost;
  readonly ports = new PortTable<Binding>();
  /**
   * Every address that has ever had a listener. `isLocal` is true if all of its listeners were bound to
   * 127.0.0.1.
   */
  readonly everBound = new Map<string, SocketAddress & { readonly isLocal: boolean }>();
  /** The machines that have ever accepted a connection. */
  readonly everCalled = new Set<number>();
  /** The sockets that some kernel still holds, oldest first. */
  readonly live = new Set<TcpSocket>();
  /** The socket whose I/O boundary is being passed, or null. */
  atBoundary: TcpSocket | null = null;
  /** The machines whose segmentation is not `normal`. */
  readonly segmentation = new Map<number, Segmentation>();
  readonly stalls = new Set<TcpPath>();
  /** By machine: the number of reads while its segmentation was not `normal`. */
  readonly disturbedReads = new Map<number, number>();
  /** The number of segments that a connection's `fault` has stopped. */
  readonly pathDrops = new WeakMap<TcpPath, number>();
  private readonly forwards = new Map<string, () => SocketAddress | undefined>();
  /** By port, and then by name: the databases that use it, each as a function that returns its machine. */
  private readonly published = new Map<SocketAddress['port'], Map<string, () => number>>();
  private readonly transits = new Set<Transit>();
  private readonly unpowered = new Set<number>();
  private readonly readStreams = new Map<number, RandomStream>();
  /** By client machine and server address: the ends of the last connection in each slot. */
  private readonly slots = new Map<string, TcpSocket[][]>();
  private extraSlots = 0;
  private connectionCount = 0;

  constructor(host: TcpHost) {
    this.host = host;
  }

  /** Returns the listener for a new connection. Listeners that share a port alternate. */
  nextListenerAt(address: SocketAddress): Binding | undefined {
    const binding = this.ports
      .findClosest(address)
      .toSorted((a, b) => a.lastConnection - b.lastConnection)[0];
    if (binding !== undefined) binding.lastConnection = ++this.connectionCount;
    return binding;
  }

  /**
   * Numbers a new connection among the open ones from its machine to the same port. It gets the lowest free
   * number, like a file descriptor. So it keeps its number when others end, and usually when it reconnects.
   */
  takeSlot(client: TcpSocket, server: TcpSocket): number {
    const { local, remote } = client;
    if (local.machine === remote.machine) return 0;
    const slots = this.slots.getOrInsertComputed(`${local.machine}>${portKeyOf(remote)}`, () => []);
    const free = slots.findIndex((ends) => !ends.some((end) => this.live.has(end) && isOpen(end)));
    if (free < 0 && slots.length === reusedSlotsMax) return reusedSlotsMax + this.extraSlots++;
    const slot = free < 0 ? slots.length : free;
    slots[slot] = [client, server];
    return slot;
  }

  /** Sends each new connection to a port, on any of its machine's addresses, to `target()` if it has one. */
  forward(address: SocketAddress, target: () => SocketAddress | undefined): void {
    this.forwards.set(portKeyOf(address), target);
  }

  /** Returns the target of a forwarded port, or undefined for any other. */
  forwardOf(address: SocketAddress): SocketAddress | undefined {
    return this.forwards.size === 0 ? undefined : this.forwards.get(portKeyOf(address))?.();
  }

  /**
   * Makes a database available at this port on every machine's localhost, as Docker does on a developer's
   * computer. That holds unless another database uses the port too, or the machine itself does.
   */
  publish(port: number, name: string, machineOf: () => number): void {
    this.published.getOrInsertComputed(port, () => new Map()).set(name, machineOf);
  }

  /** Returns the address to which a connection from the machine `from` is sent instead, if any. */
  redirectOf(address: SocketAddress, from: number): SocketAddress | undefined {
    const forwarded = this.forwardOf(address);
    if (forwarded !== undefined || address.machine !== from) return forwarded;
    const [machineOf, other] = this.published.get(address.port)?.values() ?? [];
    if (machineOf === undefined || other !== undefined || this.everBound.has(portKeyOf(address)))
      return undefined;
    return { machine: machineOf(), port: address.port };
  }

  /** Whether the address has had a listener that the machine `from` could connect to. */
  wasReachable(address: SocketAddress, from: number): boolean {
    const target = this.redirectOf(address, from);
    const bound = this.everBound.get(portKeyOf(target ?? address));
    return bound !== undefined && (!bound.isLocal || from === address.machine || target?.ip !== undefined);
  }

  /** The random stream that decides how a machine's reads are split and delayed. */
  readRandom(machine: number): RandomStream {
    return this.readStreams.getOrInsertComputed(machine, () => this.host.random.fork(`reads/n${machine}`));
  }

  // --- Faults

  /**
   * Lets a random prefix of the data in transit arrive now, at each of the selected sockets. A fault calls
   * this before it stops that data. `cause` is its trace event. Returns the segments that it has left
   * incomplete.
   */
  tear(isSelected: (receiver: TcpSocket) => boolean, cause: number): Transit[] {
    const byReceiver = new Map<TcpSocket, Transit[]>();
    for (const transit of this.transits) {
      const { receiver, segment, dueNs, isUnsent } = transit;
      if (!isSelected(receiver) || isUnsent || dueNs - this.host.nowNs() > spreadNsMax) continue;
      if (this.obstacleTo(segment, receiver.path) !== null) continue;
      byReceiver.set(receiver, [...(byReceiver.get(receiver) ?? []), transit]);
    }
    return [...byReceiver].flatMap(([receiver, transits]) => {
      const next = () => transits.find(({ segment }) => receiver.expects(segment));
      for (let whole = this.readRandom(receiver.local.machine).below(transits.length); whole > 0; whole--)
        next()?.arrive();
      const torn = next();
      return torn !== undefined && receiver.receivePart(torn.segment, cause) ? torn : [];
    });
  }

  /** Tears what a machine is sending as it loses power. */
  tearOutput(machine: number, cause: number): void {
    for (const torn of this.tear(({ remote }) => remote.machine === machine, cause)) torn.isUnsent = true;
  }

  /** Resets both ends of a socket's connection at once, as a firewall or a load balancer can. */
  reset(socket: TcpSocket, cause: number): void {
    this.tear(({ path }) => path === socket.path, cause);
    socket.resetBothEnds(cause);
  }

  /** Ends the stream at both ends of a socket's connection at once, as a proxy does when it shuts down. */
  close(socket: TcpSocket, cause: number): void {
    this.breakPath(socket, 'closed', cause);
    for (const end of this.live) if (end.path === socket.path) end.onProxyClose(cause);
  }

  /** Makes the machine forget its connections without notifying its peers, and silences it. */
  powerOff(machine: number): void {
    this.unpowered.add(machine);
    for (const socket of this.live) if (socket.local.machine === machine) socket.forget();
  }

  powerOn(machine: number): void {
    this.unpowered.delete(machine);
  }

  isPowered(machine: number): boolean {
    return !this.unpowered.has(machine);
  }

  /**
   * Returns one socket for each established connection between a machine of `from` and another machine of
   * `to`, whichever of them opened it. The oldest comes first.
   */
  connectionsBetween(from: readonly number[], to: readonly number[]): TcpSocket[] {
    const byPath = new Map<TcpPath, TcpSocket>();
    for (const socket of this.live) {
      const [one, two] = [socket.local.machine, socket.remote.machine];
      const joins = (from.includes(one) && to.includes(two)) || (from.includes(two) && to.includes(one));
      if (joins && one !== two && isOpen(socket)) byPath.set(socket.path, socket);
    }
    return [...byPath.values()];
  }

  /** Stops the segments of a socket's connection. A stall does not replace a permanent fault. */
  breakPath({ path }: TcpSocket, fault: PathFault, cause: number): void {
    if (fault === 'stall' && path.fault !== null) return;
    this.tear((receiver) => receiver.path === path, cause);
    path.fault = fault;
    path.faultEvent = cause;
    if (fault === 'stall') this.stalls.add(path);
    else this.stalls.delete(path);
    for (const socket of this.live) if (socket.path === path) socket.probeWindow();
  }

  endStalls(paths: Iterable<TcpPath> = this.stalls): void {
    for (const path of paths) if (this.stalls.delete(path)) path.fault = null;
  }

  // --- The path of a segment

  /**
   * Carries a segment to the other machine, and calls exactly one of the callbacks. Within one machine it
   * arrives before this call returns, as on Linux's loopback interface. With a `receiver`, its bytes may
   * arrive there in parts before that.
   */
  transmit(
    segment: TcpSegment,
    path: TcpPath,
    onArrival: (event: number) => void,
    onLoss?: () => void,
    receiver?: TcpSocket,
  ): void {
    const { host } = this;
    const { network } = host;
    const { from, to } = segment;
    if (from === to) return onArrival(segment.cause);
    const sent = host.onSend(segment);
    const drop = (reason: DropReason): void => {
      const dropped = host.onDrop(segment, sent, reason);
      if (reason === path.fault) this.pathDrops.set(path, (this.pathDrops.get(path) ?? 0) + 1);
      if (reason === 'forgotten' || reason === 'closed') this.respondForPath(segment, path, dropped);
      onLoss?.();
    };
    const travel = (delayNs: number): void => {
      const arrive = (maySplit = false): void => {
        if (transit !== undefined && !this.transits.delete(transit)) return;
        const obstacle = transit?.isUnsent === true ? 'senderDown' : this.obstacleTo(segment, path);
        if (obstacle !== null) drop(obstacle);
        else if (maySplit && receiver?.receivePart(segment, sent) === true)
          travel(splitGapNs(this.readRandom(to)));
        else onArrival(host.onDeliver(segment, sent));
      };
      const transit: Transit | undefined = receiver && {
        segment,
        receiver,
        dueNs: host.nowNs() + delayNs,
        arrive,
        isUnsent: false,
      };
      if (transit !== undefined) this.transits.add(transit);
      host.after(delayNs, () => arrive(this.segmentation.get(to) === 'split'));
    };
    const enterLink = (wasHeld: boolean): void => {
      const passage = network.send(from, to, host.nowNs(), otherTraffic, segment.bytes.length);
      if (passage.fate === 'drop') return drop(passage.reason);
      // A segment that was held and then released is not held again, even if the link's `hold` fault is still
      // active.
      if (passage.fate === 'hold' && !wasHeld)
        return network.hold(from, to, { release: () => enterLink(true), lose: () => drop('loss') });
      if (passage.corrupt) return drop('corrupt');
      travel(passage.deliverNs - host.nowNs());
    };
    enterLink(false);
  }

  /** Responds to a segment as the NAT or proxy does that no longer has its connection. */
  private respondForPath({ type, from }: TcpSegment, path: TcpPath, event: number): void {
    // A reset gets no response (RFC 9293, section 3.5.2).
    if (type === 'reset') return;
    const sender = [...this.live].find((socket) => socket.path === path && socket.local.machine === from);
    // A FIN completes the orderly close that the proxy began.
    if (type === 'close' && path.fault === 'closed') sender?.forget();
    else sender?.onReset(event);
  }

  /** Returns the reason why a segment could not arrive now, or null. */
  private obstacleTo({ from, to }: TcpSegment, path: TcpPath): DropReason | null {
    if (!this.host.network.isOpen(from, to)) return 'partition';
    return path.fault ?? (this.unpowered.has(to) ? 'targetDown' : null);
  }
}

/**
 * The sockets of one process. They are closed when it ends.
 *
 * @example
 * import { type ProcessHost, TcpStream } from 'detcd/extend';
 *
 * export function serveEcho(host: ProcessHost): void {
 *   host.tcp.listen(7, (socket) => {
 *     const stream: TcpStream = new TcpStream(socket, {
 *       onData: (bytes) => (bytes === null ? stream.end() : stream.write(bytes)),
 *       onError: () => stream.close(),
 *     });
 *   });
 * }
 */
export class TcpSockets {
  /** @internal */
  readonly owner: TcpOwner;
  /** @internal */
  readonly open = new Set<TcpSocket>();
  /**
   * Finds the messages in what the process sends, for the trace.
   * @internal
   */
  decoder: SegmentDecoder | null = null;
  /**
   * May return an observer for a connection that a listener of the process gets.
   * @internal
   */
  tapAccepted: ((socket: TcpSocket) => ConnectionTap | undefined) | null = null;
  private readonly tcp: TcpNetwork;
  private readonly listeners = new Set<TcpListener>();

  /** @internal */
  constructor(tcp: TcpNetwork, owner: TcpOwner) {
    this.tcp = tcp;
    this.owner = owner;
    owner.onEnd(() => {
      for (const listener of this.listeners) listener.close();
      for (const socket of this.open) socket.onProcessEnd();
    });
  }

  /** Returns a free ephemeral port. */
  allocatePort(): number {
    return this.tcp.ports.allocate(this.owner.machine.number);
  }

  /**
   * Listens on a port, or on an ephemeral one for 0, and calls `accept` for each new connection. Returns null
   * if the port is in use (EADDRINUSE).
   */
  listen(
    port: SocketAddress['port'],
    accept: (socket: TcpSocket) => void,
    options: BindOptions = {},
  ): TcpListener | null {
    const { ports, everBound } = this.tcp;
    const machine = this.owner.machine.number;
    const address = { machine, port: port === 0 ? ports.allocate(machine) : port };
    const onAccept = (socket: TcpSocket): void => {
      this.tcp.everCalled.add(machine);
      socket.tap = this.tapAccepted?.(socket);
      accept(socket);
    };
    const binding: Binding = { sockets: this, accept: onAccept, lastConnection: 0 };
    if (!ports.bind(address, binding, options)) return null;
    const isLocal =
      isLoopback(options.ip ?? '::') &&
      everBound.get(portKeyOf(address))?.isLocal !== false &&
      this.tcp.forwardOf(address)?.ip === undefined;
    everBound.set(portKeyOf(address), { ...address, isLocal });
    const listener: TcpListener = {
      port: address.port,
      close: () => {
        if (this.listeners.delete(listener)) ports.unbind(address, binding);
      },
    };
    this.listeners.add(listener);
    this.owner.onListen?.(address.port, options.ip ?? '::');
    return listener;
  }

  /**
   * The ports that the process listens on.
   * @internal
   */
  get ports(): SocketAddress['port'][] {
    return [...this.listeners].map(({ port }) => port);
  }

  /** Whether a process of this machine listens on the port, so that a connection cannot use it. */
  isListening(port: SocketAddress['port']): boolean {
    const machine = this.owner.machine.number;
    return [{}, { ip: '127.0.0.1' }].some((ip) => this.tcp.ports.find({ machine, port, ...ip }).length > 0);
  }

  /**
   * Starts to connect, like connect(2) on a non-blocking socket. See `TcpSocket.isConnecting`. By default the
   * local end has an ephemeral port, and a loopback address if the remote end has one.
   */
  connect(remote: SocketAddress, from: Partial<Pick<SocketAddress, 'ip' | 'port'>> = {}): TcpSocket {
    const machine = this.owner.machine.number;
    const target = this.tcp.redirectOf(remote, machine) ?? remote;
    const local = { ...sourceFor(target, machine, from.port ?? this.tcp.ports.allocate(machine)), ...from };
    const socket = new TcpSocket(this.tcp, this, local, target);
    socket.tap = this.owner.onConnect?.(local, target);
    socket.startHandshake();
    return socket;
  }
}
