/** A client's timers, and the ids of what they wait for. */
import type { NodeId } from '../base/ids.ts';
import type { Clock, Token } from '../ports.ts';
import type { KeeperId, WatchId } from './api.ts';

/** Identifies a connection within one client. */
export type ConnectionId = number;
/** Identifies a call within one client. A call includes all attempts for one request. */
export type CallId = number;
/**
 * Identifies an effect that a script is waiting for. The client passes this id to `ClientPorts.resume` with
 * the result.
 */
export type WaitId = number;

/** The purpose of a timer. */
type TimerPurpose =
  | { readonly kind: 'callDeadline'; readonly call: CallId }
  | { readonly kind: 'callRetry'; readonly call: CallId }
  | { readonly kind: 'watchWait'; readonly watch: WatchId; readonly wait: WaitId }
  | { readonly kind: 'connection'; readonly to: NodeId }
  | { readonly kind: 'ping'; readonly connection: ConnectionId }
  | { readonly kind: 'streamReopen' }
  | { readonly kind: 'keeperTick' }
  | { readonly kind: 'keeperDeadline'; readonly keeper: KeeperId }
  | { readonly kind: 'keeperWait'; readonly keeper: KeeperId; readonly wait: WaitId }
  | { readonly kind: 'sleep'; readonly wait: WaitId };

/** A client's timers, as plain data. A cancelled timer still fires but is ignored. */
export class Timers {
  private readonly clock: Pick<Clock, 'nowNs' | 'armTimer'>;
  private readonly dues = new Map<Token, TimerPurpose>();
  private nextToken = 1;

  constructor(clock: Pick<Clock, 'nowNs' | 'armTimer'>) {
    this.clock = clock;
  }

  nowNs(): number {
    return this.clock.nowNs();
  }

  arm(delayNs: number, due: TimerPurpose): Token {
    const token = this.nextToken++;
    this.dues.set(token, due);
    this.clock.armTimer(token, delayNs);
    return token;
  }

  cancel(token: Token): void {
    this.dues.delete(token);
  }

  /** Removes the timer and returns its purpose, or undefined if it was cancelled. */
  take(token: Token): TimerPurpose | undefined {
    const due = this.dues.get(token);
    this.dues.delete(token);
    return due;
  }
}
