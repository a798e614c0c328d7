/**
 * Captures what a run's trace leaves out: source lines, the bytes on each TCP connection, the contents of
 * datagrams and files, the services' own events, and what a failing property read. sim/explain interprets it.
 *
 * A world has a recorder only in a run that asks for one. The recorder is passive. It adds nothing to the
 * trace, schedules nothing and draws no random number, so the run has the same digest without it.
 */
import { type ByteString, fromBytes } from '../../../core/base/bytes.ts';
import type { LaneId } from '../../base/lane.ts';
import type { StructuredMessage, PendingMessage } from '../../base/message.ts';
import { Kind, type statusNames } from '../../trace/kinds.ts';
import type { LockWait, SqlFacts } from '../../trace/sql.ts';
import type { Trace } from '../../trace/trace.ts';
import type { SourceLine } from '../../trace/violation.ts';
import type { CrashOutcome } from '../../world/disk/power_loss.ts';
import type { SocketClose, SocketState } from '../../world/tcp_segment.ts';
import { type CallSite, framesOf, isInPool, parseCallSite } from './location.ts';
import type { Moment, ProcessSnapshot, Snapshot } from './snapshot.ts';

export type { Moment };

/** Something that happened on one lane. */
type OnLane<Facts> = Moment & Facts & { readonly lane: LaneId };

/** One end of a connection, from its creation. */
export interface RecordedSocket extends Moment {
  readonly source: CallSite | undefined;
  /** Whether a library's connection pool opened it. */
  readonly isPooled: boolean;
  /** Returns its state now, which is its final one after the run. */
  readonly inspect: () => SocketState;
}

/** The close of one end of a connection. */
export interface RecordedClose extends Moment, SocketClose {
  readonly source: CallSite | undefined;
}

/** One write to a connection, or one read from it. */
export interface Transfer extends Moment {
  /** The number of bytes that were written, or read, up to and including this transfer. */
  readonly end: number;
  readonly source?: CallSite | undefined;
}

/** One end of a connection. */
interface Address {
  readonly machine: number;
  readonly port: number | string;
}

/** One direction of a TCP connection. */
export interface ByteStream {
  readonly from: Address;
  readonly to: Address;
  /** The bytes of the writes, as far as they fit the limit. */
  readonly chunks: ByteString[];
  readonly writes: Transfer[];
  readonly reads: Transfer[];
}

/**
 * The facts that a runtime knows about an HTTP or gRPC call of its process. It reports each fact as it learns
 * it.
 */
export interface CallFacts {
  readonly description?: string;
  /** The local port of the connection that carries it. */
  readonly port?: number | string;
  /** Its HTTP/2 stream. */
  readonly stream?: number;
  /** Set if it is a gRPC call: `/etcdserverpb.KV/Put`. */
  readonly grpcPath?: string;
  /** Set if the call is a SQL statement. */
  readonly sql?: SqlFacts;
  /** The outcome that the caller saw. */
  readonly outcome?: { readonly status: (typeof statusNames)[number]; readonly text: string };
}

/** A call, from its start. */
export interface RecordedCall extends Moment {
  readonly lane: LaneId;
  /** Its `invoke` event, or -1. */
  readonly event: number;
  source: CallSite | undefined;
  facts: CallFacts;
  /** When it was given its connection, and when it ended. */
  linked?: Moment;
  ended?: Moment;
}

/**
 * One read by a property: the lines of a log topic, a file, the result of a SQL query, a store's keys, or
 * operations. `suspect` is the id of the operation that has most likely failed the property.
 */
export type StateRead =
  | { readonly topic: string }
  | { readonly lane: LaneId; readonly path: string }
  | { readonly sql: string }
  | { readonly keyPrefix: string }
  | { readonly operations: readonly { readonly id: number }[]; readonly suspect: number | undefined };

/** Something that a service reported. */
interface RecordedServiceEvent extends Moment {
  readonly lane: LaneId;
  readonly label: StructuredMessage;
  readonly lockWait?: LockWait;
  /** Set if a `preempt` fault stalled a goroutine. */
  readonly isStall?: true;
  readonly source?: SourceLine;
}

/** The machine that something happens on. */
interface Actor {
  readonly number: number;
  readonly cause: number;
}

/** Bytes beyond this total are counted but not kept. */
const bytesMax = 64 * 1024 * 1024;
const fileBytesMax = 256;
const momentsPerEventMax = 1_048_576;

