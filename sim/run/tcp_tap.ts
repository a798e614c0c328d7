/** Passes the bytes that a process writes to its sockets, and reads from them, to the run's recorder. */
import type { TcpHandler, TcpSocket, TcpSockets } from '../world/tcp.ts';
import type { VirtualMachine } from './machine.ts';
import type { Recorder } from './recorder.ts';

/** Makes the sockets report to the recorder. Runs without a recorder do not pay for this. */
export function tapSockets(sockets: TcpSockets, machine: VirtualMachine, recorder: Recorder): void {
  const tapWrites = (socket: TcpSocket): TcpSocket => {
    const write = socket.write.bind(socket);
    socket.write = (bytes) => {
      recorder.onWrite(machine, socket.local, socket.remote, bytes);
      return write(bytes);
    };
    return socket;
  };
  const tapReads = (handler: TcpHandler, socketOf: () => TcpSocket): TcpHandler =>
    Object.assign(Object.create(handler) as TcpHandler, {
      onData(bytes: Uint8Array | null) {
        if (bytes !== null) recorder.onRead(machine, socketOf().remote, socketOf().local, bytes.length);
        handler.onData(bytes);
      },
    });
  const [connect, listen] = [sockets.connect.bind(sockets), sockets.listen.bind(sockets)];
  sockets.connect = (remote, handler, ...rest) => {
    const socket: TcpSocket = tapWrites(connect(remote, tapReads(handler, () => socket), ...rest));
    return socket;
  };
  sockets.listen = (port, accept, ...rest) => listen(port, (socket) => tapReads(accept(tapWrites(socket)), () => socket), ...rest);
}
