/**
 * The handles beneath Node's `net.Socket` and `net.Server`, in place of its native TCP and Pipe. They follow
 * libuv: methods return 0 or a negative error number, and a handle keeps its process alive while it listens
 * or reads, or has an operation pending.
 *
 * Each write is one system call, so the world sees it in program order with the process's other effects. It
 * is only queued, without a round trip to the simulation's thread, as long as the send buffer surely has
 * room.
 */
import { posix } from 'node:path';
import { isFormerAddress } from '../../../world/dns.ts';
import type { FileSystem } from '../../../world/disk/filesystem.ts';
import { type BindOptions, ipOf, isLoopback, isWildcard, type SocketAddress } from '../../../world/ports.ts';
import type { KeepAlive } from '../../../world/tcp_segment.ts';
import { defaultKeepAlive, tcpBufferBytes, type TcpErrorCode } from '../../../world/tcp_socket.ts';
import { loopOf } from '../event_loop.ts';
import { type ActiveHandle, captureStack, Exit, locationOf, markActivity, soon } from '../process.ts';
import { createProxy } from '../protocol.ts';
import { destinationOf, errno, formatAddress, isIP, isOwnAddress, normalize } from './addresses.ts';
import { type Completion, ownerOf, type Request, StreamHandle } from './stream_handle.ts';
import type { Refusal, SocketEvent, SocketInfo } from '../network_calls.ts';

/** The parts of a `net.Socket` that its handle uses. */
interface Owner {
  /** The host name that it connects to. */
  readonly _host?: string | null;
  destroy?(error?: Error): void;
}

/** The constructor argument of an accepted socket's handle. Node passes its own constants otherwise. */
const accepted = -1;

abstract class SocketHandle extends StreamHandle implements ActiveHandle {
  readonly createdAt: Error | undefined;
  /** Node sets this on a listener. */
  declare onconnection: (status: number, handle: SocketHandle) => void;
  protected socket: SocketInfo | null = null;
  protected isConnected = false;
  protected isShutDown = false;
  /** The id of the callback that receives the socket's events or the listener's connections. */
  private callback = 0;
  private isListening = false;
  private isRef = true;
  private onConnect: Completion | null = null;
  private pendingWrites: Completion[] = [];
  /** A lower bound on the room in the send buffer. The exact value is fetched when this drops below 0. */
  private writableBytes = tcpBufferBytes;

  constructor(type: number) {
    super();
    this.createdAt = type === accepted ? undefined : captureStack();
  }

  get what(): 'server' | 'socket' {
    return this.isListening ? 'server' : 'socket';
  }

  /** Node reads this to tell a slow write from an idle socket. */
  get writeQueueSize(): number {
    const { socket, process } = this;
    return socket === null || this.pendingWrites.length === 0 || process.isOver
      ? 0
      : process.system.call.queuedBytes(socket.id);
  }

  protected get owner(): Owner {
    return (ownerOf(this) ?? {}) as Owner;
  }

  setBlocking(): number {
    return 0;
  }

  // --- Keeping the process alive

  ref(): void {
    this.isRef = true;
    this.updateActivity();
  }

  unref(): void {
    this.isRef = false;
    this.updateActivity();
  }

  hasRef(): boolean {
    return this.isRef;
  }

  private updateActivity(): void {
    const isWaiting = this.isRef && (this.isListening || (this.isConnected && this.isReading));
    const isBusy = this.onConnect !== null || this.pendingWrites.length > 0;
    if (!this.isClosed && (isWaiting || isBusy)) this.process.activeHandles.add(this);
    else this.process.activeHandles.delete(this);
  }

  // --- Opening

  protected listenOn(
    port: SocketAddress['port'],
    options: BindOptions,
    create: () => SocketHandle,
  ): Pick<SocketAddress, 'port'> | Refusal {
    // A server can take over the handle of another, and then listens on it again.
    if (this.isListening) return { port };
    const { process } = this;
    const onAccept = process.register(
      process.bound((socket: SocketInfo) => {
        const handle = create();
        handle.isConnected = true;
        handle.attach(socket);
        this.onconnection(0, handle);
      }),
    );
    this.callback = onAccept;
    const bound = process.isOver ? 'EADDRINUSE' : process.system.call.listen(port, onAccept, options);
    this.isListening = typeof bound !== 'string';
    this.updateActivity();
    return bound;
  }

