/** One boot of a callback program, and the helpers from which its modules are made. */
import thread from 'node:process';
import { withoutGuard } from '../../../world/guard.ts';
import type { BufferMemory } from '../../javascript/buffers.ts';
import type { Place } from '../../javascript/dates.ts';
import type { EventLoop } from '../event_loop.ts';

/** The exports of a module. */
export type Exports = Record<string, unknown>;

/** One process of a callback program. */
export interface Boot extends Place {
  readonly loop: EventLoop;
  readonly variables: Record<string, string>;
  readonly memory: BufferMemory;
  /** Its `globalThis`. */
  readonly global: typeof globalThis;
  /** Returns one of Node's modules as its program sees it. */
  builtin(name: string): Exports;
  /** Returns its own instance of one of Node's source files, such as `events` (node_instances.ts). */
  instance(id: string): Exports;
}

/** Taken early, because a program's turn may replace it. */
const getBuiltinModule = thread.getBuiltinModule.bind(thread);
const realModules = new Map<string, Exports>();

/** Returns the thread's own instance of one of Node's modules. `id` has no `node:` prefix. */
export function realModule(id: string): Exports {
  // A module may keep the globals that it finds when it first loads.
  return realModules.getOrInsertComputed(id, () =>
    withoutGuard(() => getBuiltinModule(`node:${id}`) as Exports),
  );
}

/** Defines a property whose value is computed when it is first read. A program can assign it as usual. */
export function defineLazy(holder: object, name: string, compute: () => unknown, enumerable = true): void {
  let computed: { readonly value: unknown } | undefined;
  Object.defineProperty(holder, name, {
    enumerable,
    configurable: true,
    get: () => (computed ??= { value: compute() }).value,
    set(this: object, value: unknown) {
      Object.defineProperty(this, name, { value, enumerable, configurable: true, writable: true });
    },
  });
}

/** Calls `job` in a later turn, as if the thread pool had done some work. */
export function later({ loop }: Boot, job: () => unknown): void {
  loop.startTimer(threadPoolMs, job);
}

const threadPoolMs = 0.1;
