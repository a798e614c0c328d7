/**
 * `node:fs` for simulated processes. It is Node's own JavaScript, evaluated again for each process over
 * simulated bindings:
 *
 *     fs, fs/promises, streams, Dir, cp, rm, glob     Node's own: validation, errors, the order of calls
 *     binding.ts, thread_pool.ts, requests.ts         what Node's C++ and libuv do
 *     sim/world/disk/filesystem.ts                    what Linux does
 *
 * No module of a process's instance refers to the thread's own `fs` or its binding, so no call or option can
 * reach the real disk.
 */
import { Blob } from 'node:buffer';
import type * as NodeFs from 'node:fs';
import { defineBuiltin } from '../builtins.ts';
import { instantiateBuiltin, requireInternal } from '../internals.ts';
import { type Callback, type NodeProcess, replace } from '../process.ts';
import { dispatch } from '../protocol.ts';
import { bindingsOf } from './binding.ts';
import { codedError, orUndefined } from './errors.ts';
import { installFileResponses } from './http2_files.ts';

type Exports = Record<string, unknown>;

/** The modules that use the `fs` binding, directly or through each other. */
const ownModules = /^(?:fs$|fs\/|internal\/fs\/|internal\/streams\/fast-utf8-stream$)/;

/** One process's instances of Node's `fs` modules. */
class FsModules {
  private readonly process: NodeProcess;
  private readonly bindings: Record<string, object>;
  private readonly loaded = new Map<string, { exports: object }>();

  constructor(process: NodeProcess) {
    this.process = process;
    this.bindings = bindingsOf(process);
  }

  /** Returns a module's exports, or undefined for one that processes share. */
  require(id: string): object | undefined {
    const known = this.loaded.get(id);
    if (known !== undefined) return known.exports;
    const module = { exports: ownModules.test(id) ? {} : this.substitute(id) };
    if (module.exports === undefined) return undefined;
    const own = module as { exports: Exports };
    this.loaded.set(id, own);
    if (!ownModules.test(id)) return own.exports;
    const { bindings, process } = this;
    instantiateBuiltin(id, {
      modules: (name) => this.require(name),
      bindings,
      process: process.api,
      module: own,
    });
    adjust(id, own.exports);
    return own.exports;
  }

  /**
   * Returns the parts of a shared module that would otherwise lead to the real disk or depend on the host.
   */
  private substitute(id: string): object | undefined {
    if (id === 'internal/blob') return { createBlobFromFilePath: this.readBlob.bind(this) };
    if (id !== 'internal/util') return undefined;
    const defineLazyProperties = (target: object, from: string, names: readonly string[]): void => {
      for (const name of names) {
        const set = (value: unknown): unknown => (
          Object.defineProperty(target, name, { value, writable: true }),
          value
        );
        const get = (): unknown =>
          set(Reflect.get(this.require(from) ?? (requireInternal(from) as object), name));
        Object.defineProperty(target, name, { get, set, enumerable: true, configurable: true });
      }
    };
    const overrides = Object.getOwnPropertyDescriptors({
      isWindows: false,
      isMacOS: false,
      defineLazyProperties,
      deprecate: this.deprecate.bind(this),
    });
    return Object.create(requireInternal(id) as object, overrides);
  }

  /** Node's own warns once for the whole thread, so only the first run would get the warning. */
  private deprecate(original: Callback, message: string, code: string): Callback {
    let hasWarned = false;
    const warn = (): void => {
      if (!hasWarned) dispatch(this.process.api, ['emitWarning', [message, 'DeprecationWarning', code]]);
      hasWarned = true;
    };
    return new Proxy(original, {
      apply: (...args) => (warn(), Reflect.apply(...args)),
      construct: (...args) => (warn(), Reflect.construct(...args) as object),
    });
  }

  /** Unlike Node's, this Blob holds a copy, so it stays readable after the file has changed. */
  private readBlob(path: string, options: { readonly type: string }): Blob {
    const bytes = orUndefined(() => (this.require('fs') as typeof NodeFs).readFileSync(path));
    if (bytes === undefined)
      throw codedError('ERR_INVALID_ARG_VALUE', 'Unable to open file as blob', TypeError);
    return new Blob([bytes], options);
  }
}

/** Changes the few exports of Node's modules that cannot stay as they are. */
function adjust(id: string, exports: Exports): void {
  // For a negative time, Node reads the real clock.
  if (id === 'internal/fs/utils')
    replace(
      exports,
      'toUnixTimestamp',
      (convert) => (time: unknown, name: unknown) =>
        convert(typeof time === 'number' && Number.isFinite(time) && time < 0 ? new Date() : time, name),
    );
  // With a filter, Node copies a directory in JavaScript instead of native code.
  if (id.startsWith('internal/fs/cp/'))
    replace(
      exports,
      'cpFn' in exports ? 'cpFn' : 'cpSyncFn',
      (copy) => (from: unknown, to: unknown, options: Exports) =>
        copy(from, to, { ...options, filter: options['filter'] ?? (() => true) }),
    );
}

const modulesOf = (process: NodeProcess): FsModules => new FsModules(process);

/** Gives each process its own `node:fs`. */
export function installFs(): void {
  installFileResponses();
  for (const id of ['fs', 'fs/promises'])
    defineBuiltin(id, (process) => process.own(modulesOf).require(id) as object);
}
