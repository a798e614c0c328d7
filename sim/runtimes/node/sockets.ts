/**
 * `net`, `tls` and `dns` on the simulated TCP. Sockets and servers are Node's own objects, so `http`, `http2`
 * and libraries accept them. They call a `Connection` instead of the operating system.
 *
 * TLS is faked: every certificate is accepted, ALPN is negotiated, and data is sent unencrypted. A real
 * handshake would use OpenSSL's unseeded random numbers.
 */
import dns from 'node:dns';
import type { EventEmitter } from 'node:events';
import net from 'node:net';
import { constants } from 'node:os';
import { nextTick } from 'node:process';
import tls from 'node:tls';
import { promisify } from 'node:util';
import { addressOf, isFormerAddress } from '../../world/dns.ts';
import type { TcpAddress } from '../../world/tcp.ts';
import { Connection, type ConnectionOwner } from './connection.ts';
import {
  type Callback,
  current,
  captureStack,
  type ActiveHandle,
  locationOf,
  type NodeProcess,
  replace,
  soon,
  markActivity,
} from './process.ts';
import type { SocketInfo } from './net/system_calls.ts';
import { startTimer } from './event_loop.ts';

/** A socket, with the internals that the runtime uses. */
interface SocketInternals extends net.Socket {
  connecting: boolean;
  bytesRead: number;
  bytesWritten: number;
  timeout?: number;
  parser?: { remove?(): void; close?(): void } | null;
  readonly stream?: unknown;
  readonly _handle?: object | null;
  _undestroy(): void;
}

/** A server, with the internals that the runtime uses. */
interface ServerInternals extends net.Server {
  readonly ALPNProtocols?: Buffer;
  readonly allowHalfOpen: boolean;
  readonly pauseOnConnect?: boolean;
  connectionsCheckingInterval: number;
  _handle: object | null;
  _pipeName: string | undefined;
  _connections: number;
  readonly _unref?: boolean;
  _emitCloseIfDrained(): void;
}

/** The options that `net.connect` and `server.listen` have in common. */
interface EndpointOptions {
  readonly host?: string;
  readonly port?: number | string;
  readonly path?: string;
  readonly signal?: AbortSignal;
}

interface WriteRequest {
  readonly chunk: string | Buffer;
  readonly encoding: BufferEncoding;
}

type Completion = (error?: Error | null) => void;

// --- DNS

const loopback = '127.0.0.1';
const isLoopback = (host: string): boolean => /^(?:localhost|127\..*|::1)$/.test(host);
const isAnyAddress = (host: string): boolean => ['', '::', '0.0.0.0'].includes(host);

/** Returns the machine that has this IP address, or 0. */
function machineOf(process: NodeProcess, address: string): number {
  if (isLoopback(address) || isAnyAddress(address)) return process.spec.machine;
  return process.system.call.machineAt(address);
}

function systemError(syscall: string, code: string, about: string, fields: object = {}): Error {
  const errno = -((constants.errno as Record<string, number>)[code] ?? 3008);
  return Object.assign(new Error(`${syscall} ${code} ${about}`.trim()), { errno, code, syscall, ...fields });
}

function notFound(process: NodeProcess, hostname: string, callSite: Error): Error {
  process.system.send.unreachable(hostname, null, [], locationOf(callSite));
  return systemError('getaddrinfo', 'ENOTFOUND', hostname, { hostname });
}

async function addressesOf(host: string): Promise<string[]> {
  const [process, callSite] = [current(), captureStack()];
  const { delayNs, result } =
    net.isIP(host) !== 0 || isLoopback(host)
      ? { delayNs: 0, result: [isLoopback(host) ? loopback : host] }
      : process.system.call.lookUp(host);
  await new Promise<void>((resolve) => process.later(resolve, delayNs));
  if (result === 'EAI_NONAME') throw notFound(process, host, callSite);
  if (result === 'EAI_AGAIN') throw systemError('getaddrinfo', result, host, { hostname: host });
  return [...result];
}

const noRecords = (name: string) => Promise.reject(systemError('query', 'ENODATA', name));

type DnsResult = dns.LookupAddress | unknown[];

