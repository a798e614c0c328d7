/** Connects TCP to the scheduler and the trace. Each segment is a message with the checksum of its bytes. */
import { crc32c } from '../../core/base/crc32c.ts';
import { dropReasons, Kind } from '../trace/kinds.ts';
import { TcpNetwork } from '../world/tcp.ts';
import type { World } from './world.ts';

const networks = new WeakMap<World, TcpNetwork>();

/** Returns the TCP ports of a world, which are created on first use. */
export function tcpOf(world: World): TcpNetwork {
  const tcp = networks.get(world) ?? createTcp(world);
  networks.set(world, tcp);
  return tcp;
}

function createTcp(world: World): TcpNetwork {
  const { network, scheduler, trace, counts } = world;
  return new TcpNetwork({
    network,
    random: world.random,
    nowNs: () => scheduler.nowNs,
    after: (delayNs, task) => world.after(delayNs, task),
    onSend({ from, to, type, bytes, cause }) {
      counts.sent++;
      const sent = trace.begin(Kind.send, from, cause);
      for (const value of [
        to,
        world.messageTypeNumber(type),
        0,
        0,
        0,
        0,
        0,
        0,
        crc32c(0, bytes),
        bytes.length,
      ])
        trace.argument(value);
      return sent;
    },
    onDeliver({ from, to, type }, sent) {
      counts.delivered++;
      return trace.add(Kind.deliver, to, sent, from, world.messageTypeNumber(type));
    },
    onDrop({ from, to, type }, sent, reason) {
      counts.dropped++;
      trace.add(Kind.drop, to, sent, from, world.messageTypeNumber(type), dropReasons.indexOf(reason));
    },
  });
}
