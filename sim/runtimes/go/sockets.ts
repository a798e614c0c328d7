/**
 * The network calls of a Go process (see overlay/net.go and names.go): TCP and Unix stream sockets, and
 * lookups. Sockets never block. Go's poller waits for them.
 */
import { posix } from 'node:path';
import { noLinger, optionName, SocketOptions } from '../socket_options.ts';
import type { ConnectionAttempt } from '../supervision.ts';
import { addressOf, isFormerAddress } from '../../world/dns.ts';
import { isLoopback, isWildcard, type SocketAddress } from '../../world/ports.ts';
import type { TcpListener } from '../../world/tcp.ts';
import type { TcpSocket } from '../../world/tcp_socket.ts';
import { destinationIp, formatAddress, isOwnIp, parseAddress } from './addresses.ts';
import { catchingFileErrors, type Files } from './files.ts';
import { type Descriptor, FileTypes, type Kernel } from './kernel.ts';
import { DatagramSocket } from './udp.ts';
import { Errno, type Imports } from './wasm.ts';

/** IP_ADD_MEMBERSHIP, IPV6_JOIN_GROUP and MCAST_JOIN_GROUP. Package net joins groups without them. */
const membershipOptions = ['0/35', '0/42', '41/20', '41/42'];
const Shutdown = { read: 1, write: 2 } as const;
/** The size of `sun_path`, with its final null byte. */
const unixPathBytes = 108;

/** A Unix socket in the abstract namespace has no file (unix(7)). */
const isAbstract = (name: string): boolean => name.startsWith('@') || name.startsWith('\0');

/** A socket that is new, listening or connected. */
class Socket implements Descriptor {
  readonly type = FileTypes.socket;
  readonly isPollable = true;
  readonly number: number;
  readonly network: string;
  readonly options: SocketOptions;
  connection: TcpSocket | null = null;
  listener: (TcpListener & { readonly address: SocketAddress }) | null = null;
  /** The connections that wait for `accept`. */
  readonly backlog: TcpSocket[] = [];
  isReadShut = false;
  /** The bytes that `peek` has taken from the connection. */
  private peeked = Buffer.alloc(0);
  private readonly kernel: Kernel;

  /** As on Linux, an accepted socket inherits the options of its listener. */
  constructor(kernel: Kernel, network: string, inherited?: Socket['options']) {
    this.kernel = kernel;
    this.network = network;
    this.options = new SocketOptions(kernel.host, { TCP_NODELAY: 1 });
    if (inherited !== undefined) this.options.inherit(inherited);
    this.number = kernel.descriptors.add(this);
    kernel.host.descriptors.add(this, inherited === undefined ? 'socket' : 'acceptedSocket');
  }

  get local(): SocketAddress | undefined {
    return this.connection?.local ?? this.listener?.address;
  }

  get remote(): SocketAddress | undefined {
    return this.connection?.remote;
  }

  attach(connection: TcpSocket): void {
    this.connection = connection;
    connection.watch(() => this.kernel.notify(this.number));
    this.options.attach(connection);
  }

  peek(into: Uint8Array, countAt: number): number {
    const errno = this.read(into, countAt);
    if (errno === 0)
      this.peeked = Buffer.concat([into.subarray(0, this.kernel.memory.uint32(countAt)), this.peeked]);
    return errno;
  }

  read(into: Uint8Array, countAt: number): number {
    if (this.peeked.length > 0) {
      const count = this.peeked.copy(into);
      this.peeked = this.peeked.subarray(count);
      return this.kernel.memory.setUint32(countAt, count);
    }
    const result = this.connection === null ? 'ENOTCONN' : this.connection.read(into.length);
    const bytes = result === 'EAGAIN' && this.isReadShut ? null : result;
    if (typeof bytes === 'string') return Errno[bytes];
    if (bytes !== null) into.set(bytes);
    return this.kernel.memory.setUint32(countAt, bytes?.length ?? 0);
  }

  write(bytes: Uint8Array, countAt: number): number {
    const count = this.connection?.write(bytes) ?? 'ENOTCONN';
    if (typeof count === 'string') return Errno[count];
    return count === 0 && bytes.length > 0 ? Errno.EAGAIN : this.kernel.memory.setUint32(countAt, count);
  }

  close(): void {
    this.kernel.host.descriptors.remove(this);
    this.listener?.close();
    for (const each of this.backlog) each.close('reset');
    this.connection?.close(this.peeked.length > 0 ? 'reset' : 'close');
  }
}

