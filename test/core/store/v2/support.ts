import { type ByteString, fromBytes, fromText, toText } from '../../../../core/base/bytes.ts';
import { errorJson, eventJson, V2Error, type V2Event } from '../../../../core/store/v2/event.ts';
import { applyV2, makeV2Request, readV2, type V2Request } from '../../../../core/store/v2/request.ts';
import { V2Store } from '../../../../core/store/v2/store.ts';
import type { V2Watcher } from '../../../../core/store/v2/watchers.ts';

export const bytes = fromText;

/** 2026-11-21T12:00:00Z. */
export const noonNs = 1_795_262_400_000_000_000n;
export const secondNs = 1_000_000_000n;

/** A request with plain strings. Paths are as clients write them, without the namespace. */
export interface RequestSpec {
  readonly method: string;
  readonly path: string;
  readonly value?: string;
  readonly rest?: Partial<V2Request>;
}

export function buildRequest({ method, path, value = '', rest = {} }: RequestSpec): V2Request {
  const key = path === '/' ? '/1' : `/1${path}`;
  return makeV2Request({ method: bytes(method), path: bytes(key), val: bytes(value), ...rest });
}

/** A v2 store with one-line request helpers. */
export class Bench {
  readonly store: V2Store;
  nowNs = noonNs;

  constructor(store = new V2Store()) {
    this.store = store;
  }

  /** Applies a request as if it came from the Raft log, and returns the response as JSON. */
  apply(method: string, path: string, value = '', rest: Partial<V2Request> = {}): string {
    const applied = applyV2(this.store, buildRequest({ method, path, value, rest }), this.nowNs);
    if (applied.kind === 'event') return text(eventJson(applied.event));
    if (applied.kind === 'error') return text(errorJson(applied.error));
    return applied.kind;
  }

  put(path: string, value = '', rest: Partial<V2Request> = {}): string {
    return this.apply('PUT', path, value, rest);
  }

  /** Reads locally, without the log. */
  get(path: string, rest: Partial<V2Request> = {}): string {
    const read = readV2(this.store, buildRequest({ method: 'GET', path, rest }), this.nowNs);
    if (read.kind === 'event') return text(eventJson(read.event));
    if (read.kind === 'error') return text(errorJson(read.error));
    throw new Error('expected an event or an error, got a watcher');
  }

  watch(path: string, rest: Partial<V2Request> = {}): V2Watcher {
    const read = readV2(
      this.store,
      buildRequest({ method: 'GET', path, rest: { ...rest, wait: true } }),
      this.nowNs,
    );
    if (read.kind === 'watcher') return read.watcher;
    throw read.kind === 'error' ? read.error : new Error('no watcher');
  }

  /** Applies a SYNC that expires everything due within `seconds` from now. */
  sync(seconds: bigint): void {
    const request = makeV2Request({ method: bytes('SYNC'), time: this.nowNs + seconds * secondNs });
    applyV2(this.store, request, this.nowNs);
  }

  /** Request fields for an expiry `seconds` from now. */
  ttl(seconds: bigint): Partial<V2Request> {
    return { expiration: this.nowNs + seconds * secondNs };
  }

  saved(): string {
    return text(fromBytes(this.store.save()));
  }
}

export function text(json: ByteString): string {
  return toText(json);
}

/** Takes all queued events, formatted as `action key`. */
export function taken(watcher: V2Watcher): string[] {
  return takenEvents(watcher).map((event) => `${event.action} ${toText(event.node.key)}`);
}

export function takenEvents(watcher: V2Watcher): V2Event[] {
  const events: V2Event[] = [];
  for (let event = watcher.take(); event !== null; event = watcher.take()) events.push(event);
  return events;
}

/** Returns the V2Error that `run` throws. */
export function refusal(run: () => unknown): V2Error {
  try {
    run();
  } catch (error) {
    if (error instanceof V2Error) return error;
    throw error;
  }
  throw new Error('expected a V2Error, but nothing was thrown');
}