const dnsQueries: Record<string, (name: string, options: never) => Promise<DnsResult>> = {
  async lookup(host: string, options?: dns.LookupOptions) {
    const all = (await addressesOf(host)).map((address) => ({ address, family: net.isIP(address) }));
    return options?.all === true ? all : (all[0] as dns.LookupAddress);
  },
  resolve: (host, type: string | undefined) => ((type ?? 'A') === 'A' ? addressesOf(host) : noRecords(host)),
  resolve4: async (host, options: dns.ResolveOptions | undefined) =>
    (await addressesOf(host)).map((address) => (options?.ttl === true ? { address, ttl: 30 } : address)),
  async reverse(address: string) {
    const names = current().system.call.namesOf(address);
    return names.length > 0 ? names : noRecords(address);
  },
};

function installDns(): void {
  for (const name of Object.keys(dns.promises).filter((each) => /^(?:lookup|resolve|reverse)/.test(each))) {
    const query = dnsQueries[name] ?? noRecords;
    const withCallback: Callback = (...args) => {
      const then = args.pop() as Callback;
      const onResult = (found: DnsResult): void =>
        nextTick(then, null, ...(Array.isArray(found) ? [found] : [found.address, found.family]));
      query(...(args as Parameters<typeof query>)).then(onResult, (error: Error) => nextTick(then, error));
    };
    Object.assign(withCallback, { [promisify.custom]: query });
    for (const holder of [dns.promises, dns.promises.Resolver.prototype]) replace(holder, name, () => query);
    for (const holder of [dns, dns.Resolver.prototype]) replace(holder, name, () => withCallback);
  }
}

// --- Simulated `net.Socket`

const socketStates = new WeakMap<object, SocketState>();

/** Returns a socket's state. HTTP/2 wraps a socket in another, which exposes the original as `stream`. */
export function stateOf(socket: net.Socket & { readonly stream?: unknown }): SocketState {
  const own = socket.stream instanceof net.Socket ? socket.stream : socket;
  if (!socketStates.has(own)) socketStates.set(own, new SocketState(own));
  return socketStates.get(own) as SocketState;
}

/** The simulated state of a `net.Socket`, in place of its native handle. */
class SocketState implements ConnectionOwner, ActiveHandle {
  readonly what = 'socket';
  readonly process = current();
  end: Connection | null = null;
  protocols: readonly string[] | null = null;
  /** Called after the socket has closed. */
  onClosed: () => void = () => undefined;
  private readonly socket: SocketInternals;
  private readonly idleTimers = new Map<object, NodeJS.Timeout>();
  private readonly inContext = this.process.bound((work: Callback) => work());
  private onRefused: (code: string) => void = () => undefined;
  private isRef = true;

  constructor(socket: net.Socket) {
    this.socket = socket as SocketInternals;
    const count = { value: 0, writable: true };
    const pending = { get: () => this.end === null || socket.connecting };
    Object.defineProperties(socket, { bytesRead: count, bytesWritten: count, pending });
  }

  /**
   * Destroys the socket and frees its HTTP parser. If a listener threw, Node has not freed the parser, which
   * would keep the whole simulated process in memory.
   */
  private readonly cleanUp = (): void => {
    const { socket } = this;
    socket.destroy();
    soon(() => {
      socket.parser?.remove?.();
      socket.parser?.close?.();
      socket.parser = null;
    });
  };

  attach(info: SocketInfo): void {
    this.end = new Connection(this.process, info, this);
    this.process.cleanups.add(this.cleanUp);
    this.setRef(this.isRef);
  }

  setRef(isRef: boolean): void {
    this.isRef = isRef;
    if (isRef && this.end !== null && !this.socket.destroyed) this.process.activeHandles.add(this);
    else this.process.activeHandles.delete(this);
  }

  /** Makes `emitter` emit 'timeout' after `ms` without traffic. 0 disables the timeout. */
  setIdle(emitter: EventEmitter & { readonly destroyed: boolean }, ms: number, listener?: Callback): void {
    this.idleTimers.get(emitter)?.close();
    this.idleTimers.delete(emitter);
    if (listener !== undefined) emitter[ms > 0 ? 'once' : 'off']('timeout', listener);
    const emitTimeout = (): unknown => emitter.destroyed || emitter.emit('timeout');
    if (ms > 0) this.idleTimers.set(emitter, startTimer(emitTimeout, Math.min(ms, 2 ** 31 - 1)).unref());
  }

