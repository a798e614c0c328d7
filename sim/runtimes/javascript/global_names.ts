/**
 * The globals that a simulated program may use, and the members of its `process`. They have the classes of
 * builtin_exports.ts. A callback program does not see what is not listed.
 */
import type { ExportClass } from './builtin_exports.ts';

function classesOf(lists: Partial<Record<ExportClass, string>>): ReadonlyMap<string, ExportClass> {
  const entries = Object.entries(lists) as [ExportClass, string][];
  return new Map(entries.flatMap(([kind, names]) => names.split(/\s+/).map((name) => [name, kind])));
}

/** A simulated one is either the process's own object, or the thread's with the process's methods. */
export const listedGlobals = classesOf({
  pure: `AbortController AggregateError ArrayBuffer BigInt64Array BigUint64Array Boolean Crypto CryptoKey
    CustomEvent DOMException DataView DisposableStack Error EvalError EventTarget Float16Array Float32Array
    Float64Array Function Infinity Int16Array Int32Array Int8Array Iterator JSON Map NaN Navigator Object
    Proxy QuotaExceededError RangeError ReferenceError Reflect RegExp Set SharedArrayBuffer SubtleCrypto
    SuppressedError Symbol SyntaxError TextDecoder TextEncoder TypeError URIError URL URLPattern
    URLSearchParams Uint16Array Uint32Array Uint8Array Uint8ClampedArray WeakMap WeakSet atob btoa decodeURI
    decodeURIComponent encodeURI encodeURIComponent escape eval isFinite isNaN parseFloat parseInt
    structuredClone undefined unescape`,
  simulated: `AbortSignal Array AsyncDisposableStack Atomics BigInt Blob Buffer ByteLengthQueuingStrategy
    CloseEvent CompressionStream CountQueuingStrategy Date DecompressionStream ErrorEvent Event File
    FinalizationRegistry FormData Headers Intl Math MessageEvent Number Performance PerformanceEntry
    PerformanceMark PerformanceMeasure PerformanceObserver PerformanceObserverEntryList
    PerformanceResourceTiming Promise ReadableByteStreamController ReadableStream ReadableStreamBYOBReader
    ReadableStreamBYOBRequest ReadableStreamDefaultController ReadableStreamDefaultReader Request Response
    String Temporal TextDecoderStream TextEncoderStream TransformStream TransformStreamDefaultController
    WeakRef WebAssembly WritableStream WritableStreamDefaultController WritableStreamDefaultWriter
    clearImmediate clearInterval clearTimeout console crypto global globalThis localStorage navigator
    performance process queueMicrotask setImmediate setInterval setTimeout`,
  nodeOnly: 'BroadcastChannel MessageChannel MessagePort Storage WebSocket fetch sessionStorage',
});

/**
 * To look at one of these in the thread loads Node's `fetch`, which must not happen during a program's turn.
 */
export const globalsOfFetch: readonly string[] =
  'CloseEvent ErrorEvent FormData Headers MessageEvent Request Response WebSocket'.split(' ');

/** The members of `process`. */
export const listedProcessMembers = classesOf({
  simulated: `_events _eventsCount _exiting _maxListeners _rawDebug abort addUncaughtExceptionCaptureCallback
    allowedNodeEnvironmentFlags arch argv argv0 availableMemory config constrainedMemory cpuUsage cwd debugPort
    domain emitWarning env execArgv execPath exit exitCode features getBuiltinModule getegid geteuid getgid
    getgroups getuid hasUncaughtExceptionCaptureCallback hrtime kill memoryUsage nextTick pid platform ppid
    reallyExit ref release report resourceUsage setSourceMapsEnabled setUncaughtExceptionCaptureCallback
    sourceMapsEnabled stderr stdin stdout threadCpuUsage title umask unref uptime version versions`,
  nodeOnly: `_getActiveHandles _getActiveRequests _kill binding chdir dlopen finalization
    getActiveResourcesInfo initgroups loadEnvFile openStdin setegid seteuid setgid setgroups setuid`,
  refused: `_debugEnd _debugProcess _fatalException _linkedBinding _preload_modules _startProfilerIdleNotifier
    _stopProfilerIdleNotifier _tickCallback execve moduleLoadList`,
});
