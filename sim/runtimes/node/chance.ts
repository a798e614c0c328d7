/**
 * All that would differ between two runs beside time, sockets and files: random numbers, the thread pool, the garbage collector, the real machine.
 *
 *     random numbers    come from the stream of the process
 *     the thread pool   does its real work while the world stands still; the seed says when the program hears of it
 *     the collector     is never seen: weak references hold, and nothing is finalized
 *     OpenSSL's own     keys and paddings can't be drawn from a seed: the call leaves a warning, which is named if two runs then differ
 */
import crypto from 'node:crypto';
import os from 'node:os';
import { promisify } from 'node:util';
import v8 from 'node:v8';
import zlib from 'node:zlib';
import {
  type Callback,
  current,
  currentOrNone,
  fromOutside,
  type Loose,
  placeOf,
  replace,
  stir,
} from './process.ts';
import { leakWords } from './scenario.ts';
import { addressOf } from './tcp.ts';

function fraction(): number {
  const random = currentOrNone()?.random;
  return random === undefined ? 0.5 : (random.below(2 ** 21) * 2 ** 32 + random.below(2 ** 32)) / 2 ** 53;
}

function fill(target: Loose, offset = 0, size = (target.length ?? target.byteLength) - offset): Loose {
  const each = target.BYTES_PER_ELEMENT ?? 1;
  const bytes = new Uint8Array(
    target.buffer ?? target,
    (target.byteOffset ?? 0) + offset * each,
    size * each,
  );
  const { random } = current();
  for (let at = 0, word = 0; at < bytes.length; at++)
    bytes[at] = word = at % 4 === 0 ? random.below(2 ** 32) : word >>> 8;
  return target;
}

