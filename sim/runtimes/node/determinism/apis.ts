/**
 * Removes the sources of nondeterminism other than timers, sockets and files:
 *
 * - Random numbers come from the process's random stream.
 * - Thread pool work runs for real while virtual time is paused. The seed decides when the program gets the
 *   result.
 * - `os` and `v8` report fixed values.
 *
 * The other sources, such as dates, GC and OpenSSL's randomness, each have a module in this folder.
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
  replace,
  markActivity,
  replaceMembers,
} from '../process.ts';
import { overrideBuiltin } from '../builtins.ts';
import { installBuffers } from './buffers.ts';
import { installSeededCrypto, subtleMethods } from './crypto.ts';
import { currentLocale, installDates, installLocale, installTemporal } from './dates.ts';
import { setGzipSystem, type ZlibBinding } from './gzip.ts';
import { installPerformance } from './performance.ts';
import { installSerialization } from './serialization.ts';
import { installUtil } from './util.ts';
import { installWeakReferences, withoutGc } from './weak_references.ts';
import { internalBinding, requireInternal } from '../internals.ts';
import { fillRandom, randomFraction, randomInteger, randomUuid } from '../../standard_globals.ts';
import { addressOf } from '../../../world/dns.ts';

const fraction = (): number => {
  const random = currentOrNone()?.random;
  return random === undefined ? 0.5 : randomFraction(random);
};

const fill = (target: ArrayBuffer | ArrayBufferView, offset?: number, size?: number): unknown =>
  fillRandom(current().random, target, offset, size);

const uuid = (version: 4 | 7): string => randomUuid(current().random, version === 7 ? Date.now() : undefined);

/**
 * Wraps `make` so that it returns its result, or passes it to a callback if the last argument is a function.
 */
function syncOrCallback(make: (...args: never[]) => unknown): Callback {
  return (...args: unknown[]) => {
    if (typeof args.at(-1) !== 'function') return make(...(args as never[]));
    const result = make(...(args.slice(0, -1) as never[]));
    return current().later(() => (args.at(-1) as Callback)(null, result));
  };
}

function installRandom(): void {
  replace(Math, 'random', () => fraction);
  replace(crypto, 'randomBytes', () => syncOrCallback((size: number) => fill(Buffer.alloc(size))));
  // The real functions check the arguments. A range beyond a pooled Buffer would overwrite its neighbours.
  const { randomFillSync } = crypto;
  const checkedFill = (...args: [Uint8Array, number?, number?]) => (randomFillSync(...args), fill(...args));
  for (const name of ['randomFill', 'randomFillSync'])
    replace(crypto, name, () => syncOrCallback(checkedFill));
  replace(crypto, 'randomInt', (real) =>
    syncOrCallback((first: number, second?: number) => {
      // Call the real function only to validate the arguments.
      real(first, second);
      return randomInteger(current().random, first, second);
    }),
  );
  const webCrypto = Object.getPrototypeOf(crypto.webcrypto) as object;
  for (const holder of [crypto, webCrypto]) replace(holder, 'randomUUID', () => () => uuid(4));
  replace(crypto, 'randomUUIDv7', () => () => uuid(7));
  replace(
    webCrypto,
    'getRandomValues',
    (real) => (target: ArrayBufferView) => (real.call(crypto.webcrypto, target), fill(target)),
  );
  for (const name of ['pseudoRandomBytes', 'prng', 'rng'])
    replace(crypto, name, () => crypto.randomBytes as Callback);
  overrideBuiltin('crypto', () => ({
    getRandomValues: crypto.webcrypto.getRandomValues.bind(crypto.webcrypto),
  }));
  // `URL.createObjectURL` calls this one.
  replace(requireInternal('internal/crypto/random') as object, 'randomUUID', () => () => uuid(4));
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

/** The number for Unix in a gzip header. */
const gzipUnix = 3;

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
    compressInTurns(Object.getPrototypeOf(sample._handle));
  }
  if (zlib.gzipSync('')[9] !== gzipUnix) setGzipSystem(internalBinding('zlib') as ZlibBinding, gzipUnix);
  installWebAssembly(globalThis);
}

/**
 * Makes a zlib stream compress synchronously, and then call back after a virtual delay that the seed
 * determines. `handles` is the prototype of one compression format's native handles, whose `init` receives
 * the completion callback.
 */
function compressInTurns(handles: object): void {
  const done = Symbol('done');
  interface Handle {
    [done]: Callback;
    writeSync: Callback;
  }
  replace(
    handles,
    'init',
    (init) =>
      function (this: Handle, ...args: unknown[]) {
        this[done] = args.find((each) => typeof each === 'function') as Callback;
        return init.apply(this, args);
      },
  );
  replace(
    handles,
    'write',
    () =>
      function (this: Handle, ...args: unknown[]) {
        this.writeSync(...args);
        current().later(() => this[done]());
      },
  );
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
  const card = (address: string, internal: boolean) => [
    {
      address,
      netmask: '255.0.0.0',
      family: 'IPv4',
      mac: '00:00:00:00:00:00',
      internal,
      cidr: `${address}/8`,
    },
  ];
  const heap = Object.fromEntries(Object.keys(v8.getHeapStatistics()).map((name) => [name, 2 ** 25]));
  const code = Object.fromEntries(Object.keys(v8.getHeapCodeStatistics()).map((name) => [name, 2 ** 20]));
  replaceMembers(v8, {
    getHeapStatistics: () => ({ ...heap, heap_size_limit: 2 ** 31 }),
    getHeapSpaceStatistics: () => [],
    getHeapCodeStatistics: () => code,
  });
  if ('getCppHeapStatistics' in v8)
    replace(v8, 'getCppHeapStatistics', () => (level = 'detailed') => ({
      committed_size_bytes: 0,
      resident_size_bytes: 0,
      used_size_bytes: 0,
      space_statistics: [],
      type_names: [],
      detail_level: level,
    }));
  const variable = (name: string): string | undefined => currentOrNone()?.api.env?.[name];
  const host = {
    hostname: () => currentOrNone()?.name ?? '',
    uptime: () => current().nowNs / 1e9,
    networkInterfaces: () => ({
      lo: card('127.0.0.1', true),
      eth0: card(addressOf(current().spec.machine), false),
    }),
    cpus: () => [{ model: 'simulated', speed: 1000, times: { user: 0, nice: 0, sys: 0, idle: 0, irq: 0 } }],
    userInfo: () => ({ uid: 1000, gid: 1000, username: 'node', homedir: '/home', shell: null }),
    availableParallelism: () => 1,
    loadavg: () => [0, 0, 0],
    totalmem: () => 2 ** 32,
    freemem: () => 2 ** 31,
    tmpdir: () =>
      (variable('TMPDIR') || variable('TMP') || variable('TEMP') || '/tmp').replace(/(?<=.)\/$/, ''),
    homedir: () => variable('HOME') ?? '/home',
    platform: () => 'linux',
    type: () => 'Linux',
    release: () => '6.1.0',
    arch: () => 'x64',
    machine: () => 'x86_64',
    version: () => '#1 SMP',
  };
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

export function installDeterministicApis(): void {
  stampWithMachinesTime();
  installSeededCrypto();
  installThreadPool();
  installRandom();
  installContexts();
  installBuffers();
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
