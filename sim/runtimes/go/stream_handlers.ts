/**
 * Tells whether the handler of an HTTP/2 stream is still running after its client has left. net/http and
 * grpc-go start one goroutine for each stream as they read its headers, and the ids of goroutines only grow:
 *
 *     streams read     a              b c              d
 *     newest id        20             31               40
 *     handlers alive        23             33    34         none
 *
 * So 23 handles a, 33 and 34 handle b and c, and the handler of d has returned. A handler is a child of a
 * goroutine that reads the connection, or of its parent.
 */
import type { ServedStream } from '../../run/machines/http2_request_tap.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { Goroutines } from './goroutines.ts';

/** The functions in which net/http, x/net/http2 and grpc-go run a handler. */
const handlerFunction = /\(\*serverConn\)\.runHandler$|grpc\.\(\*Server\)\.handleStream$/;

/** The streams that were read at one time. The ids of their handlers are above `afterId`, up to `lastId`. */
interface Batch {
  readonly atNs: number;
  readonly afterId: number;
  lastId: number;
  readonly streams: ServedStream[];
}

/** The handlers of one connection. */
export class StreamHandlers {
  private readonly host: ProcessHost;
  private readonly goroutines: Goroutines;
  private readonly parentIds = new Set<number>();
  private readonly open = new Set<ServedStream>();
  private batch: Batch | undefined;

  constructor(host: ProcessHost, goroutines: Goroutines) {
    this.host = host;
    this.goroutines = goroutines;
  }

  onRead(): void {
    for (const id of this.goroutines.runningIds()) this.parentIds.add(id);
  }

  add(stream: ServedStream): void {
    const batch = this.currentBatch();
    batch.streams.push(stream);
    this.open.add(stream);
    let hasReturned = false;
    stream.isHandled = () => {
      if (hasReturned) return false;
      const all = this.goroutines.childrenInside(this.parentIds, handlerFunction);
      const own = all.filter((id) => id > batch.afterId && id <= batch.lastId);
      hasReturned = own.length === 0 && batch !== this.batch;
      // A stall can delay the start of an open stream's handler into a later batch.
      return own.length > countOpen(batch.streams) && all.length > countOpen(this.open);
    };
  }

  private currentBatch(): Batch {
    const { nowNs } = this.host.world.scheduler;
    if (this.batch?.atNs === nowNs) return this.batch;
    const newestId = this.goroutines.newestId();
    if (this.batch !== undefined) this.batch.lastId = newestId;
    for (const each of this.open) if (!each.isOpen) this.open.delete(each);
    return (this.batch = { atNs: nowNs, afterId: newestId, lastId: Infinity, streams: [] });
  }
}

const countOpen = (streams: Iterable<ServedStream>): number =>
  [...streams].filter(({ isOpen }) => isOpen).length;
