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
 *
 * The replay must equal its run, so this uses no async hook. With one, Node would put ids on promises, use
 * more ids, and take other paths through its streams.
 */
import { executionAsyncId } from 'node:async_hooks';
import thread from 'node:process';
import type { promiseHooks as PromiseHooks } from 'node:v8';
import { framesOf, isInPool, userFrames } from '../../run/world/location.ts';
import { internalBinding, requireInternal } from './internals.ts';
import type { NamedCall } from './protocol.ts';
import { defineLike } from './shapes.ts';

/** The stack that created an asynchronous resource, and the resource that was running then. */
export interface Origin {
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

const { async_id_fields: asyncIds, constants } = internalBinding('async_wrap') as {
  readonly async_id_fields: Float64Array;
  readonly constants: { readonly kAsyncIdCounter: number };
};
const { overrideStackTrace, defaultPrepareStackTrace } = requireInternal('internal/errors') as {
  readonly overrideStackTrace: WeakMap<Error, unknown>;
  readonly defaultPrepareStackTrace: unknown;
};
// `node:v8` would load Node's streams, before their timers are replaced.
const promiseHooks = requireInternal('internal/promise_hooks') as typeof PromiseHooks;
const formatStack: unknown = Reflect.get(Error, 'prepareStackTrace') ?? defaultPrepareStackTrace;

/** The origins of promises. */
const origins = new WeakMap<object, Origin>();
/** The origins of the current turn's ticks, by async id. */
const tickOrigins = new Map<number, Origin>();
let users = 0;
let removeHooks = (): void => undefined;
/** The origin of the promise or the microtask whose callback is running. */
let reacting: Origin | undefined;
/** The origin of the simulated operation that is completing, which is no resource of Node's. */
let completing: Origin | undefined;

/** Returns the origin for a resource that the running code creates. */
export function originHere(): Origin {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = framesMax;
  const error = new Error();
  Error.stackTraceLimit = stackTraceLimit;
  // A program's own `Error.prepareStackTrace` may read source maps, which the run has not done.
  overrideStackTrace.set(error, formatStack);
  const parent = completing ?? reacting ?? tickOrigins.get(executionAsyncId());
  return parent === undefined || parent.depth >= depthMax
    ? { error, parent: undefined, depth: 0 }
    : { error, parent, depth: parent.depth + 1 };
}

/** Makes the code that runs from now on belong to the caller of an operation, such as a file's write. */
export function setCompleting(origin: Origin | undefined): void {
  completing = origin;
}

/** Forgets the ticks of the last turn, whose ids another process uses too. */
export function forgetTicks(): void {
  if (users > 0) tickOrigins.clear();
  reacting = completing = undefined;
}

/** Tracks the origins of asynchronous resources until the returned function is called. */
export function trackCallSites(): () => void {
  if (users++ === 0)
    removeHooks = promiseHooks.createHook({
      init: (promise) => void origins.set(promise, originHere()),
      before: (promise) => void (reacting = origins.get(promise)),
      after: () => void (reacting = undefined),
    }) as () => void;
  return () => void (--users === 0 && (removeHooks(), tickOrigins.clear()));
}

/** Replaces `process.nextTick` and `queueMicrotask`. Call it before a process takes a copy of them. */
export function installCallSites(): void {
  const [realNextTick, realQueueMicrotask] = [thread.nextTick.bind(thread), queueMicrotask];
  const nextTick = (callback: () => void, ...args: unknown[]): void => {
    realNextTick(callback, ...args);
    if (users > 0) tickOrigins.set(asyncIds[constants.kAsyncIdCounter] as number, originHere());
  };
  const { enqueueMicrotask } = internalBinding('task_queue') as {
    enqueueMicrotask(this: void, work: () => void): void;
  };
  const queueTracked = (callback: () => void): void => {
    const origin = users > 0 && typeof callback === 'function' ? originHere() : undefined;
    if (origin !== undefined) enqueueMicrotask(() => void (reacting = origin));
    realQueueMicrotask(callback);
    if (origin !== undefined) enqueueMicrotask(() => void (reacting = undefined));
  };
  defineLike(thread, 'nextTick', nextTick, thread);
  defineLike(globalThis, 'queueMicrotask', queueTracked, globalThis);
}

/** Returns an error with the stack that created a promise, if call sites were tracked then. */
export function creationOf(promise: object): Error | undefined {
  return origins.get(promise)?.error;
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