  private touch(): void {
    markActivity();
    for (const timer of this.idleTimers.values()) timer.refresh();
  }

  /** Tries each machine that `host` resolves to, until one accepts the connection. */
  connect(host: string, port: number | string): void {
    const { process, socket } = this;
    const callSite = captureStack();
    const attempt = ([address = '', ...others]: readonly string[]): void => {
      if (socket.destroyed) return;
      const machine = machineOf(process, address);
      if (isFormerAddress(address) && others.length > 0) return attempt(others);
      this.attach(process.system.call.connect({ machine, port }, this.protocols));
      this.onRefused = (code) => {
        this.end?.close();
        if (others.length > 0) return attempt(others);
        if (!isFormerAddress(address))
          process.system.send.unreachable(host, port, [machine], locationOf(callSite));
        socket.destroy(systemError('connect', code, `${address}:${port}`, { address, port }));
      };
    };
    socket.connecting = true;
    addressesOf(host).then(attempt, (error: Error) => socket.destroy(error));
  }

  addressOf(place: TcpAddress | undefined): { address?: string; family?: string; port?: TcpAddress['port'] } {
    if (place === undefined) return {};
    const isLocal = this.end?.local.machine === this.end?.remote.machine;
    return { address: isLocal ? loopback : addressOf(place.machine), family: 'IPv4', port: place.port };
  }

  onConnected(): void {
    const { socket } = this;
    if (socket.destroyed) return;
    socket.connecting = false;
    this.touch();
    for (const event of ['connect', 'ready']) this.inContext(() => socket.emit(event));
  }

  onData(bytes: Buffer | null): void {
    const { socket } = this;
    if (socket.destroyed) return;
    this.touch();
    socket.bytesRead += bytes?.length ?? 0;
    if (this.inContext(() => socket.push(bytes)) === false) this.end?.setReading(false);
    if (bytes === null) socket.read(0);
  }

  onError(code: string, syscall: string): void {
    if (this.socket.destroyed) return;
    if (this.socket.connecting) this.onRefused(code);
    else this.inContext(() => this.socket.destroy(systemError(syscall, code, '')));
  }

  read(): void {
    this.end?.setReading(true);
  }

  /** Calls `work` now, or once the socket has connected. Calls `fail` if it is closed. */
  whenOpen(work: (end: Connection) => void, fail: (error: Error) => void): void {
    if (this.socket.connecting) this.socket.once('connect', () => this.whenOpen(work, fail));
    else if (this.end === null)
      fail(Object.assign(new Error('Socket is closed'), { code: 'ERR_SOCKET_CLOSED' }));
    else work(this.end);
  }

  write(pieces: readonly WriteRequest[], then: Completion): void {
    const bytes = Buffer.concat(
      pieces.map(({ chunk, encoding }) => (typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk)),
    );
    this.socket.bytesWritten += bytes.length;
    this.touch();
    this.whenOpen((end) => end.write(bytes, then), then);
  }

  destroy(error: Error | null, then: Completion): void {
    const { process, socket } = this;
    socket.connecting = false;
    this.end?.close();
    for (const timer of this.idleTimers.values()) timer.close();
    process.activeHandles.delete(this);
    markActivity();
    then(error);
    const closed = (): void => {
      socket.emit('close', error !== null);
      if (socket.destroyed) process.cleanups.delete(this.cleanUp);
      this.onClosed();
    };
    if (process.isOver) nextTick(closed);
    else process.later(closed, 0);
  }
}

/**
 * Normalizes the arguments of `connect` and `listen`: `(options, cb)`, `(port, host, cb)` or `(path, cb)`.
 */
function normalized(args: readonly unknown[]): [EndpointOptions, Callback | null] {
  const normalize = Reflect.get(net, '_normalizeArgs') as Callback;
  return (Array.isArray(args[0]) ? args[0] : normalize(args)) as [EndpointOptions, Callback | null];
}

