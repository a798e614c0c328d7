/**
 * A Node process, as the world's thread sees it: it runs the turns and applies the system calls
 * (protocol.ts).
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { ProcessHost } from '../../run/process.ts';
import {
  type CallbackId,
  dispatch,
  type Executable,
  type NamedCall,
  type TurnEvent,
  type WorldCalls,
} from './protocol.ts';
import { sessionOf, type WorkerSession } from './session.ts';

let processCount = 0;

/** The handle of a process whose code runs in the worker. */
export class RemoteProcess implements WorldCalls {
  readonly host: ProcessHost;
  private readonly id = ++processCount;
  private readonly session: WorkerSession;
  private calls: object = {};

  constructor(host: ProcessHost) {
    this.host = host;
    this.session = sessionOf(host.world);
    host.onEnd(() => this.session.release(this.id));
  }

  /** Runs the first turn. `calls` are the system calls that the process can make. */
  start(executable: Executable, calls: object): void {
    const {
      name,
      random,
      machine: { number: machine, incarnation },
    } = this.host;
    this.calls = calls;
    this.turn('start', {
      session: this.session.id,
      name,
      machine,
      incarnation,
      randomPath: `${random.path}/${incarnation}`,
      executable,
    });
  }

  /**
   * Runs a function of the process now. Call it only from a callback of the host, never from a system call.
   */
  invoke<Args extends readonly unknown[]>(callback: CallbackId<Args>, ...args: NoInfer<Args>): void {
    this.turn('callback', callback, ...args);
  }

  /** Runs a function of the process in an event of its own. */
  post<Args extends readonly unknown[]>(callback: CallbackId<Args>, ...args: NoInfer<Args>): void {
    this.host.post(() => this.invoke(callback, ...args));
  }

  turn(...event: TurnEvent): void {
    const { host } = this;
    this.apply(
      this.session.turn(this, this.id, host.nowNs(), Number(host.wallNs() / BigInt(nsPerMs)), event),
    );
  }

  systemCall(batch: readonly NamedCall[], call: NamedCall): unknown {
    this.apply(batch);
    if (this.host.hasEnded) throw new Error('the process has ended');
    return dispatch(this.calls, call);
  }

  private apply(batch: readonly NamedCall[]): void {
    for (const call of batch) if (!this.host.hasEnded) dispatch(this.calls, call);
  }
}
