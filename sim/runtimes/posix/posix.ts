/**
 * The `posix` runtime, for C servers that were compiled to WebAssembly with engines/shim. They run in the
 * simulator's own thread, on a small kernel. docs/reference/posix.md describes what programs see.
 *
 *     kernel.ts, process.ts, signals.ts     processes, threads and signals
 *     scheduler.ts, executor.ts             when a thread runs, and how it is suspended
 *     program.ts, memory.ts                 instances, and one memory for many processes
 *     descriptors.ts, sockets.ts, calls/    the system calls, on the world's disk, network and clocks
 *     runtime.ts, engine.ts                 the runtime, and where its programs come from
 *     file_image.ts, sandbox.ts             prepared state, and private worlds that compute it
 */
export type { SignalName } from './abi.ts';
export { type EngineName, hasEngine, type InstalledEngine, loadEngine } from './engine.ts';
export { cachedImage, captureImage, FileImage, type ImageEntry } from './file_image.ts';
export type { Command, PosixObserver } from './kernel.ts';
export { type Engine, type PosixOptions, PosixProcess, PosixRuntime } from './runtime.ts';
export { BlockingConnection, type CommandResult, Sandbox, type SandboxOptions } from './sandbox.ts';