/** The stream methods of a socket that has no native handle. */
const streamMethods: Record<string, (state: SocketState, ...args: never[]) => void> = {
  _read: (state) => state.read(),
  _write: (state, chunk: string | Buffer, encoding: BufferEncoding, then: Completion) =>
    state.write([{ chunk, encoding }], then),
  _writev: (state, pieces: WriteRequest[], then: Completion) => state.write(pieces, then),
  _final: (state, then: Completion) =>
    state.whenOpen(
      (end) => {
        end.shutDown();
        then();
      },
      () => then(),
    ),
  _destroy: (state, error: Error | null, then: Completion) => state.destroy(error, then),
};

const socketMethods: Record<string, unknown> & ThisType<SocketInternals> = {
  connect(...args: unknown[]) {
    const [{ host, port, path }, listener] = normalized(args);
    if (!path && !(Number(port) >= 0 && Number(port) < 65_536))
      throw Object.assign(new RangeError(`Port should be >= 0 and < 65536. Received ${port}.`), {
        code: 'ERR_SOCKET_BAD_PORT',
      });
    if (listener !== null) this.once('connect', listener);
    if (this.destroyed) this._undestroy();
    // Node overrides `write` on the instance once the peer has closed. Undo that for a reconnect.
    Reflect.deleteProperty(this, 'write');
    stateOf(this).connect(path ? 'localhost' : host || 'localhost', path || Number(port));
    const { keepAlive, keepAliveInitialDelay } = normalized(args)[0] as net.TcpNetConnectOpts;
    if (keepAlive === true) this.setKeepAlive(true, keepAliveInitialDelay);
    return this;
  },
  setTimeout(ms: number, listener?: Callback) {
    this.timeout = ms;
    if (!this.destroyed) stateOf(this).setIdle(this, ms, listener);
    return this;
  },
  ref() {
    stateOf(this).setRef(true);
    return this;
  },
  unref() {
    stateOf(this).setRef(false);
    return this;
  },
  setKeepAlive(isEnabled = false, delayMs = 0) {
    stateOf(this).whenOpen(
      (end) => end.setKeepAlive(isEnabled, Math.trunc(delayMs / 1000)),
      () => undefined,
    );
    return this;
  },
  resetAndDestroy() {
    stateOf(this).end?.close('reset');
    return this.destroy();
  },
  _getpeername() {
    return stateOf(this).addressOf(stateOf(this).end?.remote);
  },
  _getsockname() {
    return stateOf(this).addressOf(stateOf(this).end?.local);
  },
};

// --- Simulated `net.Server`

function listen(this: ServerInternals, ...args: unknown[]): object {
  const [{ host, port: givenPort, path, signal }, listener] = normalized(args);
  if (this._handle)
    throw Object.assign(new Error('Listen method has been called more than once without closing.'), {
      code: 'ERR_SERVER_ALREADY_LISTEN',
    });
  const process = current();
  const requested = path ?? (Number(givenPort) || 0);
  const isLocal = isLoopback(host ?? '');
  const address = isLocal ? loopback : isAnyAddress(host ?? '') ? '0.0.0.0' : addressOf(process.spec.machine);
  const protocols = this instanceof tls.Server ? namesIn(this.ALPNProtocols) : null;
  const onAccept = process.register((info: SocketInfo) => accept(this, info, protocols));
  const port = process.isOver
    ? null
    : process.system.call.listen(requested, onAccept, { isLocal, protocols });
  if (listener !== null) this.once('listening', listener);
  if (port === null) {
    process.unregister(onAccept);
    process.later(() =>
      this.emit(
        'error',
        systemError('listen', 'EADDRINUSE', `address already in use ${address}:${requested}`, {
          address,
          port: requested,
        }),
      ),
    );
    return this;
  }
  const hold: ActiveHandle = { what: 'server', createdAt: captureStack() };
  const close = (): void => {
    process.system.send.stopListening(port);
    process.unregister(onAccept);
    process.activeHandles.delete(hold);
  };
  // The minimal handle that `net.Server` needs.
  this._pipeName = path;
  this._handle = {
    close,
    ref: () => process.activeHandles.add(hold),
    unref: () => process.activeHandles.delete(hold),
    getsockname:
      path === undefined && ((into: object) => void Object.assign(into, { address, family: 'IPv4', port })),
  };
  if (this._unref !== true) process.activeHandles.add(hold);
  // Disable HTTP's periodic check for slow clients, which reads the real clock.
  this.connectionsCheckingInterval = 2 ** 31 - 1;
  signal?.addEventListener('abort', () => this.close());
  nextTick(() => this._handle !== null && this.emit('listening'));
  return this;
}

