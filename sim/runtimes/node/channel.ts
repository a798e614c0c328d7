/**
 * Synchronous calls between two threads, only one of which runs at a time. The caller blocks until the result
 * arrives, and meanwhile serves the calls that the other thread makes.
 */
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import { createProxy, dispatch, type NamedCall } from './protocol.ts';

/** The index of the only number that the two threads share. */
const messageCount = 0;
const pollMs = 500;
/** The real functions, which the worker thread replaces for its programs. */
const { notify, wait } = Atomics;

/** The port and the shared memory from which a thread creates its `Channel`. */
export interface ChannelEnd {
  readonly port: MessagePort;
  readonly shared: Int32Array;
}

type Message = { readonly call: NamedCall } | { readonly result: unknown } | { readonly error: Error };

/** One thread's end of the channel. The type `Other` describes the methods that the other thread serves. */
export class Channel<Other> {
  /** The methods that this thread serves. */
  served: object = {};
  /** The other thread's methods. */
  readonly other = createProxy((call) => this.request(call)) as Other;
  private readonly end: ChannelEnd;
  /**
   * The port's original `postMessage`. It is saved at construction, because determinism/apis.ts later patches
   * that method in the worker thread.
   */
  private readonly post: (message: Message) => void;
  private readonly onSilence: (ms: number) => void;

  /** `onSilence` is called during a long wait, with the time that it has taken so far. */
  constructor(end: ChannelEnd, onSilence: (ms: number) => void = () => undefined) {
    this.end = end;
    this.post = end.port.postMessage.bind(end.port);
    this.onSilence = onSilence;
  }

  private request(call: NamedCall): unknown {
    this.send({ call });
    for (;;) {
      const message = this.receive();
      if ('result' in message) return message.result;
      if ('error' in message) throw Object.assign(new Error(), message.error);
      try {
        this.send({ result: dispatch(this.served, message.call) });
      } catch (error) {
        this.fail(error);
      }
    }
  }

  /**
   * Serves the other thread's calls forever. Unlike the calls served during `request`, these may return a
   * Promise.
   */
  async serve(): Promise<never> {
    for (;;) {
      const message = this.receive();
      try {
        if ('call' in message) this.send({ result: await dispatch(this.served, message.call) });
      } catch (error) {
        this.fail(error);
      }
    }
  }

  /**
   * Completes the call that is being served with `result`, although its handler is still running, and blocks
   * until the next call. The handler's own result then completes that call, which is returned.
   */
  suspend(result: unknown): NamedCall {
    this.send({ result });
    return (this.receive() as { readonly call: NamedCall }).call;
  }

  /** Makes the other thread's call throw an error with the same name, message and stack. */
  fail(error: unknown): void {
    const { name, message, stack = '' } = error instanceof Error ? error : new Error(String(error));
    this.send({ error: { name, message, stack } });
  }

  private send(message: Message): void {
    this.post(message);
    Atomics.add(this.end.shared, messageCount, 1);
    notify(this.end.shared, messageCount);
  }

  private receive(): Message {
    const { port, shared } = this.end;
    for (let silentMs = 0; ;) {
      const messages = Atomics.load(shared, messageCount);
      const received = receiveMessageOnPort(port);
      if (received !== undefined) return received.message;
      if (wait(shared, messageCount, messages, pollMs) === 'timed-out') this.onSilence((silentMs += pollMs));
    }
  }
}
