/** The handle beneath a child's standard streams and its IPC channel, in place of Node's native Pipe. */
import { Socket } from 'node:net';
import { msg } from '../../../base/message.ts';
import { errno } from '../net/addresses.ts';
import { type Completion, type Request, StreamHandle, type WriteResult } from '../net/stream_handle.ts';
import { type ActiveHandle, notSimulatedStub, soon } from '../process.ts';
import type { PortMessage } from '../task_ports.ts';
import type { TaskCalls } from '../tasks.ts';

const refuseHandle = notSimulatedStub(
  'sending a socket or a server to another process',
  msg('node/advice-cluster', 'let the workers of `cluster` listen on the port'),
);

/** One end of a socket pair. An empty message stands for the end of one direction. */
export class ChildPipe extends StreamHandle implements ActiveHandle {
  readonly what = 'pipe';
  /** Every write completes at once. */
  readonly writeQueueSize = 0;
  private readonly remote = this.process.remote<TaskCalls>();
  private port = 0;
  private callback = 0;
  private isRef = true;

  /** Connects the handle to a new channel, and returns the port of the other end. */
  connectToChild(): number {
    const [own, childs] = this.remote.call.createChannel();
    this.attach(own);
    return childs;
  }

  /** Connects the handle to one of the descriptors that this process was started with. */
  open(descriptor: number): number {
    const port = this.process.spec.child?.pipes[descriptor];
    if (port === undefined) return errno('EBADF');
    this.attach(port);
    return 0;
  }

  /** Wraps the handle in a socket. */
  toSocket(direction: 'readable' | 'writable'): Socket {
    // Node takes any stream handle, but its types name only a bound socket.
    return new Socket({
      handle: this as never,
      readable: direction === 'readable',
      writable: direction === 'writable',
    });
  }

  private attach(port: number): void {
    let hasEnded = false;
    const callback = this.process.register(
      this.process.bound((message: PortMessage | null) => {
        if (hasEnded) return;
        hasEnded = message?.value === undefined;
        this.deliver(hasEnded ? errno('EOF') : (message?.value as Uint8Array));
      }),
    );
    [this.port, this.callback] = [port, callback];
    this.remote.send.openPort(port, callback);
    this.remote.send.setFlowing(port, true);
    this.onReadingChanged();
  }

  ref(): void {
    this.isRef = true;
    this.onReadingChanged();
  }

  unref(): void {
    this.isRef = false;
    this.onReadingChanged();
  }

  hasRef(): boolean {
    return this.isRef;
  }

  protected onReadingChanged(): number {
    const { activeHandles } = this.process;
    if (this.isRef && this.isReading && this.port !== 0 && !this.isClosed) activeHandles.add(this);
    else activeHandles.delete(this);
    return 0;
  }

  override writeBuffer(request: Request | null, bytes: Uint8Array, handle?: unknown): WriteResult {
    return handle ? refuseHandle() : super.writeBuffer(request, bytes);
  }

  override writeUtf8String(request: Request | null, text: string, handle?: unknown): WriteResult {
    return this.writeBuffer(request, Buffer.from(text), handle);
  }

  protected send(bytes: Uint8Array): number {
    if (this.process.isOver) return 0;
    return this.remote.call.sendOnPort(this.port, { value: new Uint8Array(bytes), ports: [] })
      ? 0
      : errno('EPIPE');
  }

  protected sendEnd(onComplete: Completion): number {
    this.remote.send.sendOnPort(this.port, { value: undefined, ports: [] });
    soon(() => onComplete(0));
    return 0;
  }

  close(onClosed?: () => void): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.remote.send.closePort(this.port);
    this.process.unregister(this.callback);
    this.onReadingChanged();
    if (onClosed !== undefined) soon(onClosed);
  }
}
