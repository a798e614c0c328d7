/** The system calls on sockets, and name lookups. */
import { posix } from 'node:path';
import { nsPerSecond } from '../../../../core/limits.ts';
import { tcpOf } from '../../../run/world/tcp_bridge.ts';
import { addressOf } from '../../../world/dns.ts';
import { ipOf, isLoopback, type SocketAddress } from '../../../world/ports.ts';
import { OpenFlag } from '../../../world/disk/open_flags.ts';
import { noLinger, optionName } from '../../socket_options.ts';
import { Errno, hasFlag, SystemError } from '../kernel/abi.ts';
import { type OpenFile, PipeBuffer, PipeEnd } from '../kernel/descriptors.ts';
import { failUnsupported, type SystemCalls } from '../kernel/executor.ts';
import type { Kernel } from '../kernel/kernel.ts';
import type { Blocking } from '../kernel/process.ts';
import { Family, Socket, streamType } from '../kernel/sockets.ts';
import { absolutePath } from './files.ts';
import { addPair, awaitEvent, buffersAt, receive, send } from './io.ts';

const anyAddress = '0.0.0.0';
const loopback = '127.0.0.1';
const typeMask = 0xf;
const Shutdown = { read: 0, write: 1 } as const;
/** SO_RCVTIMEO and SO_SNDTIMEO, with a 64-bit time. */
const timeoutOptions: Readonly<Record<string, 'read' | 'write'>> = { '1/66': 'read', '1/67': 'write' };

const bytesOfIp = (ip: string): number[] => ip.split('.').map(Number);
const isPair = (file: OpenFile): file is PipeEnd =>
  file instanceof PipeEnd && file.input !== null && file.output !== null;

/** Returns a socket or one end of a socket pair. */
function streamOf({ process }: Kernel, fd: number): Socket | PipeEnd {
  const file = process.descriptors.get(fd);
  if (file instanceof Socket || isPair(file)) return file;
  throw new SystemError('ENOTSOCK');
}

function socketOf(kernel: Kernel, fd: number): Socket {
  const file = streamOf(kernel, fd);
  return file instanceof Socket ? file : failUnsupported(kernel, 'addresses or options of a socket pair');
}

// --- Addresses

/** Reads a `struct sockaddr`. The machine is 0 if none has the IP address. */
function addressAt(kernel: Kernel, { family }: Socket, at: number): SocketAddress {
  const { memory, host } = kernel;
  const { number } = host.machine;
  if (memory.view.getUint16(at, true) !== family) throw new SystemError('EAFNOSUPPORT');
  if (family === Family.unix)
    return { machine: number, port: posix.normalize(absolutePath(kernel, memory.text(at + 2))) };
  const port = memory.view.getUint16(at + 2);
  const ip = memory.range(at + 4, 4).join('.');
  if (ip === anyAddress || isLoopback(ip)) return { machine: number, port, ip };
  const [machine] = host.world.dns.resolve(ip);
  return machine === undefined ? { machine: 0, port, ip } : { machine, port };
}

/**
 * Stores a `struct sockaddr` and its size, if `at` is not null. A Unix socket without a path has only a
 * family.
 */
function storeAddress(
  { memory }: Kernel,
  { family }: Socket,
  address: SocketAddress,
  at: number,
  size: number,
) {
  if (at === 0) return 0;
  const { port } = address;
  const rest =
    family === Family.unix
      ? Buffer.from(typeof port === 'string' ? `${port}\0` : '')
      : [Number(port) >> 8, Number(port) & 0xff, ...bytesOfIp(ipOf(address)), ...new Uint8Array(8)];
  const bytes = Uint8Array.of(family, 0, ...rest);
  memory.bytes.set(bytes.subarray(0, memory.int(size)), at);
  memory.setInts(size, bytes.length);
  return 0;
}

function* resolve(kernel: Kernel, nameAt: number, at: number, countMax: number): Blocking {
  const { host, memory } = kernel;
  const name = memory.text(nameAt);
  const { delayNs, result } =
    name === 'localhost'
      ? { delayNs: 0, result: [loopback] }
      : host.world.resolver.lookUp(host.machine.number, name);
  if (delayNs > 0) yield { delayNs };
  if (typeof result === 'string') return result === 'EAI_AGAIN' ? -Errno.EAGAIN : -Errno.ENOENT;
  const addresses = result.slice(0, countMax);
  memory.bytes.set(addresses.flatMap(bytesOfIp), at);
  return addresses.length;
}

