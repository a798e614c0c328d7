/** The life of each TCP connection up to a snapshot: who opened it, what it carried, and why it is dead. */
import { groupBy } from '../base/group_by.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { formatShortTime } from '../faults/schedule.ts';
import type { RecordedSocket } from '../run/world/recorder.ts';
import type { Snapshot } from '../run/world/snapshot.ts';
import { eventsOfKind } from '../trace/trace.ts';
import type { SocketState } from '../world/tcp_segment.ts';
import type { LocalAction, MessageAction } from './action.ts';
import type { RunActions } from './run_actions.ts';
import type { DraftFinding } from './diagnosis.ts';

/** One end of a connection. */
export interface Connection {
  readonly lane: number;
  readonly peer: number;
  /** The peer for a reader: `db:5432`, or only the machine if the peer has connected. */
  readonly address: string;
  readonly opened: RecordedSocket;
  /** Its state at the snapshot if it `isOpen`, and otherwise its final one. */
  readonly state: SocketState;
  /** Whether its process had it open at the snapshot. */
  readonly isOpen: boolean;
  /** The messages that this end has sent, and those that the peer has, in order. */
  readonly sent: readonly MessageAction[];
  readonly received: readonly MessageAction[];
  /** The order of its last read, or -1. */
  readonly lastRead: number;
}

const keyOf = ({ local, remote }: SocketState): string =>
  `${local.machine}:${local.port} ${remote.machine}:${remote.port}`;

/** Returns the ends of all connections that were opened before `order`, oldest first. */
export function connectionsOf(
  { all, capture: { recorder, world } }: RunActions,
  { order, processes }: Pick<Snapshot, 'order' | 'processes'>,
): Connection[] {
  const open = new Map(processes.flatMap(({ sockets }) => sockets.map((state) => [keyOf(state), state])));
  const messages = all.filter((each): each is MessageAction => each.kind === 'message' && each.order < order);
  const byStream = groupBy(messages, ({ stream }) => stream);
  const sockets = recorder.sockets.filter((each) => each.order < order);
  return sockets.map((opened) => {
    const final = opened.inspect();
    const { local, remote, isAccepted } = final;
    const incoming = recorder.streamOf(remote, local);
    const name = world.nameOf(remote.machine);
    return {
      lane: local.machine,
      peer: remote.machine,
      address: isAccepted ? name : `${name}:${remote.port}`,
      opened,
      state: open.get(keyOf(final)) ?? final,
      isOpen: open.has(keyOf(final)),
      sent: byStream.get(recorder.streamOf(local, remote)) ?? [],
      received: byStream.get(incoming) ?? [],
      lastRead: incoming.reads.findLast((read) => read.order < order)?.order ?? -1,
    };
  });
}

/** Whether the protocol of a message is not decoded, so that no response is paired with it. */
export const isUnpaired = ({ request }: MessageAction): boolean => request.payload?.title === '';

/** Returns the requests on a connection whose response had not arrived by `order`. */
export function unansweredOn({ sent, lastRead }: Connection, order: number): MessageAction[] {
  return sent.filter((call) =>
    isUnpaired(call) ? call.order > lastRead : (call.response?.arrival?.order ?? Infinity) > order,
  );
}

/** Whether this end takes the connection for established, although nothing can ever arrive on it. */
export function isDead({ isOpen, state }: Connection): boolean {
  const { fault, peerEndedNs, finNs } = state;
  const isCut = fault === 'blackhole' || fault === 'forgotten' || peerEndedNs !== null;
  return isOpen && state.state === 'established' && finNs === null && isCut;
}

/** States what has killed a connection that `isDead`. */
export function describeDeath(
  { capture: { trace, world } }: RunActions,
  { lane, peer, state: { fault, faultEvent, peerEndedNs } }: Connection,
): DraftFinding {
  const names = { machine: world.nameOf(lane), peer: world.nameOf(peer) };
  const faultNs = trace.timesNs[faultEvent ?? -1] ?? Infinity;
  if ((fault === 'blackhole' || fault === 'forgotten') && faultNs <= (peerEndedNs ?? Infinity)) {
    const time = formatShortTime(faultNs);
    return {
      fault: faultEvent,
      label:
        fault === 'blackhole'
          ? msg(
              'hang/blackholed',
              'That connection is dead: it was blackholed at {time}, and nothing has arrived on it since.',
              { time },
            )
          : msg(
              'hang/forgotten',
              'That connection is dead: a NAT or firewall on its path forgot it at {time}, which {machine} learns only if it sends something.',
              { time, machine: names.machine },
            ),
    };
  }
  const fields = { ...names, time: formatShortTime(peerEndedNs ?? 0) };
  const crash = eventsOfKind(trace, 'crash').find(
    (event) => trace.lanes[event] === peer && trace.timesNs[event] === peerEndedNs,
  );
  if (crash !== undefined)
    return {
      fault: trace.causes[crash],
      label: msg(
        'hang/peer-lost-power',
        'That connection is half-open: {peer} lost power at {time} and forgot it, without notifying {machine}.',
        fields,
      ),
    };
  return {
    fault: faultEvent,
    label: msg(
      'hang/peer-gone',
      'That connection is half-open: it ended on {peer} at {time}, and no FIN or reset has reached {machine}.',
      fields,
    ),
  };
}

/** States whether the kernel will ever notice that a connection is dead. */
export function describeProbing({ state: { keepAlive, isRetransmitting } }: Connection): StructuredMessage {
  if (isRetransmitting)
    return msg('hang/retransmitting', 'TCP gives up retransmitting only after about 15 minutes');
  if (keepAlive === null) return msg('hang/no-keep-alive', 'The connection has no TCP keep-alive');
  const seconds = keepAlive.idleSeconds + keepAlive.probes * keepAlive.intervalSeconds;
  return msg('hang/slow-keep-alive', 'TCP keep-alive needs up to {seconds} s of silence to notice', {
    seconds,
  });
}

/** Returns the row for the opening of a connection. */
export function openingOf({ lane, address, opened, state }: Connection): LocalAction {
  const { atNs, order, cause, source } = opened;
  const label = state.isAccepted
    ? msg('explain/accepts', 'accepts a connection from {address}', { address })
    : msg('explain/connects', 'connects to {address}', { address });
  return { kind: 'process', lane, atNs, order, cause, source, events: [Math.floor(order)], label };
}
