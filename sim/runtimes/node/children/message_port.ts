/**
 * `MessageChannel`, `MessagePort` and `BroadcastChannel`. Node's native ports would deliver in real time, so
 * these send through the simulation's thread (task_ports.ts). Values are copied by the real structured clone,
 * so shared buffers stay shared.
 */
import type { EventEmitter } from 'node:events';
import { types } from 'node:util';
import { msg } from '../../../base/message.ts';
import { requireInternal } from '../internals.ts';
import { type ActiveHandle, type Callback, current, notSimulatedStub } from '../process.ts';
import type { PortMessage } from '../task_ports.ts';
import type { TaskCalls } from '../tasks.ts';

/**
 * Node's hybrid of EventTarget and EventEmitter, and the symbols of the methods that a subclass may override.
 */
const { NodeEventTarget, defineEventHandler, ...hooks } = requireInternal('internal/event_target') as {
  readonly NodeEventTarget: new () => EventTarget & Pick<EventEmitter, 'on' | 'emit'>;
  readonly defineEventHandler: (prototype: object, name: string) => void;
} & Readonly<Record<'kCreateEvent' | 'kNewListener' | 'kRemoveListener', symbol>>;

/** The only enumerable property of a port, and so all that a clone of it has. */
const marker = 'detcd:port';
const refuseTransfer = notSimulatedStub(
  'transferring a stream or a file handle to another thread',
  msg('node/advice-transfer', 'transfer ArrayBuffers and MessagePorts'),
);

/** The ports that the message being cloned transfers. */
let transferred: readonly unknown[] = [];

const cloneError = (text: string): Error => new DOMException(text, 'DataCloneError');

/** The state of a `MessagePort` or a `BroadcastChannel`. */
class End implements ActiveHandle {
  readonly what = 'message port';
  readonly id: number;
  isClosed = false;
  isRef = false;
  /** The ports that came with the message being dispatched. */
  arrived: readonly MessagePort[] = [];
  private readonly process = current();
  private readonly remote = this.process.remote<TaskCalls>();
  private readonly callback: number;
  private readonly onClosed: () => void;

  constructor(id: number, onMessage: (value: unknown) => void, onClosed: () => void) {
    const { process } = this;
    const callback = process.register(
      process.bound((message: PortMessage | null) => {
        if (message === null) return this.close();
        const { value, ports } = unpack(message);
        this.arrived = ports;
        onMessage(value);
      }),
    );
    [this.id, this.callback, this.onClosed] = [id, callback, onClosed];
    this.remote.send.openPort(id, callback);
  }

  setRef(isRef: boolean): void {
    this.isRef = isRef && !this.isClosed;
    if (this.isRef) this.process.activeHandles.add(this);
    else this.process.activeHandles.delete(this);
  }

  setFlowing(isFlowing: boolean): void {
    if (!this.isClosed) this.remote.send.setFlowing(this.id, isFlowing);
  }

  send(message: PortMessage): void {
    if (!this.isClosed) this.remote.send.sendOnPort(this.id, message);
  }

  take(): { message: unknown } | undefined {
    const message = this.isClosed ? undefined : this.remote.call.takeMessage(this.id);
    return message && { message: unpack(message).value };
  }

  /** A port that is `transferred` stays open for its next owner. */
  close(how?: 'transferred'): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.setRef(false);
    this.process.unregister(this.callback);
    if (how === undefined) this.remote.send.closePort(this.id);
    this.process.later(this.onClosed, 0);
  }
}

const ends = new WeakMap<object, End>();

function endOf(port: object): End {
  const end = ends.get(port);
  if (end !== undefined) return end;
  throw Object.assign(new TypeError('The "port" argument must be a MessagePort instance'), {
    code: 'ERR_INVALID_ARG_TYPE',
  });
}

/** Clones a value, and detaches the buffers and ports in `list`. Throws what `postMessage` throws. */
export function pack(
  value: unknown,
  list: Iterable<unknown> | { readonly transfer?: Iterable<unknown> } | null = [],
): PortMessage {
  const items = [...(list === null || Symbol.iterator in list ? (list ?? []) : (list.transfer ?? []))];
  const buffers = items.filter((item) => types.isArrayBuffer(item));
  const ports = items.filter((item) => item instanceof MessagePort).map(endOf);
  if (buffers.length + ports.length < items.length) refuseTransfer();
  if (ports.some(({ isClosed }) => isClosed))
    throw cloneError('MessagePort in transfer list is already detached');
  transferred = items;
  try {
    const clone: unknown = structuredClone(value, { transfer: buffers });
    for (const end of ports) end.close('transferred');
    return { value: clone, ports: ports.map(({ id }) => id) };
  } finally {
    transferred = [];
  }
}

