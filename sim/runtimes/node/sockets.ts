/**
 * `net`, `tls` and `dns` on the world's TCP. Sockets and servers are Node's own objects, so that `http`, `http2` and every library take them; where
 * they would call the operating system, they call an `End` of tcp.ts.
 *
 * TLS is said and not done: certificates are taken as good, the protocol is agreed on (ALPN), and the bytes travel as they are. A real handshake
 * would draw OpenSSL's random numbers.
 */
import dns from 'node:dns';
import net from 'node:net';
import { constants } from 'node:os';
import { nextTick } from 'node:process';
import tls from 'node:tls';
import { promisify } from 'node:util';
import {
  type Callback,
  current,
  here,
  type Hold,
  type Loose,
  type NodeProcess,
  placeOf,
  replace,
  soon,
  stir,
} from './process.ts';
import { addressOf, End, type Owner, type Place, portsOf } from './tcp.ts';
import { Timeout } from './time.ts';

// --- names

const loopback = '127.0.0.1';
const isLoopback = (host: string): boolean => /^(?:localhost|127\..*|::1)$/.test(host);
const isAnyAddress = (host: string): boolean => ['', '::', '0.0.0.0'].includes(host);

/** A name that several machines share gives them in any order. */
function machinesOf(process: NodeProcess, host: string): number[] {
  if (isLoopback(host) || isAnyAddress(host)) return [process.machine.number];
  return process.random.shuffle(process.site.hosts.get(host.toLowerCase()) ?? []);
}

/** If that stays so for the whole run, the program waits for something real. */
function noteUnanswered(process: NodeProcess, address: string, made: Error, isOpen: () => boolean): void {
  const { unanswered } = portsOf(process.site);
  if (!unanswered.has(address) && !process.isOver)
    unanswered.set(address, { process, place: placeOf(made), isOpen });
}

function systemError(syscall: string, code: string, about: string, fields: object = {}): Error {
  const errno = -((constants.errno as Loose)[code] ?? 3008);
  return Object.assign(new Error(`${syscall} ${code} ${about}`.trim()), { errno, code, syscall, ...fields });
}

function notFound(process: NodeProcess, hostname: string, made: Error): Error {
  noteUnanswered(process, hostname, made, () => false);
  return systemError('getaddrinfo', 'ENOTFOUND', hostname, { hostname });
}

async function addressesOf(host: string): Promise<string[]> {
  const [process, made] = [current(), here()];
  await new Promise<void>((resolve) => process.later(resolve));
  if (net.isIP(host) !== 0) return [host];
  const addresses = isLoopback(host) ? [loopback] : machinesOf(process, host).map(addressOf);
  if (addresses.length === 0) throw notFound(process, host, made);
  return addresses;
}

const noRecords = (name: string) => Promise.reject(systemError('query', 'ENODATA', name));

const questions: Record<string, Callback> = {
  async lookup(host: string, options: Loose) {
    const all = (await addressesOf(host)).map((address) => ({ address, family: net.isIP(address) }));
    return options?.all === true ? all : all[0];
  },
  resolve: (host, type = 'A') => (type === 'A' ? addressesOf(host) : noRecords(host)),
  resolve4: async (host, options) =>
    (await addressesOf(host)).map((address) => (options?.ttl === true ? { address, ttl: 30 } : address)),
  async reverse(address: string) {
    const { hosts, world } = current().site;
    return hosts.get(address)?.map((machine) => world.nameOf(machine)) ?? noRecords(address);
  },
};

function installDns(): void {
  for (const name of Object.keys(dns.promises).filter((each) => /^(?:lookup|resolve|reverse)/.test(each))) {
    const ask: Callback = questions[name] ?? noRecords;
    const withCallback: Callback = (...args) => {
      const then = args.pop();
      const answer = (found: Loose): void =>
        nextTick(then, null, ...(Array.isArray(found) ? [found] : [found.address, found.family]));
      ask(...args).then(answer, (error: Error) => nextTick(then, error));
    };
    Object.assign(withCallback, { [promisify.custom]: ask });
    for (const holder of [dns.promises, dns.promises.Resolver.prototype]) replace(holder, name, () => ask);
    for (const holder of [dns, dns.Resolver.prototype]) replace(holder, name, () => withCallback);
  }
}

// --- sockets

const wires = new WeakMap<object, Wire>();

