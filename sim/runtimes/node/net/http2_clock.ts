/**
 * Puts the native side of HTTP/2 on the virtual clock. It would read the real one to time each PING and
 * SETTINGS frame until its acknowledgement, and for a PING's default payload. See also http2_limits.ts.
 */
import { internalBinding } from '../internals.ts';
import { type Callback, current, replace } from '../process.ts';

const { Http2Session } = internalBinding('http2') as {
  readonly Http2Session: { readonly prototype: object };
};

/** Wraps the callback for an acknowledgement, so that it gets the virtual milliseconds since now. */
function timed(onAck: Callback): Callback {
  const process = current();
  const sentMs = process.uptimeMs;
  return (isAck, _, payload) => onAck(isAck, process.uptimeMs - sentMs, payload);
}

/** Call this before `node:http2` loads. */
export function installHttp2Clock(): void {
  const { prototype } = Http2Session;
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
}