/** Creates the calls. `onAttempt` learns of each connection, and of each name that does not exist. */
export function socketCalls(
  files: Files,
  blockedIps: readonly string[],
  onAttempt: (attempt: ConnectionAttempt) => void,
): Imports {
  const { kernel } = files;
  const { host, memory, descriptors } = kernel;
  const { world } = host;
  const machine = host.machine.number;
  const onSocket =
    <Args extends unknown[]>(call: (socket: Socket, ...args: Args) => number) =>
    (fd: number, ...args: Args): number => {
      const socket = descriptors.get(fd);
      if (socket instanceof Socket) return call(socket, ...args);
      return socket === undefined ? Errno.EBADF : Errno.ENOTSOCK;
    };
  const onAnySocket =
    <Args extends unknown[]>(call: (socket: Socket | DatagramSocket, ...args: Args) => number) =>
    (fd: number, ...args: Args): number => {
      const socket = descriptors.get(fd);
      return socket instanceof DatagramSocket ? call(socket, ...args) : onSocket(call)(fd, ...args);
    };

  /** By address: the names that lookups have resolved to it. Go connects by address alone. */
  const namesByIp = new Map<string, Set<string>>();

  /** By port: the name with which a Unix listener was bound. Linux reports that, and not an absolute path. */
  const unixNames = new Map<SocketAddress['port'], string>();

  function listen(socket: Socket, address: SocketAddress): number {
    const accept = (connection: TcpSocket): void => {
      socket.backlog.push(connection);
      kernel.notify(socket.number);
    };
    const { ip = '::' } = address;
    const isIPv6Only = socket.network === 'tcp6' || socket.options.isOn('IPV6_V6ONLY');
    const listener = host.tcp.listen(address.port, accept, {
      // Loopback is a machine's only IPv6 address.
      ip: ip === '::' && isIPv6Only ? '::1' : ip,
      isShared: socket.options.isOn('SO_REUSEPORT'),
      inode: address.inode,
    });
    if (listener === null) return Errno.EADDRINUSE;
    socket.listener = { ...listener, address: { ...address, port: listener.port } };
    return 0;
  }

  /** Go removes the socket's file on `Close`. */
  function listenUnix(socket: Socket, given: string): number {
    const name = given === '' ? `@${socket.number}` : given;
    if (Buffer.byteLength(name) >= unixPathBytes) return Errno.EINVAL;
    const absolute = (): string => posix.resolve(name.startsWith('/') ? '/' : host.files.getcwd(), name);
    const address = isAbstract(name)
      ? { port: `\0${name.slice(1)}` }
      : host.files.bindSocket(name, absolute(), 0o777 & ~files.umask);
    const errno = listen(socket, { machine, ...address });
    if (errno === 0) unixNames.set(address.port, name);
    return errno;
  }

  function connectUnix(socket: Socket, name: string): number {
    if (Buffer.byteLength(name) >= unixPathBytes) return Errno.EINVAL;
    const address = isAbstract(name) ? { port: `\0${name.slice(1)}` } : host.files.findSocket(name);
    socket.attach(host.tcp.connect({ machine, ...address }));
    return Errno.EINPROGRESS;
  }

  function connectTcp(socket: Socket, from: string, to: string): number {
    const [local, { ip: given, port }] = [parseAddress(from), parseAddress(to)];
    // Go tries 0.0.0.0 if `::` fails.
    const ip = destinationIp(given);
    if (local.ip !== '' && !isOwnIp(host, local.ip)) return Errno.EADDRNOTAVAIL;
    if (local.port !== 0 && host.tcp.isListening(local.port)) return Errno.EADDRINUSE;
    if (ip.includes(':') && !isLoopback(ip)) return Errno.ENETUNREACH;
    const target = isLoopback(ip) ? { machine, port, ip } : { machine: world.dns.resolve(ip)[0] ?? 0, port };
    const remote = blockedIps.includes(given) ? { machine: 0, port } : target;
    socket.attach(host.tcp.connect(remote, local.port === 0 ? {} : { port: local.port }));
    const name = isLoopback(ip) ? 'localhost' : remote.machine === 0 ? ip : world.nameOf(remote.machine);
    const aliases = [given, ...(namesByIp.get(ip) ?? [])];
    // Go tries each address of a name, so it is enough if one machine of a group listens.
    const machines = [remote.machine, ...aliases.flatMap((each) => world.dns.resolve(each))];
    if (!isFormerAddress(ip)) onAttempt({ caller: machine, name, aliases, port, machines });
    return Errno.EINPROGRESS;
  }

  return {
    socket: (at: number, length: number) =>
      host.descriptors.admits() ? new Socket(kernel, memory.text(at, length)).number : -Errno.EMFILE,
    listen: onSocket((socket, at: number, length: number) => {
      const text = memory.text(at, length);
      if (socket.network === 'unix') return catchingFileErrors(() => listenUnix(socket, text))() as number;
      const { ip, port } = parseAddress(text);
      if (ip !== '' && !isOwnIp(host, ip)) return Errno.EADDRNOTAVAIL;
      // For any wildcard, Go listens on both protocols unless the network is `tcp4`.
      const everywhere = socket.network === 'tcp4' ? '0.0.0.0' : '::';
      return listen(socket, { machine, port, ip: ip === '' || isWildcard(ip) ? everywhere : ip });
    }),
    connect: onSocket((socket, fromAt: number, fromLength: number, toAt: number, toLength: number) => {
      const to = memory.text(toAt, toLength);
      if (socket.network !== 'unix') return connectTcp(socket, memory.text(fromAt, fromLength), to);
      return catchingFileErrors(() => connectUnix(socket, to))() as number;
    }),
    connect_result: onSocket(({ connection }) => {
      if (connection === null) return Errno.ENOTCONN;
      if (connection.isConnecting) return Errno.EINPROGRESS;
      const error = connection.takeConnectError();
      return error === null ? 0 : Errno[error];
    }),
    sock_accept: onSocket(({ backlog, network, options }, _flags: number, resultAt: number) => {
      // Linux allocates the descriptor first. The connection stays in the backlog.
      if (!host.descriptors.admits()) return Errno.EMFILE;
      const connection = backlog.shift();
      if (connection === undefined) return Errno.EAGAIN;
      const accepted = new Socket(kernel, network, options);
      accepted.attach(connection);
      return memory.setUint32(resultAt, accepted.number);
    }),
    sock_shutdown: onSocket((socket, how: number) => {
      if (socket.connection?.isConnected !== true) return Errno.ENOTCONN;
      if ((how & Shutdown.write) !== 0) socket.connection.shutDown();
      socket.isReadShut ||= (how & Shutdown.read) !== 0;
      socket.connection.wake();
      return 0;
    }),
    socket_address: onAnySocket(({ local, remote }, isRemote: number, into: number, room: number) => {
      const address = isRemote === 0 ? local : remote;
      if (address === undefined) return 0;
      const text = formatAddress(address);
      return memory.setText(into, room, unixNames.get(text) ?? text);
    }),
    set_socket_option: onAnySocket((socket, level: number, option: number, value: number) => {
      const name = optionName(level, option);
      if (membershipOptions.includes(name)) return kernel.unsupported('setsockopt for multicast groups');
      const error = socket.options.set(name, name === 'SO_LINGER' ? Math.max(value, noLinger) : value);
      if (socket instanceof DatagramSocket && name.endsWith('_MULTICAST_LOOP') && socket.bound !== null)
        socket.bound.loopsMulticast = value !== 0;
      return error === null ? 0 : Errno[error];
    }),
    own_address: (into: number, room: number) => memory.setText(into, room, addressOf(machine)),
    name_of(at: number, length: number, into: number, room: number) {
      const ip = memory.text(at, length);
      const [name = ''] = isLoopback(ip)
        ? ['localhost']
        : world.dns.resolve(ip).map((each) => world.nameOf(each));
      return memory.setText(into, room, name);
    },
    look_up(at: number, length: number, wantsAddresses: number, into: number, room: number) {
      const name = memory.text(at, length);
      const respond = (addresses: readonly string[]): void =>
        void memory.setText(into, room, addresses.map((each) => `${each} `).join(''));
      // It is in /etc/hosts, so no fault affects it.
      if (/^(?:.*\.)?localhost\.?$/i.test(name)) {
        respond(['127.0.0.1']);
        return 0;
      }
      const { result, delayNs } = world.resolver.lookUp(machine, name);
      if (result === 'EAI_NONAME' && wantsAddresses !== 0)
        onAttempt({ caller: machine, name, port: null, machines: [] });
      if (typeof result !== 'string') {
        // Now, because the goroutine's stack may move while it waits.
        respond(result);
        for (const ip of result) namesByIp.set(ip, (namesByIp.get(ip) ?? new Set<string>()).add(name));
      }
      const errno = result === 'EAI_AGAIN' ? Errno.EAGAIN : result === 'EAI_NONAME' ? Errno.ENOENT : 0;
      return kernel.block((finish) => host.post(() => finish(errno), delayNs));
    },
  };
}
