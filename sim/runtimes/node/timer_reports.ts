/**
 * Reports the slow timers of a process to the world: their delays (world/timeouts.ts), and when their code
 * runs (world/heartbeats.ts). A timer's code is its callback with its ticks and Promises, and the immediates
 * that those set, because some clients write in one.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { timeoutMsMin } from '../../world/timeouts.ts';
import type { SocketInfo } from './network_calls.ts';
import type { NodeProcess } from './process.ts';

/** One of Node's `Timeout` objects. */
export interface Timer {
  /** Its duration in ms. */
  readonly _idleTimeout: number;
  readonly _repeat: number | null;
  readonly _destroyed: boolean;
}

/** The handle of a socket. */
interface Handle {
  readonly socket?: SocketInfo | null;
  /** The handle beneath that of a TLS socket. */
  readonly _parent?: Handle;
}

/** Returns the id by which the world knows one of Node's sockets, if it is open. */
export function socketIdOf(socket: unknown): number | undefined {
  const { _handle: handle } = Object(socket) as { readonly _handle?: Handle | null };
  return (handle?._parent ?? handle)?.socket?.id;
}

/** The timers that are defaults of Node or of detcd, and so do not count as the program's. */
export const defaultTimers = new WeakSet<object>();
/** The socket of each idle timeout. */
export const idleSockets = new WeakMap<object, unknown>();

/** One firing of a slow timer. */
interface Firing {
  readonly delayNs: number;
  readonly createdNs: number;
  leavesTimer: boolean;
}

/** The reports of one process. */
export class TimerReports {
  private readonly process: NodeProcess;
  private readonly createdNs = new WeakMap<object, number>();
  /** The slow timers that the running code has set, with their delays in ms. */
  private readonly newTimers = new Map<Timer, number>();
  /** By async id: the firing that has set a timer or an immediate. */
  private readonly origins = new Map<number, Firing>();
  private firing: Firing | undefined;

  constructor(process: NodeProcess) {
    this.process = process;
  }

  /** Call it for each new timer and immediate. */
  onCreate(id: number): void {
    if (this.firing !== undefined) this.origins.set(id, this.firing);
  }

  /** Call it whenever a timer is set, refreshed or repeated. */
  onSet(timer: Timer, ms: number): void {
    if (ms < timeoutMsMin) return;
    this.newTimers.set(timer, ms);
    this.createdNs.getOrInsert(timer, this.process.nowNs);
  }

  /** Call it before the callback of a timer or an immediate. */
  onCallback(id: number, resource: object): void {
    this.flush();
    const createdNs = defaultTimers.has(resource) ? undefined : this.createdNs.get(resource);
    if (!('_idleTimeout' in resource)) this.firing = this.origins.get(id);
    else if (createdNs !== undefined)
      this.firing = { delayNs: (resource as Timer)._idleTimeout * nsPerMs, createdNs, leavesTimer: false };
    if (this.firing !== undefined) this.process.system.send.beginTimer();
  }

  /** Call it at the end of every turn. */
  endTurn(hasImmediates: boolean): void {
    this.flush();
    if (!hasImmediates && this.origins.size > 0) this.origins.clear();
  }

  private flush(): void {
    const { process, firing, newTimers } = this;
    const { send } = process.system;
    for (const [timer, ms] of newTimers) {
      // A timer that the same code has cleared guards nothing.
      if (timer._destroyed || defaultTimers.has(timer)) continue;
      send.noteTimeout(ms * nsPerMs);
      const socket = socketIdOf(idleSockets.get(timer));
      if (socket !== undefined) send.noteIdleTimeout(socket, ms);
      if (firing !== undefined) firing.leavesTimer = true;
    }
    if (newTimers.size > 0) newTimers.clear();
    if (firing === undefined) return;
    const { delayNs, createdNs, leavesTimer } = firing;
    send.endTimer({ delayNs, ageNs: process.nowNs - createdNs, leavesTimer });
    this.firing = undefined;
  }
}
