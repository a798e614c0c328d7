/**
 * Connects TCP to the scheduler and the trace. Each segment is a message with the checksum of its bytes. If a
 * service has decoded the segment, the trace has the messages that it carries instead, as a packet capture
 * does: a retransmission sends them again.
 */
import { crc32c } from '../../../core/base/crc32c.ts';
import { dropReasons, Kind } from '../../trace/kinds.ts';
import { TcpNetwork } from '../../world/tcp.ts';
import type { CarriedMessage, TcpSegment } from '../../world/tcp_segment.ts';
import type { World } from './world.ts';

const endKinds = new Map([
  [Kind.send, { delivered: Kind.deliver, dropped: Kind.drop }],
  [Kind.requestSend, { delivered: Kind.requestDeliver, dropped: Kind.requestDrop }],
  [Kind.responseSend, { delivered: Kind.responseDeliver, dropped: Kind.requestDrop }],
]);
const networks = new WeakMap<World, TcpNetwork>();

/** Returns the TCP ports of a world, which are created on first use. */
export function tcpOf(world: World): TcpNetwork {
  const tcp = networks.get(world) ?? createTcp(world);
  networks.set(world, tcp);
  return tcp;
}

function createTcp(world: World): TcpNetwork {
  const { network, scheduler, trace, counts } = world;
  const send = ({ from, to, cause }: TcpSegment, message: CarriedMessage): number => {
    counts.sent++;
    if ('operation' in message)
      return trace.add(
        message.isResponse ? Kind.responseSend : Kind.requestSend,
        from,
        cause,
        to,
        message.operation,
      );
    const sent = trace.begin(Kind.send, from, cause);
    for (const value of [to, message.type, ...message.details]) trace.argument(value);
    return sent;
  };
  /**
   * Delivers each message of a segment, or drops it for a reason. Their sending events are consecutive, and
   * `last` is the last of them.
   */
  const end = (segment: TcpSegment, last: number, reason?: number): number => {
    const outcome = reason === undefined ? 'delivered' : 'dropped';
    let event = -1;
    for (let sent = last + 1 - (segment.messages?.length ?? 1); sent <= last; sent++) {
      const kind = endKinds.get(trace.kinds[sent] as number)?.[outcome] as number;
      // The second argument is the type or the operation, in all of these kinds.
      event = trace.add(kind, segment.to, sent, segment.from, trace.arg(sent, 1), reason);
      counts[outcome]++;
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
      for (const message of segment.messages ?? []) if ('type' in message) message.onArrival?.();
      return end(segment, sent);
    },
    onDrop: (segment, sent, reason) => end(segment, sent, dropReasons.indexOf(reason)),
  });
}
