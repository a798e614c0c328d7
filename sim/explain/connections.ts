/**
 * The life of each TCP connection up to a snapshot: who opened it, what it carried, and why it is dead. A
 * lane is the number of a machine or a client, and an order is a position among the trace's events.
 */
import { groupBy } from '../base/group_by.ts';
import { msg } from '../base/message.ts';
import type { RecordedSocket } from '../run/world/recorder.ts';
import type { Moment, Snapshot } from '../run/world/snapshot.ts';
import { eventsOfKind, type Trace } from '../trace/trace.ts';
import type { SocketState } from '../world/tcp_segment.ts';
import { type LocalAction, type MessageAction, noteAt } from './action.ts';
import type { RunActions } from './run_actions.ts';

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
  readonly lastRead: Moment | undefined;
}

const keyOf = ({ local, remote }: SocketState): string =>
  `${local.machine}:${local.port} ${remote.machine}:${remote.port}`;

/** Returns the ends of all connections that were opened before `order`, oldest first. */
export function connectionsOf(
  { all, capture: { recorder, world } }: RunActions,
  { order, processes }: Pick<Snapshot, 'order' | 'processes'>,
): Connection[] {
  const openSockets = processes.flatMap(({ sockets }) => sockets);
  const statesAtSnapshot = new Map(openSockets.map((state) => [keyOf(state), state]));
  const messages = all.filter((each): each is MessageAction => each.kind === 'message' && each.order < order);
  const byStream = groupBy(messages, ({ stream }) => stream);
  const sockets = recorder.sockets.filter((each) => each.order < order);
  return sockets.map((opened) => {
    // The run is over, so this is the socket's final state. The snapshot has only the open sockets.
    const final = opened.inspect();
    const { local, remote, isAccepted } = final;
    const incoming = recorder.streamOf(remote, local);
    const name = world.nameOf(remote.machine);
    return {
      lane: local.machine,
      peer: remote.machine,
      address: isAccepted ? name : `${name}:${remote.port}`,
      opened,
      state: statesAtSnapshot.get(keyOf(final)) ?? final,
      isOpen: statesAtSnapshot.has(keyOf(final)),
      sent: byStream.get(recorder.streamOf(local, remote)) ?? [],
      received: byStream.get(incoming) ?? [],
      lastRead: incoming.reads.findLast((read) => read.order < order),
    };
  });
}

/** Whether this end is the client, which has opened the connection. */
export const isOutgoing = ({ state }: Connection): boolean => !state.isAccepted;

/** Returns a connection's requests whose responses have not arrived by a moment. */
export function unansweredOn({ sent, lastRead }: Connection, moment: Moment): MessageAction[] {
  return sent.filter(({ isUnpaired, order, response }) => {
    // In an unknown protocol, any read after the request counts as its response.
    if (isUnpaired) return lastRead === undefined || lastRead.order < order;
    return response?.arrival === undefined || response.arrival.order > moment.order;
  });
}

/** Whether this end takes the connection for established, although nothing can ever arrive on it. */
export function isDead({ isOpen, state }: Connection): boolean {
  const hasReceivedFin = state.finNs !== null;
  const isPeerGone = state.peerEndedNs !== null;
  const seemsEstablished = isOpen && state.state === 'established' && !hasReceivedFin;
  // The network silently drops its packets, or a NAT on its path has forgotten it.
  const isPathBroken = state.fault === 'blackhole' || state.fault === 'forgotten';
  return seemsEstablished && (isPathBroken || isPeerGone);
}

/** The reason why a connection is dead. */
export interface Death {
  readonly cause: 'blackhole' | 'forgotten' | 'peerLostPower' | 'peerEnded';
  readonly atNs: number;
  /** The trace event of the fault that is to blame. */
  readonly fault: number | undefined;
}

/** Finds what killed a dead connection first: a fault on its path, or the end of the peer's socket. */
export function findDeath(trace: Trace, { peer, state }: Connection): Death {
  const { fault: faultKind, faultEvent } = state;
  // Something that never happened gets an infinite time, so that the other cause comes first.
  const faultNs = faultEvent === undefined ? Infinity : (trace.timesNs[faultEvent] ?? Infinity);
  const peerEndedNs = state.peerEndedNs ?? Infinity;
  // `forgotten` means that a NAT on the path has dropped its entry for the connection.
  const isPathBroken = faultKind === 'blackhole' || faultKind === 'forgotten';
  if (isPathBroken && faultNs <= peerEndedNs) return { cause: faultKind, atNs: faultNs, fault: faultEvent };
  const peerCrashes = eventsOfKind(trace, 'crash').filter((event) => trace.lanes[event] === peer);
  const crash = peerCrashes.find((event) => trace.timesNs[event] === peerEndedNs);
  // A peer that kept its power sent a FIN or a reset. The connection's fault, if any, is why that was lost.
  if (crash === undefined) return { cause: 'peerEnded', atNs: peerEndedNs, fault: faultEvent };
  // A `crash` event is a power loss, and its cause is the event of the injected fault.
  return { cause: 'peerLostPower', atNs: peerEndedNs, fault: trace.causes[crash] };
}

/** Returns the row for the opening of a connection. */
export function openingOf({ lane, address, opened, state }: Connection): LocalAction {
  const label = state.isAccepted
    ? msg('explain/accepts', 'accepts a connection from {address}', { address })
    : msg('explain/connects', 'connects to {address}', { address });
  return noteAt({ ...opened, lane }, 'process', label);
}
