/**
 * The handle beneath Node's `dgram.Socket`, in place of its native UDP. It follows libuv: methods return 0 or
 * a negative error number. Node binds a socket before it sends.
 */
import { msg } from '../../../base/message.ts';
import {
  ipOf,
  isBroadcast,
  isMulticast,
  isWildcard,
  type SocketAddress,
  sourceFor,
  udpBufferBytes,
  udpPayloadBytesMax,
} from '../../../world/ports.ts';
import { internalBinding, requireInternal } from '../internals.ts';
import { type ActiveHandle, captureStack, current, notSimulatedStub } from '../process.ts';
import { destinationOf, errno, formatAddress, isIP, isOwnAddress, normalize } from './addresses.ts';
import type { Request } from './stream_handle.ts';
import type { UdpEvent } from '../network_calls.ts';

const { newAsyncId } = requireInternal('internal/async_hooks') as { readonly newAsyncId: () => number };
const uv = internalBinding('uv') as { getErrorMap(): Map<number, [code: string, message: string]> };

/** The flags of `bind`. Their values differ between releases of libuv. */
const { constants } = internalBinding('udp_wrap') as {
  readonly constants: Readonly<Record<`UV_UDP_${'IPV6ONLY' | 'REUSEADDR' | 'REUSEPORT'}`, number>>;
};
const ipv6Only = constants.UV_UDP_IPV6ONLY;
const reuseAddressOrPort = constants.UV_UDP_REUSEADDR | constants.UV_UDP_REUSEPORT;

const inRange = (value: number, min: number, max: number): number =>
  value >= min && value <= max ? 0 : errno('EINVAL');

/** A UDP socket. */
export class UdpHandle implements ActiveHandle {
  readonly what = 'socket';
  readonly createdAt = captureStack();
  /** Node sets this. */
  declare onmessage: (length: number, handle: UdpHandle, bytes?: Buffer, from?: object) => void;
  private readonly process = current();
  private readonly asyncId = newAsyncId();
  private readonly id = this.process.register(
    this.process.bound((...event: UdpEvent) => this.onEvent(...event)),
  );
  private local: SocketAddress | null = null;
  private peer: SocketAddress | null = null;
  private isIPv6 = false;
  private isRef = true;
  private isReceiving = false;
  private mayBroadcast = false;
  private loopsMulticast = true;
  private readonly groups = new Set<string>();
  private readonly bufferBytes = { receive: udpBufferBytes, send: udpBufferBytes };

  getAsyncId(): number {
    return this.asyncId;
  }

  bind(address: string, port: number, flags: number): number {
    return this.bindTo(4, address, port, flags);
  }

  bind6(address: string, port: number, flags: number): number {
    return this.bindTo(6, address, port, flags);
  }

  private bindTo(family: 4 | 6, address: string, port: number | string, flags: number): number {
    const { process } = this;
    if (isIP(address) !== family || this.local !== null) return errno('EINVAL');
    const ip = normalize(address);
    if (!isOwnAddress(process, ip) && !isMulticast(ip) && !isBroadcast(ip)) return errno('EADDRNOTAVAIL');
    const bound = process.system.call.bindUdp(this.id, Number(port) & 0xffff, {
      // Loopback is a machine's only IPv6 address.
      ip: ip === '::' && (flags & ipv6Only) !== 0 ? '::1' : ip,
      isShared: process.sharesPorts || (flags & reuseAddressOrPort) !== 0,
    });
    if (typeof bound === 'string') return errno(bound);
    this.local = { machine: process.spec.machine, port: bound, ip };
    this.isIPv6 = family === 6;
    return this.configure();
  }

  connect(address: string, port: number): number {
    if (isIP(address) === 0) return errno('EINVAL');
    this.peer = destinationOf(this.process, address, port);
    return this.configure();
  }

  connect6(address: string, port: number): number {
    return UdpHandle.prototype.connect.call(this, address, port);
  }

  disconnect(): number {
    this.peer = null;
    return this.configure();
  }

  private configure(): number {
    const { peer, loopsMulticast, groups } = this;
    this.process.system.send.configureUdp(this.id, { peer, loopsMulticast, groups: new Set(groups) });
    return 0;
  }

  /** Returns the number of bytes plus one, which tells Node that the datagram was sent at once. */
  send(
    _request: Request,
    views: ArrayBufferView[],
    _count: number,
    port: unknown,
    address?: unknown,
  ): number {
    const to = typeof address === 'string' ? destinationOf(this.process, address, Number(port)) : this.peer;
    const buffers = views.map(
      ({ buffer, byteOffset, byteLength }) => new Uint8Array(buffer, byteOffset, byteLength),
    );
    const bytes = new Uint8Array(Buffer.concat(buffers));
    if (to === null) return errno('EDESTADDRREQ');
    if (isIP(ipOf(to)) === 0) return errno('EINVAL');
    if (bytes.length > udpPayloadBytesMax) return errno('EMSGSIZE');
    if (isBroadcast(ipOf(to)) && !this.mayBroadcast) return errno('EACCES');
    this.process.system.send.sendUdp(this.id, bytes, to);
    return bytes.length + 1;
  }

