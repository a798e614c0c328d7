/**
 * I/O boundaries: the points at which a process touches the world. A process passes one right after each
 * system call that has an effect, and right before it is given an input:
 *
 *     receive | code, write | code, sync |      synced | code, send | code, log |
 *     \---------- one turn -------------/       \----------- a later turn ------/
 *
 * Only at a boundary can the rest of the world tell how far a turn has come. So a process that ends at an
 * arbitrary instruction is indistinguishable from one that ends at the last boundary before it, and a fault
 * that can land at each `|` covers every crash point.
 *
 * Runtimes report boundaries, and fault scripts and triggered faults listen to them. Listening never changes
 * a run.
 */

/** The kinds of boundary that are not specific to one service. */
export const boundaryKinds = [
  'boot',
  'connect',
  'accept',
  'receive',
  'send',
  'close',
  'create',
  'truncate',
  'write',
  'rename',
  'remove',
  'sync',
  'synced',
  'log',
  'term',
  'vote',
  'lead',
] as const;

/**
 * The kinds of I/O boundary, by the action of the process:
 *
 * - `boot`: it is about to run its first instruction.
 * - `connect`, `accept`: it is about to learn of a new outgoing or incoming connection.
 * - `receive`: it is about to handle a message, a request or bytes from a connection.
 * - `send`, `close`: it has sent one of those, or has closed its side of a connection.
 * - `create`, `truncate`, `write`, `rename`, `remove`: it has changed a file or directory, not yet durably.
 * - `sync`: it has started an fsync, which has not completed.
 * - `synced`: its fsync has completed, and it is about to learn of that.
 * - `log`: it has logged a line.
 * - `term`, `vote`, `lead`: it has published a higher term or epoch, a vote for another machine, or that it
 *   is the leader. These come at the end of its turn, and only in a group of several machines.
 *
 * @useDeclaredType
 */
export type BoundaryKind = (typeof boundaryKinds)[number];

/** An I/O boundary that a process passes. */
export interface Boundary {
  /** The number of the process's machine. */
  readonly machine: number;
  /** A `BoundaryKind`, or a kind that the machine's service defines, such as etcd's `alarm`. */
  readonly kind: string;
  /** The file's path or the peer's name. Empty if there is neither. */
  readonly target: string;
  /** The logged line or the message's type. Empty if there is neither. */
  readonly text: string;
}

/** Counters, ids and random names differ from one occurrence of a boundary to the next. */
const variablePart = /[\da-f-]{8,}|\d+/g;

/** Returns the first word of a text that starts with a letter, or the empty string. */
export function firstWordOf(text: string): string {
  return /[a-z][\w-]*/i.exec(text)?.[0] ?? '';
}

/**
 * Returns a key that is equal for boundaries that probably come from the same line of one machine's program:
 * those with the same kind, target and first word of text, apart from numbers.
 */
export function siteOf({ machine, kind, target, text }: Boundary): string {
  // etcd's members pass many boundaries that have neither, and the two patterns are costly.
  const isBare = target === '' && text === '';
  return `${machine} ${kind} ${isBare ? ' ' : `${target} ${firstWordOf(text)}`.replace(variablePart, '#')}`;
}

/** A boundary at the moment at which it is passed. */
export interface PassedBoundary extends Boundary {
  /** See `siteOf`. */
  readonly site: string;
  /** How many boundaries of the same site were passed before it at the same virtual time. */
  readonly ordinal: number;
}

/** Delivers the boundaries of one run to their listeners. */
export class Boundaries {
  /** The boundary whose listeners are running, or null. */
  current: PassedBoundary | null = null;
  /**
   * Whether a service with a fast path, such as the built-in etcd, also reports each write and message. That
   * is costly, so it is set only for a user's fault script or with `waitsForIo`, and then in replays too.
   */
  isDetailed = false;
  private readonly clock: { readonly nowNs: number };
  /** Replaced instead of changed, so that a new listener does not receive the current boundary. */
  private listeners: readonly ((boundary: PassedBoundary) => void)[] = [];
  /** The sites that were passed at `ordinalsNs`, and how often. */
  private readonly ordinals = new Map<string, number>();
  private ordinalsNs = -1;
  private readonly afterTurnTasks: (() => void)[] = [];

  constructor(clock: { readonly nowNs: number }) {
    this.clock = clock;
  }

  /** Whether anything listens. If not, reporting a boundary can be skipped. */
  get isWatched(): boolean {
    return this.listeners.length > 0;
  }

  /** Calls `listener` at every boundary, until the returned function is called. */
  listen(listener: (boundary: PassedBoundary) => void): () => void {
    this.listeners = [...this.listeners, listener];
    return () => (this.listeners = this.listeners.filter((each) => each !== listener));
  }

  /** Reports a boundary. The listeners may inject faults, so the process may have ended afterwards. */
  pass(boundary: Boundary): void {
    if (!this.isWatched) return;
    if (this.current !== null) return this.passAfterTurn(boundary);
    const { ordinals, clock } = this;
    if (this.ordinalsNs !== clock.nowNs) ordinals.clear();
    this.ordinalsNs = clock.nowNs;
    const site = siteOf(boundary);
    const ordinal = ordinals.get(site) ?? 0;
    ordinals.set(site, ordinal + 1);
    const { machine, kind, target, text } = boundary;
    this.current = { machine, kind, target, text, site, ordinal };
    try {
      for (const listener of this.listeners) listener(this.current);
    } catch (error) {
      // The error is a fault script's. Thrown from here, it would reach the program, which would catch it or
      // be blamed for it.
      this.afterTurn(() => {
        throw error;
      });
    } finally {
      this.current = null;
    }
  }

  /** Reports a boundary of code that cannot be interrupted, once that code has handled the current event. */
  passAfterTurn(boundary: Boundary): void {
    if (this.isWatched) this.afterTurn(() => this.pass(boundary));
  }

  /** Runs `task` when the current event has been handled, before any other event. */
  afterTurn(task: () => void): void {
    this.afterTurnTasks.push(task);
  }

  /** The event loop calls this after each event. */
  endTurn(): void {
    while (this.afterTurnTasks.length > 0) this.afterTurnTasks.shift()?.();
  }
}