  protected connectTo(
    request: Request,
    remote: SocketAddress,
    local: Partial<Pick<SocketAddress, 'ip' | 'port'>> = {},
  ): number {
    const { process } = this;
    if (this.socket !== null) return errno(this.isConnected ? 'EISCONN' : 'EALREADY');
    if (process.isOver) return 0;
    const socket = process.system.call.connect(remote, local);
    if (typeof socket === 'string') return errno(socket);
    this.onConnect = process.bound((status: number) =>
      request.oncomplete?.(status, this, request, status === 0, status === 0),
    );
    this.attach(socket);
    return 0;
  }

  private attach(socket: SocketInfo): void {
    const { process } = this;
    const callback = process.register((...event: SocketEvent) => this.onEvent(event));
    this.socket = socket;
    this.callback = callback;
    process.system.send.subscribe(socket.id, callback);
    this.updateActivity();
  }

  /** Called when a connection attempt is over. */
  protected onConnectEnded(code: TcpErrorCode | null): void {
    const { onConnect } = this;
    this.onConnect = null;
    this.isConnected = code === null;
    this.onReadingChanged();
    onConnect?.(code === null ? 0 : errno(code));
  }

  private onEvent(event: SocketEvent): void {
    markActivity();
    switch (event[0]) {
      case 'connected':
        return this.onConnectEnded(null);
      case 'data':
        return this.deliver(event[1] ?? errno('EOF'));
      case 'drain':
        return this.completeWrites(0);
      case 'broken':
        this.writableBytes = -1;
        return;
      case 'error':
        return this.onError(event[1], event[2]);
    }
  }

  private onError(code: TcpErrorCode, syscall: 'connect' | 'read' | 'write'): void {
    this.writableBytes = -1;
    if (syscall === 'connect') this.onConnectEnded(code);
    else if (syscall === 'read') this.deliver(errno(code));
    else if (this.pendingWrites.length > 0) this.completeWrites(errno(code));
    // The write was reported as done before the world had seen it.
    else
      this.owner.destroy?.(Object.assign(new Error(`write ${code}`), { errno: errno(code), code, syscall }));
  }

  // --- Reading and writing

  protected onReadingChanged(): number {
    if (this.socket === null || !this.isConnected) return this.isReading ? errno('ENOTCONN') : 0;
    this.process.system.send.setReading(this.socket.id, this.isReading);
    this.updateActivity();
    return 0;
  }

  protected send(bytes: Uint8Array, onComplete: Completion): number | null {
    const { process, socket } = this;
    if (socket === null) return errno('EBADF');
    if (this.isShutDown) return errno('EPIPE');
    if (bytes.length === 0 && this.pendingWrites.length === 0) return 0;
    // A copy, because posting a small Buffer to another thread would clone the pool that it belongs to.
    process.system.send.write(socket.id, new Uint8Array(bytes));
    this.writableBytes -= bytes.length;
    if (this.writableBytes < 0) this.writableBytes = this.fetchWritableBytes(socket.id);
    if (this.writableBytes >= 0) return 0;
    this.pendingWrites.push(onComplete);
    this.updateActivity();
    return null;
  }

  /** It must not throw if the process has ended, because native code may be the caller. */
  private fetchWritableBytes(id: number): number {
    try {
      return this.process.system.call.writableBytes(id);
    } catch (error) {
      if (error instanceof Exit) return 0;
      throw error;
    }
  }

  private completeWrites(status: number): void {
    const writes = this.pendingWrites.splice(0);
    this.updateActivity();
    for (const onComplete of writes) onComplete(status);
  }

  protected sendEnd(onComplete: Completion): number {
    if (this.socket === null || this.isShutDown || this.isClosed) return errno('ENOTCONN');
    this.isShutDown = true;
    this.process.system.send.shutDown(this.socket.id);
    soon(() => onComplete(0));
    return 0;
  }

  // --- Closing

  close(onClosed?: () => void): void {
    this.release('close', onClosed);
  }

  protected release(how: 'close' | 'reset', onClosed?: () => void): void {
    const { process, socket } = this;
    if (this.isClosed) return;
    this.isClosed = true;
    if (socket !== null) process.system.send.close(socket.id, how);
    if (this.isListening) process.system.send.stopListening(this.callback);
    process.unregister(this.callback);
    this.updateActivity();
    const finish = (): void => {
      this.onConnect?.(errno('ECANCELED'));
      this.completeWrites(errno('ECANCELED'));
      onClosed?.();
    };
    // libuv's closing phase comes after all immediates of the loop's iteration.
    if (process.isOver || onClosed === undefined) soon(finish);
    else process.own(loopOf).timers.setImmediate(() => soon(finish));
  }

