/** The UDP calls of a Go process (see overlay/udp.go), on the same `UdpSocket` as Node's `dgram`. */
import { UdpSocket } from '../../run/machines/udp.ts';
import {
  ipOf,
  isBroadcast,
  isLoopback,
  isMulticast,
  isWildcard,
  type SocketAddress,
  sourceFor,
  udpPayloadBytesMax,
} from '../../world/ports.ts';
import { SocketOptions } from '../socket_options.ts';
import { destinationIp, formatAddress, isOwnIp, parseAddress } from './addresses.ts';
import { type Descriptor, FileTypes, type Kernel } from './kernel.ts';
import { Errno, type Imports } from './wasm.ts';

/** SOCK_DGRAM. */
const datagramType = 2;
/** Linux counts about this much of its own against the receive buffer, for each datagram. */
const overheadBytes = 768;

interface Datagram {
  readonly bytes: Uint8Array;
  readonly from: SocketAddress;
}

/** A UDP socket, with the datagrams that the program has yet to read. */
export class DatagramSocket implements Descriptor {
  readonly type = FileTypes.socket;
  readonly isPollable = true;
  readonly number: number;
  readonly options: SocketOptions;
  /** Null until it is bound. */
  bound: UdpSocket | null = null;
  local: SocketAddress | undefined;
  private readonly kernel: Kernel;
  private readonly network: string;
  private readonly queue: Datagram[] = [];
  private queuedBytes = 0;
  /** Whether the next read or write fails with ECONNREFUSED. */
  private wasRefused = false;

  constructor(kernel: Kernel, network: string) {
    this.kernel = kernel;
    this.network = network;
    this.options = new SocketOptions(kernel.host, { SO_TYPE: datagramType, SO_BROADCAST: 1 });
    this.number = kernel.descriptors.add(this);
    kernel.host.descriptors.add(this, 'socket');
  }

  get remote(): SocketAddress | undefined {
    return this.bound?.peer ?? undefined;
  }

  /** Binds the socket, and connects it unless `remote` is empty. */
  bind(local: string, remote: string): number {
    const { host } = this.kernel;
    const { ip: given, port } = parseAddress(local);
    const peer = remote === '' ? null : this.destinationOf(remote);
    if (peer === undefined) return Errno.ENETUNREACH;
    // Go binds a listener for a group to the wildcard, and shares its port.
    const isGroup = isMulticast(given);
    const isAny = given === '' || isWildcard(given) || isGroup;
    if (!isAny && !isOwnIp(host, given) && !isBroadcast(given)) return Errno.EADDRNOTAVAIL;
    const machine = host.machine.number;
    const everywhere = this.network === 'udp4' || (isGroup && !given.includes(':')) ? '0.0.0.0' : '::';
    const ip = !isAny ? given : peer === null ? everywhere : ipOf(sourceFor(peer, machine, port));
    const { options } = this;
    const isShared = isGroup || options.isOn('SO_REUSEADDR') || options.isOn('SO_REUSEPORT');
    const isIPv6Only = this.network === 'udp6' || options.isOn('IPV6_V6ONLY');
    this.bound = UdpSocket.bind(
      host,
      port,
      // Loopback is a machine's only IPv6 address.
      { ip: ip === '::' && isIPv6Only ? '::1' : ip, isShared },
      {
        onDatagram: (bytes, from) => this.enqueue({ bytes, from }),
        onRefused: () => {
          this.wasRefused = true;
          this.kernel.notify(this.number);
        },
      },
    );
    if (this.bound === null) return Errno.EADDRINUSE;
    this.bound.peer = peer;
    this.bound.loopsMulticast = options.isOn('IP_MULTICAST_LOOP') && options.isOn('IPV6_MULTICAST_LOOP');
    this.local = { machine, port: this.bound.port, ip };
    return 0;
  }

  /** Sends to the peer if `address` is empty. */
  send(bytes: Uint8Array, address: string): number {
    const to = address === '' ? this.remote : this.destinationOf(address);
    if (this.bound === null || to === undefined)
      return address === '' ? Errno.EDESTADDRREQ : Errno.ENETUNREACH;
    if (bytes.length > udpPayloadBytesMax) return Errno.EMSGSIZE;
    if (to.port === 0 || (isLoopback(this.local?.ip ?? '') && to.machine !== this.local?.machine))
      return Errno.EINVAL;
    if (this.takeRefusal()) return Errno.ECONNREFUSED;
    this.bound.send(bytes.slice(), to);
    return 0;
  }

