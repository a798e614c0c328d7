/**
 * Makes the functions of `node:crypto` and `crypto.subtle` that use OpenSSL's randomness follow the seed.
 * Most call Node's own function first, which validates the arguments, and then replace its result (keys.ts).
 * If that is not possible, they report it to the runtime.
 */
import crypto, { type KeyObject, type webcrypto } from 'node:crypto';
import thread from 'node:process';
import { types } from 'node:util';
import type { RandomStream } from '../../world/random.ts';
import { fillRandom, randomInteger, randomUuid } from '../standard_globals.ts';
import {
  bytesFrom,
  encryptRsa,
  type KeyParameters,
  primeFrom,
  privateKeyFrom,
  signEcdsa,
  signPss,
  toBytes,
} from './keys.ts';
import { type Callable, type Replace, symbolOf } from './patch.ts';

/** A key argument in its long form. */
interface KeyOptions {
  readonly key?: unknown;
  readonly dsaEncoding?: string;
  readonly padding?: number;
  readonly saltLength?: number | undefined;
  readonly oaepHash?: string;
  readonly oaepLabel?: unknown;
}

/** The runtime's side of these functions. Its members refer to the process that is running. */
export interface CryptoHost {
  readonly replace: Replace;
  /** The stream of the process's random values. */
  readonly random: () => RandomStream;
  /** Returns a stream for one call. Asynchronous calls may finish in any order, so they cannot share one. */
  readonly nextStream: () => RandomStream;
  /** Calls `job` in a later turn. */
  readonly later: (job: () => unknown) => void;
  /** Called if `api` uses OpenSSL's random number generator. It may throw. */
  readonly onUnseeded: (api: string) => void;
}

const { constants, createHash, createPublicKey } = crypto;

/** Returns `seeded`, or else reports that and returns the result of `real`. */
function orUnseeded<Result>(
  host: CryptoHost,
  api: string,
  seeded: Result | null,
  real: () => Result,
): Result {
  if (seeded !== null) return seeded;
  const result = real();
  host.onUnseeded(api);
  return result;
}

/** Returns a copy of a string's or a buffer's bytes. */
function bytesOf(data: unknown = '', encoding?: unknown): Buffer {
  if (typeof data === 'string')
    return Buffer.from(data, encoding === 'buffer' ? 'utf8' : (encoding as BufferEncoding));
  const view = ArrayBuffer.isView(data) ? data : new Uint8Array(data as ArrayBuffer);
  return Buffer.from(new Uint8Array(view.buffer, view.byteOffset, view.byteLength));
}

/** Node warns if the key is not extractable, although the program has not asked for it. */
function unwrapKey(key: CryptoKey): KeyObject {
  const { noDeprecation } = thread;
  Reflect.set(thread, 'noDeprecation', true);
  try {
    return crypto.KeyObject.from(key);
  } finally {
    if (noDeprecation === undefined) Reflect.deleteProperty(thread, 'noDeprecation');
    else Reflect.set(thread, 'noDeprecation', noDeprecation);
  }
}

function keyObjectOf(argument: unknown, parse: (key: never) => KeyObject): KeyObject {
  const { key = argument } = argument as KeyOptions;
  if (types.isCryptoKey(key)) return unwrapKey(key);
  return types.isKeyObject(key) ? key : parse(argument as never);
}

/** Defines the callback form of a function by its synchronous form. */
export function deriveCallbackForm(
  host: CryptoHost,
  exports: object,
  name: string,
  resultsOf: (result: never) => unknown[] = (result) => [result],
): void {
  const sync = Reflect.get(exports, `${name}Sync`) as Callable;
  host.replace(exports, name, (real) => (...args: unknown[]) => {
    const then = args.at(-1) as Callable;
    if (typeof then !== 'function') return real(...args);
    const result = sync(...args.slice(0, -1));
    return host.later(() => then(null, ...resultsOf(result as never)));
  });
}