/** HTTP/2 wraps a socket in another, which has it as its `stream`. */
export function wireOf(socket: Loose): Wire {
  const own = socket.stream instanceof net.Socket ? socket.stream : socket;
  if (!wires.has(own)) wires.set(own, new Wire(own));
  return wires.get(own) as Wire;
}

/** What is behind a `net.Socket`. */
class Wire implements Owner, Hold {
  readonly what = 'socket';
  readonly process = current();
  end: End | null = null;
  protocols: readonly string[] | null = null;
  /** Told when it is closed. */
  onClosed: () => void = () => undefined;
  private readonly socket: Loose;
  private readonly idleTimers = new Map<object, Timeout>();
  private readonly inContext = this.process.bound((work: Callback) => work());
  private onRefused: (code: string) => void = () => undefined;
  private heldBytes = 0;
  private isRef = true;

  constructor(socket: net.Socket) {
    this.socket = socket;
    const count = { value: 0, writable: true };
    const pending = { get: () => this.end === null || socket.connecting };
    Object.defineProperties(socket, { bytesRead: count, bytesWritten: count, pending });
  }

  /** A listener that threw has kept HTTP from freeing its parser, which would hold the whole process for ever. */
  private readonly leftover = (): void => {
    const { socket } = this;
    socket.destroy();
    soon(() => {
      socket.parser?.remove?.();
      socket.parser?.close?.();
      socket.parser = null;
    });
  };

  attach(end: End): void {
    this.end = end;
    end.owner = this;
    this.process.leftovers.add(this.leftover);
    this.setRef(this.isRef);
  }

  setRef(isRef: boolean): void {
    this.isRef = isRef;
    if (isRef && this.end !== null && this.socket.destroyed !== true) this.process.holds.add(this);
    else this.process.holds.delete(this);
  }

  /** `emitter` hears 'timeout' when nothing has come or gone for so long; 0: never. */
  setIdle(emitter: Loose, ms: number, listener?: Callback): void {
    this.idleTimers.get(emitter)?.close();
    this.idleTimers.delete(emitter);
    if (listener !== undefined) emitter[ms > 0 ? 'once' : 'off']('timeout', listener);
    const tell = (): unknown => emitter.destroyed === true || emitter.emit('timeout');
    if (ms > 0) this.idleTimers.set(emitter, new Timeout(tell, Math.min(ms, 2 ** 31 - 1)).unref());
  }

  private touch(): void {
    stir();
    for (const timer of this.idleTimers.values()) timer.refresh();
  }

  /** To each machine of that name in turn, until one takes it. */
  connect(host: string, port: number | string): void {
    const { process, socket } = this;
    const { site, machine: own } = process;
    const [made, ports, machines] = [here(), portsOf(site), machinesOf(process, host)];
    const isOpen = (machine: number): boolean =>
      machine === own.number
        ? ports.everOpen.has(`${machine}:${port}`)
        : ports.everOpen.get(`${machine}:${port}`) === true;
    const attempt = ([machine = 0, ...others]: readonly number[]): void => {
      const end = new End(site, process, { machine: own.number, port: ports.ephemeral() }, { machine, port });
      this.attach(end);
      end.protocols = this.protocols;
      this.onRefused = (code) => {
        end.close();
        if (others.length > 0) return attempt(others);
        noteUnanswered(process, `${host}:${port}`, made, () => machines.some(isOpen));
        const { address } = this.addressOf(end.remote);
        socket.destroy(systemError('connect', code, `${address}:${port}`, { address, port }));
      };
      end.connect();
    };
    socket.connecting = true;
    if (machines.length > 0) attempt(machines);
    else process.later(() => socket.destroy(notFound(process, host, made)));
  }

  addressOf(place: Place | undefined): Loose {
    if (place === undefined) return {};
    const isLocal = this.end?.local.machine === this.end?.remote.machine;
    return { address: isLocal ? loopback : addressOf(place.machine), family: 'IPv4', port: place.port };
  }

  onConnected(): void {
    const { socket } = this;
    if (socket.destroyed === true) return;
    socket.connecting = false;
    this.touch();
    for (const event of ['connect', 'ready']) this.inContext(() => socket.emit(event));
  }

