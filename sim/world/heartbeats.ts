/**
 * Finds the connections whose program watches for a silent peer. The default nemesis blackholes only those.
 * Any other program relies on TCP, which takes 15 minutes to give up. That is slow, but not a bug.
 *
 * The runtimes report which timer's code is running, so a timer counts only by what that code does to a
 * connection. It must have a delay of a second or more:
 *
 *     it writes, and leaves a timer running     a ping on an interval, or a ping with a deadline
 *     it writes or closes after a silence       a second ping, or a timeout that has fired
 *
 * A silence is a second without a response to a write. So a sleep between two requests does neither, nor does
 * a pool that closes an idle connection. A write counts only once the peer has responded, or else it is a
 * report. A close also speaks for the connection that replaces this one.
 *
 * The idle timeout of a socket needs no such evidence, because the program has set it on the socket itself.
 * Observing all this never changes a run.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { SocketAddress } from './ports.ts';
import { timeoutMsMax, timeoutMsMin } from './timeouts.ts';

/** A timer whose code has run. */
export interface FiredTimer {
  readonly delayNs: number;
  /** The time since the program created it. */
  readonly ageNs: number;
  /** Whether it repeats, or its code has set another timer of a second or more. */
  readonly leavesTimer: boolean;
}

/** The evidence for one connection, at the end that has opened it. */
interface Connection {
  /** The two machines and the remote port, which a replacement shares. */
  readonly route: string;
  readonly openedNs: number;
  hasRead: boolean;
  /** The time of the first write since the last read, or Infinity. */
  unansweredNs: number;
  /** Whether a timer's write has counted. The next read then shows that the peer responds. */
  isPinged: boolean;
  /** Whether the socket's idle timeout has been restarted since the last read or write. */
  hasIdleTimeout: boolean;
  hasHeartbeat: boolean;
}

/** A write or a close by the code of a timer. */
interface Action {
  readonly connection: Connection;
  readonly kind: 'write' | 'close';
  readonly isAfterSilence: boolean;
}

const silenceNs = timeoutMsMin * nsPerMs;

/** The heartbeats of one run. A socket is identified by the object that is its local address. */
export class Heartbeats {
  private readonly clock: { readonly nowNs: number };
  private readonly connections = new WeakMap<SocketAddress, Connection>();
  /** The routes on which a timer has closed a silent connection that has no replacement yet. */
  private readonly timedOut = new Set<string>();
  /** By machine: the actions of the timer whose code is running. */
  private readonly actions: (Action[] | undefined)[] = [];

  constructor(clock: { readonly nowNs: number }) {
    this.clock = clock;
  }

  /** Whether the program that has opened a connection from `local` watches it for a silent peer. */
  isMonitored(local: SocketAddress): boolean {
    const connection = this.connections.get(local);
    return connection !== undefined && (connection.hasHeartbeat || connection.hasIdleTimeout);
  }

  onConnect(local: SocketAddress, remote: SocketAddress): void {
    const route = `${local.machine} ${remote.machine} ${remote.port}`;
    this.connections.set(local, {
      route,
      openedNs: this.clock.nowNs,
      hasRead: false,
      unansweredNs: Infinity,
      isPinged: false,
      hasIdleTimeout: false,
      hasHeartbeat: this.timedOut.delete(route),
    });
  }

  /** Records that a program has read from a socket, written to it, or closed or shut it down. */
  onIo(local: SocketAddress, kind: 'read' | Action['kind']): void {
    const connection = this.connections.get(local);
    if (connection === undefined) return;
    const { nowNs } = this.clock;
    connection.hasIdleTimeout = false;
    if (kind === 'read') {
      connection.hasHeartbeat ||= connection.isPinged;
      connection.hasRead = true;
      connection.unansweredNs = Infinity;
      return;
    }
    const isAfterSilence = nowNs - connection.unansweredNs >= silenceNs;
    this.actions[local.machine]?.push({ connection, kind, isAfterSilence });
    connection.unansweredNs = Math.min(connection.unansweredNs, nowNs);
  }

  /** Records that the idle timeout of an established socket has been set or restarted. */
  onIdleTimeout(local: SocketAddress): void {
    const connection = this.connections.get(local);
    if (connection !== undefined) connection.hasIdleTimeout = true;
  }

  /** Attributes what a machine does from now on to a timer, until `endTimer`. */
  beginTimer(machine: number): void {
    this.actions[machine] = [];
  }

  /** Ends the code of a timer. `identify` is called only if that has used a connection. */
  endTimer(machine: number, identify: () => FiredTimer | undefined): void {
    const actions = this.actions[machine] ?? [];
    this.actions[machine] = undefined;
    const timer = actions.length === 0 ? undefined : identify();
    if (timer === undefined || timer.delayNs < silenceNs || timer.delayNs > timeoutMsMax * nsPerMs) return;
    for (const action of actions) this.weigh(action, timer);
  }

  private weigh({ connection, kind, isAfterSilence }: Action, timer: FiredTimer): void {
    const createdNs = this.clock.nowNs - timer.ageNs;
    if (kind === 'write') {
      // An interval that has fired before the connection existed is a job, which uses any that a pool has.
      const isJob = createdNs + timer.delayNs <= connection.openedNs;
      connection.isPinged ||= isAfterSilence || (timer.leavesTimer && !isJob);
      return;
    }
    // A timer that is as old as the connection limits only its handshake.
    if (!isAfterSilence || !connection.hasRead || createdNs <= connection.openedNs) return;
    connection.hasHeartbeat = true;
    this.timedOut.add(connection.route);
  }
}