  /** Copies as much of the next datagram as fits. Returns that datagram, or an error number. */
  receive(into: Uint8Array): Datagram | number {
    if (this.takeRefusal()) return Errno.ECONNREFUSED;
    const datagram = this.queue.shift();
    if (datagram === undefined) return Errno.EAGAIN;
    this.queuedBytes -= datagram.bytes.length + overheadBytes;
    into.set(datagram.bytes.subarray(0, into.length));
    return datagram;
  }

  read(into: Uint8Array, countAt: number): number {
    const result = this.receive(into);
    if (typeof result === 'number') return result;
    return this.kernel.memory.setUint32(countAt, Math.min(into.length, result.bytes.length));
  }

  peek(into: Uint8Array, countAt: number): number {
    const [next] = this.queue;
    if (next === undefined || this.wasRefused) return this.read(into, countAt);
    into.set(next.bytes.subarray(0, into.length));
    return this.kernel.memory.setUint32(countAt, Math.min(into.length, next.bytes.length));
  }

  write(bytes: Uint8Array, countAt: number): number {
    this.kernel.memory.setUint32(countAt, 0);
    return this.send(bytes, '') || this.kernel.memory.setUint32(countAt, bytes.length);
  }

  close(): void {
    this.kernel.host.descriptors.remove(this);
    this.bound?.close();
  }

  private takeRefusal(): boolean {
    const { wasRefused } = this;
    this.wasRefused = false;
    return wasRefused;
  }

  /** Drops the datagram if the buffer is full. */
  private enqueue(datagram: Datagram): void {
    if (this.queuedBytes > this.options.get('SO_RCVBUF')) return;
    this.queue.push(datagram);
    this.queuedBytes += datagram.bytes.length + overheadBytes;
    this.kernel.notify(this.number);
  }

  /** Returns undefined for an IPv6 address, to which there is no route. */
  private destinationOf(address: string): SocketAddress | undefined {
    const { world, machine: own } = this.kernel.host;
    const { ip: given, port } = parseAddress(address);
    const ip = destinationIp(given);
    if (isLoopback(ip)) return { machine: own.number, port, ip };
    if (ip.includes(':') && !isMulticast(ip)) return undefined;
    const [machine] = world.dns.resolve(ip);
    return machine === undefined ? { machine: 0, port, ip } : { machine, port };
  }
}

/** Creates the calls. */
export function udpCalls(kernel: Kernel): Imports {
  const { host, memory, descriptors } = kernel;
  const onSocket =
    <Args extends unknown[]>(call: (socket: DatagramSocket, ...args: Args) => number) =>
    (fd: number, ...args: Args): number => {
      const socket = descriptors.get(fd);
      return socket instanceof DatagramSocket ? call(socket, ...args) : Errno.EBADF;
    };
  return {
    udp_socket: (at: number, length: number) =>
      host.descriptors.admits() ? new DatagramSocket(kernel, memory.text(at, length)).number : -Errno.EMFILE,
    udp_bind: onSocket((socket, localAt: number, localLength: number, at: number, length: number) =>
      socket.bind(memory.text(localAt, localLength), memory.text(at, length)),
    ),
    udp_send: onSocket((socket, at: number, length: number, toAt: number, toLength: number) =>
      socket.send(memory.bytes(at, length), memory.text(toAt, toLength)),
    ),
    udp_receive: onSocket(
      (socket, into: number, room: number, fromAt: number, fromRoom: number, sizesAt: number) => {
        const result = socket.receive(memory.bytes(into, room));
        if (typeof result === 'number') return result;
        memory.setUint32(sizesAt, result.bytes.length);
        return memory.setUint32(sizesAt + 4, memory.setText(fromAt, fromRoom, formatAddress(result.from)));
      },
    ),
    udp_join: onSocket(({ bound }, at: number, length: number) => {
      const group = memory.text(at, length);
      if (bound === null || !isMulticast(group)) return Errno.EINVAL;
      bound.groups.add(group);
      return 0;
    }),
    udp_loop_multicast: onSocket(({ bound }, isOn: number) => {
      if (bound !== null) bound.loopsMulticast = isOn !== 0;
      return 0;
    }),
  };
}
