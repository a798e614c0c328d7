/**
 * The connections to one peer. Each side requests two streams from the other, one for appends and one for all
 * other messages. Until the peer has requested its streams, messages to it are sent as individual POSTs. A
 * message that cannot be sent is dropped, and the peer is reported to Raft as unreachable.
 */
import type { ClientRequest, IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { bigEndian64 } from '../../base/bytes.ts';
import type { NodeId } from '../../base/ids.ts';
import { nsPerMs } from '../../limits.ts';
import type { Log } from '../../ports.ts';
import { type Message, MessageType } from '../../raft/message.ts';
import type { MemberProgram } from '../../server/ports.ts';
import { reasonOf } from '../config/errors.ts';
import type { PeerHandler } from '../host/network.ts';
import {
  headersOf,
  hexOf,
  type PeerIdentity,
  type PeerDialer,
  programIn,
  readReply,
  describeRejection,
} from './dialer.ts';
import {
  AppendEncoder,
  ByteFeed,
  encodePeerMessage,
  type FrameReader,
  MessageEncoder,
  readAppends,
  readMessages,
  type StreamEncoder,
} from '../../raft/peer_streams.ts';

export type StreamKind = 'msgapp' | 'message';

const streamNames: Readonly<Record<StreamKind, string>> = {
  msgapp: 'stream MsgApp v2',
  message: 'stream Message',
};

/** The limit on pending POSTs, as in etcd's pipeline: 4 in flight and 64 queued. */
const postsMax = 68;
const postMsMax = 5000;

interface PeerParts {
  readonly identity: PeerIdentity;
  readonly dialer: PeerDialer;
  readonly handler: PeerHandler;
  readonly log: Log;
}

export class RemotePeer {
  readonly id: NodeId;
  readonly urls: UrlPicker;
  /**
   * Whether the peer is etcd or detcd. It is read from the peer's responses to this member's requests, never
   * from incoming requests.
   */
  program: MemberProgram = 'unknown';
  private readonly parts: PeerParts;
  private readonly hex: string;
  private readonly writers: Readonly<Record<StreamKind, StreamWriter>>;
  private readonly readers: readonly StreamReader[];
  private posts = 0;
  private isActive = false;
  private activeSinceMs = 0;
  private lastFailure = '';
  private stopped = false;

  constructor(id: NodeId, peerUrls: readonly string[], parts: PeerParts) {
    const { ids, id: local } = parts.identity;
    this.id = id;
    this.parts = parts;
    this.hex = hexOf(id, ids);
    this.urls = new UrlPicker(peerUrls);
    this.writers = {
      msgapp: new StreamWriter(() => new AppendEncoder(ids)),
      message: new StreamWriter(() => new MessageEncoder(ids)),
    };
    const onMessage = (message: Message): void => parts.handler.onMessage(message);
    this.readers = [
      this.reader('msgapp', () => readAppends(ids, { local, remote: id }, onMessage)),
      this.reader('message', () => readMessages(ids, onMessage)),
    ];
  }

  private reader(kind: StreamKind, newReader: () => FrameReader): StreamReader {
    const { dialer, identity, handler, log } = this.parts;
    return new StreamReader({
      dialer,
      urls: this.urls,
      path: `/raft/stream/${kind}/${hexOf(identity.id, identity.ids)}`,
      headers: () => ({ ...headersOf(identity), 'X-Raft-To': this.hex }),
      newReader,
      onOpen: (responseHeaders) => {
        this.program = programIn(responseHeaders);
        this.markActive();
        const what = `established a TCP streaming connection with peer ${this.hex}`;
        log.line('info', `rafthttp: ${what} (${streamNames[kind]} reader)`);
      },
      onFailed: (reason) => this.failed(`${streamNames[kind]} reader`, reason),
      onRemoved: () => handler.onRemoved(),
    });
  }

  /** How long the peer has been active, or -1 if it is not. */
  get connectionAgeNs(): number {
    return this.isActive ? (performance.now() - this.activeSinceMs) * nsPerMs : -1;
  }

  private markActive(): void {
    if (this.isActive) return;
    this.activeSinceMs = performance.now();
    this.parts.log.line('info', `rafthttp: peer ${this.hex} became active`);
    this.isActive = true;
  }

  /**
   * Marks the peer inactive and logs the failure, unless it repeats the previous failure of an inactive peer.
   * `how` names the connection that failed.
   */
  private failed(how: string, reason: string): void {
    if (this.stopped || (!this.isActive && reason === this.lastFailure)) return;
    const { log } = this.parts;
    if (this.isActive) log.line('warning', `rafthttp: peer ${this.hex} became inactive (${how}: ${reason})`);
    else log.line('warning', `rafthttp: peer ${this.hex} is unreachable (${how}: ${reason})`);
    this.isActive = false;
    this.lastFailure = reason;
  }

  /** Starts sending messages on `response`, the open response to the peer's GET request for a stream. */
  attach(kind: StreamKind, response: ServerResponse): void {
    const { log } = this.parts;
    this.writers[kind].attach(response, () => {
      const what = `lost the TCP streaming connection with peer ${this.hex}`;
      if (!this.stopped) log.line('warning', `rafthttp: ${what} (${streamNames[kind]} writer)`);
    });
    const what = `established a TCP streaming connection with peer ${this.hex}`;
    log.line('info', `rafthttp: ${what} (${streamNames[kind]} writer)`);
  }

  send(message: Message): void {
    const { msgapp, message: rest } = this.writers;
    let taken: boolean;
    if (message.type === MessageType.app && msgapp.isOpen) taken = msgapp.write(message);
    else if (rest.isOpen) taken = rest.write(message);
    else taken = this.post(message);
    if (!taken) this.parts.handler.onUnreachable(this.id);
  }

  private post(message: Message): boolean {
    const url = this.urls.pick();
    if (this.posts >= postsMax || url === null) return false;
    this.posts++;
    void this.postTo(url, encodePeerMessage(message, this.parts.identity.ids)).then((isDelivered) => {
      this.posts--;
      if (this.stopped || isDelivered) return;
      this.urls.failed(url);
      this.parts.handler.onUnreachable(this.id);
    });
    return true;
  }

  private async postTo(url: string, body: Uint8Array): Promise<boolean> {
    const { dialer, identity, handler } = this.parts;
    const headers = { ...headersOf(identity), 'Content-Type': 'application/protobuf' };
    const reply = await dialer.request(url, {
      method: 'POST',
      path: '/raft',
      headers,
      body,
      timeoutMs: postMsMax,
    });
    if (reply?.status === 410) handler.onRemoved();
    if (reply?.status === 204) this.markActive();
    else this.failed('message', reply === null ? 'no response' : describeRejection(reply));
    return reply?.status === 204;
  }

  async sendSnapshot(message: Message, database: Uint8Array): Promise<boolean> {
    const { dialer, identity, log } = this.parts;
    const url = this.urls.pick();
    if (url === null) return false;
    const what = `database snapshot of ${database.length} bytes to peer ${this.hex}`;
    log.line('info', `rafthttp: start to send ${what}`);
    const refused = await postSnapshot(dialer, url, identity, message, database);
    if (refused === null) log.line('info', `rafthttp: sent ${what}`);
    else {
      this.urls.failed(url);
      log.line('warning', `rafthttp: failed to send ${what}: ${refused}`);
    }
    return refused === null;
  }

  heartbeat(): void {
    this.writers.msgapp.heartbeat();
    this.writers.message.heartbeat();
  }

  stop(): void {
    this.stopped = true;
    for (const reader of this.readers) reader.stop();
    this.writers.msgapp.close();
    this.writers.message.close();
  }
}

/**
 * A connection is closed after this long without data (etcd: ConnReadTimeout). Heartbeats are sent three
 * times as often.
 */
export const readTimeoutMs = 5000;
/**
 * The initial delay before reconnecting a stream, as in etcd. It doubles after each failure, up to
 * `retryMsMax`.
 */
const retryMsMin = 100;
const retryMsMax = 1000;

interface StreamReaderParts {
  readonly dialer: PeerDialer;
  readonly urls: UrlPicker;
  readonly path: string;
  readonly headers: () => Record<string, string>;
  readonly newReader: () => FrameReader;
  readonly onOpen: (responseHeaders: IncomingHttpHeaders) => void;
  /** Called with the reason a connection failed. */
  readonly onFailed: (reason: string) => void;
  /** Called when the peer reports that this member was removed. */
  readonly onRemoved: () => void;
}

/** The receiving end of a stream. Requests the stream from the peer and reconnects whenever it ends. */
class StreamReader {
  private readonly parts: StreamReaderParts;
  private request: ClientRequest | null = null;
  private timer: NodeJS.Timeout | null = null;
  private retryMs = retryMsMin;
  private stopped = false;

  constructor(parts: StreamReaderParts) {
    this.parts = parts;
    this.dial();
  }

  private dial(): void {
    const { dialer, urls, path, headers } = this.parts;
    const url = urls.pick();
    if (url === null) return this.retry();
    const request = dialer.open(url, { method: 'GET', path, headers: headers() });
    this.request = request;
    let isOver = false;
    const end = (reason: string | null): void => {
      if (isOver) return;
      isOver = true;
      request.destroy();
      if (this.stopped) return;
      urls.failed(url);
      if (reason !== null) this.parts.onFailed(reason);
      this.retry();
    };
    request.setTimeout(readTimeoutMs, () => end('i/o timeout'));
    request.on('error', (error) => end(error.message));
    request.on('response', (response) => {
      if (response.statusCode === 200) this.read(response, end);
      else void this.refused(response).then(end);
    });
    request.end();
  }

  private read(response: IncomingMessage, end: (reason: string | null) => void): void {
    const feed = new ByteFeed(this.parts.newReader());
    this.retryMs = retryMsMin;
    this.parts.onOpen(response.headers);
    response.on('data', (chunk: Buffer) => {
      if (this.stopped) return;
      try {
        feed.push(chunk);
      } catch (error) {
        // After malformed data, reconnect to start a fresh stream.
        end(reasonOf(error));
      }
    });
    response.on('error', (error) => end(error.message));
    response.on('close', () => end('EOF'));
  }

  private async refused(response: IncomingMessage): Promise<string | null> {
    const reply = await readReply(response);
    if (reply?.status === 410) this.parts.onRemoved();
    // 404 means that the peer does not know this member yet. Retry without logging a failure.
    if (reply?.status === 404) return null;
    return reply === null ? 'no response' : describeRejection(reply);
  }

  private retry(): void {
    this.timer = setTimeout(() => this.dial(), this.retryMs);
    this.retryMs = Math.min(this.retryMs * 2, retryMsMax);
  }

  stop(): void {
    this.stopped = true;
    if (this.timer !== null) clearTimeout(this.timer);
    this.request?.destroy();
  }
}

/**
 * Once this many bytes are buffered for a slow peer, further messages to it are dropped. etcd drops them once
 * 4096 messages are queued.
 */
const waitingBytesMax = 64 * 1024 * 1024;
/** A connection that accepts no data for this long is closed (etcd: ConnWriteTimeout). */
const stalledMsMax = 5000;

/** The sending end of a stream. It writes to the response of the peer's long-lived GET request. */
class StreamWriter {
  private readonly newEncoder: () => StreamEncoder;
  private encoder: StreamEncoder;
  private response: ServerResponse | null = null;
  private unflushed = 0;
  private flushedAtMs = 0;
  private corked = false;

  constructor(newEncoder: () => StreamEncoder) {
    this.newEncoder = newEncoder;
    this.encoder = newEncoder();
  }

  get isOpen(): boolean {
    return this.response !== null;
  }

  /** Replaces the current connection. Calls `onClosed` when the new one closes. */
  attach(response: ServerResponse, onClosed: () => void): void {
    this.close();
    this.encoder = this.newEncoder();
    this.response = response;
    this.unflushed = 0;
    this.corked = false;
    response.on('error', () => response.destroy());
    response.on('close', () => {
      if (this.response === response) this.response = null;
      onClosed();
    });
    response.writeHead(200);
    response.flushHeaders();
  }

  /** Sends a message. Returns false if it was dropped because the stream is closed or its buffer is full. */
  write(message: Message): boolean {
    const { response } = this;
    if (response === null || response.writableLength > waitingBytesMax) return false;
    this.send(response, this.encoder.encode(message));
    return true;
  }

  private send(response: ServerResponse, parts: readonly Uint8Array[]): void {
    if (!this.corked) {
      // Batch all messages that the member sends while handling one event into a single write.
      this.corked = true;
      response.cork();
      process.nextTick(() => {
        if (this.response === response) this.corked = false;
        response.uncork();
      });
    }
    if (this.unflushed++ === 0) this.flushedAtMs = performance.now();
    response.write(Buffer.concat(parts), () => {
      if (this.response !== response) return;
      this.unflushed--;
      this.flushedAtMs = performance.now();
    });
  }

  /**
   * Sends a keep-alive frame, or closes the connection if writes have stalled. Call it several times per read
   * timeout.
   */
  heartbeat(): void {
    const { response } = this;
    if (response === null) return;
    if (this.unflushed > 0 && performance.now() - this.flushedAtMs > stalledMsMax) this.close();
    else this.send(response, [this.encoder.heartbeat()]);
  }

  close(): void {
    const { response } = this;
    this.response = null;
    response?.destroy();
  }
}

/**
 * The idle timeout for sending a snapshot. It is long because the receiver may scan the whole database before
 * it responds.
 */
const snapshotTimeoutMs = 30_000;
const sliceBytes = 256 * 1024;

/**
 * Sends the length-prefixed message, then the raw database. Resolves to null on success, or else to the
 * reason for the failure.
 */
export function postSnapshot(
  dialer: PeerDialer,
  url: string,
  identity: PeerIdentity,
  message: Message,
  database: Uint8Array,
): Promise<string | null> {
  const bytes = encodePeerMessage(message, identity.ids);
  const size = 8 + bytes.length + database.length;
  const headers = {
    ...headersOf(identity),
    'Content-Type': 'application/octet-stream',
    'Content-Length': String(size),
  };
  return new Promise((resolve) => {
    const request = dialer.open(url, { method: 'POST', path: '/raft/snapshot', headers });
    request.setTimeout(snapshotTimeoutMs, () => request.destroy(new Error('i/o timeout')));
    request.on('error', (error) => resolve(error.message));
    request.on('response', (response) => {
      void readReply(response).then((reply) => {
        const refusal = reply === null ? 'no response' : describeRejection(reply);
        resolve(reply?.status === 204 ? null : refusal);
        request.destroy();
      });
    });
    Readable.from(slices([bigEndian64(bytes.length), bytes, database]), { objectMode: false }).pipe(request);
  });
}

function* slices(parts: readonly Uint8Array[]): Generator<Uint8Array> {
  for (const part of parts) {
    for (let at = 0; at < part.length; at += sliceBytes) yield part.subarray(at, at + sliceBytes);
  }
}

/** Picks one of a peer's URLs and keeps using it until it fails. */
class UrlPicker {
  private urls: readonly string[];
  private at = 0;

  constructor(urls: readonly string[]) {
    this.urls = urls;
  }

  update(urls: readonly string[]): void {
    if (urls.join() === this.urls.join()) return;
    this.urls = urls;
    this.at = 0;
  }

  /** Returns the current URL, or null if the peer has no URLs. */
  pick(): string | null {
    return this.urls[this.at % this.urls.length] ?? null;
  }

  /** Advances to the next URL if `url` is still the current one. */
  failed(url: string): void {
    if (this.pick() === url) this.at = (this.at + 1) % this.urls.length;
  }
}
