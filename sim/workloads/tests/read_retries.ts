/**
 * Decides whether a read's server error lasts. A service that has recovered may still fail a few requests,
 * each of which uses up one of a pool's dead connections. A record that is missing fails every attempt.
 */
import { fromBytes } from '../../../core/base/bytes.ts';
import { nsPerSecond } from '../../../core/limits.ts';
import { tcpOf } from '../../run/world/tcp_bridge.ts';
import type { SocketAddress } from '../../world/ports.ts';
import type { TcpSocket } from '../../world/tcp_socket.ts';
import { TcpStream } from '../../world/tcp_stream.ts';
import type { Execution } from './execution.ts';

/** A pool rarely has more connections: it is the default `max_connections` of Postgres. */
const retriesMax = 100;

/**
 * Waits in a replay until the execution writes its request number `index`, and pauses its process there.
 * The client then sends the same bytes once a second, and stops the replay. Calls `onLasting` if every
 * response is a server error. That needs plain HTTP/1.
 */
export function retryRead(execution: Execution, index: number, onLasting: () => void): void {
  const { host, traffic } = execution;
  const { world, machine } = host;
  const tapped = new WeakSet<TcpSocket>();
  let hasStarted = false;

  const send = (remote: SocketAddress, request: Uint8Array, count: number): void => {
    let response = '';
    const stream = new TcpStream(host.tcp.connect(remote), {
      onData(bytes) {
        if (bytes === null) return world.stop();
        response += fromBytes(bytes);
        if (!response.includes('\r\n')) return;
        stream.close();
        if (!/^HTTP\/1\.. 5/.test(response)) return world.stop();
        if (count < retriesMax) return host.post(() => send(remote, request, count + 1), nsPerSecond);
        onLasting();
        world.stop();
      },
      onError: () => world.stop(),
    });
    stream.write(request);
  };

  const onWrite = ({ remote }: TcpSocket, bytes: Uint8Array): void => {
    // The description is a request line, with the host before the path.
    const start = traffic.sent[index]?.description.replace(/ [^/]*/, ' ');
    if (hasStarted || start === undefined || !fromBytes(bytes).startsWith(start)) return;
    hasStarted = true;
    const request = Uint8Array.from(bytes);
    world.after(0, () => {
      // The test must neither clean up its data nor be given up meanwhile.
      machine.clock.holds++;
      for (const child of machine.children.values()) child.pause(machine.cause);
      host.post(() => send(remote, request, 1), nsPerSecond);
    });
    // A retry may get no response.
    world.after(2 * retriesMax * nsPerSecond, () => world.stop());
  };

  world.observe(() => {
    if (hasStarted) return;
    for (const socket of tcpOf(world).live) {
      if (socket.local.machine !== machine.number || tapped.has(socket)) continue;
      tapped.add(socket);
      const { tap } = socket;
      socket.tap = {
        onRead: (bytes) => tap?.onRead(bytes),
        onWrite(bytes) {
          onWrite(socket, bytes);
          tap?.onWrite(bytes);
        },
        onClose: () => tap?.onClose(),
        hidesClose: (isByFault) => tap?.hidesClose?.(isByFault) === true,
      };
    }
  });
}