/** The captured detail of one run. */
export class Recorder {
  /** By trace event. */
  readonly sources = new Map<number, CallSite>();
  /** By trace event: the causes that the trace lacks (see `causedBy`). */
  readonly causes = new Map<number, number>();
  /** The contents of datagrams, by `send` event. */
  readonly datagrams = new Map<number, unknown>();
  /** The first bytes of each write to a file, by `write` event. */
  readonly fileWrites = new Map<number, ByteString>();
  /** The effect of each power loss on unsynced data, by `crash` event. */
  readonly crashes = new Map<number, CrashOutcome>();
  readonly streams = new Map<string, ByteStream>();
  /** The clients whose calls the trace has as operations. The bytes on their connections add nothing. */
  readonly traced = new Set<number>();
  /** The local addresses of detcd's own readiness probes, which are no part of a program. */
  readonly probes = new Set<Address>();
  readonly calls: RecordedCall[] = [];
  readonly sockets: RecordedSocket[] = [];
  readonly closes: RecordedClose[] = [];
  /** For each running process, a function that describes it. */
  readonly processes = new Set<() => ProcessSnapshot>();
  /** By the id of a property that a hang has violated, or of the final check. */
  readonly snapshots = new Map<string, Snapshot>();
  /** The `log` events that are a runtime's report of a crash, such as a stack trace. */
  readonly crashLines = new Set<number>();
  /** By kind of operation that has not recovered: the id of its last success. */
  readonly lastSuccesses = new Map<string, number>();
  /** The exits because of an empty event loop, with the newest `await` that was still pending. */
  readonly idleExits: OnLane<{ readonly awaited: SourceLine | undefined }>[] = [];
  /** The lines that other tasks reached while one was stalled, each with its runtime's description. */
  readonly overtakings: OnLane<{
    readonly source: SourceLine;
    readonly describe: PendingMessage<'place'>;
  }>[] = [];
  /** For each rejection that ended a process, the lines that created the promise, innermost first. */
  readonly rejections: OnLane<{ readonly lines: readonly SourceLine[] }>[] = [];
  readonly serviceEvents: RecordedServiceEvent[] = [];
  /** By property id: what its last failing call read. */
  readonly failedReads = new Map<string, readonly StateRead[]>();
  /** The reads so far of the property that is being evaluated. */
  reads: StateRead[] = [];
  /** Whether runtimes should report source lines, which is the expensive part. */
  readonly hasSources: boolean;
  /** The line that is making the current system call, if `at` was given one. */
  source: CallSite | undefined;
  private readonly trace: Trace;
  private readonly sitesByStack = new Map<string, CallSite | undefined>();
  private stack = '';
  private turnCause = -1;
  private bytes = 0;
  private lastOrder = -1;

  constructor(trace: Trace, hasSources: boolean) {
    this.trace = trace;
    this.hasSources = hasSources;
  }

  /** Attributes all that `work` records to the user's code in a stack trace. */
  at<Result>(stack: string, work: () => Result): Result {
    if (!this.sitesByStack.has(stack)) this.sitesByStack.set(stack, parseCallSite(stack));
    const [outer, first, source] = [this.source, this.trace.length, this.sitesByStack.get(stack)];
    const { trace, stack: outerStack } = this;
    [this.source, this.stack] = [source, stack];
    try {
      return work();
    } finally {
      [this.source, this.stack] = [outer, outerStack];
      // A fault that lands inside the call, and what follows from it, is not the program's doing.
      for (let event = first; event < trace.length && trace.kinds[event] !== Kind.fault; event++)
        if (source !== undefined) this.sources.set(event, source);
    }
  }

  /** Gives a cause to all that `work` records without one, as a turn does that a timer of Go starts. */
  causedBy(cause: number, work: () => void): void {
    const { trace } = this;
    const first = trace.length;
    this.turnCause = cause;
    try {
      work();
    } finally {
      this.turnCause = -1;
      for (let event = first; event < trace.length && trace.kinds[event] !== Kind.fault; event++)
        if (trace.causes[event] === -1) this.causes.set(event, cause);
    }
  }

  /** Returns the cause of what a machine is doing now. */
  causeOn({ cause }: Actor): number {
    return cause < 0 ? this.turnCause : cause;
  }

  /** Called when a process writes to a connection, before any segment is sent. */
  onWrite(actor: Actor, from: Address, to: Address, bytes: Uint8Array): void {
    const { chunks, writes } = this.streamOf(from, to);
    this.bytes += bytes.length;
    if (this.bytes <= bytesMax) chunks.push(fromBytes(bytes));
    writes.push({ ...this.now(actor), end: (writes.at(-1)?.end ?? 0) + bytes.length, source: this.source });
  }