  onData(bytes: Buffer | null): void {
    const { socket } = this;
    if (socket.destroyed === true) return;
    this.touch();
    socket.bytesRead += bytes?.length ?? 0;
    this.heldBytes += bytes?.length ?? 0;
    if (this.inContext(() => socket.push(bytes)) === true) this.read();
    if (bytes === null) socket.read(0);
  }

  onError(code: string): void {
    if (this.socket.destroyed === true) return;
    if (this.socket.connecting === true) this.onRefused(code);
    else this.inContext(() => this.socket.destroy(systemError('read', code, '')));
  }

  read(): void {
    this.end?.take(this.heldBytes);
    this.heldBytes = 0;
  }

  /** Now, or as soon as it is connected. */
  whenOpen(work: (end: End) => void, fail: Callback): void {
    if (this.socket.connecting === true) this.socket.once('connect', () => this.whenOpen(work, fail));
    else if (this.end === null)
      fail(Object.assign(new Error('Socket is closed'), { code: 'ERR_SOCKET_CLOSED' }));
    else work(this.end);
  }

  write(pieces: readonly Loose[], then: Callback): void {
    const bytes = Buffer.concat(
      pieces.map(({ chunk, encoding }) => (typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk)),
    );
    this.socket.bytesWritten += bytes.length;
    this.touch();
    this.whenOpen((end) => end.write(bytes, then), then);
  }

  destroy(error: Error | null, then: Callback): void {
    const { process, socket } = this;
    socket.connecting = false;
    this.end?.close();
    for (const timer of this.idleTimers.values()) timer.close();
    process.holds.delete(this);
    stir();
    then(error);
    const closed = (): void => {
      socket.emit('close', error !== null);
      if (socket.destroyed === true) process.leftovers.delete(this.leftover);
      this.onClosed();
    };
    if (process.isOver) nextTick(closed);
    else process.later(closed, 0);
  }
}

/** `(options, listener)`, `(port, host, listener)` or `(path, listener)`, as `connect` and `listen` take them. */
function normalized(args: readonly unknown[]): [Loose, Callback | null] {
  return Array.isArray(args[0]) ? (args[0] as Loose) : (net as Loose)._normalizeArgs(args);
}

/** Of a socket that has nothing of Node's behind it. */
const streamMethods: Record<string, (wire: Wire, ...args: Loose[]) => void> = {
  _read: (wire) => wire.read(),
  _write: (wire, chunk, encoding, then) => wire.write([{ chunk, encoding }], then),
  _writev: (wire, pieces, then) => wire.write(pieces, then),
  _final: (wire, then) =>
    wire.whenOpen(
      (end) => then(end.shutDown()),
      () => then(),
    ),
  _destroy: (wire, error, then) => wire.destroy(error, then),
};

const socketMethods: Record<string, Callback> & ThisType<Loose> = {
  connect(...args: unknown[]) {
    const [{ host, port, path }, listener] = normalized(args);
    if (!path && !(Number(port) >= 0 && Number(port) < 65_536))
      throw Object.assign(new RangeError(`Port should be >= 0 and < 65536. Received ${port}.`), {
        code: 'ERR_SOCKET_BAD_PORT',
      });
    if (listener !== null) this.once('connect', listener);
    if (this.destroyed === true) this._undestroy();
    // Node has replaced it if the other side had closed.
    if (Object.hasOwn(this, 'write')) delete this.write;
    wireOf(this).connect(path ? 'localhost' : host || 'localhost', path || Number(port));
    return this;
  },
  setTimeout(ms: number, listener?: Callback) {
    this.timeout = ms;
    if (this.destroyed !== true) wireOf(this).setIdle(this, ms, listener);
    return this;
  },
  ref() {
    wireOf(this).setRef(true);
    return this;
  },
  unref() {
    wireOf(this).setRef(false);
    return this;
  },
  resetAndDestroy() {
    wireOf(this).end?.close('reset');
    return this.destroy();
  },
  _getpeername() {
    return wireOf(this).addressOf(wireOf(this).end?.remote);
  },
  _getsockname() {
    return wireOf(this).addressOf(wireOf(this).end?.local);
  },
};

// --- servers

