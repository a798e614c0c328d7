/**
 * The ports: the interfaces through which the core reaches the clock, network and disk. They are implemented
 * by a host, which is either the simulator or a real Node process.
 *
 * No port returns a Promise. The member submits a slow operation with a token, and the host later calls the
 * member back with that token. This lets the same core run in both hosts.
 */
import type { ByteString } from './base/bytes.ts';
import type { NodeId, RequestId } from './base/ids.ts';

/**
 * Identifies a submitted I/O operation or timer. The member chooses the token, and the completion callback
 * receives it.
 */
export type Token = number;

/** The member's local clock. It may be offset, drift or jump relative to other members' clocks. */
export interface Clock {
  /** Monotonic time in nanoseconds since an arbitrary origin. An integer below 2^53. */
  nowNs(): number;
  /** Wall-clock time in nanoseconds since the Unix epoch. It may jump. */
  wallNs(): bigint;
  /** Calls the member's `onTimer(token)` after `delayNs` on this clock. */
  armTimer(token: Token, delayNs: number): void;
}

/** Identifies a client's watch stream. */
export type StreamId = number;

/** The payload types that a `Network` carries. */
export interface Traffic {
  readonly message: unknown;
  readonly request: unknown;
  readonly response: unknown;
  readonly watchRequest: unknown;
  readonly watchResponse: unknown;
  readonly peerRequest: unknown;
  readonly peerResponse: unknown;
}

/**
 * Communication with peers and clients. A message may be lost, delayed, duplicated or reordered without
 * notice.
 */
export interface Network<T extends Traffic> {
  /** Sends a Raft message. The caller must not mutate it afterwards. */
  send(to: NodeId, message: T['message']): void;
  /**
   * Sends a MsgSnap with its database file, which the caller must not mutate afterwards. The outcome is
   * reported through `onSnapshotSent`.
   */
  sendSnapshot(to: NodeId, message: T['message'], database: Uint8Array): void;
  /** Sends the response to a client request. */
  respond(request: RequestId, response: T['response']): void;
  /** Sends the next response on a watch stream. `onWatchTaken` is called when the client has consumed it. */
  sendWatch(stream: StreamId, response: T['watchResponse']): void;
  /** Closes a watch stream from the server side. */
  closeWatch(stream: StreamId, reason: string): void;
  /** Sends an RPC to another member. The response or failure is delivered to `onPeerResponse(token, ...)`. */
  callPeer(to: NodeId, call: T['peerRequest'], token: Token): void;
  /** Sends the response to another member's RPC. */
  respondToPeer(call: RequestId, response: T['peerResponse']): void;
}

/** The POSIX error code of a failed disk operation. */
export type DiskErrorCode = 'EIO' | 'ENOSPC' | 'ENOENT' | 'EROFS';

/**
 * Thrown by a failed read. Writes and syncs never throw: the file's next sync completion reports their
 * errors.
 */
export class DiskError extends Error {
  override readonly name = 'DiskError';
  readonly code: DiskErrorCode;
  readonly path: string;

  constructor(code: DiskErrorCode, path: string, what: string) {
    super(`${code}: ${what} ${path}`);
    this.code = code;
    this.path = path;
  }
}

/**
 * Lazily serialized content. `bytes()` must always return the same `length` bytes.
 *
 * A real disk serializes it immediately. A simulated disk rarely has to, because most database pages are
 * overwritten before they are read.
 */
export interface BytesOnDemand {
  readonly length: number;
  bytes(): Uint8Array;
}

/** Returns the bytes of a write, serializing lazy content if necessary. */
export function bytesOf(written: Uint8Array | BytesOnDemand): Uint8Array {
  return written instanceof Uint8Array ? written : written.bytes();
}

/**
 * A member's data directory behind a page cache, with only the POSIX guarantees. Writes, truncates, renames
 * and removals are visible to reads immediately. File contents survive a crash only after `sync`, and
 * directory entries only after `syncDirectory`.
 *
 * Paths are relative and use '/'. Reads are synchronous, because a member reads only when it recovers or
 * receives a snapshot. It keeps the backend's pages in memory.
 */
