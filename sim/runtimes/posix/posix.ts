/**
 * The `posix` runtime, for C servers that were compiled to WebAssembly with tools/engines/shim. They run in
 * the simulator's own thread, on a small kernel.
 *
 *     runtime.ts, engine.ts        the runtime, and where its programs come from
 *     file_image.ts, sandbox.ts    prepared state, and private worlds that compute it
 *     calls/                       the system calls, on the world's disk, network and clocks
 *     kernel/                      processes, threads, signals, memory and descriptors
 */
export { loadEngine } from './engine.ts';
export { cachedImage, captureImage, FileImage } from './file_image.ts';
export type { Command, PosixObserver } from './kernel/kernel.ts';
export { PosixProcess, PosixRuntime } from './runtime.ts';
export { BlockingConnection, Sandbox, type SandboxOptions } from './sandbox.ts';
