/**
 * Closes the remaining routes from a program to the real disk, network and process. This guards against
 * accidents. It is not a security sandbox: all code shares one realm with the runtime.
 *
 * A probe for an optional feature, such as the inspector, throws an ordinary error that the library can
 * catch, and the run gets a warning. The use of a feature that a program cannot do without fails the run.
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import { defineBuiltin, overrideBuiltin } from './builtins.ts';
import { internalBinding, requireInternal } from './internals.ts';
import { current, locationOf, type NodeProcess, notSimulatedStub, unavailableError } from './process.ts';

const realDisk = msg('node/advice-real-disk', 'it would write to the real disk');
const realProcess = msg('node/advice-real-process', 'it would reach the process that runs the simulation');
/** Bindings that only have constants and pure functions. */
const harmlessBindings = ['constants', 'uv', 'config'];

function unavailable(prefix: string, names: readonly string[], advice: StructuredMessage): object {
  const stubOf = (name: string) =>
    function refuse(): never {
      throw unavailableError(`${prefix}.${name}`, advice);
    };
  return Object.fromEntries(names.map((name) => [name, stubOf(name)]));
}

function ignored(prefix: string, names: readonly string[]): object {
  const stubOf = (name: string) => (): void =>
    current().system.send.warn(
      msg('node/ignored', '{api} has no effect', { api: `${prefix}.${name}` }),
      locationOf(),
    );
  return Object.fromEntries(names.map((name) => [name, stubOf(name)]));
}

/** Adds the members of `process` that lead to native code. */
export function closeProcessRoutes({ api }: NodeProcess, loadAddOn: (filename: string) => object): void {
  const binding = (name: string): object => {
    if (name === 'natives')
      return { ...(internalBinding('builtins') as { readonly natives: object }).natives };
    if (name === 'util')
      return (requireInternal('internal/legacy/processbinding') as { util(): object }).util();
    if (name === 'buffer') {
      // Its functions can return uninitialized memory, or abort the real process.
      const { kMaxLength, kStringMaxLength } = internalBinding(name) as Record<string, number>;
      return { kMaxLength, kStringMaxLength };
    }
    if (harmlessBindings.includes(name)) return { ...(internalBinding(name) as object) };
    throw unavailableError(`process.binding('${name}')`, realProcess);
  };
  // Libraries read the report's header to tell glibc from musl.
  const getReport = () => ({
    header: { platform: 'linux', arch: 'x64', glibcVersionRuntime: '2.36' },
    sharedObjects: [],
  });
  Object.assign(api, unavailable('process', ['_linkedBinding'], realProcess), {
    binding,
    report: { getReport, ...unavailable('process.report', ['writeReport'], realDisk) },
    dlopen(module: { exports: unknown }, filename: string) {
      if (module.exports === undefined || module.exports === null)
        throw new TypeError('Cannot convert undefined or null to object');
      module.exports = loadAddOn(filename);
    },
  });
}

/** Replaces the functions of built-in modules that would reach the host. */
export function installHostAccess(): void {
  overrideBuiltin('v8', () => ({
    ...unavailable('v8', ['writeHeapSnapshot'], realDisk),
    ...unavailable('v8', ['getHeapSnapshot', 'queryObjects', 'GCProfiler', 'startCpuProfile'], realProcess),
    ...ignored('v8', ['setFlagsFromString', 'setHeapSnapshotNearHeapLimit', 'takeCoverage', 'stopCoverage']),
  }));
  for (const name of ['inspector', 'inspector/promises'])
    overrideBuiltin(name, (_, real) => ({
      ...unavailable('inspector', ['open', 'waitForDebugger'], realProcess),
      close: () => undefined,
      url: () => undefined,
      Session: sessionClassOf(Reflect.get(real, 'Session') as new () => object),
    }));
  overrideBuiltin('os', () => ({ getPriority: () => 0, ...ignored('os', ['setPriority']) }));
  overrideBuiltin('crypto', () => ({ ...unavailable('crypto', ['setEngine', 'setFips'], realProcess) }));
  overrideBuiltin('vm', () => unavailable('vm', ['measureMemory'], realProcess));
  defineBuiltin('wasi', () => unavailable('wasi', ['WASI'], realDisk));
  defineBuiltin('trace_events', () => ({
    getEnabledCategories: () => undefined,
    ...unavailable('trace_events', ['createTracing'], realDisk),
  }));
  // Loading the real `repl` would also load `domain` for the whole thread.
  defineBuiltin('repl', () => unavailable('repl', ['start', 'REPLServer'], realProcess));
  for (const name of ['test', 'test/reporters'])
    defineBuiltin(name, () => {
      throw unavailableError(`node:${name}`, realProcess);
    });
  // A terminal stream opens a real file descriptor. Libraries only use the classes with `instanceof`.
  overrideBuiltin('tty', (_, real) => {
    const refuse = (name: string) =>
      new Proxy(Reflect.get(real, name) as object, {
        construct: notSimulatedStub(`tty.${name}`, realProcess),
        apply: notSimulatedStub(`tty.${name}`, realProcess),
      });
    return { isatty: () => false, ReadStream: refuse('ReadStream'), WriteStream: refuse('WriteStream') };
  });
}

/** Agents create a session when they load, and connect it only if a feature needs it. */
function sessionClassOf(Real: new () => object): object {
  class Session extends Real {}
  Object.assign(
    Session.prototype,
    unavailable('inspector.Session', ['connect', 'connectToMainThread'], realProcess),
  );
  return Session;
}
