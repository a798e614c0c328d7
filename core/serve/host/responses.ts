/**
 * Sends large responses without starving other clients. Each gRPC call and HTTP response has a
 * `ResponseWriter`, which encodes only as fast as its client reads. A member's writers share one
 * `ResponseScheduler`, which bounds their total work per event loop iteration.
 *
 * Work is counted in bytes, never in time, because simulated members run this code too.
 */
import type { Writable } from 'node:stream';
import { estimateBytes } from '../../api/chunks.ts';
import type { SuccessResponse } from '../../api/rpcs.ts';
import {
  allUnreadBytesMax,
  responseBytesPerIteration,
  responseChunkBytes,
  smallResponseBytes,
  unreadBytesMax,
} from '../../limits.ts';
import { responseSizeBytes, isKvResponse } from '../../server/apply_kv.ts';
import { bindToConnection } from '../security/fault_isolation.ts';

/**
 * A piece of an encoded response: bytes or UTF-8 text. A number instead reports that this many bytes were
 * processed without producing output, as when measuring a message.
 */
export type Chunk = Uint8Array | string | number;

/** Whether a message is cheap enough to encode at once, bypassing the scheduler. */
export function isSmallResponse(message: unknown): boolean {
  return estimateBytes(message, smallResponseBytes) <= smallResponseBytes;
}

/** Encodes about `bytesMax` bytes and reports them to `ResponseScheduler.charge`. */
type EncodeStep = (bytesMax: number) => void;

/**
 * Limits how many response bytes are encoded per event loop iteration, and shares that budget between
 * connections, round-robin.
 */
export class ResponseScheduler {
  /**
   * The pending encoding steps of each connection, in the order in which the connections will be served. No
   * list is empty.
   */
  private readonly waiting = new Map<object, EncodeStep[]>();
  /**
   * The bytes encoded since the scheduler last yielded to the event loop. The count is not reset on every
   * event loop iteration, because that would need a timer per iteration.
   */
  private spentBytes = 0;
  private isScheduled = false;

  /** Runs `step` now if the byte budget allows, or else in a later event loop iteration. */
  run(connection: object, step: EncodeStep): void {
    if (!this.isScheduled && this.spentBytes < responseBytesPerIteration)
      return step(responseBytesPerIteration - this.spentBytes);
    const steps = this.waiting.get(connection);
    if (steps === undefined) this.waiting.set(connection, [step]);
    else steps.push(step);
    if (!this.isScheduled) setImmediate(() => this.runIteration());
    this.isScheduled = true;
  }

  charge(bytes: number): void {
    this.spentBytes += bytes;
  }

  private runIteration(): void {
    this.spentBytes = 0;
    for (const [connection, steps] of this.waiting) {
      if (this.spentBytes >= responseBytesPerIteration) break;
      const share = Math.max(
        responseChunkBytes,
        (responseBytesPerIteration - this.spentBytes) / this.waiting.size,
      );
      const step = steps.shift() as EncodeStep;
      this.waiting.delete(connection);
      if (steps.length > 0) this.waiting.set(connection, steps);
      step(share);
    }
    this.isScheduled = this.waiting.size > 0;
    if (this.isScheduled) setImmediate(() => this.runIteration());
  }
}

/**
 * The bytes charged to the scheduler's budget for each chunk on top of its length, so that many tiny chunks
 * also use up the budget.
 */
const chunkCostBytes = 64;

/** Writes messages to one stream, in order. Stops encoding when the stream closes. */
export class ResponseWriter {
  private readonly scheduler: ResponseScheduler;
  private readonly connection: object;
  private readonly stream: Writable;
  private readonly queue: { readonly chunks: Iterator<Chunk>; readonly sent: (() => void) | undefined }[] =
    [];
  /** True while an encoding step is scheduled, or the stream has not yet accepted the last step's output. */
  private isBusy = false;
  /**
   * The most bytes to encode in the next step. It starts small and doubles with each write, so that little is
   * buffered for a client that never reads.
   */
  private stepBytes = responseChunkBytes;
  /** Encodes the next part of the queue. If it throws, only this writer's connection is closed. */
  private readonly step: EncodeStep = bindToConnection((bytesMax) => this.encode(bytesMax));

  constructor(scheduler: ResponseScheduler, connection: object, stream: Writable) {
    this.scheduler = scheduler;
    this.connection = connection;
    this.stream = stream;
  }

