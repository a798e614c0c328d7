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
  return `${machine} ${kind} ${`${target} ${firstWordOf(text)}`.replace(variablePart, '#')}`;
}

/** A boundary at the moment at which it is passed. */
export interface PassedBoundary extends Boundary {
  /** See `siteOf`. */
  readonly site: string;
  /** How many boundaries of the same site were passed before it at the same virtual time. */
  readonly ordinal: number;
}

/** A site, and how often it was passed at the time of its last pass. */
interface SitePasses {
  readonly site: string;
  atNs: number;
  count: number;
}

/** A target or a word may be unique, as a temporary file's name is, so the cache is emptied at this size. */
const cachedSitesMax = 4096;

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
  private readonly sites = new Map<string, SitePasses>();
  /** The same by target, first word, kind and machine, which spares most boundaries the cost of `siteOf`. */
  private readonly cache = new Map<string, Map<string, Map<string, SitePasses[]>>>();
  private cachedCount = 0;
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
    const { nowNs } = this.clock;
    const passes = this.passesOf(boundary);
    if (passes.atNs !== nowNs) passes.count = 0;
    passes.atNs = nowNs;
    const { machine, kind, target, text } = boundary;
    this.current = { machine, kind, target, text, site: passes.site, ordinal: passes.count++ };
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

  private passesOf(boundary: Boundary): SitePasses {
    const { machine, kind, target, text } = boundary;
    const word = text === '' ? '' : firstWordOf(text);
    const cached = this.cache.get(target)?.get(word)?.get(kind)?.[machine];
    if (cached !== undefined) return cached;
    if (this.cachedCount++ % cachedSitesMax === 0) this.cache.clear();
    const site = siteOf(boundary);
    const byWord = this.cache.getOrInsertComputed(target, () => new Map<string, Map<string, SitePasses[]>>());
    const byKind = byWord.getOrInsertComputed(word, () => new Map<string, SitePasses[]>());
    const passes = this.sites.getOrInsertComputed(site, () => ({ site, atNs: -1, count: 0 }));
    byKind.getOrInsertComputed(kind, () => [])[machine] = passes;
    return passes;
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
