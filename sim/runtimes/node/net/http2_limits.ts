/**
 * Applies nghttp2's two rate limits on the virtual clock. nghttp2 refills them by the real one, on which a
 * simulated minute may pass in a second.
 *
 * - A server limits RST_STREAM frames (CVE-2023-44487). Node has options for that limit, so it is lifted.
 * - Either side limits "glitches": frames that it ignores, such as the response to a cancelled request.
 *   Nothing lifts that limit. So before a read that would exceed it, the thread waits for the real clock.
 */
import thread from 'node:process';
import { internalBinding } from '../internals.ts';
import { type Callback, current, replace, sendHeartbeat } from '../process.ts';

/** The parts of Node's native session that are used here. */
interface NativeSession {
  /** A `lastStreamId` of 0 stands for the last stream that was processed. */
  goaway(code: number, lastStreamId: number): void;
}

/** The tokens that a bucket gains in a second, and the most that it holds. */
type Limit = readonly [rate: number, burst: number];

const binding = internalBinding('http2') as {
  readonly Http2Session: { readonly prototype: object };
  /** The options of the session that is created next. */
  readonly optionsBuffer: Uint32Array;
  readonly constants: Record<
    'NGHTTP2_SESSION_SERVER' | 'NGHTTP2_INTERNAL_ERROR' | 'NGHTTP2_ENHANCE_YOUR_CALM',
    number
  >;
};
/** Indexes of `optionsBuffer`. The bits of `given` tell which options are set. */
const option = { resetRate: 10, resetBurst: 11, given: 14 };
const bothResetOptions = (1 << option.resetRate) | (1 << option.resetBurst);
/** The defaults of `streamResetRate` and `streamResetBurst`. */
const defaultResetLimit: Limit = [33, 1000];
const glitchLimit: Limit = [330, 10_000];
/** The limit on the real clock is lower by one refill, because nghttp2's seconds may begin at other times. */
const realGlitchLimit: Limit = [glitchLimit[0], glitchLimit[1] - glitchLimit[0]];
/** RFC 9113, 3.4, 4.1 and 6. */
const [prefaceBytes, frameHeaderBytes] = [24, 9];
const frameType = { headers: 1, priority: 2, reset: 3, pushPromise: 5, firstExtension: 10 };

// The worker thread replaces these for its programs.
const uptime = thread.uptime.bind(thread);
const { wait } = Atomics;
const realPollMs = 50;

/** A token bucket that is refilled in whole seconds. It may go into debt. */
class TokenBucket {
  private readonly limit: Limit;
  private readonly nowSeconds: () => number;
  private tokens: number;
  private second = 0;

  constructor(limit: Limit, nowSeconds: () => number) {
    this.limit = limit;
    this.nowSeconds = nowSeconds;
    this.tokens = limit[1];
  }

  /** Takes tokens, or returns them if `count` is negative. Returns false if the bucket is then in debt. */
  take(count: number): boolean {
    const [rate, burst] = this.limit;
    const second = Math.floor(this.nowSeconds());
    this.tokens = Math.min(burst, this.tokens + (second - this.second) * rate) - count;
    this.second = second;
    return this.tokens >= 0;
  }
}

const virtualSeconds = (): number => current().nowNs / 1e9;

/** The limits on the frames that one session receives. */
class FrameLimits {
  private readonly session: NativeSession;
  /** Null for a client, and once the peer has been told to go away. */
  private resets: TokenBucket | null;
  private readonly glitches = new TokenBucket(glitchLimit, virtualSeconds);
  private readonly realGlitches = new TokenBucket(realGlitchLimit, uptime);
  private isTerminated = false;
  /** The bytes up to the next frame's header. */
  private skippedBytes: number;
  private readonly header = Buffer.alloc(frameHeaderBytes);
  private headerBytes = 0;

  /** Only a server has a `resetLimit`. */
  constructor(session: NativeSession, resetLimit: Limit | null) {
    this.session = session;
    this.resets = resetLimit && new TokenBucket(resetLimit, virtualSeconds);
    this.skippedBytes = resetLimit === null ? 0 : prefaceBytes;
  }

