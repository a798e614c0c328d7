/** The network system calls of a Node process. They run in the simulation's thread. */
import { Http2RequestTap } from '../../run/machines/http2_request_tap.ts';
import { RequestTap } from '../../run/machines/request_tap.ts';
import { UdpSocket } from '../../run/machines/udp.ts';
import type { Lookup } from '../../world/dns.ts';
import type { BindOptions, SocketAddress } from '../../world/ports.ts';
import type { TcpListener } from '../../world/tcp.ts';
import type { KeepAlive } from '../../world/tcp_segment.ts';
import type { TcpErrorCode, TcpSocket } from '../../world/tcp_socket.ts';
import { TcpStream } from '../../world/tcp_stream.ts';
import { timeoutMsMax } from '../../world/timeouts.ts';
import { reportIgnoredOption } from '../socket_options.ts';
import type { CallbackId } from './protocol.ts';
import type { RemoteProcess } from './remote_process.ts';

/** An event of a `TcpHandler`, as it is sent to the process in the worker thread. */
export type SocketEvent =
  | readonly ['connected' | 'drain' | 'broken']
  | readonly ['data', Uint8Array | null]
  | readonly ['error', TcpErrorCode, syscall: 'connect' | 'read' | 'write'];

/** An event of a `UdpHandler`: a datagram, or null for a refusal. */
export type UdpEvent = readonly [
  datagram: { readonly bytes: Uint8Array; readonly from: SocketAddress } | null,
];

/** The description of a socket that is sent to the worker thread, which refers to the socket by `id`. */
export interface SocketInfo extends Pick<TcpSocket, 'local' | 'remote'> {
  readonly id: number;
}

/** Creates the calls for DNS, TCP and UDP. */
export function networkCalls(process: RemoteProcess) {
  const { world, machine } = process.host;
  return {
    lookUp(name: string): Lookup {
      return world.resolver.lookUp(machine.number, name);
    },
    /** Returns the machines with this name or IP address, whatever faults DNS has. */
    machinesAt: (address: string): readonly number[] => world.dns.resolve(address),
    namesOf: (address: string): string[] => world.dns.resolve(address).map((each) => world.nameOf(each)),
    ignoreOption: (name: string): void => reportIgnoredOption(process.host, name),
    ...tcpCalls(process),
    ...udpCalls(process),
  };
}

/** The reason why a socket cannot be opened. */
export type Refusal = 'EADDRINUSE' | 'EMFILE';