export interface Disk {
  /**
   * Writes at an offset. Creates the file if it is missing and zero-fills any gap. The caller may reuse a
   * `Uint8Array` afterwards.
   */
  write(path: string, offsetBytes: number, written: Uint8Array | BytesOnDemand): void;
  truncate(path: string, sizeBytes: number): void;
  /** Replaces the target if it exists. */
  rename(from: string, to: string): void;
  remove(path: string): void;
  makeDirectory(path: string): void;
  /**
   * Makes the file's contents and size durable, then calls `onDisk(token, error)`. Syncs of one file complete
   * in submission order. Syncs of different files complete in any order, so to order two files, wait for the
   * first sync before writing the second file.
   */
  sync(path: string, token: Token): void;
  /**
   * Makes the directory's entries durable, then calls `onDisk(token, error)`. Ordered in the same way as
   * `sync`.
   */
  syncDirectory(path: string, token: Token): void;
  /** Reads up to `lengthBytes`, fewer at the end of the file. Throws DiskError. */
  read(path: string, offsetBytes: number, lengthBytes: number): Uint8Array;
  /** Size in bytes, or -1 if there is no such file. */
  sizeBytes(path: string): number;
  /** Names of files and directories in a directory, in byte order; empty if it is missing. */
  list(path: string): readonly string[];
}

/** Returns the parent directory of a path, or '' for a top-level name. */
export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')));
}

/** A stream of random integers, dedicated to one purpose. */
export interface Random {
  /** Uniform in [0, bound), bound a positive integer up to 2^32. */
  below(bound: number): number;
}

/** The severity of a log line. */
export type LogLevel = 'debug' | 'info' | 'warning' | 'error';

/**
 * Human-readable logging. Behavior must not depend on it. Check `enabled` before building an expensive line.
 */
export interface Log {
  enabled(level: LogLevel): boolean;
  line(level: LogLevel, text: string): void;
}

/** The ports passed to a member at startup. */
export interface Ports<T extends Traffic> {
  readonly clock: Clock;
  readonly network: Network<T>;
  readonly disk: Disk;
  readonly random: Random;
  readonly log: Log;
}

/**
 * The callbacks through which the simulator or the real server delivers messages, timers and I/O completions.
 * A member implements them.
 */
export interface PortHandler<T extends Traffic> {
  onTimer(token: Token): void;
  onMessage(message: T['message']): void;
  /** Called when a MsgSnap and its entire database file have been received. */
  onSnapshot(message: T['message'], database: Uint8Array): void;
  /** Called when a snapshot transfer has succeeded or failed. */
  onSnapshotSent(to: NodeId, delivered: boolean): void;
  onDisk(token: Token, error: DiskErrorCode | null): void;
  /** Called when a client request arrives. `token` is the client's auth token, if it sent one. */
  onRequest(id: RequestId, request: T['request'], token?: ByteString): void;
  /**
   * Called when a client opens a watch stream. At most `window` responses may be unacknowledged (see
   * `onWatchTaken`).
   */
  onWatchOpen(stream: StreamId, window: number, token?: ByteString): void;
  onWatchRequest(stream: StreamId, request: T['watchRequest']): void;
  /** Called when the client has consumed `count` more watch responses. */
  onWatchTaken(stream: StreamId, count: number): void;
  /** Called when the client has closed the stream or disconnected. */
  onWatchClosed(stream: StreamId): void;
  onPeerCall(id: RequestId, from: NodeId, call: T['peerRequest']): void;
  /** Completes a `callPeer`. The response is null if the peer was unreachable or timed out. */
  onPeerResponse(token: Token, response: T['peerResponse'] | null): void;
}

/**
 * Called when execution reaches a named failpoint. A simulation may crash the process there by throwing
 * `FailpointCrash`. In production it does nothing, and the caller must not rely on any effect.
 */
export type Failpoint<Site extends string> = (site: Site) => void;

/** Thrown by a failpoint to simulate a process crash. Error handlers must rethrow it. */
export class FailpointCrash extends Error {
  override readonly name = 'FailpointCrash';

  constructor(site: string) {
    super(`crashed at failpoint ${site}`);
  }
}

export const noFailpoint = (): void => undefined;
