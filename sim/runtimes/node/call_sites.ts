/**
 * Finds the lines of the user's program behind a system call, in a replay that captures source lines.
 *
 * The current stack often has only a library's frames, because a client such as gRPC's sends a request
 * several promises after the program asked for it. So each asynchronous resource remembers the stack that
 * created it, and the resource that was running then:
 *
 *     await etcd.put()  <-  promise in etcd3  <-  promise in grpc-js  <-  the current stack
 *
 * The nearest stack with a frame of the user's own code wins. V8 continues a stack with the functions that
 * await it. Stacks are formatted only when they are needed.
 */
import { createHook, executionAsyncResource } from 'node:async_hooks';
import { framesOf, isInPool, userFrames } from '../../run/world/location.ts';
import type { NamedCall } from './protocol.ts';

interface Origin {
  readonly error: Error;
  readonly parent: Origin | undefined;
  readonly depth: number;
  /** The frames of the user's own code in `error`, once they have been looked up. */
  frames?: readonly string[];
}

/** A chain is dropped at this length, so that a library's endless loop does not retain all its stacks. */
const depthMax = 60;
/** The awaiting functions come last, after a library's frames and those of the simulated event loop. */
const framesMax = 100;

const origins = new WeakMap<object, Origin>();
let users = 0;
/** The origin of the simulated operation that is completing, which is no resource of Node's. */
let completing: Origin | undefined;

function originHere(): Origin {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = framesMax;
  const error = new Error();
  Error.stackTraceLimit = stackTraceLimit;
  const parent = completing ?? origins.get(executionAsyncResource());
  return parent === undefined || parent.depth >= depthMax
    ? { error, parent: undefined, depth: 0 }
    : { error, parent, depth: parent.depth + 1 };
}

const hook = createHook({
  init(_id, type, _trigger, resource) {
    // A longer-lived resource, such as a session, serves many callers, and its creator is only the first.
    if (type === 'PROMISE' || type === 'TickObject' || type === 'Microtask')
      origins.set(resource, originHere());
  },
});

/** Tracks the origins of asynchronous resources until the returned function is called. */
export function trackCallSites(): () => void {
  if (users++ === 0) hook.enable();
  return () => void (--users === 0 && hook.disable());
}

/** Returns an error with the stack that created a promise, if call sites were tracked then. */
export function creationOf(promise: object): Error | undefined {
  return origins.get(promise)?.error;
}

/**
 * Wraps the completion of a simulated operation, such as a file's write, so that it belongs to its caller.
 */
export function keepOrigin<Args extends unknown[]>(
  work: (...args: Args) => unknown,
): (...args: Args) => void {
  const origin = originHere();
  return (...args) => {
    completing = origin;
    try {
      work(...args);
    } finally {
      completing = undefined;
    }
  };
}

/**
 * The system calls whose effects a report can show. Formatting a stack for the others would be wasted.
 */
const shownCalls =
  /^(?:log|print|note|write|file|fsync|writeGrpc|beginStatement|beginCall|operation|connect|close|listen|bindUdp)$/;

/** Adds its site to a system call. `stackOf` returns an error's stack with real paths. */
export function withCallSite(call: NamedCall, stackOf: (error: Error) => string): NamedCall {
  const [name, args] = call;
  if (!shownCalls.test(name)) return call;
  const frames = [...(name === 'connect' ? findPool(stackOf) : []), ...findOwnFrames(stackOf)];
  return [name, args, frames.length > 0 ? frames.join('\n') : undefined];
}

/** Returns the frame of a connection pool, if one lies between the current code and the user's. */
function findPool(stackOf: (error: Error) => string): string[] {
  for (let origin: Origin | undefined = originHere(); origin; origin = origin.parent)
    for (const frame of userFrames(stackOf(origin.error)).map((text) => `    ${text}`)) {
      if (framesOf(frame).some(isInPool)) return [frame];
      if (!frame.includes('node_modules')) return [];
    }
  return [];
}

/** Returns the frames of the user's code on whose behalf the current code runs, innermost first. */
function findOwnFrames(stackOf: (error: Error) => string): readonly string[] {
  for (let origin: Origin | undefined = originHere(); origin; origin = origin.parent) {
    origin.frames ??= userFrames(stackOf(origin.error)).filter((frame) => !frame.includes('node_modules'));
    if (origin.frames.length > 0) return origin.frames.map((frame) => `    ${frame}`);
  }
  return [];
}