function tcpCalls(process: RemoteProcess) {
  const { tcp, descriptors } = process.host;
  const streams = new Map<number, TcpStream>();
  const subscribers = new Map<number, CallbackId<SocketEvent>>();
  /** By the id of their callback. */
  const listeners = new Map<number, TcpListener>();
  const http2TapOf = (id: number): Http2RequestTap | undefined => {
    const tap = streams.get(id)?.socket.tap;
    return tap instanceof RequestTap && tap.protocol instanceof Http2RequestTap ? tap.protocol : undefined;
  };
  let lastId = 0;
  const register = (socket: TcpSocket, listener?: TcpListener): SocketInfo => {
    const id = ++lastId;
    const emit = (...event: SocketEvent): void => {
      const subscriber = subscribers.get(id);
      if (subscriber !== undefined) process.invoke(subscriber, ...event);
    };
    const stream = new TcpStream(socket, {
      onConnected: () => emit('connected'),
      onData: (bytes) => emit('data', bytes),
      onDrain: () => emit('drain'),
      onBroken: () => emit('broken'),
      onError: (code, syscall) => emit('error', code, syscall),
    });
    stream.setReading(false);
    streams.set(id, stream);
    descriptors.add(stream, listener === undefined ? 'socket' : 'acceptedSocket', listener);
    return { id, local: socket.local, remote: socket.remote };
  };
  return {
    listen(
      port: SocketAddress['port'],
      onAccept: CallbackId<[SocketInfo]>,
      options: BindOptions,
    ): Pick<SocketAddress, 'port'> | Refusal {
      if (!descriptors.admits()) return 'EMFILE';
      // Without a descriptor, libuv accepts a connection with a spare one and closes it (`uv__emfile_trick`).
      const accept = (socket: TcpSocket): void =>
        descriptors.admits()
          ? process.invoke(onAccept, register(socket, listeners.get(onAccept)))
          : socket.close();
      const listener = tcp.listen(port, accept, options);
      if (listener === null) return 'EADDRINUSE';
      listeners.set(onAccept, listener);
      descriptors.add(listener, 'socket');
      return { port: listener.port };
    },
    allocatePort: (): number => tcp.allocatePort(),
    stopListening(onAccept: number): void {
      listeners.get(onAccept)?.close();
      descriptors.remove(listeners.get(onAccept));
      listeners.delete(onAccept);
    },
    connect(remote: SocketAddress, local: Partial<Pick<SocketAddress, 'ip' | 'port'>>): SocketInfo | Refusal {
      if (!descriptors.admits()) return 'EMFILE';
      return local.port !== undefined && tcp.isListening(local.port)
        ? 'EADDRINUSE'
        : register(tcp.connect(remote, local));
    },
    subscribe: (id: number, callback: CallbackId<SocketEvent>): void => void subscribers.set(id, callback),
    write: (id: number, bytes: Uint8Array): void => streams.get(id)?.write(bytes),
    /**
     * The room in the send buffer, or -1 if a write is pending. A `drain` or an `error` event then follows.
     */
    writableBytes(id: number): number {
      const stream = streams.get(id);
      return stream?.isDrained === true ? stream.socket.writableBytes : -1;
    },
    queuedBytes: (id: number): number => streams.get(id)?.queuedBytes ?? 0,
    setReading: (id: number, isReading: boolean): void => streams.get(id)?.setReading(isReading),
    setKeepAlive: (id: number, keepAlive: KeepAlive | null): void =>
      streams.get(id)?.socket.setKeepAlive(keepAlive),
    noteIdleTimeout(id: number, ms: number): void {
      const socket = streams.get(id)?.socket;
      // While it connects, the timeout may be one for that alone.
      if (socket?.isEstablished === true && ms <= timeoutMsMax)
        process.host.world.heartbeats.onIdleTimeout(socket.local);
    },
    /** See grpc_deadlines.ts. */
    setUnary: (id: number, stream: number): void => http2TapOf(id)?.setUnary(stream),
    keepsWaiting: (id: number, stream: number): boolean => http2TapOf(id)?.keepsWaiting(stream) === true,
    shutDown: (id: number): void => streams.get(id)?.shutDown(),
    close(id: number, how: 'close' | 'reset'): void {
      const stream = streams.get(id);
      descriptors.remove(stream);
      streams.delete(id);
      subscribers.delete(id);
      stream?.close(how);
    },
  };
}

/** A UDP socket is identified by the id of its callback. */
function udpCalls(process: RemoteProcess) {
  const { descriptors } = process.host;
  const sockets = new Map<number, UdpSocket>();
  return {
    /** Returns the port. */
    bindUdp(id: CallbackId<UdpEvent>, port: number, options: BindOptions): number | Refusal {
      if (!descriptors.admits()) return 'EMFILE';
      const socket = UdpSocket.bind(process.host, port, options, {
        onDatagram: (bytes, from) => process.invoke(id, { bytes, from }),
        onRefused: () => process.invoke(id, null),
      });
      if (socket === null) return 'EADDRINUSE';
      sockets.set(id, socket);
      descriptors.add(socket, 'socket');
      return socket.port;
    },
    configureUdp(id: number, settings: Partial<Pick<UdpSocket, 'peer' | 'loopsMulticast' | 'groups'>>): void {
      Object.assign(sockets.get(id) ?? {}, settings);
    },
    sendUdp: (id: number, bytes: Uint8Array, to: SocketAddress): void => sockets.get(id)?.send(bytes, to),
    closeUdp(id: number): void {
      sockets.get(id)?.close();
      descriptors.remove(sockets.get(id));
      sockets.delete(id);
    },
  };
}
