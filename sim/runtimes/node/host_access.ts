/**
 * Closes the remaining routes from a program to the real disk, network and process. This guards against
 * accidents. It is not a security sandbox: all code shares one realm with the runtime.
 *
 * A probe for an optional feature, such as the inspector, throws an ordinary error that the library can
 * catch, and the run gets a warning. The use of a feature that a program cannot do without fails the run.
 */
import thread from 'node:process';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { hasFlag } from '../flags.ts';
import { getReport } from '../javascript/process.ts';
import { defineBuiltin, overrideBuiltin } from './builtins.ts';
import { nodeFlagsOf } from './launch/flags.ts';
import { defineGlobal } from './globals.ts';
import { instantiateBuiltin, internalBinding, requireInternal } from './internals.ts';
import {
  current,
  locationOf,
  type NodeProcess,
  notSimulatedStub,
  replace,
  unavailableError,
  replaceMembers,
} from './process.ts';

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
  const report = { getReport, ...unavailable('process.report', ['writeReport'], realDisk) };
  const routes = {
    ...unavailable('process', ['_linkedBinding'], realProcess),
    binding,
    report: replaceMembers({}, report, thread.report),
    dlopen(module: { exports: unknown }, filename: string) {
      if (module.exports === undefined || module.exports === null)
        throw new TypeError('Cannot convert undefined or null to object');
      module.exports = loadAddOn(filename);
    },
  };
  replaceMembers(api, routes, thread);
}

/** Replaces the functions of built-in modules that would reach the host. */
export function installHostAccess(): void {
  overrideBuiltin('v8', () => ({
    ...unavailable('v8', ['writeHeapSnapshot'], realDisk),
    ...unavailable(
      'v8',
      ['getHeapSnapshot', 'queryObjects', 'GCProfiler', 'startCpuProfile', 'startHeapProfile'],
      realProcess,
    ),
    ...ignored('v8', [
      'setFlagsFromString',
      'setHeapSnapshotNearHeapLimit',
      'setHeapProfileNearHeapLimit',
      'takeCoverage',
      'stopCoverage',
    ]),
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
  overrideBuiltin('util', () => ignored('util', ['setTraceSigInt']));
  refuseZipArchives();
  installWebStorage();
  installRootCertificates();
  defineBuiltin('wasi', () => unavailable('wasi', ['WASI'], realDisk));
  defineBuiltin('trace_events', () => ({
    getEnabledCategories: () => undefined,
    ...unavailable('trace_events', ['createTracing'], realDisk),
  }));
  // Loading the real `repl` would also load `domain` for the whole thread.
  defineBuiltin('repl', () => unavailable('repl', ['start', 'REPLServer'], realProcess));
  for (const name of ['test/reporters', 'ffi'])
    defineBuiltin(name, () => {
      throw unavailableError(`node:${name}`, realProcess);
    });
  // A terminal stream opens a real file descriptor. Libraries only use the classes with `instanceof`.
  for (const name of ['ReadStream', 'WriteStream']) {
    const refuse = notSimulatedStub(`tty.${name}`, realProcess);
    replace(
      requireInternal('tty') as object,
      name,
      (real) => new Proxy(real, { construct: refuse, apply: refuse }),
    );
  }
  overrideBuiltin('tty', () => ({ isatty: () => false }));
}

/** The experimental ZIP archives use the real disk and the real clock. */
function refuseZipArchives(): void {
  const zlib = requireInternal('zlib') as object;
  for (const name of Object.keys(zlib).filter((each) => /^zip|Zip/.test(each)))
    replace(zlib, name, (real) => {
      const stub = notSimulatedStub(`zlib.${name}`);
      const statics = Object.getOwnPropertyNames(real).filter((key) => !(key in stub));
      return Object.assign(stub, Object.fromEntries(statics.map((key) => [key, () => stub()])));
    });
}

/** Node's `sessionStorage` belongs to the thread, and its `localStorage` is a real file that a flag names. */
function installWebStorage(): void {
  defineGlobal('sessionStorage', () =>
    Reflect.get(instantiateBuiltin('internal/webstorage') as object, 'sessionStorage'),
  );
  defineGlobal('localStorage', ({ api }) =>
    hasFlag(nodeFlagsOf(api.env as Record<string, string>, api.execArgv), '--localstorage-file')
      ? notSimulatedStub('localStorage', realDisk)()
      : undefined,
  );
}

/** A machine has only Node's bundled certificates, and each process has its own list of defaults. */
function installRootCertificates(): void {
  const tls = requireInternal('tls') as { readonly rootCertificates: readonly string[] };
  const storeOf = () => ({ defaults: tls.rootCertificates });
  replace(tls, 'getCACertificates', (real) => (type = 'default') => {
    if (type === 'default') return current().own(storeOf).defaults;
    return type === 'system' || type === 'extra' ? [] : real(type);
  });
  const { codes } = requireInternal('internal/errors') as {
    readonly codes: Record<'ERR_INVALID_ARG_TYPE', new (...args: unknown[]) => Error>;
  };
  const textOf = (given: unknown, i: number): string => {
    if (typeof given === 'string') return given;
    if (ArrayBuffer.isView(given))
      return Buffer.from(given.buffer, given.byteOffset, given.byteLength).toString();
    throw new codes.ERR_INVALID_ARG_TYPE(`certs[${i}]`, ['string', 'ArrayBufferView'], given);
  };
  replace(tls, 'setDefaultCACertificates', () => (certificates: unknown) => {
    if (!Array.isArray(certificates)) throw new codes.ERR_INVALID_ARG_TYPE('certs', 'Array', certificates);
    current().own(storeOf).defaults = [...new Set(certificates.map(textOf))];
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