function seedKeyGeneration(host: CryptoHost, exports: object): void {
  type Encoding = Parameters<KeyObject['export']>[0] & { readonly cipher?: unknown };
  type PairOptions = KeyParameters & Partial<Record<'publicKeyEncoding' | 'privateKeyEncoding', Encoding>>;
  host.replace(exports, 'generateKeyPairSync', (real) => (type: string, options?: PairOptions) => {
    const { publicKeyEncoding, privateKeyEncoding } = options ?? {};
    // The salt of an encrypted key is OpenSSL's.
    const key =
      privateKeyEncoding?.cipher === undefined
        ? privateKeyFrom(host.nextStream(), type, options ?? {})
        : null;
    const encode = (each: KeyObject, encoding?: Encoding): unknown =>
      encoding ? each.export(encoding) : each;
    const pair = key && {
      publicKey: encode(createPublicKey(key), publicKeyEncoding),
      privateKey: encode(key, privateKeyEncoding),
    };
    return orUnseeded<unknown>(host, 'crypto.generateKeyPair', pair, () => real(type, options));
  });
  host.replace(
    exports,
    'generateKeySync',
    (real) =>
      (...args: unknown[]) =>
        crypto.createSecretKey(
          bytesFrom(host.nextStream(), (real(...args) as KeyObject).symmetricKeySize ?? 0),
        ),
  );
  host.replace(
    exports,
    'generatePrimeSync',
    (real) =>
      (bits: number, options: crypto.GeneratePrimeOptions = {}) => {
        const isPlain =
          Number.isInteger(bits) && bits >= 2 && options.safe !== true && options.add === undefined;
        const prime = isPlain ? primeFrom(host.nextStream(), bits) : null;
        const result =
          prime === null || options.bigint === true ? prime : new Uint8Array(toBytes(prime)).buffer;
        return orUnseeded<unknown>(host, 'crypto.generatePrime', result, () => real(bits, options));
      },
  );
  deriveCallbackForm(host, exports, 'generateKey');
  deriveCallbackForm(host, exports, 'generatePrime');
  deriveCallbackForm(host, exports, 'generateKeyPair', (pair: object) => Object.values(pair));
  host.replace(exports, 'createDiffieHellman', (real) => (prime: unknown, ...rest: unknown[]) => {
    if (typeof prime === 'number') host.onUnseeded('crypto.createDiffieHellman');
    return real(prime, ...rest);
  });
  // OpenSSL chooses the secret of a key encapsulation.
  host.replace(
    exports,
    'encapsulate',
    (real) =>
      (...args: unknown[]) => (host.onUnseeded('crypto.encapsulate'), real(...args)),
  );
}

function seedKeyAgreement(host: CryptoHost): void {
  host.replace(
    crypto.ECDH.prototype,
    'generateKeys',
    (real) =>
      function (this: crypto.ECDH, ...args: unknown[]) {
        const bytes = bytesFrom(host.nextStream(), ((real.call(this) as Buffer).length - 1) / 2);
        // Halve the scalar until it is below the curve's order.
        for (let scalar = BigInt(`0x${bytes.toString('hex')}`); scalar > 0n; scalar >>= 1n)
          try {
            this.setPrivateKey(toBytes(scalar));
            break;
          } catch {
            continue;
          }
        return this.getPublicKey(...(args as []));
      },
  );
  const { createDiffieHellman } = crypto;
  for (const { prototype } of [crypto.DiffieHellman, crypto.DiffieHellmanGroup] as { prototype: object }[])
    host.replace(
      prototype,
      'generateKeys',
      (real) =>
        function (this: crypto.DiffieHellman, ...args: unknown[]) {
          if (!hasPrivateKey(this)) {
            // A group's native handle cannot take a private key.
            const own =
              'setPrivateKey' in Object(this)
                ? this
                : createDiffieHellman(this.getPrime(), this.getGenerator());
            own.setPrivateKey(bytesFrom(host.nextStream(), this.getPrime().length - 1));
            const kHandle = symbolOf(this, 'kHandle');
            Reflect.set(this, kHandle, Reflect.get(own, kHandle));
          }
          return real.apply(this, args);
        },
    );
}

function hasPrivateKey(exchange: crypto.DiffieHellman): boolean {
  try {
    return exchange.getPrivateKey().length > 0;
  } catch {
    return false;
  }
}

/** Returns a seeded signature instead of `signature`, if its algorithm is randomized. */
function signAgain(
  host: CryptoHost,
  random: RandomStream,
  signature: Buffer,
  hash: string,
  data: Buffer,
  argument: unknown,
): Buffer {
  const key = keyObjectOf(argument, crypto.createPrivateKey);
  const { dsaEncoding = 'der', padding, saltLength } = argument as KeyOptions;
  const type = key.asymmetricKeyType;
  const isPss = type === 'rsa' && padding === constants.RSA_PKCS1_PSS_PADDING;
  if (!isPss && (type === 'rsa' || type === 'ed25519' || type === 'ed448')) return signature;
  const digest = createHash(hash).update(data).digest();
  if (isPss) return signPss(random, key, hash, digest, saltLength);
  return orUnseeded(
    host,
    'crypto.sign',
    signEcdsa(random, key, digest, dsaEncoding === 'der'),
    () => signature,
  );
}

