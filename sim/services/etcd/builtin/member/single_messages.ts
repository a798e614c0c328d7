/** Drops or delays one message in flight. Its send event identifies it in the trace and in the scheduler. */
import { messageTypeNames } from '../../../../../core/raft/message_names.ts';
import { argument, Kind } from '../../../../trace/kinds.ts';
import type { MessageChoice, SingleMessages } from '../../faults/context.ts';
import { type ClusterState, Ev } from '../../state/cluster_state.ts';
import type { Transport } from './transport.ts';

const [sendTo, sendType] = [argument('send', 'to'), argument('send', 'type')];
const [requestTo, responseTo] = [argument('requestSend', 'to'), argument('responseSend', 'to')];

/** The scheduler events whose `a` is a send event. A duplicate shares the fate of its original. */
export const arrivalKinds: ReadonlySet<number> = new Set([
  Ev.message,
  Ev.messageCopy,
  Ev.snapshot,
  Ev.request,
  Ev.response,
]);

export class MessagesInFlight implements SingleMessages {
  private readonly clusterState: ClusterState;
  private readonly transport: Transport;

  constructor(clusterState: ClusterState, transport: Transport) {
    this.clusterState = clusterState;
    this.transport = transport;
  }

  isInFlight(choice: MessageChoice): boolean {
    return this.clusterState.scheduler.has(this.arrivalOf(choice));
  }

  drop(choice: MessageChoice): void {
    const taken = this.clusterState.scheduler.takeOut(this.arrivalOf(choice));
    this.transport.lose(
      taken.map(({ kind, target, a, b, payload }) => ({ kind, to: target, sendEvent: a, from: b, payload })),
      'loss',
    );
  }

  delay(choice: MessageChoice, byNs: number): void {
    const { scheduler, network } = this.clusterState;
    for (const { timeNs, kind, target, a, b, payload } of scheduler.takeOut(this.arrivalOf(choice))) {
      scheduler.schedule(timeNs + byNs, kind, target, a, b, payload);
      network.addLateMessage(timeNs + byNs);
    }
  }

  private arrivalOf(choice: MessageChoice): (kind: number, target: number, a: number) => boolean {
    const sendEvent = this.sendEventOf(choice);
    return (kind, _, a) => sendEvent !== undefined && a === sendEvent && arrivalKinds.has(kind);
  }

  private sendEventOf({ from, to, type, skip }: MessageChoice): number | undefined {
    const { trace } = this.clusterState;
    const matches = (event: number): boolean => {
      const kind = trace.kinds[event];
      if (kind === Kind.send)
        return trace.arg(event, sendTo) === to && messageTypeNames[trace.arg(event, sendType)] === type;
      if (type !== undefined) return false;
      if (kind === Kind.requestSend) return trace.arg(event, requestTo) === to;
      return kind === Kind.responseSend && trace.arg(event, responseTo) === to;
    };
    let left = skip;
    for (let event = trace.length - 1; event >= 0; event--)
      if (trace.lanes[event] === from && matches(event) && left-- === 0) return event;
    return undefined;
  }
}