function listen(this: Loose, ...args: unknown[]): object {
  const [{ host, port: asked, path, signal }, listener] = normalized(args);
  if (this._handle)
    throw Object.assign(new Error('Listen method has been called more than once without closing.'), {
      code: 'ERR_SERVER_ALREADY_LISTEN',
    });
  const process = current();
  const ports = portsOf(process.site);
  const port = path ?? (Number(asked) || ports.ephemeral());
  const isLocal = isLoopback(host ?? '');
  const address = isLocal
    ? loopback
    : isAnyAddress(host ?? '')
      ? '0.0.0.0'
      : addressOf(process.machine.number);
  const key = `${process.machine.number}:${port}`;
  if (listener !== null) this.once('listening', listener);
  if (ports.listeners.has(key) || process.isOver) {
    process.later(() =>
      this.emit(
        'error',
        systemError('listen', 'EADDRINUSE', `address already in use ${address}:${port}`, { address, port }),
      ),
    );
    return this;
  }
  const protocols = this instanceof tls.Server ? namesIn((this as Loose).ALPNProtocols) : null;
  ports.listeners.set(key, { process, isLocal, protocols, accept: (end) => accept(this, end) });
  ports.everOpen.set(key, !isLocal);
  const hold: Hold = { what: 'server', made: here() };
  const close = (): void => {
    if (process.atEnd.delete(close)) ports.listeners.delete(key);
    process.holds.delete(hold);
  };
  process.atEnd.add(close);
  // All that Node asks of what is behind a server.
  this._pipeName = path;
  this._handle = {
    close,
    ref: () => process.holds.add(hold),
    unref: () => process.holds.delete(hold),
    getsockname:
      path === undefined && ((into: object) => void Object.assign(into, { address, family: 'IPv4', port })),
  };
  if (this._unref !== true) process.holds.add(hold);
  // HTTP's look for slow senders reads the real clock.
  this.connectionsCheckingInterval = 2 ** 31 - 1;
  signal?.addEventListener('abort', () => this.close());
  nextTick(() => this._handle !== null && this.emit('listening'));
  return this;
}

function accept(server: Loose, end: End): void {
  if (server._handle === null || server._connections >= (server.maxConnections ?? Infinity))
    return end.close('reset');
  const socket = Object.assign(new net.Socket({ allowHalfOpen: server.allowHalfOpen }), { server });
  const wire = wireOf(socket);
  wire.attach(end);
  server._connections++;
  wire.onClosed = () => {
    server._connections--;
    server._emitCloseIfDrained();
  };
  if (server.pauseOnConnect === true) socket.pause();
  if (end.protocols === null) return server.emit('connection', socket);
  // The first would begin a real handshake.
  for (const listener of server.listeners('connection').slice(1)) listener.call(server, socket);
  server.emit(
    'secureConnection',
    Object.assign(socket, secured, { alpnProtocol: agreed(end.protocols, end.peer?.protocols) }),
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

/** Node keeps a server's protocols as on the wire: each behind its length. */
function namesIn(protocols: Buffer | undefined): string[] {
  return protocols?.toString('latin1').match(/[ -~]+/g) ?? [];
}

function agreed(server: readonly string[], client: readonly string[] | null | undefined): string | false {
  return server.find((name) => client?.includes(name) ?? true) ?? false;
}

function connectSecurely(...args: Loose[]): net.Socket {
  const [place, listener] = normalized(args);
  const options = Object.assign({}, place, ...args.slice(1).filter((each) => typeof each === 'object'));
  const socket = Object.assign(options.socket ?? new net.Socket({ signal: options.signal }), secured);
  const wire = wireOf(socket);
  const offered = (wire.protocols = Array.isArray(options.ALPNProtocols) ? options.ALPNProtocols : []);
  if (listener !== null) socket.once('secureConnect', listener);
  if (options.timeout > 0) socket.setTimeout(options.timeout);
  if (options.socket === undefined || options.socket === null) socket.connect(options);
  const done = (end: End): void => {
    socket.alpnProtocol = agreed(end.peer?.protocols ?? ['http/1.1', 'h2'], offered);
    wire.process.later(() => socket.emit('secureConnect'), 0);
  };
  wire.whenOpen(done, (error) => socket.destroy(error));
  return socket;
}

export function installSockets(): void {
  for (const [name, method] of Object.entries(streamMethods)) {
    replace(
      net.Socket.prototype,
      name,
      (original) =>
        function (this: Loose, ...args) {
          return this.stream === undefined && !this._handle
            ? method(wireOf(this), ...args)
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
