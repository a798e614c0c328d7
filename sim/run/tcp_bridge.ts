/**
 * Connects TCP to the scheduler and the trace. Each segment is a message with the checksum of its bytes. If a
 * service has decoded the segment, the trace has the messages that it carries instead, as a packet capture
 * does: a retransmission sends them again.
 */
import { crc32c } from '../../core/base/crc32c.ts';
import { argument, dropReasons, Kind } from '../trace/kinds.ts';
import { TcpNetwork } from '../world/tcp.ts';
import type { CarriedMessage, TcpSegment } from '../world/tcp_segment.ts';
import type { World } from './world.ts';

const sendType = argument('send', 'type');
const networks = new WeakMap<World, TcpNetwork>();

/** Returns the TCP ports of a world, which are created on first use. */
export function tcpOf(world: World): TcpNetwork {
  const tcp = networks.get(world) ?? createTcp(world);
  networks.set(world, tcp);
  return tcp;
}

function createTcp(world: World): TcpNetwork {
  const { network, scheduler, trace, counts } = world;
  const send = ({ from, to, cause }: TcpSegment, { type, details }: CarriedMessage): number => {
    counts.sent++;
    const sent = trace.begin(Kind.send, from, cause);
    for (const value of [to, type, ...details]) trace.argument(value);
    return sent;
  };
  /** Ends each message of a segment. Their `send` events are consecutive, and `last` is the last of them. */
  const end = (kind: number, segment: TcpSegment, last: number, reason?: number): number => {
    let event = -1;
    for (let sent = last + 1 - (segment.messages?.length ?? 1); sent <= last; sent++) {
      event = trace.begin(kind, segment.to, sent);
      trace.argument(segment.from);
      trace.argument(trace.arg(sent, sendType));
      if (reason !== undefined) trace.argument(reason);
      counts[reason === undefined ? 'delivered' : 'dropped']++;
    }
    return event;
  };
  return new TcpNetwork({
    network,
    random: world.random,
    nowNs: () => scheduler.nowNs,
    after: (delayNs, task) => world.after(delayNs, task),
    onSend(segment) {
      const { type, bytes, messages } = segment;
      if (messages !== undefined) return messages.reduce((_, message) => send(segment, message), -1);
      const details = [0, 0, 0, 0, 0, 0, crc32c(0, bytes), bytes.length];
      return send(segment, { type: world.messageTypeNumber(type), details });
    },
    onDeliver(segment, sent) {
      if (segment.messages !== undefined) for (const { onArrival } of segment.messages) onArrival?.();
      return end(Kind.deliver, segment, sent);
    },
    onDrop: (segment, sent, reason) => void end(Kind.drop, segment, sent, dropReasons.indexOf(reason)),
  });
}