// --- Connections

function bind(kernel: Kernel, fd: number, at: number): number {
  const { host } = kernel;
  const socket = socketOf(kernel, fd);
  const address = addressAt(kernel, socket, at);
  const { machine, port } = address;
  if (socket.bound !== null) return -Errno.EINVAL;
  if (machine !== host.machine.number) return -Errno.EADDRNOTAVAIL;
  if (typeof port === 'string') {
    socket.bound = { machine, ...host.files.bindSocket(port, port, 0o777 & ~kernel.process.umask) };
    return 0;
  }
  const { ports } = tcpOf(host.world);
  const isTaken = address.ip === anyAddress ? host.tcp.isListening(port) : ports.find(address).length > 0;
  // listen(2) finds out whether the port's other listeners share it too.
  if (isTaken && !socket.options.isOn('SO_REUSEPORT')) return -Errno.EADDRINUSE;
  socket.bound = port === 0 ? { ...address, port: ports.allocate(machine) } : address;
  return 0;
}

/** The backlog has no limit. */
function listen(kernel: Kernel, fd: number): number {
  const { host, scheduler } = kernel;
  const socket = socketOf(kernel, fd);
  if (socket.connection !== null) return -Errno.EINVAL;
  if (socket.listener !== null) return 0;
  const bound = socket.bound ?? { machine: host.machine.number, port: 0, ip: anyAddress };
  socket.listener = host.tcp.listen(
    bound.port,
    (connection) => {
      socket.backlog.push(connection);
      scheduler.wakeUp();
    },
    {
      ip: bound.ip ?? addressOf(bound.machine),
      isShared: socket.options.isOn('SO_REUSEPORT'),
      inode: bound.inode,
    },
  );
  if (socket.listener === null) return -Errno.EADDRINUSE;
  socket.bound = { ...bound, port: socket.listener.port };
  return 0;
}

function* accept4(kernel: Kernel, fd: number, at: number, size: number, flags: number): Blocking {
  const listener = socketOf(kernel, fd);
  if (listener.listener === null) return -Errno.EINVAL;
  let connection;
  while ((connection = listener.backlog[0]) === undefined) {
    const error = yield* awaitEvent(kernel, listener, 'read');
    if (error < 0) return error;
  }
  const socket = new Socket(kernel.host, kernel.scheduler.wakeUp, listener.family, flags);
  const accepted = kernel.addDescriptor(() => socket, flags);
  listener.backlog.shift();
  socket.options.inherit(listener.options);
  Object.assign(socket.timeoutsNs, listener.timeoutsNs);
  socket.attach(connection);
  storeAddress(kernel, socket, connection.remote, at, size);
  return accepted;
}

function* connect(kernel: Kernel, fd: number, at: number): Blocking {
  const { host } = kernel;
  const socket = socketOf(kernel, fd);
  if (socket.connection?.isConnecting === true) return -Errno.EALREADY;
  if (socket.connection !== null || socket.listener !== null) return -(socket.takeErrno() || Errno.EISCONN);
  const given = addressAt(kernel, socket, at);
  const remote: SocketAddress =
    typeof given.port === 'string' ? { ...given, ...host.files.findSocket(given.port) } : given;
  const from = socket.bound === null ? {} : { port: socket.bound.port };
  const connection = host.tcp.connect(remote.ip === anyAddress ? { ...remote, ip: loopback } : remote, from);
  socket.attach(connection);
  if (socket.family === Family.ipv4 && hasFlag(socket.flags, OpenFlag.nonBlocking)) return -Errno.EINPROGRESS;
  const deadlineNs = kernel.scheduler.deadlineAfter(socket.timeoutsNs.write);
  const outcome = yield* kernel.wait({ until: () => !connection.isConnecting, deadlineNs });
  if (outcome !== 'ready') return outcome === 'signal' ? -Errno.EINTR : -Errno.EINPROGRESS;
  return -socket.takeErrno();
}

