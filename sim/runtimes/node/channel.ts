/**
 * Calls between two threads of which only one runs at a time. Who calls sleeps until the answer is there, and meanwhile answers what it is asked.
 *
 *     the caller     run on ------>             wake the story -> crash 4 ------>          <-- next in 300 ms            <-- done
 *     the programs             events ... ------^                          done --^                         events ... --^
 *
 * So a run of Node programs is synchronous, like every other, for those who shrink, fork and replay it, and a test's story and check stay closures.
 */
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import type { Loose } from './process.ts';

/** Slots of the memory that both see. */
const letters = 0;
const signsOfLife = 1;
const lookMs = 500;

export interface ChannelEnd {
  readonly port: MessagePort;
  readonly shared: Int32Array;
}

type Letter =
  | { readonly call: string; readonly args: unknown[] }
  | { readonly result: unknown }
  | { readonly error: Error };

/** `Other`: what the other thread can be asked. */
export class Channel<Other> {
  /** What this one can be asked. */
  served: Loose = {};
  private readonly end: ChannelEnd;
  private readonly onSilence: (ms: number) => void;

  /** `onSilence`: told for how long the other has given no sign of life. */
  constructor(end: ChannelEnd, onSilence: (ms: number) => void = () => undefined) {
    this.end = end;
    this.onSilence = onSilence;
  }

  /** Its methods, as if it were here. */
  readonly other = new Proxy(
    {},
    {
      get:
        (_, call: string) =>
        (...args: unknown[]) =>
          this.ask(call, args),
    },
  ) as Other;

  private ask(call: string, args: unknown[]): unknown {
    this.send({ call, args });
    for (;;) {
      const letter = this.receive();
      if ('result' in letter) return letter.result;
      if ('error' in letter) throw Object.assign(new Error(), letter.error);
      try {
        this.send({ result: this.served[letter.call](...letter.args) });
      } catch (error) {
        this.fail(error);
      }
    }
  }

  /** Answers for ever; here a method may wait. */
  async serve(): Promise<never> {
    for (;;) {
      const letter = this.receive();
      try {
        if ('call' in letter) this.send({ result: await this.served[letter.call](...letter.args) });
      } catch (error) {
        this.fail(error);
      }
    }
  }

  /** The other's call throws this. */
  fail(error: unknown): void {
    const { name, message, stack = '' } = error instanceof Error ? error : new Error(String(error));
    this.send({ error: { name, message, stack } });
  }

  showLife(): void {
    Atomics.add(this.end.shared, signsOfLife, 1);
  }

  private send(letter: Letter): void {
    const { port, shared } = this.end;
    // oxlint-disable-next-line unicorn/require-post-message-target-origin
    port.postMessage(letter);
    Atomics.add(shared, letters, 1);
    Atomics.notify(shared, letters);
  }

  private receive(): Letter {
    const { port, shared } = this.end;
    for (let silentMs = 0; ;) {
      const [count, signs] = [Atomics.load(shared, letters), Atomics.load(shared, signsOfLife)];
      const received = receiveMessageOnPort(port);
      if (received !== undefined) return received.message;
      if (Atomics.wait(shared, letters, count, lookMs) !== 'timed-out') continue;
      silentMs = Atomics.load(shared, signsOfLife) === signs ? silentMs + lookMs : 0;
      this.onSilence(silentMs);
    }
  }
}
