/**
 * Node's modules, as one boot of a callback program sees them. javascript/builtin_exports.ts lists each
 * export as pure, simulated or refused, and an export that it does not list is refused too. No module is the
 * thread's own object, so what a program stores in one ends with its process.
 */
import { BufferMemory } from '../../javascript/buffers.ts';
import { isConstant, listedExports } from '../../javascript/builtin_exports.ts';
import type { Callable } from '../../javascript/patch.ts';
import { variablesOf } from '../../javascript/process.ts';
import type { EventLoop } from '../event_loop.ts';
import { type Boot, defineLazy, type Exports, realModule } from './boot.ts';
import { createGlobal } from './global_object.ts';
import { instancesOf } from './node_instances.ts';
import { callOnOutput } from './output_descriptors.ts';
import { refusal, refusingFunction, refusingValue } from './refusals.ts';
import { simulated } from './simulated.ts';
import { callOfTopLevel } from './top_level.ts';

/** To load one of these changes the thread or prints a warning. They have no pure export that needs it. */
const neverLoaded = /^(?:_|(?:domain|ffi|inspector|repl|sqlite|test|trace_events|wasi)(?:\/|$))/;

/** Creates each module on first use. */
export class BootModules implements Boot {
  readonly loop: EventLoop;
  readonly variables: Record<string, string>;
  private readonly modules = new Map<string, Exports>();
  private instances: ((id: string) => Exports) | undefined;
  private ownGlobal: object | undefined;
  private ownMemory: BufferMemory | undefined;

  constructor(loop: EventLoop) {
    this.loop = loop;
    this.variables = variablesOf(loop.host.name, loop.variables);
  }

  get global(): typeof globalThis {
    return (this.ownGlobal ??= createGlobal(this)) as typeof globalThis;
  }

  get memory(): BufferMemory {
    return (this.ownMemory ??= new BufferMemory(this.loop.random.fork('memory').below(256)));
  }

  get wallMs(): number {
    return this.loop.functions['Date.now']?.() as number;
  }

  instance(id: string): Exports {
    if (this.instances === undefined) {
      this.instances = instancesOf(this);
      const { initializeDebugEnv } = this.instances('internal/util/debuglog');
      (initializeDebugEnv as Callable)(this.variables['NODE_DEBUG']);
    }
    return this.instances(id);
  }

  builtin(name: string): Exports {
    const id = name.replace(/^node:/, '');
    if (id === 'process' || id === 'console') return this.global[id] as unknown as Exports;
    if (id === 'sys') return this.builtin('util');
    if (id === 'path/posix' || id === 'path/win32')
      return this.builtin('path')[id.slice('path/'.length)] as Exports;
    return this.modules.getOrInsertComputed(id, () => this.create(id));
  }

  private create(id: string): Exports {
    const classes = listedExports(id);
    if (classes === undefined) throw refusal(this, id, 'the exports', undefined);
    const isInstance = !Object.hasOwn(simulated, id) && classes.values().some((kind) => kind === 'simulated');
    const source = isInstance ? this.instance(id) : neverLoaded.test(id) ? {} : realModule(id);
    const own = isInstance ? source : (simulated[id]?.(this) ?? {});
    const onUse = (name: string, args: unknown[]): unknown => {
      const allowed = callOnOutput(this, id, name, args) ?? callOfTopLevel(id, name, args);
      if (allowed !== undefined) return allowed.result;
      throw refusal(this, id, name, classes.get(name.replace(/\..*/, '')));
    };
    const exports = isInstance ? source : emptyModule(id, source, onUse);
    const ofFunctions = typeof source === 'function' ? ['length', 'name', 'prototype'] : [];
    for (const name of new Set([...Object.getOwnPropertyNames(source), ...classes.keys()])) {
      if (ofFunctions.includes(name)) continue;
      const kind = classes.get(name) ?? (isConstant(source, name) ? 'constant' : 'refused');
      const { enumerable = true } = Object.getOwnPropertyDescriptor(source, name) ?? {};
      if (kind === 'nodeOnly' || kind === 'refused') {
        const model = isInstance ? realModule(id) : source;
        defineLazy(exports, name, () => refusingValue(name, model[name], onUse), enumerable);
      } else if (!isInstance) {
        const holder = kind === 'simulated' || (kind === 'constant' && name in own) ? own : source;
        copyProperty(holder, exports, name, enumerable);
      }
    }
    return exports;
  }
}

function emptyModule(id: string, real: Exports, onUse: (name: string, args: unknown[]) => unknown): Exports {
  // `assert` quotes the code of its caller, and a bound function adds no frame to the stack.
  if (id.startsWith('assert')) return (real as unknown as Callable).bind(undefined) as unknown as Exports;
  return (id === 'module' || id === 'test' ? refusingFunction(id, undefined, onUse) : {}) as Exports;
}

function copyProperty(from: Exports, to: Exports, name: string, enumerable: boolean): void {
  const descriptor = Object.getOwnPropertyDescriptor(from, name);
  if (descriptor?.get !== undefined) defineLazy(to, name, () => from[name], enumerable);
  // An earlier release of Node 26 may lack an export.
  else if (descriptor !== undefined)
    Object.defineProperty(to, name, {
      value: descriptor.value,
      enumerable,
      configurable: true,
      writable: true,
    });
}