function seedSignatures(host: CryptoHost, exports: object): void {
  host.replace(
    exports,
    'sign',
    (real) => (hash: string | null, data: unknown, key: unknown, then?: Callable) => {
      const signature = signAgain(
        host,
        host.nextStream(),
        real(hash, data, key) as Buffer,
        hash ?? 'sha256',
        bytesOf(data),
        key,
      );
      return then === undefined ? signature : host.later(() => then(null, signature));
    },
  );
  host.replace(exports, 'publicEncrypt', (real) => (key: KeyOptions, data: unknown) => {
    const result = real(key, data);
    const { padding = constants.RSA_PKCS1_OAEP_PADDING, oaepHash: hash = 'sha1', oaepLabel } = key;
    if (padding === constants.RSA_NO_PADDING) return result;
    const oaep = padding === constants.RSA_PKCS1_OAEP_PADDING ? { hash, label: bytesOf(oaepLabel) } : null;
    return encryptRsa(host.nextStream(), keyObjectOf(key, createPublicKey), bytesOf(data), oaep);
  });
}

function seedSignClass(host: CryptoHost): void {
  // Only a `Sign`'s native handle sees its algorithm and all of its data.
  const inputs = new WeakMap<object, { readonly hash: string; readonly chunks: Buffer[] }>();
  const sample = crypto.createSign('sha256');
  const kHandle = symbolOf(sample, 'kHandle');
  const handles = Object.getPrototypeOf(Reflect.get(sample, kHandle)) as object;
  const observe = (name: string, onCall: (handle: object, ...args: unknown[]) => unknown): void =>
    host.replace(
      handles,
      name,
      (real) =>
        function (this: object, ...args: unknown[]) {
          onCall(this, ...args);
          return real.apply(this, args);
        },
    );
  observe('init', (handle, hash) => inputs.set(handle, { hash: String(hash), chunks: [] }));
  observe('update', (handle, data, encoding) => inputs.get(handle)?.chunks.push(bytesOf(data, encoding)));
  host.replace(
    crypto.Sign.prototype,
    'sign',
    (real) =>
      function (this: object, key: unknown, encoding?: BufferEncoding | 'buffer') {
        const { hash = '', chunks = [] } = inputs.get(Reflect.get(this, kHandle)) ?? {};
        const signature = signAgain(
          host,
          host.nextStream(),
          real.call(this, key) as Buffer,
          hash,
          Buffer.concat(chunks),
          key,
        );
        return encoding && encoding !== 'buffer' ? signature.toString(encoding) : signature;
      },
  );
}

// --- Web Crypto

/** The members of all of Web Crypto's algorithm objects. */
interface Algorithm {
  readonly name: string;
  readonly hash?: string | { readonly name: string };
  readonly length?: number;
  readonly namedCurve?: string;
  readonly modulusLength?: number;
  readonly publicExponent?: Uint8Array;
  readonly saltLength?: number;
  readonly label?: unknown;
}

type CryptoKey = webcrypto.CryptoKey;

const hashOf = ({ hash = '' }: Algorithm): string =>
  (typeof hash === 'string' ? hash : hash.name).replace('SHA-', 'sha');
const toArrayBuffer = (bytes: Buffer): ArrayBuffer => new Uint8Array(bytes).buffer;

/** Copies Web Crypto's data, which the caller may change at once. Node's function rejects anything else. */
function copyOf(data: unknown): Buffer {
  return ArrayBuffer.isView(data) || types.isAnyArrayBuffer(data) ? bytesOf(data) : Buffer.alloc(0);
}

/**
 * Seeds the methods of `subtle`, which `methods` holds. They use `then` instead of `await`, so that they
 * return the same class of promise as the methods that they replace.
 */