  /** Called just before a process is given the next bytes of a connection. */
  onRead(actor: Actor, from: Address, to: Address, count: number): void {
    const { reads } = this.streamOf(from, to);
    // The event before a timer did not deliver these bytes.
    reads.push({ ...this.now(actor), cause: actor.cause, end: (reads.at(-1)?.end ?? 0) + count });
  }

  /** Called when a process connects or accepts. */
  onSocket(actor: Actor, inspect: () => SocketState): void {
    const isPooled = framesOf(this.stack).some(isInPool);
    this.sockets.push({ ...this.now(actor), source: this.source, isPooled, inspect });
  }

  /** Called when a process closes a socket, or ends with it open. */
  onSocketClose(actor: Actor, close: SocketClose): void {
    this.closes.push({ ...this.now(actor), ...close, source: close.isProcessEnd ? undefined : this.source });
  }

  /** Takes the snapshot for a property, unless it has one. Call it only while no Node process runs. */
  takeSnapshot(id: string): void {
    if (this.snapshots.has(id)) return;
    const processes = [...this.processes].map((describe) => describe());
    this.snapshots.set(id, { ...this.now({ number: 0, cause: -1 }), processes });
  }

  /** Forgets the events from `length` on. See `Trace.truncate`. */
  truncate(length: number): void {
    for (const byEvent of [this.sources, this.causes, this.datagrams, this.fileWrites, this.crashLines])
      for (const event of byEvent.keys()) if (event >= length) byEvent.delete(event);
    this.calls.length = this.calls.findLastIndex(({ event }) => event < length) + 1;
    const transfers = [...this.streams.values()].flatMap(({ writes, reads }) => [writes, reads]);
    for (const moments of [...transfers, this.closes, this.serviceEvents, this.overtakings, this.rejections])
      moments.length = moments.findLastIndex(({ order }) => order < length) + 1;
  }

  /** Called for each write to a file. */
  onFileWrite(event: number, bytes: Uint8Array): void {
    this.fileWrites.set(event, fromBytes(bytes, 0, Math.min(bytes.length, fileBytesMax)));
  }

  /** Starts a call. `event` is its `invoke`, which defaults to the machine's newest event if that is one. */
  beginCall(actor: Actor, event = this.newestInvoke(actor.number)): RecordedCall {
    const call = { ...this.now(actor), lane: actor.number, event, source: this.source, facts: {} };
    this.calls.push(call);
    return call;
  }

  /** Adds to what is known about a call. */
  addFacts(actor: Actor, call: RecordedCall, facts: CallFacts): void {
    call.facts = { ...call.facts, ...facts };
    if (facts.port !== undefined) call.linked = this.now(actor);
    if (facts.outcome !== undefined) call.ended = this.now(actor);
  }

  /** See `World.addServiceEvent`. */
  addServiceEvent(actor: Actor, label: StructuredMessage, lockWait?: LockWait): void {
    this.serviceEvents.push({ ...this.now(actor), lane: actor.number, label, ...(lockWait && { lockWait }) });
  }

  /** Called when a `preempt` fault stalls a goroutine. */
  addStall(actor: Actor, label: StructuredMessage, source: SourceLine): void {
    this.serviceEvents.push({ ...this.now(actor), lane: actor.number, label, source, isStall: true });
  }

  /** Returns the direction of a connection in which `from` writes. */
  streamOf(from: Address, to: Address): ByteStream {
    const key = `${from.machine}:${from.port} ${to.machine}:${to.port}`;
    return this.streams.getOrInsertComputed(key, () => ({ from, to, chunks: [], writes: [], reads: [] }));
  }

  private newestInvoke(lane: LaneId): number {
    const { kinds, lanes, length } = this.trace;
    const isNew = this.calls.at(-1)?.event !== length - 1;
    return isNew && kinds[length - 1] === Kind.invoke && lanes[length - 1] === lane ? length - 1 : -1;
  }

  /** Returns the present moment on a machine. */
  now(actor: Actor): Moment {
    this.lastOrder = Math.max(this.lastOrder, this.trace.length - 1) + 1 / momentsPerEventMax;
    return { atNs: this.trace.nowNs, order: this.lastOrder, cause: this.causeOn(actor) };
  }
}