/** RFC 9562, version 4. */
function uuid(): string {
  const bytes = fill(Buffer.alloc(16));
  bytes[6] = (bytes[6] & 0x0f) | 0x40;
  bytes[8] = (bytes[8] & 0x3f) | 0x80;
  return bytes.toString('hex').replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

/** Returns its result, or hands it to a callback if the last argument is one. */
function eitherWay(make: Callback): Callback {
  return (...args) => {
    if (typeof args.at(-1) !== 'function') return make(...args);
    const result = make(...args.slice(0, -1));
    return current().later(() => args.at(-1)(null, result));
  };
}

function installRandom(): void {
  Math.random = fraction;
  for (const name of ['randomBytes', 'pseudoRandomBytes'])
    replace(crypto, name, () => eitherWay((size) => fill(Buffer.alloc(size))));
  for (const name of ['randomFill', 'randomFillSync']) replace(crypto, name, () => eitherWay(fill));
  replace(crypto, 'randomInt', (real) =>
    eitherWay((...bounds) => {
      // For what it throws.
      real(...bounds);
      const [low, high] = bounds.length === 1 ? [0, bounds[0]] : bounds;
      return low + Math.floor(fraction() * (high - low));
    }),
  );
  for (const holder of [crypto, crypto.webcrypto]) replace(holder, 'randomUUID', () => uuid);
  replace(crypto.webcrypto, 'getRandomValues', () => (target) => fill(target));
  const keyed = ['generateKey', 'generateKeyPair', 'generatePrime'].flatMap((name) => [name, `${name}Sync`]);
  const others = ['createECDH', 'createDiffieHellman', 'createSign', 'sign', 'publicEncrypt'];
  for (const name of [...keyed, ...others]) warnOf(crypto, 'crypto', name);
  for (const name of ['generateKey', 'sign']) warnOf(crypto.subtle, 'crypto.subtle', name);
  const pair = (...args: unknown[]) =>
    new Promise((resolve) => resolve((crypto as Loose).generateKeyPairSync(...args)));
  Object.assign(crypto.generateKeyPair, { [promisify.custom]: pair });
}

const warned = () => new Set<string>();

function warnOf(holder: object, holderName: string, name: string): void {
  replace(holder, name, (real) => (...args) => {
    const process = current();
    if (!process.own(warned).has(name))
      process.site.log(process, 'warning', `${holderName}.${name}${placeOf()} ${leakWords}`);
    process.own(warned).add(name);
    return real.apply(holder, args);
  });
}

function installThreadPool(): void {
  for (const name of [
    'pbkdf2',
    'scrypt',
    'hkdf',
    'argon2',
    'sign',
    'verify',
    'checkPrime',
    'generateKey',
    'generateKeyPair',
    'generatePrime',
  ]) {
    if (!(name in crypto)) continue;
    replace(crypto, name, (real) => (...args) => {
      if (typeof args.at(-1) !== 'function') return real(...args);
      let done: Callback;
      const result = new Promise<unknown[]>((resolve) => (done = resolve));
      real(...args.slice(0, -1), (...results: unknown[]) => done(results));
      return void fromOutside(result).then((results) => args.at(-1)(...results));
    });
  }
  const { subtle } = crypto;
  for (const name of Object.keys(Object.getPrototypeOf(subtle)))
    replace(
      subtle,
      name,
      (real) =>
        (...args) =>
          fromOutside(real.apply(subtle, args)),
    );
  for (const name of ['Gzip', 'BrotliCompress', 'BrotliDecompress', 'ZstdCompress', 'ZstdDecompress']) {
    const sample = (zlib as Loose)[`create${name}`]?.();
    if (sample !== undefined) compressInTurns(Object.getPrototypeOf(sample._handle));
  }
  installWebAssembly();
}

/** `handles`: what all streams of one format work with. They are told at their start whom to call when a piece is done. */
function compressInTurns(handles: object): void {
  const done = Symbol('done');
  replace(
    handles,
    'init',
    (init) =>
      function (this: Loose, ...args) {
        this[done] = args.find((each) => typeof each === 'function');
        return init.apply(this, args);
      },
  );
  replace(
    handles,
    'write',
    () =>
      function (this: Loose, ...args) {
        this.writeSync(...args);
        current().later(() => this[done]());
      },
  );
}

/** Compiled at once, and once for all runs: every process that fetches brings the same parser. */
function installWebAssembly(): void {
  const { WebAssembly: wasm } = globalThis as Loose;
  const compiled = new Map<string, object>();
  wasm.compile = async (source: Loose) => {
    const key = crypto.hash('sha1', new Uint8Array(source));
    if (!compiled.has(key)) compiled.set(key, new wasm.Module(source));
    return compiled.get(key);
  };
  wasm.instantiate = async (source: Loose, imports: object) => {
    if (source instanceof wasm.Module) return new wasm.Instance(source, imports);
    const module = await wasm.compile(source);
    return { module, instance: new wasm.Instance(module, imports) };
  };
}

class StrongRef {
  readonly deref: () => object;

  constructor(target: object) {
    this.deref = () => target;
  }
}

class NoFinalization {
  readonly register = (): void => undefined;
  readonly unregister = (): boolean => true;
}

/** Every machine is the same small Linux. */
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
  Object.assign(v8, {
    getHeapStatistics: () => ({ ...heap, heap_size_limit: 2 ** 31 }),
    getHeapSpaceStatistics: () => [],
  });
  Object.assign(os, {
    hostname: () => currentOrNone()?.name ?? '',
    uptime: () => current().machine.clock.nowNs() / 1e9,
    networkInterfaces: () => ({
      lo: card('127.0.0.1', true),
      eth0: card(addressOf(current().machine.number), false),
    }),
    cpus: () => [{ model: 'simulated', speed: 1000, times: { user: 0, nice: 0, sys: 0, idle: 0, irq: 0 } }],
    userInfo: () => ({ uid: 1000, gid: 1000, username: 'node', homedir: '/home', shell: null }),
    availableParallelism: () => 1,
    loadavg: () => [0, 0, 0],
    totalmem: () => 2 ** 32,
    freemem: () => 2 ** 31,
    tmpdir: () => '/tmp',
    homedir: () => '/home',
    platform: () => 'linux',
    type: () => 'Linux',
    release: () => '6.1.0',
    arch: () => 'x64',
  });
}

export function installChance(): void {
  installThreadPool();
  installRandom();
  installMachine();
  Object.assign(globalThis, { WeakRef: StrongRef, FinalizationRegistry: NoFinalization });
  replace(
    MessagePort.prototype,
    'postMessage',
    (post) =>
      function (this: object, ...args) {
        stir();
        post.apply(this, args);
      },
  );
}
