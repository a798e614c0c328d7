/**
 * Removes the sources of nondeterminism other than timers, sockets and files:
 *
 * - Random numbers come from the process's random stream.
 * - Thread pool work runs for real while virtual time is paused. The seed decides when the program gets the
 *   result.
 * - `os` and `v8` report fixed values.
 *
 * The other sources, such as dates and GC, each have a module in this folder. What callback programs also
 * need, such as seeded keys, is in ../../javascript.
 */
import buffers from 'node:buffer';
import crypto from 'node:crypto';
import os from 'node:os';
import v8 from 'node:v8';
import vm from 'node:vm';
import zlib from 'node:zlib';
import {
  type Callback,
  current,
  currentOrNone,
  awaitRealWork,
  locationOf,
  type NodeProcess,
  replace,
  markActivity,
  replaceMembers,
} from '../process.ts';
import { overrideBuiltin } from '../builtins.ts';
import { currentLocale, installDates, installLocale, installTemporal } from './dates.ts';
import { installPerformance } from './performance.ts';
import { installUtil } from './util.ts';
import { installWeakReferences } from './weak_references.ts';
import { internalBinding, requireInternal } from '../internals.ts';
import { fillRandom, randomFraction, randomUuid } from '../../standard_globals.ts';
import { msg } from '../../../base/message.ts';
import {
  type CryptoHost,
  seedCryptoClasses,
  seedCryptoFunctions,
  seedWebCrypto,
} from '../../javascript/crypto.ts';
import { BufferMemory, installBuffers } from '../../javascript/buffers.ts';
import { withoutGc } from '../../javascript/strong_references.ts';
import { heapFunctions, osFunctions } from '../../javascript/machine.ts';
import { toCanonicalForm } from '../../javascript/serialization.ts';
import { compressInTurns, gzipAsOnUnix, type ZlibBinding } from '../../javascript/zlib.ts';

const fraction = (): number => {
  const random = currentOrNone()?.random;
  return random === undefined ? 0.5 : randomFraction(random);
};

const memoryOf = ({ zeroesBuffers, random }: NodeProcess): BufferMemory =>
  new BufferMemory(zeroesBuffers ? 0 : random.fork('memory').below(256));

const callCountOf = () => ({ count: 0 });

const cryptoHost: CryptoHost = {
  replace,
  random: () => current().random,
  nextStream: () => current().random.fork(`crypto/${current().own(callCountOf).count++}`),
  later: (job) => current().later(job),
  // detcd also shows the warning when two runs diverge.
  onUnseeded(api) {
    const message = msg(
      'node/unseeded',
      "{api} uses OpenSSL's random number generator here, which the seed does not control",
      { api },
    );
    current().system.send.warn(message, locationOf());
  },
};

/** The holder of the methods of `crypto.subtle`. */
const subtleMethods = Object.getPrototypeOf(crypto.subtle) as object;

/** Call it before Web Crypto is made to wait for virtual time. */
function installRandom(): void {
  replace(Math, 'random', () => fraction);
  seedCryptoFunctions(cryptoHost, crypto);
  seedCryptoClasses(cryptoHost);
  seedWebCrypto(cryptoHost, crypto.subtle, subtleMethods);
  const webCrypto = Object.getPrototypeOf(crypto.webcrypto) as object;
  // `URL.createObjectURL` calls the internal one.
  for (const holder of [webCrypto, requireInternal('internal/crypto/random') as object])
    replace(holder, 'randomUUID', () => () => randomUuid(current().random));
  replace(
    webCrypto,
    'getRandomValues',
    (real) => (target: ArrayBufferView) => (
      real.call(crypto.webcrypto, target),
      fillRandom(current().random, target)
    ),
  );
  overrideBuiltin('crypto', () => ({
    getRandomValues: crypto.webcrypto.getRandomValues.bind(crypto.webcrypto),
  }));
}