  /** Calls `read`, which gives the session these bytes from its peer. */
  receive(bytes: Uint8Array, read: () => void): void {
    if (this.isTerminated) return;
    const { resets, glitches } = this.countFrames(bytes);
    this.glitches.take(glitches);
    this.realGlitches.take(glitches);
    while (!this.realGlitches.take(0)) {
      sendHeartbeat();
      wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, realPollMs);
    }
    read();
    if (!this.glitches.take(0)) {
      this.isTerminated = true;
      this.session.goaway(binding.constants.NGHTTP2_ENHANCE_YOUR_CALM, 0);
    } else if (this.resets?.take(resets) === false) {
      this.resets = null;
      this.session.goaway(binding.constants.NGHTTP2_INTERNAL_ERROR, 0);
    }
  }

  /** A frame with headers counts as a glitch until the session has accepted it. */
  onHeadersAccepted(): void {
    this.glitches.take(-1);
    this.realGlitches.take(-1);
  }

  private countFrames(bytes: Uint8Array): { resets: number; glitches: number } {
    const { headers, priority, reset, pushPromise, firstExtension } = frameType;
    const counts = { resets: 0, glitches: 0 };
    let at = this.skippedBytes;
    while (at < bytes.length) {
      this.header[this.headerBytes++] = bytes[at++] as number;
      if (this.headerBytes < frameHeaderBytes) continue;
      this.headerBytes = 0;
      at += this.header.readUIntBE(0, 3);
      const type = this.header[3] as number;
      if (type === reset) counts.resets++;
      else if (type === headers || type === priority || type === pushPromise || type >= firstExtension)
        counts.glitches++;
    }
    this.skippedBytes = at - bytes.length;
    return counts;
  }
}

/** Lifts the native limit on resets for the session that is created next. Returns the limit that it had. */
function liftResetLimit(): Limit {
  const { optionsBuffer: options } = binding;
  const given = options[option.given] as number;
  // Node ignores either option without the other.
  const limit: Limit =
    (given & bothResetOptions) === bothResetOptions
      ? [options[option.resetRate] as number, options[option.resetBurst] as number]
      : defaultResetLimit;
  options[option.given] = given | bothResetOptions;
  options[option.resetRate] = options[option.resetBurst] = 2 ** 32 - 1;
  return limit;
}

/** Call this before `node:http2` loads. */
export function installHttp2Limits(): void {
  const { Http2Session, constants } = binding;
  const limits = new WeakMap<object, FrameLimits>();
  const construct = (Real: Callback, [type]: unknown[]): object => {
    const resetLimit = liftResetLimit();
    const session = Reflect.construct(Real, [type]) as NativeSession;
    limits.set(
      session,
      new FrameLimits(session, type === constants.NGHTTP2_SESSION_SERVER ? resetLimit : null),
    );
    return session;
  };
  /** A session gets its bytes from a stream, except for those that the socket had read before. */
  const limited = (read: Callback, session?: object) =>
    function (this: object, bytes: Uint8Array): void {
      limits.get(session ?? this)?.receive(bytes, () => read.call(this, bytes));
    };
  replace(Http2Session.prototype, 'receive', (receive) => limited(receive));
  const streams = new WeakMap<object, object>();
  replace(
    Http2Session.prototype,
    'consume',
    (consume) =>
      function (this: object, stream: object) {
        // Natively, only GC parts a closed session from its stream, and the socket would then get the bytes
        // that follow. So each of the two keeps the other alive.
        streams.set(this, stream);
        replace(stream, 'readBuffer', (read) => limited(read, this));
        return consume.call(this, stream);
      },
  );
  const apply = (onHeaders: Callback, session: object, args: unknown[]): unknown => {
    limits.get(session)?.onHeadersAccepted();
    return onHeaders.apply(session, args);
  };
  replace(
    binding,
    'setCallbackFunctions',
    (set) =>
      (...callbacks: Callback[]) =>
        set(
          ...callbacks.map((each) => (each.name === 'onSessionHeaders' ? new Proxy(each, { apply }) : each)),
        ),
  );
  replace(binding, 'Http2Session', (Real) => new Proxy(Real, { construct }));
}
