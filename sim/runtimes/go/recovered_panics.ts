/**
 * Decides whether a runtime error that a program recovers from has crashed a handler. Go's servers recover
 * from every panic, so a nil dereference that would end any other goroutine only ends its request.
 *
 * The same goes for a string with which the standard library rejects a call, such as `WriteHeader(0)`.
 *
 * overlay/recover.go reports the stack at the call of `recover`. It has three parts:
 *
 *     main.(*cart).total             unwound     the calls that the error has ended
 *     main.checkout
 *     http.HandlerFunc.ServeHTTP
 *     main.recoverer.func1           recovering  the call whose deferred function has recovered
 *     http.HandlerFunc.ServeHTTP     callers
 *     http.(*conn).serve
 *
 * In a goroutine that serves a request, that is a crash, whether the server, a middleware or an interceptor
 * recovers. It is none if the recovering function only guards its own work, and the handler goes on:
 *
 *     a helper of the program    from an error in its own body, such as a send on a closed channel
 *     a library                  from an error in library code, or in a method that formats a value for it
 *     the standard library       outside net/http, as fmt and text/template do
 */
import type { GoBuild } from './build.ts';
import { isStandardFile, withoutVersion } from './symbols.ts';

/** One call on the stack of a goroutine that recovers. */
export interface PanicCall {
  /** The function with its package's path, such as `net/http.(*conn).serve`. */
  readonly name: string;
  readonly owner: 'program' | 'dependency' | 'standard';
  readonly isRecovering: boolean;
}

/** The functions through which net/http, gRPC and fasthttp call a handler. */
const dispatcher = /\.ServeHTTP$|\/grpc\.\(\*Server\)\.handleStream$|\/fasthttp\.\(\*Server\)\.serveConn$/;
/** The generated function that calls a gRPC method. It is usually in the program's own module. */
const grpcStub = /\._\w+_Handler(?:\.func\d+)?$/;
/** Loggers call these on nil pointers, and print `<nil>` as fmt does. */
const formatter = /\.(?:String|GoString|Error|Format|MarshalLog)$/;

/** The functions of the standard library that panic with a value which is the program's. */
const relay = /^(?:log\.|net\/http\.\(\*timeoutHandler\)\.)|\bOnce(?:Func|Values?)\b/;

/** Returns whose code a path in a stack trace is. */
export function ownerOf(build: GoBuild, path: string): PanicCall['owner'] {
  if (isStandardFile(build, path)) return 'standard';
  return withoutVersion(path) === path ? 'program' : 'dependency';
}

/**
 * Whether a panic has crashed a handler. `calls` is the stack at `recover`, innermost first. The panic's
 * value is a string, or else a runtime error.
 */
export function hasCrashedHandler(calls: readonly PanicCall[], isString: boolean): boolean {
  if (isString && !startsInStandardLibrary(calls)) return false;
  const at = calls.findIndex(({ isRecovering }) => isRecovering);
  const [recovering, caller] = [calls[at], calls[at + 1]];
  if (recovering === undefined || !calls.some(isDispatcher)) return false;
  const unwound = unwoundOf(calls);
  if (unwound.some(isDispatcher)) return true;
  const outermostOwn = unwound.findLast(({ owner }) => owner === 'program');
  if (recovering.owner === 'standard') return recovering.name.startsWith('net/http.');
  if (recovering.owner === 'dependency')
    return outermostOwn !== undefined && !formatter.test(outermostOwn.name);
  // The function that a server or a framework calls is the handler itself, or a middleware.
  const isHelper = caller?.owner === 'program' && !grpcStub.test(caller.name) && !isDispatcher(recovering);
  return !isHelper || outermostOwn !== undefined;
}

/** Whether the error has come from another goroutine, as `http.TimeoutHandler` passes on its handler's. */
export function isForwarded(calls: readonly PanicCall[]): boolean {
  return !startsInStandardLibrary(calls);
}

/** Whether the runtime or another standard package has made the panic's value. */
function startsInStandardLibrary(calls: readonly PanicCall[]): boolean {
  const [origin] = unwoundOf(calls);
  return origin?.owner === 'standard' && !relay.test(origin.name);
}

/** Returns the calls that the error has ended. Those above its first panic belong to deferred functions. */
function unwoundOf(calls: readonly PanicCall[]): PanicCall[] {
  const at = calls.findIndex(({ isRecovering }) => isRecovering);
  const above = calls.slice(0, at);
  return above.slice(above.findLastIndex(({ name }) => name === 'runtime.gopanic') + 1);
}

const isDispatcher = ({ name }: PanicCall): boolean => dispatcher.test(name) || grpcStub.test(name);