/** Gives a `vm` context the simulated clock, randomness and waits before its first script runs. */
function installContexts(): void {
  const [prepared, findGlobal] = [new WeakSet(), new vm.Script('this')];
  const run = Reflect.get(vm.Script.prototype, 'runInContext') as Callback;
  const prepare = (sandbox: object): void => {
    if (prepared.has(sandbox)) return;
    const global = run.call(findGlobal, sandbox) as typeof globalThis;
    prepared.add(sandbox);
    const isGiven = (name: string): boolean => sandbox !== global && name in sandbox;
    if (!isGiven('Math')) global.Math.random = fraction;
    if (!['Date', 'Intl', 'String', 'Number', 'BigInt'].some(isGiven)) installLocale(global);
    if (!isGiven('Temporal')) installTemporal(global);
    if (!isGiven('WebAssembly')) installWebAssembly(global);
    if (!isGiven('Atomics'))
      for (const name of ['wait', 'waitAsync', 'notify'])
        Reflect.set(global.Atomics, name, Reflect.get(Atomics, name));
    for (const name of ['Date', ...Object.keys(withoutGc)].filter((each) => !isGiven(each))) {
      if (name === 'Date') installDates(global);
      else Reflect.set(global, name, Reflect.get(withoutGc, name));
      // Node copies an assignment to a global into the sandbox.
      if (sandbox !== global) Reflect.deleteProperty(sandbox, name);
    }
  };
  replace(
    vm.Script.prototype,
    'runInContext',
    () =>
      function (this: vm.Script, sandbox: object, options: unknown) {
        prepare(sandbox);
        return run.call(this, sandbox, options);
      },
  );
  // With `vm.constants.DONT_CONTEXTIFY`, the caller gets the new globals without running a script.
  replace(vm, 'createContext', (create) => (sandbox: unknown, options: unknown) => {
    const context = create(sandbox, options) as object;
    if (typeof sandbox === 'symbol') prepare(context);
    return context;
  });
  replace(
    vm,
    'compileFunction',
    (compile) => (code: string, names: unknown, options?: vm.CompileFunctionOptions) => {
      const compiled = compile(code, names, options);
      if (options?.parsingContext !== undefined) prepare(options.parsingContext);
      return compiled;
    },
  );
}

function installThreadPool(): void {
  const keyAgreements = ['diffieHellman', 'encapsulate', 'decapsulate'];
  for (const name of ['pbkdf2', 'scrypt', 'hkdf', 'argon2', 'verify', 'checkPrime', ...keyAgreements]) {
    replace(crypto, name, (real) => (...args: unknown[]) => {
      if (typeof args.at(-1) !== 'function') return real(...args);
      let done: (results: unknown[]) => void;
      const result = new Promise<unknown[]>((resolve) => (done = resolve));
      real(...args.slice(0, -1), (...results: unknown[]) => done(results));
      // An error in the callback must not become a rejection.
      return void awaitRealWork(result).then((results) =>
        current().attempt(() => (args.at(-1) as Callback)(...results)),
      );
    });
  }
  const { subtle } = crypto;
  for (const name of Object.keys(subtleMethods))
    replace(
      subtleMethods,
      name,
      (real) =>
        (...args: unknown[]) =>
          awaitRealWork(real.apply(subtle, args) as Promise<unknown>),
    );
  for (const name of ['Gzip', 'BrotliCompress', 'BrotliDecompress', 'ZstdCompress', 'ZstdDecompress']) {
    const sample = (Reflect.get(zlib, `create${name}`) as () => { _handle: object })();
    compressInTurns(Object.getPrototypeOf(sample._handle), replace, (job) => current().later(job));
  }
  gzipAsOnUnix(internalBinding('zlib') as ZlibBinding);
  installWebAssembly(globalThis);
}

/** Node's type definitions lack WebAssembly. */
interface WebAssemblyApi {
  readonly Module: new (source: ArrayBuffer) => object;
  readonly Instance: new (module: object, imports: object) => object;
  compile(source: ArrayBuffer): Promise<object>;
  instantiate(source: ArrayBuffer, imports: object): Promise<object>;
  compileStreaming(response: Response | Promise<Response>): Promise<object>;
  instantiateStreaming(response: Response | Promise<Response>, imports: object): Promise<object>;
}

