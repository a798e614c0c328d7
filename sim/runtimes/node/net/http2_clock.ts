/**
 * Puts the native side of HTTP/2 on the virtual clock. It would read the real one in three places:
 *
 * - It times each PING and SETTINGS frame until its acknowledgement.
 * - A PING's default payload is the time.
 * - A server limits the rate of RST_STREAM frames (CVE-2023-44487). A simulated minute of cancellations
 *   passes in a real second, so that limit is lifted, and `ResetLimit` applies it instead.
 */
import { internalBinding } from '../internals.ts';
import { type Callback, current, replace } from '../process.ts';

/** The parts of Node's native session that are used here. */
interface NativeSession {
  /** A `lastStreamId` of 0 stands for the last stream that was processed. */
  goaway(code: number, lastStreamId: number): void;
}

const binding = internalBinding('http2') as {
  readonly Http2Session: { readonly prototype: object };
  /** The options of the session that is created next. */
  readonly optionsBuffer: Uint32Array;
  readonly constants: Record<'NGHTTP2_SESSION_SERVER' | 'NGHTTP2_INTERNAL_ERROR', number>;
};
/** Indexes of `optionsBuffer`. The bits of `given` tell which options are set. */
const option = { resetRate: 10, resetBurst: 11, given: 14 };
const bothResetOptions = (1 << option.resetRate) | (1 << option.resetBurst);
/** The defaults of `streamResetRate`, per second, and of `streamResetBurst`. */
const defaultLimit = [33, 1000] as const;
/** RFC 9113, 3.4, 4.1 and 6.4. */
const [prefaceBytes, frameHeaderBytes, resetFrameType] = [24, 9, 3];

/** A token bucket for the resets that one server session receives. It is refilled in whole seconds. */
class ResetLimit {
  private readonly session: NativeSession;
  private readonly rate: number;
  private readonly burst: number;
  private tokens: number;
  private second = 0;
  /** The bytes up to the next frame's header. */
  private skippedBytes = prefaceBytes;
  private readonly header = Buffer.alloc(frameHeaderBytes);
  private headerBytes = 0;

  constructor(session: NativeSession, rate: number, burst: number) {
    this.session = session;
    this.rate = rate;
    this.burst = this.tokens = burst;
  }

  /** Counts the resets among the next bytes from the client. */
  onReceived(bytes: Uint8Array): void {
    let at = this.skippedBytes;
    while (at < bytes.length) {
      this.header[this.headerBytes++] = bytes[at++] as number;
      if (this.headerBytes < frameHeaderBytes) continue;
      this.headerBytes = 0;
      at += this.header.readUIntBE(0, 3);
      if (this.header[3] === resetFrameType) this.onReset();
    }
    this.skippedBytes = at - bytes.length;
  }

  private onReset(): void {
    // The session has been told to go away already.
    if (this.tokens < 0) return;
    const second = Math.floor(current().nowNs / 1e9);
    this.tokens = Math.min(this.burst, this.tokens + (second - this.second) * this.rate) - 1;
    this.second = second;
    if (this.tokens < 0) this.session.goaway(binding.constants.NGHTTP2_INTERNAL_ERROR, 0);
  }
}

function installResetLimit(): void {
  const { Http2Session, optionsBuffer: options, constants } = binding;
  const limits = new WeakMap<object, ResetLimit>();
  const construct = (Real: Callback, [type]: unknown[]): object => {
    const given = options[option.given] as number;
    // Node ignores either option without the other.
    const [rate, burst] =
      (given & bothResetOptions) === bothResetOptions
        ? [options[option.resetRate] as number, options[option.resetBurst] as number]
        : defaultLimit;
    options[option.given] = given | bothResetOptions;
    options[option.resetRate] = options[option.resetBurst] = 2 ** 32 - 1;
    const session = Reflect.construct(Real, [type]) as NativeSession;
    if (type === constants.NGHTTP2_SESSION_SERVER) limits.set(session, new ResetLimit(session, rate, burst));
    return session;
  };
  /** A session gets its bytes from a stream, except for those that the socket had read before. */
  const countAfter = (read: Callback, session?: object) =>
    function (this: object, bytes: Uint8Array): void {
      read.call(this, bytes);
      limits.get(session ?? this)?.onReceived(bytes);
    };
  replace(Http2Session.prototype, 'receive', (receive) => countAfter(receive));
  replace(
    Http2Session.prototype,
    'consume',
    (consume) =>
      function (this: object, stream: object) {
        if (limits.has(this)) replace(stream, 'readBuffer', (read) => countAfter(read, this));
        return consume.call(this, stream);
      },
  );
  replace(binding, 'Http2Session', (Real) => new Proxy(Real, { construct }));
}

/** Wraps the callback for an acknowledgement, so that it gets the virtual milliseconds since now. */
function timed(onAck: Callback): Callback {
  const process = current();
  const sentMs = process.uptimeMs;
  return (isAck, _, payload) => onAck(isAck, process.uptimeMs - sentMs, payload);
}

/** Call this before `node:http2` loads. */
export function installHttp2Clock(): void {
  const { prototype } = binding.Http2Session;
  replace(
    prototype,
    'ping',
    (ping) =>
      function (this: object, payload: unknown, onAck: Callback) {
        return ping.call(this, payload ?? Buffer.alloc(8), timed(onAck));
      },
  );
  replace(
    prototype,
    'settings',
    (settings) =>
      function (this: object, onAck: Callback) {
        return settings.call(this, timed(onAck));
      },
  );
  installResetLimit();
}