function shutdown(kernel: Kernel, fd: number, how: number): number {
  const socket = streamOf(kernel, fd);
  const [reads, writes] = [how !== Shutdown.write, how !== Shutdown.read];
  if (socket instanceof PipeEnd) {
    if (reads && socket.input !== null) socket.input.hasReader = socket.input.hasWriter = false;
    if (writes && socket.output !== null) socket.output.hasReader = socket.output.hasWriter = false;
    return 0;
  }
  if (socket.connection?.isConnected !== true) return -Errno.ENOTCONN;
  socket.isShutDown.read ||= reads;
  socket.isShutDown.write ||= writes;
  if (writes) socket.connection.shutDown();
  return 0;
}

// --- Options

function setsockopt(kernel: Kernel, fd: number, level: number, option: number, at: number): number {
  const { memory } = kernel;
  const socket = socketOf(kernel, fd);
  const name = optionName(level, option);
  const direction = timeoutOptions[name];
  if (direction !== undefined) {
    socket.timeoutsNs[direction] = memory.long(at) * nsPerSecond + memory.int(at + 8) * 1000 || Infinity;
    return 0;
  }
  const first = memory.int(at);
  // A `struct linger` is a switch and a time.
  const value = name === 'SO_LINGER' ? (first === 0 ? noLinger : memory.int(at + 4) >>> 0) : first;
  const error = socket.options.set(name, value);
  return error === null ? 0 : -Errno[error];
}

function getsockopt(
  kernel: Kernel,
  fd: number,
  level: number,
  option: number,
  at: number,
  size: number,
): number {
  const socket = socketOf(kernel, fd);
  const name = optionName(level, option);
  const value = name === 'SO_ERROR' ? socket.takeErrno() : socket.options.get(name);
  const fields = name === 'SO_LINGER' ? [Number(value !== noLinger), Math.max(value, 0)] : [value];
  const count = kernel.memory.int(size) < 4 * fields.length ? 1 : fields.length;
  kernel.memory.setInts(at, ...fields.slice(0, count));
  kernel.memory.setInts(size, 4 * count);
  return 0;
}

/** Reads the buffers of a `struct msghdr`. */
const buffersOfMessage = ({ memory }: Kernel, at: number) =>
  buffersAt(memory, memory.int(at + 8), memory.int(at + 12));

/** The system calls of this module. */
export const networkCalls = {
  socket(kernel: Kernel, family: number, type: number) {
    if (family !== Family.ipv4 && family !== Family.unix) return -Errno.EAFNOSUPPORT;
    if ((type & typeMask) !== streamType) failUnsupported(kernel, 'a datagram socket');
    return kernel.addDescriptor(() => new Socket(kernel.host, kernel.scheduler.wakeUp, family, type), type);
  },
  socketpair(kernel: Kernel, _family: number, type: number, _protocol: number, result: number) {
    if ((type & typeMask) !== streamType) failUnsupported(kernel, 'a datagram socket');
    const [one, other, flags] = [new PipeBuffer(), new PipeBuffer(), type & OpenFlag.nonBlocking];
    return addPair(kernel, result, [new PipeEnd(one, other, flags), new PipeEnd(other, one, flags)], type);
  },
  bind,
  listen,
  accept4,
  connect,
  shutdown,
  setsockopt,
  getsockopt,
  getsockname(kernel: Kernel, fd: number, at: number, size: number) {
    const socket = socketOf(kernel, fd);
    const address = socket.connection?.local ?? socket.bound ?? { machine: 0, port: 0, ip: anyAddress };
    return storeAddress(kernel, socket, address, at, size);
  },
  getpeername(kernel: Kernel, fd: number, at: number, size: number) {
    const socket = socketOf(kernel, fd);
    if (socket.connection?.isConnected !== true) return -Errno.ENOTCONN;
    return storeAddress(kernel, socket, socket.connection.remote, at, size);
  },
  sendto: (kernel: Kernel, fd: number, at: number, size: number, flags: number) =>
    send(kernel, streamOf(kernel, fd), [{ at, size }], flags),
  recvfrom: (kernel: Kernel, fd: number, at: number, size: number, flags: number) =>
    receive(kernel, streamOf(kernel, fd), [{ at, size }], flags),
  sendmsg: (kernel: Kernel, fd: number, message: number, flags: number) =>
    send(kernel, streamOf(kernel, fd), buffersOfMessage(kernel, message), flags),
  recvmsg: (kernel: Kernel, fd: number, message: number, flags: number) =>
    receive(kernel, streamOf(kernel, fd), buffersOfMessage(kernel, message), flags),
  resolve,
} satisfies SystemCalls;