  /** Reports a failed attempt, so that the run fails if nothing ever listens at this address. */
  protected reportUnreachable(host: string, port: SocketAddress['port'], machines: readonly number[]): void {
    this.process.system.send.unreachable(host, port, machines, locationOf(this.createdAt));
  }
}

/** The flags of `bind`, from uv.h. */
const ipv6Only = 1;
const reusePort = 2;

/** A TCP socket or listener. */
export class TcpHandle extends SocketHandle {
  private bound: { ip: string; port: number; flags: number } | null = null;
  private isIPv6 = false;
  private keepAlive: KeepAlive | null = null;
  private typeOfService = 0;

  bind(address: string, port = 0, flags = 0): number {
    return this.bindTo(4, address, port, flags);
  }

  bind6(address: string, port = 0, flags = 0): number {
    return this.bindTo(6, address, port, flags);
  }

  /** As in libuv, it is `listen` or `connect` that reports a port that is in use. */
  private bindTo(family: 4 | 6, address: string, port: number, flags: number): number {
    if (isIP(address) !== family) return errno('EINVAL');
    const ip = normalize(address);
    if (!isOwnAddress(this.process, ip)) return errno('EADDRNOTAVAIL');
    this.bound = { ip, port, flags };
    this.isIPv6 = family === 6;
    return 0;
  }

  listen(): number {
    const { ip, port, flags } = this.bound ?? { ip: '0.0.0.0', port: 0, flags: 0 };
    const options = {
      // Loopback is a machine's only IPv6 address.
      ip: ip === '::' && (flags & ipv6Only) !== 0 ? '::1' : ip,
      isShared: this.process.sharesPorts || (flags & reusePort) !== 0,
    };
    const bound = this.listenOn(port, options, () =>
      Object.assign(new TcpHandle(accepted), { isIPv6: this.isIPv6 }),
    );
    if (typeof bound === 'string') return errno(bound);
    this.bound = { ip, port: Number(bound.port), flags };
    return 0;
  }

  connect(request: Request, address: string, port: number): number {
    const { bound } = this;
    const remote = destinationOf(this.process, address, port);
    if (remote.machine === 0 && ipOf(remote).includes(':')) return errno('ENETUNREACH');
    // Linux does not route from a loopback address to another machine.
    if (bound !== null && isLoopback(bound.ip) && remote.machine !== this.process.spec.machine)
      return errno('EINVAL');
    // Nothing responds at an outside address, so the program may give up before the connection fails.
    if (remote.machine === 0 && !isFormerAddress(address)) this.reportUnreachable(address, port, []);
    return this.connectTo(request, remote, {
      ...(bound !== null && !isWildcard(bound.ip) && { ip: bound.ip }),
      ...(bound !== null && bound.port !== 0 && { port: bound.port }),
    });
  }

  connect6(request: Request, address: string, port: number): number {
    this.isIPv6 = true;
    return this.connect(request, address, port);
  }

  protected override onConnectEnded(code: TcpErrorCode | null): void {
    const { process, keepAlive } = this;
    const { id, remote } = this.socket as SocketInfo;
    if (code === null && keepAlive !== null) process.system.send.setKeepAlive(id, keepAlive);
    if (code !== null && !isFormerAddress(ipOf(remote))) {
      const host = this.owner._host ?? ipOf(remote);
      this.reportUnreachable(host, remote.port, [
        ...new Set([remote.machine, ...process.system.call.machinesAt(host)]),
      ]);
    }
    super.onConnectEnded(code);
  }

  getsockname(into: object): number {
    const { socket, bound, process } = this;
    // `net.BoundSocket` asks for its port before it listens or connects.
    if (socket === null && bound?.port === 0) bound.port = process.system.call.allocatePort();
    const place = socket?.local ?? (bound && { machine: process.spec.machine, ...bound });
    if (place === null) return errno('EBADF');
    Object.assign(into, formatAddress(place, this.isIPv6));
    return 0;
  }

  getpeername(into: object): number {
    if (this.socket === null || !this.isConnected) return errno('ENOTCONN');
    Object.assign(into, formatAddress(this.socket.remote, this.isIPv6));
    return 0;
  }

