/**
 * The timeouts that the programs of a run have set: timers, deadlines, and TCP's keep-alive and user timeout.
 * The default nemesis sizes its outages by them, and liveness deadlines allow for them. Observing them never
 * changes a run.
 *
 * A timer does not say what it is for. But a heartbeat or a request's timeout is set at the same instant as
 * the I/O that it guards. So a connection counts as monitored if
 *
 *     most writes to it come with a timer    requests with a timeout, or pings of an idle connection
 *     its I/O comes with a periodic timer    a heartbeat that starts after the handshake
 *
 * A one-off timer after a read does not count, because that is usually a sleep between two requests. Nor does
 * a peer that never responds, because its client only sends reports at intervals.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { SocketAddress } from './ports.ts';

/** Ordinary faults outlast a shorter timer anyway. */
export const timeoutMsMin = 1000;
/** A longer timer is usually housekeeping, and an outage of that length would cost too much. */
export const timeoutMsMax = 300_000;

/** The evidence for one socket. */
interface SocketRecord {
  /** The instants at which it was written to, and those of them at which a timer was set too. */
  writes: number;
  timedWrites: number;
  hasPeriodicTimer: boolean;
  hasRead: boolean;
}

/** The activity of one machine at one instant. */
interface Instant {
  readonly atNs: number;
  timer: 'none' | 'once' | 'periodic';
  readonly written: SocketAddress[];
  /** The sockets that have connected or were read from. */
  readonly read: SocketAddress[];
}

/** The timeouts of one run. A socket is identified by the object that is its local address. */
export class Timeouts {
  /** The longest timeout so far, or 0. */
  longestMs = 0;
  private readonly clock: { readonly nowNs: number };
  private readonly durationsMs = new Set<number>();
  private readonly instants: (Instant | undefined)[] = [];
  private readonly sockets = new WeakMap<SocketAddress, SocketRecord>();

  constructor(clock: { readonly nowNs: number }) {
    this.clock = clock;
  }

  /** The distinct timeouts so far, in ascending order. */
  get allMs(): number[] {
    return [...this.durationsMs].sort((a, b) => a - b);
  }

  /** Records a timeout. Returns false, and ignores it, if it is too short or too long. */
  add(delayNs: number): boolean {
    // A deadline is often computed from the time that is left, which differs a little each time.
    const unitMs = delayNs < 10_000 * nsPerMs ? 100 : 1000;
    const ms = Math.round(delayNs / nsPerMs / unitMs) * unitMs;
    if (ms < timeoutMsMin || ms > timeoutMsMax) return false;
    this.durationsMs.add(ms);
    this.longestMs = Math.max(this.longestMs, ms);
    return true;
  }

  /** Records that a program has set or restarted a timer. */
  onTimer(machine: number, delayNs: number, isPeriodic: boolean): void {
    if (!this.add(delayNs)) return;
    const instant = this.instantOf(machine);
    if (instant.timer !== 'periodic') instant.timer = isPeriodic ? 'periodic' : 'once';
  }

  /** Records that a program has written to a socket, read from it, or learned that it is connected. */
  onIo(local: SocketAddress, kind: 'write' | 'read' | 'connect'): void {
    if (kind === 'read') this.recordOf(local).hasRead = true;
    this.instantOf(local.machine)[kind === 'write' ? 'written' : 'read'].push(local);
  }

  /** Whether the socket's program has seemed, before now, to have a timer that notices a silent peer. */
  isMonitored(local: SocketAddress): boolean {
    this.instantOf(local.machine);
    const { writes, timedWrites, hasPeriodicTimer, hasRead } = this.recordOf(local);
    return (hasRead || writes === 0) && (hasPeriodicTimer || 2 * timedWrites > writes);
  }

  /** Returns the current instant, once the previous one has been added to the sockets' records. */
  private instantOf(machine: number): Instant {
    const { nowNs } = this.clock;
    const instant = this.instants[machine];
    if (instant?.atNs === nowNs) return instant;
    if (instant !== undefined) this.settle(instant);
    return (this.instants[machine] = { atNs: nowNs, timer: 'none', written: [], read: [] });
  }

  private settle({ timer, written, read }: Instant): void {
    for (const local of new Set(written)) {
      const record = this.recordOf(local);
      record.writes++;
      if (timer !== 'none') record.timedWrites++;
    }
    if (timer === 'periodic')
      for (const local of [...written, ...read]) this.recordOf(local).hasPeriodicTimer = true;
  }

  private recordOf(local: SocketAddress): SocketRecord {
    const record = this.sockets.get(local) ?? {
      writes: 0,
      timedWrites: 0,
      hasPeriodicTimer: false,
      hasRead: false,
    };
    this.sockets.set(local, record);
    return record;
  }
}