  /**
   * Sends `chunks`, the lazy encoding of `message`. `message` is used only to estimate the size. Calls `sent`
   * once the connection has accepted all chunks. If the stream closes first, `sent` may never be called.
   */
  write(message: unknown, chunks: Iterable<Chunk>, sent?: () => void): void {
    if (this.isClosed) return;
    if (!this.isBusy && !this.stream.writableNeedDrain && isSmallResponse(message)) {
      this.stream.write(concatenate([...chunks]), sent);
      return;
    }
    this.queue.push({ chunks: chunks[Symbol.iterator](), sent });
    if (!this.isBusy) this.resume();
  }

  /** Calls `then` once all earlier messages have been handed to the stream, unless it closes first. */
  afterQueued(then: () => void): void {
    if (this.queue.length === 0) then();
    else this.write(null, [], then);
  }

  /** Ends the stream after all earlier messages and `last`. */
  end(last?: Uint8Array | string): void {
    this.afterQueued(() => this.stream.end(last));
  }

  private get isClosed(): boolean {
    return this.stream.destroyed || this.stream.writableEnded;
  }

  private resume(): void {
    this.isBusy = this.queue.length > 0;
    if (this.isBusy) this.scheduler.run(this.connection, this.step);
  }

  private encode(bytesMax: number): void {
    if (this.isClosed) this.queue.length = 0;
    const output: Chunk[] = [];
    let bytes = 0;
    let finishedCount = 0;
    while (bytes < Math.min(bytesMax, this.stepBytes)) {
      const next = this.queue[finishedCount]?.chunks.next();
      if (next === undefined) break;
      if (next.done === true) finishedCount++;
      else {
        output.push(next.value);
        bytes += chunkCostBytes + (typeof next.value === 'number' ? next.value : next.value.length);
      }
    }
    this.scheduler.charge(bytes);
    const finished = this.queue.splice(0, finishedCount);
    const onWritten = (error?: Error | null): void => {
      if (error) return;
      for (const { sent } of finished) sent?.();
      this.resume();
    };
    const data = concatenate(output);
    if (data.length === 0) return onWritten();
    this.stepBytes = Math.min(2 * this.stepBytes, responseBytesPerIteration);
    this.stream.write(data, onWritten);
  }
}

function concatenate(chunks: readonly Chunk[]): Uint8Array | string {
  const data = chunks.filter((chunk) => typeof chunk !== 'number');
  if (data.every((chunk) => typeof chunk === 'string')) return data.join('');
  if (data.length === 1) return data[0] as Uint8Array;
  return Buffer.concat(data.map((chunk) => (typeof chunk === 'string' ? Buffer.from(chunk) : chunk)));
}

/**
 * Responses up to this size are always sent and do not count toward the limits on unread responses. A client
 * can therefore still make small requests while it reads a large range.
 */
const uncountedBytes = 64 * 1024;

/** Bounds the memory held by large unary responses that their clients have not read yet. */
export class UnreadResponses {
  private totalBytes = 0;
  private readonly byConnection = new Map<object, number>();
  private readonly isMemoryLow: () => boolean;

  /**
   * `isMemoryLow` reports whether the heap is running out (default: never). It matters once the total of
   * unread bytes is over its limit: a connection with no large unread response may still get one, unless
   * memory is low. The total alone overstates memory use, because responses often share their values with the
   * store's cache.
   */
  constructor(isMemoryLow = (): boolean => false) {
    this.isMemoryLow = isMemoryLow;
  }

  /**
   * Returns whether a response may be sent. A large response is refused if the connection, or all connections
   * together, already have too many unread bytes. Otherwise its size is counted as unread, and `whenSent`
   * receives a `release` function to call once the response has been sent.
   */
  admit(connection: object, response: SuccessResponse, whenSent: (release: () => void) => void): boolean {
    const bytes = isKvResponse(response) ? responseSizeBytes(response) : estimateBytes(response, Infinity);
    if (bytes <= uncountedBytes) return true;
    const own = this.byConnection.get(connection) ?? 0;
    if (own > unreadBytesMax) return false;
    if (this.totalBytes > allUnreadBytesMax && (own > 0 || this.isMemoryLow())) return false;
    this.add(connection, bytes);
    whenSent(() => this.add(connection, -bytes));
    return true;
  }

  private add(connection: object, bytes: number): void {
    this.totalBytes += bytes;
    const own = (this.byConnection.get(connection) ?? 0) + bytes;
    if (own === 0) this.byConnection.delete(connection);
    else this.byConnection.set(connection, own);
  }
}
