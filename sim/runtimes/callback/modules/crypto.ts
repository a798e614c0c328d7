/** `node:crypto` and Web Crypto for a callback program. What is random follows the seed. */
import crypto from 'node:crypto';
import type Stream from 'node:stream';
import { promisify } from 'node:util';
import {
  type CryptoHost,
  deriveCallbackForm,
  seedCryptoClasses,
  seedCryptoFunctions,
  seedWebCrypto,
  syncOrCallback,
} from '../../javascript/crypto.ts';
import type { Callable } from '../../javascript/patch.ts';
import { fillRandom, randomUuid } from '../../standard_globals.ts';
import { callBlocking } from './blocking_calls.ts';
import { type Boot, defineLazy, type Exports, later } from './boot.ts';

/** The methods of `crypto.subtle`. Any other is refused. */
const subtleMethods = `decapsulateBits decapsulateKey decrypt deriveBits deriveKey digest encapsulateBits
  encapsulateKey encrypt exportKey generateKey getPublicKey importKey sign unwrapKey verify wrapKey`.split(
  /\s+/,
);
/** The exports that lead to a class with a seeded method. */
const withSeededClass =
  `DiffieHellman DiffieHellmanGroup ECDH Sign createDiffieHellman createDiffieHellmanGroup
  createECDH createSign getDiffieHellman`.split(/\s+/);
const { getRandomValues } = Object.getPrototypeOf(crypto.webcrypto) as Record<'getRandomValues', Callable>;
const realFunctions: Exports = Object.fromEntries(
  Object.entries(Object.getOwnPropertyDescriptors(crypto)).map(([name, { value }]) => [name, value]),
);

function hostOf(boot: Boot): CryptoHost {
  const { loop } = boot;
  let callCount = 0;
  return {
    replace: (holder, name, make) =>
      void Reflect.set(holder, name, make(Reflect.get(holder, name) as Callable)),
    random: () => loop.random,
    nextStream: () => loop.random.fork(`crypto/${callCount++}`),
    later: (job) => later(boot, job),
    onUnseeded(api) {
      throw loop.refuse(
        `${api} with parameters whose random values the seed cannot control`,
        'Use a fixed key, or RSA, Ed25519 or a NIST curve.',
      );
    },
  };
}

/** Libraries hash many small values, which would cost ten times as much in the helper thread. */
function digestAtOnce(algorithm: unknown, data: unknown): ArrayBuffer | undefined {
  const name: unknown = typeof algorithm === 'string' ? algorithm : Reflect.get(Object(algorithm), 'name');
  const isPlain = data instanceof Uint8Array && data.buffer instanceof ArrayBuffer && !data.buffer.resizable;
  if (!isPlain || typeof name !== 'string' || !/^SHA-(?:1|256|384|512)$/.test(name)) return undefined;
  return new Uint8Array(crypto.hash(name.replace('-', ''), data, 'buffer')).buffer;
}

function createSubtle(boot: Boot, host: CryptoHost): object {
  const real = Object.getPrototypeOf(crypto.subtle) as object;
  const subtle = Object.create(real) as Exports;
  for (const name of Object.keys(real))
    subtle[name] = (...args: unknown[]) => {
      if (!subtleMethods.includes(name))
        throw boot.loop.refuse(`crypto.subtle.${name}`, 'Use node:crypto instead.');
      const digest = name === 'digest' ? digestAtOnce(args[0], args[1]) : undefined;
      if (digest === undefined) return callBlocking(boot, 'subtle', name, args);
      return new boot.loop.Promise((resolve) => later(boot, () => resolve(digest)));
    };
  seedWebCrypto(host, subtle, subtle);
  return subtle;
}

function createWebCrypto(boot: Boot, host: CryptoHost): Exports {
  const webcrypto = Object.assign(
    Object.create(Object.getPrototypeOf(crypto.webcrypto) as object) as Exports,
    {
      randomUUID: () => randomUuid(host.random()),
      // The real function checks the argument.
      getRandomValues: (target: ArrayBufferView) => (
        getRandomValues.call(crypto.webcrypto, target),
        fillRandom(host.random(), target)
      ),
    },
  );
  defineLazy(webcrypto, 'subtle', () => createSubtle(boot, host));
  return webcrypto;
}

/** The classes are the thread's, so their methods are swapped at each turn, from their first use on. */
function seedClassesOnUse({ loop }: Boot, host: CryptoHost, exports: Exports): void {
  let isSeeded = false;
  const seed = (): void => {
    if (isSeeded) return;
    isSeeded = true;
    seedCryptoClasses({
      ...host,
      replace: (holder, name, make) =>
        loop.properties.set(holder, name, {
          value: make(Reflect.get(holder, name) as Callable),
          writable: true,
        }),
    });
  };
  for (const name of withSeededClass)
    exports[name] = new Proxy(exports[name] as Callable, {
      apply: (...args) => (seed(), Reflect.apply(...args)),
      construct: (...args) => (seed(), Reflect.construct(...args) as object),
    });
}

/** These streams are instances of the thread's classes, whose iterator would create real promises. */
function makeStreamsIterable(boot: Boot, exports: Exports): void {
  const iterator = {
    value(this: Stream.Readable) {
      const { PassThrough, pipeline } = boot.builtin('stream') as unknown as typeof Stream;
      // An error reaches the reader through the copy.
      return pipeline(this, new PassThrough(), () => undefined)[Symbol.asyncIterator]();
    },
  };
  for (const name of ['createCipheriv', 'createDecipheriv', 'createHash', 'createHmac']) {
    const create = exports[name] as Callable;
    exports[name] = (...args: unknown[]) =>
      Object.defineProperty(create(...args), Symbol.asyncIterator, iterator);
  }
}

/** Returns the simulated exports of `node:crypto`, among others. */
export function createCrypto(boot: Boot): Exports {
  const [host, exports] = [hostOf(boot), { ...realFunctions }];
  seedCryptoFunctions(host, exports);
  seedClassesOnUse(boot, host, exports);
  makeStreamsIterable(boot, exports);
  for (const name of ['argon2', 'checkPrime', 'hkdf', 'pbkdf2', 'scrypt'])
    deriveCallbackForm(host, exports, name);
  for (const name of ['decapsulate', 'diffieHellman', 'verify'])
    exports[name] = syncOrCallback(host, exports[name] as Callable);
  Object.defineProperty(exports['generateKeyPair'], promisify.custom, {
    value: (...args: unknown[]) =>
      new boot.loop.Promise((resolve) => {
        const pair = (exports['generateKeyPairSync'] as Callable)(...args);
        later(boot, () => resolve(pair));
      }),
  });
  const webcrypto = createWebCrypto(boot, host);
  defineLazy(exports, 'subtle', () => webcrypto['subtle']);
  return Object.assign(exports, { webcrypto, getRandomValues: webcrypto['getRandomValues'], fips: 0 });
}