function accept(server: ServerInternals, info: SocketInfo, protocols: readonly string[] | null): void {
  if (server._handle === null || server._connections >= (server.maxConnections ?? Infinity))
    return current().system.send.close(info.id, 'reset');
  const socket = Object.assign(new net.Socket({ allowHalfOpen: server.allowHalfOpen }), { server });
  const state = stateOf(socket);
  state.attach(info);
  server._connections++;
  state.onClosed = () => {
    server._connections--;
    server._emitCloseIfDrained();
  };
  if (server.pauseOnConnect === true) socket.pause();
  if (protocols === null) return void server.emit('connection', socket);
  // Skip the first listener, which is Node's own and would start a real TLS handshake.
  for (const listener of server.listeners('connection').slice(1)) listener.call(server, socket);
  server.emit(
    'secureConnection',
    Object.assign(socket, secured, { alpnProtocol: negotiateProtocol(protocols, info.peerProtocols) }),
  );
}

// --- TLS

const secured = {
  encrypted: true,
  authorized: true,
  authorizationError: null,
  getPeerCertificate: () => ({}),
  getCertificate: () => ({}),
  getCipher: () => ({
    name: 'TLS_AES_256_GCM_SHA384',
    standardName: 'TLS_AES_256_GCM_SHA384',
    version: 'TLSv1.3',
  }),
  getProtocol: () => 'TLSv1.3',
  getSession: () => undefined,
  isSessionReused: () => false,
  disableRenegotiation: () => undefined,
};

/** Parses a server's ALPN protocols, which Node stores in wire format: each name prefixed by its length. */
function namesIn(protocols: Buffer | undefined): string[] {
  return protocols?.toString('latin1').match(/[ -~]+/g) ?? [];
}

function negotiateProtocol(
  server: readonly string[],
  client: readonly string[] | null | undefined,
): string | false {
  return server.find((name) => client?.includes(name) ?? true) ?? false;
}

function connectSecurely(...args: unknown[]): net.Socket {
  const [place, listener] = normalized(args);
  const options: net.TcpNetConnectOpts & { socket?: net.Socket | null; ALPNProtocols?: unknown } =
    Object.assign({}, place, ...args.slice(1).filter((each) => typeof each === 'object'));
  const socket = Object.assign(options.socket ?? new net.Socket({ signal: options.signal }), secured);
  const state = stateOf(socket);
  const offered = (state.protocols = Array.isArray(options.ALPNProtocols) ? options.ALPNProtocols : []);
  if (listener !== null) socket.once('secureConnect', listener);
  if (options.timeout !== undefined && options.timeout > 0) socket.setTimeout(options.timeout);
  if (options.socket === undefined || options.socket === null) socket.connect(options);
  const done = (end: Connection): void => {
    Object.assign(socket, {
      alpnProtocol: negotiateProtocol(end.peerProtocols ?? ['http/1.1', 'h2'], offered),
    });
    state.process.later(() => socket.emit('secureConnect'), 0);
  };
  state.whenOpen(done, (error) => socket.destroy(error));
  return socket;
}

export function installSockets(): void {
  for (const [name, method] of Object.entries(streamMethods)) {
    replace(
      net.Socket.prototype,
      name,
      (original) =>
        function (this: SocketInternals, ...args: never[]) {
          return this.stream === undefined && !this._handle
            ? method(stateOf(this), ...args)
            : original.apply(this, args);
        },
    );
  }
  Object.assign(net.Socket.prototype, socketMethods);
  replace(net.Server.prototype, 'listen', () => listen);
  replace(tls, 'connect', () => connectSecurely);
  replace(tls, 'createSecureContext', (create) => () => create({ ca: [] }));
  replace(tls.Server.prototype, 'setSecureContext', () => () => undefined);
  installDns();
}