/** Opens the ports that came with a message, and puts them in place of their markers. */
export function unpack({ value, ports: ids }: PortMessage): { value: unknown; ports: MessagePort[] } {
  const ports = ids.map(openPort);
  const seen = new Set<unknown>();
  const restore = (part: unknown): unknown => {
    if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return part;
    if (marker in part) return ports[ids.indexOf(part[marker] as number)];
    if (seen.has(part)) return part;
    seen.add(part);
    if (part instanceof Map) for (const [key, each] of part) part.set(key, restore(each));
    else if (part instanceof Set)
      for (const each of Array.from(part)) part.add((part.delete(each), restore(each)));
    else for (const [key, each] of Object.entries(part)) Reflect.set(part, key, restore(each));
    return part;
  };
  return { value: ids.length === 0 ? value : restore(value), ports };
}

/** Returns the `MessagePort` for a port that has passed to the current thread. */
export function openPort(id: number): MessagePort {
  const port = Reflect.construct(NodeEventTarget, [], MessagePort) as MessagePort;
  const get = (): number => {
    if (transferred.includes(port)) return id;
    throw cloneError('Object that needs transfer was found in message but not listed in transferList');
  };
  ends.set(
    port,
    new End(
      id,
      (value) => port.emit('message', value),
      () => port.emit('close'),
    ),
  );
  return Object.defineProperty(port, marker, { enumerable: true, get });
}

function messageEvent(data: unknown, ports: readonly MessagePort[] = []): Event {
  return Object.assign(new Event('message'), { data, ports, origin: '', lastEventId: '', source: null });
}

/** As in Node, a port starts, and keeps its thread alive, while it has a listener for messages. */
export class MessagePort extends NodeEventTarget {
  constructor() {
    super();
    throw Object.assign(new TypeError('Illegal constructor'), { code: 'ERR_CONSTRUCT_CALL_INVALID' });
  }

  postMessage(value: unknown, transfer?: Parameters<typeof pack>[1]): void {
    endOf(this).send(pack(value, transfer));
  }

  start(): void {
    endOf(this).setFlowing(true);
  }

  close(onClosed?: Callback): void {
    if (typeof onClosed === 'function') this.on('close', onClosed);
    endOf(this).close();
  }

  ref(): void {
    endOf(this).setRef(true);
  }

  unref(): void {
    endOf(this).setRef(false);
  }

  hasRef(): boolean {
    return endOf(this).isRef;
  }
}

function onListenersChanged(hook: symbol, isAdded: boolean) {
  return function (this: MessagePort, count: number, type: string, ...rest: unknown[]): void {
    if (type === 'message' && count === Number(isAdded)) {
      endOf(this).setRef(isAdded);
      endOf(this).setFlowing(isAdded);
    }
    (Reflect.get(NodeEventTarget.prototype, hook) as Callback).call(this, count, type, ...rest);
  };
}

Object.assign(MessagePort.prototype, {
  [hooks.kNewListener]: onListenersChanged(hooks.kNewListener, true),
  [hooks.kRemoveListener]: onListenersChanged(hooks.kRemoveListener, false),
  [hooks.kCreateEvent](this: MessagePort, data: unknown, type: string): Event {
    return type === 'message' ? messageEvent(data, endOf(this).arrived) : new Event(type);
  },
});

export class MessageChannel {
  readonly port1: MessagePort;
  readonly port2: MessagePort;

  constructor() {
    const [one, other] = current().remote<TaskCalls>().call.createChannel();
    this.port1 = openPort(one);
    this.port2 = openPort(other);
  }
}

/** Reaches the other channels of the same name in all threads of the process. */
export class BroadcastChannel extends EventTarget {
  readonly name: string;

  constructor(name: unknown) {
    super();
    this.name = String(name);
    const id = current().remote<TaskCalls>().call.joinBroadcast(this.name);
    const end = new End(
      id,
      (value) => this.dispatchEvent(messageEvent(value)),
      () => undefined,
    );
    ends.set(this, end);
    end.setFlowing(true);
    end.setRef(true);
  }

  postMessage(value: unknown): void {
    if (endOf(this).isClosed) throw new DOMException('BroadcastChannel is closed.', 'InvalidStateError');
    endOf(this).send(pack(value));
  }

  close(): void {
    endOf(this).close();
  }

  ref(): this {
    endOf(this).setRef(true);
    return this;
  }

  unref(): this {
    endOf(this).setRef(false);
    return this;
  }
}

for (const { prototype } of [MessagePort, BroadcastChannel])
  for (const name of ['message', 'messageerror']) defineEventHandler(prototype, name);

/** Removes and returns the oldest message that waits on a port. */
export function receiveMessageOnPort(port: object): { message: unknown } | undefined {
  return endOf(port).take();
}