  send6(...args: Parameters<UdpHandle['send']>): number {
    return UdpHandle.prototype.send.apply(this, args);
  }

  private onEvent(...[datagram]: UdpEvent): void {
    if (!this.isReceiving) return;
    if (datagram === null) return this.onmessage(errno('ECONNREFUSED'), this);
    const { bytes, from } = datagram;
    this.onmessage(
      bytes.length,
      this,
      Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length),
      formatAddress(from, this.isIPv6),
    );
  }

  close(): void {
    this.recvStop();
    this.process.unregister(this.id);
    this.process.system.send.closeUdp(this.id);
  }

  // --- Keeping the process alive

  recvStart(): number {
    return this.update({ isReceiving: true });
  }

  recvStop(): number {
    return this.update({ isReceiving: false });
  }

  ref(): void {
    this.update({ isRef: true });
  }

  unref(): void {
    this.update({ isRef: false });
  }

  hasRef(): boolean {
    return this.isRef;
  }

  private update(change: { isRef: boolean } | { isReceiving: boolean }): number {
    Object.assign(this, change);
    if (this.isRef && this.isReceiving) this.process.activeHandles.add(this);
    else this.process.activeHandles.delete(this);
    return 0;
  }

  // --- Addresses and socket options

  getsockname(into: object): number {
    const { local, peer } = this;
    if (local === null) return errno('EBADF');
    // Connecting picks the local address.
    const own = peer !== null && isWildcard(ipOf(local)) ? sourceFor(peer, local.machine, local.port) : local;
    Object.assign(into, formatAddress(own, this.isIPv6));
    return 0;
  }

  getpeername(into: object): number {
    if (this.peer === null) return errno('ENOTCONN');
    Object.assign(into, formatAddress(this.peer, this.isIPv6));
    return 0;
  }

  /** libuv creates the socket only when it is bound, so options cannot be set before that. */
  private get unboundError(): number | null {
    return this.local === null ? errno('EBADF') : null;
  }

  setBroadcast(isEnabled: number): number {
    this.mayBroadcast = this.local !== null && isEnabled !== 0;
    return this.unboundError ?? 0;
  }

  setTTL(hops: number): number {
    return inRange(hops, 1, 255) || (this.unboundError ?? 0);
  }

  setMulticastTTL(hops: number): number {
    // A multicast without hops would stay on its machine.
    if (hops === 0 && this.local !== null) this.process.system.send.ignoreOption('IP_MULTICAST_TTL');
    return inRange(hops, -1, 255) || (this.unboundError ?? 0);
  }

  setMulticastLoopback(isEnabled: number): number {
    this.loopsMulticast = this.local === null || isEnabled !== 0;
    return this.unboundError ?? this.configure();
  }

  setMulticastInterface(address: string): number {
    const ip = address.replace(/%.*/, '');
    if (isIP(ip) === 0) return errno('EINVAL');
    return this.unboundError ?? (isOwnAddress(this.process, normalize(ip)) ? 0 : errno('EADDRNOTAVAIL'));
  }

  addMembership(group: string): number {
    if (isIP(group) === 0 || !isMulticast(group)) return errno('EINVAL');
    if (this.groups.has(group)) return errno('EADDRINUSE');
    this.groups.add(group);
    return this.configure();
  }

  dropMembership(group: string): number {
    if (isIP(group) === 0) return errno('EINVAL');
    return this.groups.delete(group) ? this.configure() : errno('EADDRNOTAVAIL');
  }

  addSourceSpecificMembership(source: string, group: string): number {
    if (isIP(source) === 0 || isIP(group) === 0) return errno('EINVAL');
    return notSimulatedStub(
      'source-specific multicast',
      msg('node/advice-membership', 'use addMembership'),
    )();
  }

  dropSourceSpecificMembership(source: string, group: string): number {
    return errno(isIP(source) === 0 || isIP(group) === 0 ? 'EINVAL' : 'EADDRNOTAVAIL');
  }

  /**
   * Sets a buffer's size, or returns it for 0. Linux doubles the value (socket(7)). No buffer overflows here.
   */
  bufferSize(bytes: number, isReceive: boolean, context: object): number | undefined {
    const status = bytes > 2 ** 31 - 1 ? errno('EINVAL') : this.unboundError;
    if (status !== null) {
      const [code, message] = uv.getErrorMap().get(status) ?? [];
      Object.assign(context, {
        errno: status,
        code,
        message,
        syscall: `uv_${isReceive ? 'recv' : 'send'}_buffer_size`,
      });
      return undefined;
    }
    const name = isReceive ? 'receive' : 'send';
    if (bytes > 0) this.bufferBytes[name] = 2 * Math.min(bytes, udpBufferBytes);
    if (isReceive && bytes > 0 && 2 * bytes < udpBufferBytes)
      this.process.system.send.ignoreOption('SO_RCVBUF');
    return this.bufferBytes[name];
  }

  getSendQueueSize(): number {
    return 0;
  }

  getSendQueueCount(): number {
    return 0;
  }
}
