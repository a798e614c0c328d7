/**
 * A server of grpc-js ends a call by itself at its client's deadline, which would hide a hang. This suspends
 * that timer for a client that keeps waiting (run/normal/open_requests.ts).
 */
import type { ServerHttp2Stream } from 'node:http2';
import { type Callback, current, replace } from './process.ts';
import { socketIdOf } from './timer_reports.ts';

/** A link in the chain of interceptors of grpc-js. The last one has the stream and the timer. */
interface InterceptedCall {
  readonly nextCall?: InterceptedCall;
  readonly stream?: ServerHttp2Stream;
  readonly deadlineTimer?: object | null;
}

/** Extends the class `Server` of grpc-js. */
export function followGrpcServer({ Server }: { readonly Server: { readonly prototype: object } }): void {
  replace(
    Server.prototype,
    'register',
    (register) =>
      function (this: object, path: string, handler: Callback, ...rest: unknown[]) {
        function follower(this: unknown, call: { readonly call: InterceptedCall }, ...others: unknown[]) {
          follow(call.call, rest[2] === 'unary');
          return handler.call(this, call, ...others);
        }
        return register.call(this, path, follower, ...rest);
      },
  );
}

function follow({ nextCall, stream, deadlineTimer }: InterceptedCall, isUnary: boolean): void {
  if (nextCall !== undefined) return follow(nextCall, isUnary);
  const { id, session } = stream ?? {};
  // Node wraps a socket without a native handle in another one.
  const socket = session && (socketIdOf(session.socket) ?? socketIdOf(Reflect.get(session.socket, 'stream')));
  if (socket === undefined || id === undefined) return;
  const { send, call } = current().system;
  if (isUnary) send.setUnary(socket, id);
  if (deadlineTimer)
    replace(deadlineTimer, '_onTimeout', (end) => () => call.keepsWaiting(socket, id) || end());
}
