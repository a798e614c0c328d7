/**
 * TCP over the world's links: bytes arrive once and in order, or the connection ends. What a link does to a segment, a program feels as time.
 *
 *     lost, cut off, held, corrupt   it is sent again after 200 ms, then after twice as long each time; in the end ETIMEDOUT (RFC 6298, Linux' numbers)
 *     nobody listens                 ECONNREFUSED
 *     the process ends               its kernel closes the connection; what still comes is answered with ECONNRESET
 *     the power fails                what was not yet sent is lost; the other end gets ECONNRESET two seconds later, as from a keep-alive
 *     the process is paused          its kernel goes on taking connections and bytes, until the window is full
 *
 * What a process writes in one turn leaves together. Each segment is a message in the trace, with the checksum of its bytes.
 */
import { crc32c } from '../../../core/base/bytes.ts';
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { dropReasons, Kind, ownMessageTypes } from '../../trace/kinds.ts';
import { type DropReason, otherTraffic } from '../../world/network.ts';
import type { NodeProcess, Site } from './process.ts';

export const segmentTypes = ['connect', 'accept', 'data', 'close', 'reset'] as const;

interface Segment {
  readonly type: (typeof segmentTypes)[number];
  /** Its place in its direction; -1: it waits for nothing. */
  readonly number: number;
  readonly bytes: Buffer;
  readonly from: End;
  readonly cause: number;
}

const nothing = Buffer.alloc(0);
const segmentBytesMax = 64 * 1024;
const windowBytes = 1024 * 1024;
const loopbackNs = 50_000;
const silenceNs = 2 * nsPerSecond;
const retries = {
  connect: { firstNs: nsPerSecond, times: 6 },
  others: { firstNs: 200 * nsPerMs, times: 15 },
  apartNsMax: 120 * nsPerSecond,
};

export const addressOf = (machine: number): string => `10.0.0.${machine}`;

/** Whoever has an end of a connection. All is told in turns of its process. */
export interface Owner {
  onConnected(): void;
  /** Null: no more will come. */
  onData(bytes: Buffer | null): void;
  onError(code: string): void;
}

interface Listener {
  readonly process: NodeProcess;
  /** Bound to 127.0.0.1: other machines don't reach it. */
  readonly isLocal: boolean;
  /** Of ALPN; null without TLS. */
  readonly protocols: readonly string[] | null;
  accept(end: End): void;
}

/** The ports of all machines of a run. Keys are `machine:port`. */
class Ports {
  readonly listeners = new Map<string, Listener>();
  /** Whether other machines could reach it. */
  readonly everOpen = new Map<string, boolean>();
  /** The first call of each `host:port` that was refused, or has no machine. */
  readonly unanswered = new Map<string, { process: NodeProcess; place: string; isOpen: () => boolean }>();
  private last = 0;

  ephemeral(): number {
    return 32_768 + (this.last++ % 28_000);
  }
}

const allPorts = new WeakMap<Site, Ports>();

export function portsOf(site: Site): Ports {
  if (!allPorts.has(site)) allPorts.set(site, new Ports());
  return allPorts.get(site) as Ports;
}

export interface Place {
  readonly machine: number;
  /** A number, or the path of a Unix socket. */
  readonly port: number | string;
}

/** One end of a connection, in the kernel of its machine. */
export class End {
  readonly site: Site;
  readonly local: Place;
  readonly remote: Place;
  /** Null: the kernel alone, which refuses. */
  readonly process: NodeProcess | null;
  owner: Owner | null = null;
  peer: End | null = null;
  protocols: readonly string[] | null = null;
  private state: 'open' | 'closed' | 'dead' = 'open';
  private hasSaidClose = false;
  private written: Buffer[] = [];
  private sent = 0;
  private received = 0;
  private readonly early = new Map<number, Segment>();
  private unreadBytes = 0;
  private whenRoom: (() => void) | null = null;

  constructor(site: Site, process: NodeProcess | null, local: Place, remote: Place) {
    this.site = site;
    this.process = process;
    this.local = local;
    this.remote = remote;
    process?.atEnd.add(this.onProcessEnd);
    if (process?.isOver === true) this.state = 'dead';
  }

  private readonly onProcessEnd = (lostPower: boolean): void => {
    if (!lostPower) return this.close();
    this.state = 'dead';
    this.site.after(silenceNs, () =>
      this.transmit({ type: 'reset', number: -1, bytes: nothing, from: this, cause: -1 }, 0),
    );
  };

  // --- what its process does

  connect(): void {
    this.send('connect');
  }

  /** `then` is called when there is room for more. */
  write(bytes: Buffer, then: () => void): void {
    if (this.written.push(bytes) === 1) this.process?.whenQuiet.push(() => this.flush());
    this.unreadBytes += bytes.length;
    if (this.unreadBytes <= windowBytes) then();
    else this.whenRoom = then;
  }

