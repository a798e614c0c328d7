/** The life of each TCP connection up to a snapshot: who opened it, what it carried and how it ended. */
import { nsPerMs } from '../../core/limits.ts';
import type { LaneId } from '../base/lane.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import type { RecordedSocket } from '../run/world/recorder.ts';
import type { Snapshot } from '../run/world/snapshot.ts';
import type { SocketState } from '../world/tcp_segment.ts';
import type { MessageAction } from './action.ts';
import type { RunActions } from './run_actions.ts';

/** One end of a connection. */
export interface Connection {
  readonly lane: LaneId;
  /** The peer for a reader: `db:5432`, or only the machine if the peer has connected. */
  readonly address: string;
  readonly opened: RecordedSocket;
  /** Its state at the snapshot if it `isOpen`, and otherwise its final one. */
  readonly state: SocketState;
  /** Whether its process had it open at the snapshot. */
  readonly isOpen: boolean;
  /** The messages that this end has sent, in order. */
  readonly sent: readonly MessageAction[];
}

/** A process handles a packet within this time, unless it is unusually late. */
export const wakeNs = 5 * nsPerMs;

/** Returns when a connection failed at this end, or else when the other side's FIN arrived, or null. */
export const endNsOf = ({ failure, finNs, endedNs }: SocketState): number | null =>
  failure === null ? finNs : endedNs;

/** Describes that failure or that FIN. */
export function describeEnd({ address, state }: Connection): StructuredMessage {
  const code = state.failure;
  if (code !== null)
    return msg('crash/connection', 'its connection with {address} fails: {code}', { address, code });
  return state.isClosedByProxy
    ? msg('crash/proxy', 'a proxy closes its connection with {address}', { address })
    : msg('crash/peer', '{address} closes the connection', { address });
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
  const byStream = Map.groupBy(messages, ({ stream }) => stream);
  const isProbe = ({ local, remote }: SocketState): boolean =>
    recorder.probes.has(local) || recorder.probes.has(remote);
  const sockets = recorder.sockets.filter((each) => each.order < order && !isProbe(each.inspect()));
  return sockets.map((opened) => {
    // The run is over, so this is the socket's final state. The snapshot has only the open sockets.
    const final = opened.inspect();
    const { local, remote, isAccepted } = final;
    const name = world.nameOf(remote.machine);
    return {
      lane: local.machine,
      address: isAccepted ? name : `${name}:${remote.port}`,
      opened,
      state: statesAtSnapshot.get(keyOf(final)) ?? final,
      isOpen: statesAtSnapshot.has(keyOf(final)),
      sent: byStream.get(recorder.streamOf(local, remote)) ?? [],
    };
  });
}
