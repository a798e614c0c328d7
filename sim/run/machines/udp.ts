/**
 * UDP over the world's datagrams (udp(7)). A datagram may be lost, duplicated, delayed or reordered, and it
 * is never split. One that reaches a machine without a socket for it is dropped, and if its sender is
 * connected, the sender gets ECONNREFUSED. All machines share one network for broadcasts and multicasts.
 */
import {
  type BindOptions,
  isBroadcast,
  isMulticast,
  PortTable,
  type SocketAddress,
  sourceFor,
} from '../../world/ports.ts';
import { sendMessage } from './datagrams.ts';
import { VirtualMachine } from './machine.ts';
import type { ProcessHost } from './process.ts';
import type { World } from '../world/world.ts';

/** Receives a UDP socket's events, each in an event of its own. */
export interface UdpHandler {
  onDatagram(bytes: Uint8Array, from: SocketAddress): void;
  /** A datagram of this connected socket has found no receiver. */
  onRefused(): void;
}

const loopbackNs = 50_000;

const isLoopbackV4 = (ip: string | undefined): boolean => ip?.startsWith('127.') === true;

const tables = new WeakMap<World, PortTable<UdpSocket>>();

/** A bound UDP socket of a process. It is closed when the process ends. */
export class UdpSocket {
  readonly port: number;
  /** The only peer that it receives from, if it is connected. */
  peer: SocketAddress | null = null;
  /** The multicast addresses that it receives. */
  readonly groups = new Set<string>();
  /** Whether its own machine receives its multicasts (IP_MULTICAST_LOOP). */
  loopsMulticast = true;
  private readonly host: ProcessHost;
  private readonly table: PortTable<UdpSocket>;
  private readonly handler: UdpHandler;
  /** The address of 127.0.0.0/8 that it is bound to, if any. */
  private loopbackIp: string | undefined;
  private isOpen = true;

  /** Binds a socket to a port, or to an ephemeral one for 0. Returns null if it is in use (EADDRINUSE). */
  static bind(host: ProcessHost, port: number, options: BindOptions, handler: UdpHandler): UdpSocket | null {
    const table = tables.getOrInsertComputed(host.world, () => new PortTable<UdpSocket>());
    const socket = new UdpSocket(
      host,
      table,
      port === 0 ? table.allocate(host.machine.number) : port,
      handler,
    );
    if (!table.bind(socket.address, socket, options)) return null;
    if (isLoopbackV4(options.ip)) socket.loopbackIp = options.ip;
    host.onEnd(() => socket.close());
    return socket;
  }

  private constructor(host: ProcessHost, table: PortTable<UdpSocket>, port: number, handler: UdpHandler) {
    this.host = host;
    this.table = table;
    this.port = port;
    this.handler = handler;
  }

  private get address(): SocketAddress {
    return { machine: this.host.machine.number, port: this.port };
  }

  close(): void {
    this.isOpen = false;
    this.table.unbind(this.address, this);
  }

  /**
   * Sends the bytes, which must not change afterwards. For a broadcast or a multicast, only `to.ip` counts.
   */
  send(bytes: Uint8Array, to: SocketAddress): void {
    const { host, table, address } = this;
    const { port, ip = '' } = to;
    if (isBroadcast(ip) || isMulticast(ip)) {
      const receivers = (machine: number): UdpSocket[] =>
        table.find({ machine, port, ip }).filter(({ groups }) => isBroadcast(ip) || groups.has(ip));
      for (let machine = 1; machine < host.world.lanes.length; machine++) {
        const isLeftOut = machine === address.machine && isMulticast(ip) && !this.loopsMulticast;
        if (isLeftOut || receivers(machine).length === 0) continue;
        this.carry(address.machine, machine, { type: 'udp', bytes }, (event) => {
          for (const receiver of receivers(machine)) receiver.receive(bytes, address, event);
        });
      }
    } else if (to.machine !== 0) {
      const from =
        this.loopbackIp !== undefined && isLoopbackV4(to.ip)
          ? { ...address, ip: this.loopbackIp }
          : sourceFor(to, address.machine, address.port);
      this.carry(address.machine, to.machine, { type: 'udp', bytes }, (event) => {
        // Linux prefers a connected socket, then the most specific address, and then the last one bound.
        const receiver =
          table.find(to).findLast((each) => each.isConnectedTo(from)) ??
          table.findClosest(to, ({ peer }) => peer === null).at(-1);
        if (receiver !== undefined) receiver.receive(bytes, from, event);
        else if (this.peer !== null)
          this.carry(to.machine, address.machine, { type: 'unreachable' }, (cause) =>
            this.post(cause, () => this.handler.onRefused()),
          );
      });
    }
    host.boundary('send', to.machine === 0 ? ip : to.machine);
  }

  private carry(from: number, to: number, message: object, onArrival: (event: number) => void): void {
    const { world, machine } = this.host;
    if (from === to) return onArrival(machine.cause);
    const [sender, receiver] = [world.endpoints[from], world.endpoints[to]];
    if (sender instanceof VirtualMachine && receiver instanceof VirtualMachine)
      sendMessage(world, sender, receiver, message, undefined, onArrival);
  }

  private isConnectedTo(from: SocketAddress): boolean {
    const { peer } = this;
    if (peer === null) return false;
    if (isLoopbackV4(peer.ip) && isLoopbackV4(from.ip) && peer.ip !== from.ip) return false;
    return peer.machine === from.machine && peer.port === from.port;
  }

  private receive(bytes: Uint8Array, from: SocketAddress, event: number): void {
    this.post(event, () => {
      this.host.boundary('receive', from.machine);
      this.handler.onDatagram(bytes, from);
    });
  }

  private post(cause: number, callback: () => void): void {
    this.host.post(() => this.isOpen && callback(), loopbackNs, cause);
  }
}
