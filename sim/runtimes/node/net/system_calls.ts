/** The network system calls of a Node process. They run in the simulation's thread. */
import type { Lookup } from '../../../world/dns.ts';
import type { ListenOptions, TcpAddress, TcpListener } from '../../../world/tcp.ts';
import type { KeepAlive, TcpErrorCode, TcpSocket } from '../../../world/tcp_socket.ts';
import { TcpStream } from '../../../world/tcp_stream.ts';
import type { CallbackId } from '../protocol.ts';
import type { RemoteProcess } from '../remote_process.ts';

/** An event of a `TcpHandler`, as it is sent to the process in the worker thread. */
export type SocketEvent =
  | readonly ['connected', peerProtocols: readonly string[] | null]
  | readonly ['data', Uint8Array | null]
  | readonly ['drain' | 'broken']
  | readonly ['error', TcpErrorCode, syscall: 'connect' | 'read' | 'write'];

/** The description of a socket that is sent to the worker thread, which refers to the socket by `id`. */
export interface SocketInfo extends Pick<TcpSocket, 'local' | 'remote' | 'peerProtocols'> {
  readonly id: number;
}

/** Creates the calls for TCP and DNS. */
export function networkCalls(process: RemoteProcess) {
  const { tcp, world, machine } = process.host;
  const streams = new Map<number, TcpStream>();
  const subscribers = new Map<number, CallbackId<SocketEvent>>();
  const listeners = new Map<TcpAddress['port'], TcpListener>();
  let lastId = 0;
  const register = (socket: TcpSocket): SocketInfo => {
    const id = ++lastId;
    const emit = (...event: SocketEvent): void => {
      const subscriber = subscribers.get(id);
      if (subscriber !== undefined) process.invoke(subscriber, ...event);
    };
    const stream = new TcpStream(socket, {
      onConnected: () => emit('connected', socket.peerProtocols),
      onData: (bytes) => emit('data', bytes),
      onDrain: () => emit('drain'),
      onBroken: () => emit('broken'),
      onError: (code, syscall) => emit('error', code, syscall),
    });
    streams.set(id, stream);
    return { id, local: socket.local, remote: socket.remote, peerProtocols: socket.peerProtocols };
  };
  return {
    lookUp: (name: string): Lookup => world.resolver.lookUp(machine.number, name),
    /** Returns the machine that has this IP address, or 0. */
    machineAt: (address: string): number => world.dns.resolve(address)[0] ?? 0,
    namesOf: (address: string): string[] => world.dns.resolve(address).map((each) => world.nameOf(each)),
    /** Starts listening. Returns the port, or null if it is in use. */
    listen(
      port: TcpAddress['port'],
      onAccept: CallbackId<[SocketInfo]>,
      options: ListenOptions,
    ): TcpAddress['port'] | null {
      const listener = tcp.listen(port, (socket) => process.invoke(onAccept, register(socket)), options);
      if (listener !== null) listeners.set(listener.port, listener);
      return listener?.port ?? null;
    },
    stopListening: (port: TcpAddress['port']): void => listeners.get(port)?.close(),
    connect: (remote: TcpAddress, protocols: readonly string[] | null): SocketInfo =>
      register(tcp.connect(remote, protocols)),
    subscribe: (id: number, callback: CallbackId<SocketEvent>): void => void subscribers.set(id, callback),
    write: (id: number, bytes: Uint8Array): void => streams.get(id)?.write(bytes),
    /** The room in the send buffer, or -1 if a write is pending. A `drain` or an `error` event then follows. */
    writableBytes(id: number): number {
      const stream = streams.get(id);
      return stream?.isDrained === true ? stream.socket.writableBytes : -1;
    },
    setReading: (id: number, isReading: boolean): void => streams.get(id)?.setReading(isReading),
    setKeepAlive: (id: number, keepAlive: KeepAlive | null): void =>
      streams.get(id)?.socket.setKeepAlive(keepAlive),
    shutDown: (id: number): void => streams.get(id)?.shutDown(),
    close(id: number, how: 'close' | 'reset'): void {
      streams.get(id)?.close(how);
      streams.delete(id);
      subscribers.delete(id);
    },
  };
}
