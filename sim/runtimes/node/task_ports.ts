/**
 * The queues between the processes and threads of one process tree, in the simulation's thread. A port is one
 * end of a pipe, of a `MessageChannel` or of a `BroadcastChannel`. Messages arrive once and in order, each in
 * a turn of its own, and the end of the channel arrives after them. Queues have no limit.
 */
import type { ProcessHost } from '../../run/machines/process.ts';
import type { RandomStream } from '../../world/random.ts';

/** Bytes or a cloned value, and the ids of the ports that travel with it. */
export interface PortMessage {
  readonly value: unknown;
  readonly ports: readonly number[];
}

/** The process or thread that a port belongs to. */
interface PortOwner {
  readonly host: ProcessHost;
  whenUnblocked(work: () => void): void;
}

/** The time that it takes to wake the receiver. */
const latencyNsMin = 30_000;
export const latencyNsMax = 100_000;

/** One end of a channel. */
export class Port {
  readonly id: number;
  /** Null while the port travels in a message. */
  owner: PortOwner | null;
  /** Whether messages are delivered. If not, they wait, and so does the end of the channel behind them. */
  isFlowing = false;
  private readonly table: PortTable;
  /** All open ends of the channel, including this one. */
  private readonly ends: Set<Port>;
  private readonly isBroadcast: boolean;
  private readonly queue: PortMessage[] = [];
  private receive: ((message: PortMessage | null) => void) | null = null;
  private isScheduled = false;

  constructor(table: PortTable, id: number, owner: PortOwner, ends: Set<Port>, isBroadcast: boolean) {
    this.table = table;
    this.id = id;
    this.owner = owner;
    this.ends = ends.add(this);
    this.isBroadcast = isBroadcast;
  }

  /** Gives the port to a process or thread. `receive` gets null at the end of the channel. */
  moveTo(owner: PortOwner | null, receive: Port['receive'] = null): void {
    this.owner = owner;
    this.receive = receive;
    this.isFlowing = this.isScheduled = false;
    this.schedule();
  }

  /** Returns whether another end is open. */
  send(message: PortMessage): boolean {
    const receivers = this.ends.has(this) ? [...this.ends].filter((end) => end !== this) : [];
    for (const id of message.ports) this.table.find(id)?.moveTo(null);
    for (const end of receivers) {
      end.queue.push(message);
      end.schedule();
    }
    if (receivers.length === 0) this.discard(message);
    return receivers.length > 0;
  }

  /** Removes and returns the oldest message, if there is one. */
  take(): PortMessage | undefined {
    const message = this.queue.shift();
    this.schedule();
    return message;
  }

  close(): void {
    if (!this.ends.delete(this)) return;
    this.table.remove(this);
    this.receive = null;
    for (const message of this.queue.splice(0)) this.discard(message);
    for (const end of this.ends) end.schedule();
  }

  /** Makes sure that what is due will be delivered. */
  schedule(delayNs?: number): void {
    const { owner, receive } = this;
    if (this.isScheduled || owner === null || receive === null || !this.isDue) return;
    this.isScheduled = true;
    const deliver = (): void => {
      if (this.receive !== receive) return;
      this.isScheduled = false;
      if (!this.isDue) return;
      const message = this.queue.shift() ?? null;
      if (message === null) this.close();
      else this.schedule(0);
      receive(message);
    };
    // A blocked thread's messages stay in the queue, where `receiveMessageOnPort` finds them.
    owner.host.post(
      () => owner.whenUnblocked(deliver),
      delayNs ?? this.table.random.between(latencyNsMin, latencyNsMax),
    );
  }

  private get isDue(): boolean {
    return this.queue.length > 0 ? this.isFlowing : !this.isBroadcast && this.ends.size < 2;
  }

  private discard({ ports }: PortMessage): void {
    for (const id of ports) this.table.find(id)?.close();
  }
}

/** The open ports of one process tree. */
export class PortTable {
  readonly random: RandomStream;
  private readonly ports = new Map<number, Port>();
  private lastId = 0;

  constructor(random: RandomStream) {
    this.random = random;
  }

  /** Adds an end to the channel that has these `ends`. */
  create(owner: PortOwner, ends: Set<Port>, isBroadcast = false): number {
    const id = ++this.lastId;
    this.ports.set(id, new Port(this, id, owner, ends, isBroadcast));
    return id;
  }

  find(id: number): Port | undefined {
    return this.ports.get(id);
  }

  remove(port: Port): void {
    this.ports.delete(port.id);
  }

  closeAllOf(owner: PortOwner): void {
    for (const port of this.ports.values()) if (port.owner === owner) port.close();
  }
}