  /** The program has read so many bytes. */
  take(count: number): void {
    const { peer } = this;
    if (peer === null || (peer.unreadBytes -= count) > windowBytes || peer.whenRoom === null) return;
    peer.process?.post(peer.whenRoom, loopbackNs, -1);
    peer.whenRoom = null;
  }

  /** It writes no more, and goes on reading. */
  shutDown(how: 'close' | 'reset' = 'close'): void {
    this.flush();
    if (!this.hasSaidClose || how === 'reset') this.send(how);
    this.hasSaidClose = true;
  }

  close(how: 'close' | 'reset' = 'close'): void {
    this.process?.atEnd.delete(this.onProcessEnd);
    if (this.state !== 'open') return;
    // Who waits for room would wait for ever.
    if (this.peer !== null) this.shutDown(this.peer.whenRoom === null ? how : 'reset');
    this.state = 'closed';
  }

  // --- on the way

  private flush(): void {
    const bytes = Buffer.concat(this.written);
    this.written = [];
    for (let at = 0; at < bytes.length && this.state === 'open'; at += segmentBytesMax)
      this.send('data', bytes.subarray(at, at + segmentBytesMax));
  }

  private send(
    type: Segment['type'],
    bytes: Buffer = nothing,
    cause = this.process?.machine.cause ?? -1,
  ): void {
    if (this.state === 'dead') return;
    this.transmit({ type, number: type === 'connect' ? -1 : this.sent++, bytes, from: this, cause }, 0);
  }

  private transmit(segment: Segment, tries: number): void {
    const {
      site,
      local: { machine: from },
      remote: { machine: to },
    } = this;
    if (from === to) return site.after(loopbackNs, () => this.arrive(segment, segment.cause));
    const { trace, network, scheduler } = site.world;
    const { bytes } = segment;
    const type = ownMessageTypes.first + segmentTypes.indexOf(segment.type);
    const row = trace.begin(Kind.send, from, segment.cause);
    for (const value of [to, type, 0, 0, 0, 0, 0, 0, crc32c(0, bytes), bytes.length]) trace.argument(value);
    const lose = (reason: DropReason): void => {
      trace.add(Kind.drop, to, row, from, type, dropReasons.indexOf(reason));
      this.retry(segment, tries);
    };
    const passage = network.send(from, to, scheduler.nowNs, otherTraffic, bytes.length);
    if (passage.fate !== 'deliver') return lose(passage.fate === 'drop' ? passage.reason : 'partition');
    if (passage.corrupt) return lose('corrupt');
    site.after(passage.deliverNs - scheduler.nowNs, () => {
      if (network.isOpen(from, to)) this.arrive(segment, trace.add(Kind.deliver, to, row, from, type));
      else lose('partition');
    });
  }

  private retry(segment: Segment, tries: number): void {
    const { firstNs, times } = segment.type === 'connect' ? retries.connect : retries.others;
    this.site.after(Math.min(firstNs * (1 << tries), retries.apartNsMax), () => {
      const isWanted = segment.type === 'connect' ? this.state === 'open' : this.state !== 'dead';
      if (!isWanted && segment.type !== 'reset') return;
      if (tries < times) this.transmit(segment, tries + 1);
      else this.fail('ETIMEDOUT', -1);
    });
  }

  /** One of its own segments has reached the other machine. */
  private arrive(segment: Segment, row: number): void {
    if (segment.type !== 'connect') return this.peer?.receive(segment, row);
    const { site, local, remote } = this;
    const found = portsOf(site).listeners.get(`${remote.machine}:${remote.port}`);
    const listener = found?.isLocal === true && local.machine !== remote.machine ? undefined : found;
    const other = new End(site, listener?.process ?? null, remote, local);
    [this.peer, other.peer] = [other, this];
    other.protocols = listener?.protocols ?? null;
    other.send(listener === undefined ? 'reset' : 'accept', nothing, row);
    listener?.process.post(() => listener.accept(other), 0, row);
  }

  private receive(segment: Segment, row: number): void {
    if (segment.number < 0) return this.fail('ECONNRESET', row);
    this.early.set(segment.number, segment);
    for (let next = this.early.get(this.received); next !== undefined; next = this.early.get(this.received)) {
      this.early.delete(this.received++);
      const { type, bytes, from } = next;
      if (type === 'reset') this.fail(from.process === null ? 'ECONNREFUSED' : 'ECONNRESET', row);
      else if (this.state !== 'open') {
        if (type !== 'close') this.send('reset', nothing, row);
      } else if (type === 'accept') this.process?.post(() => this.owner?.onConnected(), 0, row);
      else this.process?.post(() => this.owner?.onData(type === 'data' ? bytes : null), 0, row);
    }
  }

  private fail(code: string, row: number): void {
    if (this.state === 'open') this.process?.post(() => this.owner?.onError(code), 0, row);
    this.state = 'dead';
  }
}