  /** The defaults are libuv's. Without an idle time it leaves all parameters to Linux. */
  setKeepAlive(isEnabled: boolean, idleSeconds: number, intervalSeconds = 0, probes = 0): number {
    const own = {
      idleSeconds,
      intervalSeconds: Math.max(intervalSeconds, 1),
      probes: probes > 0 ? probes : 10,
    };
    if (isEnabled) this.keepAlive = idleSeconds > 0 ? own : (this.keepAlive ?? defaultKeepAlive);
    else this.keepAlive = null;
    if (this.socket !== null && this.isConnected)
      this.process.system.send.setKeepAlive(this.socket.id, this.keepAlive);
    return 0;
  }

  setNoDelay(): number {
    return 0;
  }

  setTypeOfService(value: number): number {
    this.typeOfService = value;
    return 0;
  }

  getTypeOfService(): number {
    return this.typeOfService;
  }

  reset(onClosed: () => void): number {
    if (this.isShutDown) return errno('EINVAL');
    this.release('reset', onClosed);
    return 0;
  }
}

/** The size of `sun_path` in Linux. */
const socketPathBytesMax = 108;

/**
 * A Unix socket or listener (unix(7)). Closing a listener removes its file,
 * so a process that is killed leaves it behind, and its successor gets EADDRINUSE.
 */
export class PipeHandle extends SocketHandle {
  /** Not `FileCalls`, because this module loads before the worker has replaced Node's timers. */
  private readonly files = createProxy((call) => {
    const result = this.process.system.call.file(call);
    if ('code' in result) throw Object.assign(new Error(result.code), result);
    return result.value;
  }) as FileSystem;
  /** The path as the program gave it. */
  private path = '';
  private address: Pick<SocketAddress, 'port' | 'inode'> = { port: '' };
  private ownsFile = false;

  /** A name that starts with a null byte is in the abstract namespace, and has no file. */
  private get isAbstract(): boolean {
    return this.path.startsWith('\0');
  }

  private setPath(path: string): void {
    this.path = path;
    this.address = { port: this.isAbstract ? path : posix.resolve(this.process.api.cwd?.() ?? '/', path) };
  }

  /** Runs a file operation, and returns its error number or 0. */
  private attempt(operation: () => unknown, codes: Readonly<Record<string, string>> = {}): number {
    try {
      if (!this.isAbstract) operation();
      return 0;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === undefined) throw error;
      return errno(codes[code] ?? code);
    }
  }

  bind(path: string): number {
    if (Buffer.byteLength(path) > socketPathBytesMax) return errno('EINVAL');
    this.setPath(path);
    const mode = 0o777 & ~(this.process.api.umask?.() ?? 0o022);
    const create = (): unknown =>
      (this.address = this.files.bindSocket(path, String(this.address.port), mode));
    // libuv reports a missing directory as EACCES.
    const status = this.attempt(create, { ENOENT: 'EACCES' });
    this.ownsFile = status === 0;
    return status;
  }

  listen(): number {
    const { port, inode } = this.address;
    const bound = this.listenOn(port, { inode }, () => new PipeHandle(accepted));
    return typeof bound === 'string' ? errno(bound) : 0;
  }

  /** `access` has libuv's flags for reading (1) and writing (2), which it grants to everyone. */
  fchmod(access: number): number {
    const granted = ((access & 1) === 0 ? 0 : 0o444) | ((access & 2) === 0 ? 0 : 0o222);
    const { files, path } = this;
    return this.attempt(() => files.setAttributes(path, { mode: files.stat(path).mode | granted }));
  }

  connect(request: Request, path: string): number {
    if (Buffer.byteLength(path) > socketPathBytesMax) return errno('EINVAL');
    const { process } = this;
    this.setPath(path);
    const status = this.attempt(() => (this.address = this.files.findSocket(path)));
    if (status === 0) return this.connectTo(request, { machine: process.spec.machine, ...this.address });
    if (status !== errno('ECONNREFUSED'))
      this.reportUnreachable('localhost', this.address.port, [process.spec.machine]);
    process.later(() => request.oncomplete?.(status, this, request, false, false));
    return 0;
  }

  override close(onClosed?: () => void): void {
    if (this.ownsFile && !this.process.isOver) this.attempt(() => this.files.unlink(this.path));
    this.ownsFile = false;
    super.close(onClosed);
  }
}