export function seedWebCrypto(host: CryptoHost, subtle: object, methods: object): void {
  const importKey = (Reflect.get(subtle, 'importKey') as Callable).bind(subtle);
  const importLike = (model: CryptoKey, format: string, bytes: Buffer) =>
    importKey(format, bytes, model.algorithm, model.extractable, model.usages) as Promise<CryptoKey>;
  const generateAgain = (random: RandomStream, made: CryptoKey | webcrypto.CryptoKeyPair): unknown => {
    if (!('privateKey' in made)) {
      const { symmetricKeySize = 0 } = unwrapKey(made);
      const format = /^(?:HMAC|AES-[^O])/.test(made.algorithm.name) ? 'raw' : 'raw-secret';
      return importLike(made, format, bytesFrom(random, symmetricKeySize));
    }
    // A hybrid key, such as MLKEM768-X25519, has no KeyObject.
    if (made.privateKey.algorithm.name.startsWith('MLKEM'))
      return orUnseeded(host, 'crypto.subtle.generateKey', null, () => made);
    const { asymmetricKeyType = '', asymmetricKeyDetails: details } = unwrapKey(made.privateKey);
    const key = privateKeyFrom(random, asymmetricKeyType, {
      ...details,
      publicExponent: Number(details?.publicExponent),
    });
    if (key === null) return orUnseeded(host, 'crypto.subtle.generateKey', null, () => made);
    const spki = createPublicKey(key).export({ type: 'spki', format: 'der' });
    const pkcs8 = key.export({ type: 'pkcs8', format: 'der' });
    return importLike(made.publicKey, 'spki', spki).then((publicKey) =>
      importLike(made.privateKey, 'pkcs8', pkcs8).then((privateKey) => ({ publicKey, privateKey })),
    );
  };
  host.replace(methods, 'generateKey', (real) => (...args: unknown[]) => {
    const random = host.nextStream();
    return (real.apply(subtle, args) as Promise<CryptoKey>).then((made) => generateAgain(random, made));
  });
  host.replace(methods, 'sign', (real) => (algorithm: Algorithm, key: CryptoKey, data: unknown) => {
    const [random, bytes] = [host.nextStream(), copyOf(data)];
    return (real.call(subtle, algorithm, key, data) as Promise<ArrayBuffer>).then((signature) => {
      const { name } = key.algorithm;
      if (name.includes('-DSA-')) host.onUnseeded('crypto.subtle.sign');
      if (name !== 'ECDSA' && name !== 'RSA-PSS') return signature;
      const options = {
        key,
        dsaEncoding: 'ieee-p1363',
        padding: constants.RSA_PKCS1_PSS_PADDING,
        saltLength: algorithm.saltLength,
      };
      const hash = hashOf(name === 'ECDSA' ? algorithm : key.algorithm);
      return toArrayBuffer(signAgain(host, random, Buffer.from(signature), hash, bytes, options));
    });
  });
  host.replace(methods, 'encrypt', (real) => (algorithm: Algorithm, key: CryptoKey, data: unknown) => {
    const [random, bytes] = [host.nextStream(), copyOf(data)];
    return (real.call(subtle, algorithm, key, data) as Promise<ArrayBuffer>).then((encrypted) => {
      if (key.algorithm.name !== 'RSA-OAEP') return encrypted;
      const oaep = { hash: hashOf(key.algorithm), label: bytesOf(algorithm.label) };
      return toArrayBuffer(encryptRsa(random, unwrapKey(key), bytes, oaep));
    });
  });
  host.replace(
    methods,
    'wrapKey',
    (real) => (format: unknown, key: unknown, wrapper?: CryptoKey, algorithm?: unknown) => {
      if (wrapper?.algorithm?.name === 'RSA-OAEP') host.onUnseeded('crypto.subtle.wrapKey');
      return real.call(subtle, format, key, wrapper, algorithm);
    },
  );
  for (const name of ['encapsulateBits', 'encapsulateKey'])
    host.replace(
      methods,
      name,
      (real) =>
        (...args: unknown[]) =>
          orUnseeded(host, `crypto.subtle.${name}`, null, () => real.apply(subtle, args)),
    );
}

// --- Random values

/** Lets `make` take a callback as its last argument, which then gets the result. */
export function syncOrCallback(host: CryptoHost, make: (...args: never[]) => unknown): Callable {
  return (...args: unknown[]) => {
    if (typeof args.at(-1) !== 'function') return make(...(args as never[]));
    const result = make(...(args.slice(0, -1) as never[]));
    return host.later(() => (args.at(-1) as Callable)(null, result));
  };
}

/** The real functions run first, to check the arguments. */
function seedRandomValues(host: CryptoHost, exports: object): void {
  const { randomFillSync } = crypto;
  host.replace(exports, 'randomBytes', () =>
    syncOrCallback(host, (size: number) => fillRandom(host.random(), Buffer.alloc(size))),
  );
  for (const name of ['pseudoRandomBytes', 'prng', 'rng'])
    host.replace(exports, name, () => Reflect.get(exports, 'randomBytes') as Callable);
  // A range beyond a pooled Buffer would overwrite its neighbours.
  const fill = (...args: [Uint8Array, number?, number?]) => (
    randomFillSync(...args),
    fillRandom(host.random(), ...args)
  );
  for (const name of ['randomFill', 'randomFillSync'])
    host.replace(exports, name, () => syncOrCallback(host, fill));
  host.replace(exports, 'randomInt', (real) =>
    syncOrCallback(
      host,
      (first: number, second?: number) => (real(first, second), randomInteger(host.random(), first, second)),
    ),
  );
  host.replace(exports, 'randomUUID', () => () => randomUuid(host.random()));
  host.replace(exports, 'randomUUIDv7', () => () => randomUuid(host.random(), Date.now()));
}

/** Seeds the functions in `exports`, which is `node:crypto` or a copy of it. */
export function seedCryptoFunctions(host: CryptoHost, exports: object): void {
  seedRandomValues(host, exports);
  seedKeyGeneration(host, exports);
  seedSignatures(host, exports);
}

/** Seeds the methods of `Sign`, `ECDH` and `DiffieHellman`. Call it before one of them is constructed. */
export function seedCryptoClasses(host: CryptoHost): void {
  seedKeyAgreement(host);
  seedSignClass(host);
}