/**
 * Makes WebAssembly compile synchronously, and caches the compiled modules across runs. The cache matters
 * because every process that calls `fetch` compiles the same WebAssembly HTTP parser.
 */
function installWebAssembly(global: object): void {
  const wasm = Reflect.get(global, 'WebAssembly') as WebAssemblyApi;
  const compiled = new Map<string, object>();
  replaceMembers(wasm, {
    async compile(source) {
      const key = crypto.hash('sha1', new Uint8Array(source));
      return compiled.getOrInsertComputed(key, () => new wasm.Module(source));
    },
    async instantiate(source, imports) {
      if (source instanceof wasm.Module) return new wasm.Instance(source, imports);
      const module = await wasm.compile(source);
      return { module, instance: new wasm.Instance(module, imports) };
    },
    // Node's own accept only the `Response` of its own copy of undici.
    compileStreaming: async (response) => wasm.compile(await (await response).arrayBuffer()),
    instantiateStreaming: async (response, imports) =>
      wasm.instantiate(await (await response).arrayBuffer(), imports),
  } satisfies Partial<WebAssemblyApi>);
}

/** Makes every machine report the same small Linux host. */
function installMachine(): void {
  replaceMembers(v8, heapFunctions());
  const host = osFunctions({
    name: () => currentOrNone()?.name ?? '',
    number: () => current().spec.machine,
    nowNs: () => current().nowNs,
    variable: (name) => currentOrNone()?.api.env?.[name],
  });
  // Node lets most of these stand for their result, as in `${os.hostname}`.
  for (const [name, get] of Object.entries(host))
    replace(os, name, (real) => {
      const aliases = [Symbol.toPrimitive, 'withoutStackTrace'].filter((key) => key in real);
      return Object.assign(get, Object.fromEntries(aliases.map((key) => [key, () => get()])));
    });
  const navigator = {
    hardwareConcurrency: () => 1,
    platform: () => 'linux',
    language: currentLocale,
    languages: () => [currentLocale()],
  };
  for (const [name, get] of Object.entries(navigator))
    Object.defineProperty(Object.getPrototypeOf(Reflect.get(globalThis, 'navigator')), name, { get });
}

/**
 * Makes `Event` and `File` timestamps use the machine's clock instead of Node's internal one. An event gets
 * its timestamp when that is first read.
 */
function stampWithMachinesTime(): void {
  const stamps = new WeakMap<object, number>();
  Object.defineProperty(Event.prototype, 'timeStamp', {
    get(this: object) {
      return stamps.getOrInsertComputed(this, () => currentOrNone()?.uptimeMs ?? 0);
    },
  });
  replace(
    globalThis,
    'File',
    (original) =>
      new Proxy(original, {
        construct: (Real, [parts, name, options], target) =>
          Reflect.construct(
            Real,
            [parts, name, { ...options, lastModified: options?.lastModified ?? Date.now() }],
            target,
          ),
      }),
  );
  replaceMembers(buffers, { File });
}

function installSerialization(): void {
  replace(
    v8.Serializer.prototype,
    'releaseBuffer',
    (release) =>
      function (this: object) {
        const bytes = release.call(this) as Buffer;
        // The runtime's own caches need no particular form.
        return currentOrNone() === null ? bytes : toCanonicalForm(bytes);
      },
  );
}

export function installDeterministicApis(): void {
  stampWithMachinesTime();
  installRandom();
  installThreadPool();
  installContexts();
  installBuffers(replace, () => currentOrNone()?.own(memoryOf));
  installPerformance();
  installUtil();
  installMachine();
  installWeakReferences();
  installSerialization();
  replace(
    MessagePort.prototype,
    'postMessage',
    (post) =>
      function (this: object, ...args: unknown[]) {
        markActivity();
        post.apply(this, args);
      },
  );
}
