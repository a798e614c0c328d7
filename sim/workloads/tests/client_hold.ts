/**
 * Makes a client wait in a replay, without its tests noticing. Its machine gets no event, and its clock is
 * frozen, so no timeout fires. It then learns which of its connections have ended, before it goes on.
 */
import { fromBytes, fromText, toBytes } from '../../../core/base/bytes.ts';
import { nsPerMs } from '../../../core/limits.ts';
import type { VirtualMachine } from '../../run/machines/machine.ts';
import { tcpOf } from '../../run/world/tcp_bridge.ts';
import type { World } from '../../run/world/world.ts';
import type { TcpSocket } from '../../world/tcp_socket.ts';

const pollNs = 250 * nsPerMs;
/** The time in which the client's processes drop their dead connections. */
const catchUpNs = 10 * nsPerMs;

/**
 * Ends a dead connection. A client that has yet to read a response on it would send its next request there,
 * before it sees the reset. So that response gets the header `Connection: close`, in the place of its `Date`.
 */
function retire(socket: TcpSocket): void {
  const { tap } = socket;
  socket.tap = {
    onRead(bytes) {
      const [, before = '', date] = /^(HTTP\/1\.1 (?:.+\r\n)+?)(date: .{29})/i.exec(fromBytes(bytes)) ?? [];
      if (date !== undefined)
        bytes.set(toBytes(fromText('Connection: close'.padEnd(date.length))), before.length);
      tap?.onRead(bytes);
    },
    onWrite: (bytes) => tap?.onWrite(bytes),
    onClose: () => tap?.onClose(),
  };
  socket.onReset(-1);
}

/** Holds a client's machine from now until `isOver` returns true. */
export function holdClient(world: World, client: number, isOver: () => boolean): void {
  const { scheduler, routes } = world;
  const { clock } = world.endpoints[client] as VirtualMachine;
  const heldNs = scheduler.nowNs;
  /** The events that were due when the wait began, and those that came during it. */
  const [due, later] = [[], []] as [(() => void)[], (() => void)[]];
  routes[client] = {
    onEvent(kind, a, b, payload) {
      const repeat = (): void => scheduler.schedule(scheduler.nowNs, kind, client, a, b, payload);
      (scheduler.nowNs === heldNs ? due : later).push(repeat);
    },
  };
  clock.holds++;
  clock.run({ frozen: true });
  const poll = (): void => {
    if (!isOver()) return world.after(pollNs, poll);
    Reflect.deleteProperty(routes, client);
    for (const socket of tcpOf(world).live) {
      const { local, remote, fault, peerEndedNs } = socket.inspect();
      const isDead = fault !== null || peerEndedNs !== null;
      if (local.machine === client && remote.machine !== client && isDead) retire(socket);
    }
    for (const repeat of later) repeat();
    world.after(catchUpNs, () => {
      clock.holds--;
      clock.run({ frozen: false });
      for (const repeat of due) repeat();
    });
  };
  world.after(pollNs, poll);
}
