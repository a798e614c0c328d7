/**
 * Makes the functions of `node:crypto` and `crypto.subtle` that use OpenSSL's randomness follow the seed.
 * Most call Node's own function first, which validates the arguments, and then replace its result (keys.ts).
 * If that is not possible, the run gets a warning, which detcd also shows when two runs diverge.
 */
import crypto, { type KeyObject, type webcrypto } from 'node:crypto';
import { types } from 'node:util';
import { msg } from '../../../base/message.ts';
import type { RandomStream } from '../../../world/random.ts';
import { internalBinding, requireInternal } from '../internals.ts';
import { type Callback, current, locationOf, replace } from '../process.ts';
import {
  bytesFrom,
  encryptRsa,
  type KeyParameters,
  primeFrom,
  privateKeyFrom,
  signEcdsa,
  signPss,
  toBytes,
} from '../../javascript/keys.ts';

/** A key argument in its long form. */
interface KeyOptions {
  readonly key?: unknown;
  readonly dsaEncoding?: string;
  readonly padding?: number;
  readonly saltLength?: number | undefined;
  readonly oaepHash?: string;
  readonly oaepLabel?: unknown;
}

const { constants, createHash, createPublicKey, subtle } = crypto;
/** The holder of the methods of `crypto.subtle`. */
export const subtleMethods = Object.getPrototypeOf(subtle) as object;
const { kHandle } = requireInternal('internal/crypto/util') as { readonly kHandle: symbol };
const callCountOf = () => ({ count: 0 });

/** Returns a stream for one call. Asynchronous calls may finish in any order, so they cannot share one. */
function nextStream(): RandomStream {
  const process = current();
  return process.random.fork(`crypto/${process.own(callCountOf).count++}`);
}

function warnUnseeded(api: string): void {
  const message = msg(
    'node/unseeded',
    "{api} uses OpenSSL's random number generator here, which the seed does not control",
    { api },
  );
  current().system.send.warn(message, locationOf());
}

/** Returns `seeded`, or else warns and returns the result of `real`. */
function orUnseeded<Result>(api: string, seeded: Result | null, real: () => Result): Result {
  if (seeded !== null) return seeded;
  const result = real();
  warnUnseeded(api);
  return result;
}

/** Returns a copy of a string's or a buffer's bytes. */
function bytesOf(data: unknown = '', encoding?: unknown): Buffer {
  if (typeof data === 'string')
    return Buffer.from(data, encoding === 'buffer' ? 'utf8' : (encoding as BufferEncoding));
  const view = ArrayBuffer.isView(data) ? data : new Uint8Array(data as ArrayBuffer);
  return Buffer.from(new Uint8Array(view.buffer, view.byteOffset, view.byteLength));
}

function keyObjectOf(argument: unknown, parse: (key: never) => KeyObject): KeyObject {
  const { key = argument } = argument as KeyOptions;
  if (types.isCryptoKey(key)) return crypto.KeyObject.from(key);
  return types.isKeyObject(key) ? key : parse(argument as never);
}

/** Defines the callback form of a function by its synchronous form. */
function deriveCallbackForm(
  name: string,
  resultsOf: (result: never) => unknown[] = (result) => [result],
): void {
  const sync = Reflect.get(crypto, `${name}Sync`) as Callback;
  replace(crypto, name, (real) => (...args: unknown[]) => {
    const then = args.at(-1) as Callback;
    if (typeof then !== 'function') return real(...args);
    const result = sync(...args.slice(0, -1));
    return current().later(() => then(null, ...resultsOf(result as never)));
  });
}

function installKeyGeneration(): void {
  type Encoding = Parameters<KeyObject['export']>[0] & { readonly cipher?: unknown };
  type PairOptions = KeyParameters & Partial<Record<'publicKeyEncoding' | 'privateKeyEncoding', Encoding>>;
  replace(crypto, 'generateKeyPairSync', (real) => (type: string, options?: PairOptions) => {
    const { publicKeyEncoding, privateKeyEncoding } = options ?? {};
    // The salt of an encrypted key is OpenSSL's.
    const key =
      privateKeyEncoding?.cipher === undefined ? privateKeyFrom(nextStream(), type, options ?? {}) : null;
    const encode = (each: KeyObject, encoding?: Encoding): unknown =>
      encoding ? each.export(encoding) : each;
    const pair = key && {
      publicKey: encode(createPublicKey(key), publicKeyEncoding),
      privateKey: encode(key, privateKeyEncoding),
    };
    return orUnseeded<unknown>('crypto.generateKeyPair', pair, () => real(type, options));
  });
  replace(
    crypto,
    'generateKeySync',
    (real) =>
      (...args: unknown[]) =>
        crypto.createSecretKey(bytesFrom(nextStream(), (real(...args) as KeyObject).symmetricKeySize ?? 0)),
  );
  replace(
    crypto,
    'generatePrimeSync',
    (real) =>
      (bits: number, options: crypto.GeneratePrimeOptions = {}) => {
        const isPlain =
          Number.isInteger(bits) && bits >= 2 && options.safe !== true && options.add === undefined;
        const prime = isPlain ? primeFrom(nextStream(), bits) : null;
        const result =
          prime === null || options.bigint === true ? prime : new Uint8Array(toBytes(prime)).buffer;
        return orUnseeded<unknown>('crypto.generatePrime', result, () => real(bits, options));
      },
  );
  deriveCallbackForm('generateKey');
  deriveCallbackForm('generatePrime');
  deriveCallbackForm('generateKeyPair', (pair: object) => Object.values(pair));
}

function installKeyAgreement(): void {
  replace(
    crypto.ECDH.prototype,
    'generateKeys',
    (real) =>
      function (this: crypto.ECDH, ...args: unknown[]) {
        const bytes = bytesFrom(nextStream(), ((real.call(this) as Buffer).length - 1) / 2);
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
    replace(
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
            own.setPrivateKey(bytesFrom(nextStream(), this.getPrime().length - 1));
            Reflect.set(this, kHandle, Reflect.get(own, kHandle));
          }
          return real.apply(this, args);
        },
    );
  replace(crypto, 'createDiffieHellman', (real) => (prime: unknown, ...rest: unknown[]) => {
    if (typeof prime === 'number') warnUnseeded('crypto.createDiffieHellman');
    return real(prime, ...rest);
  });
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
  return orUnseeded('crypto.sign', signEcdsa(random, key, digest, dsaEncoding === 'der'), () => signature);
}

function installSignatures(): void {
  replace(crypto, 'sign', (real) => (hash: string | null, data: unknown, key: unknown, then?: Callback) => {
    const signature = signAgain(
      nextStream(),
      real(hash, data, key) as Buffer,
      hash ?? 'sha256',
      bytesOf(data),
      key,
    );
    return then === undefined ? signature : current().later(() => then(null, signature));
  });
  // Only a `Sign`'s native handle sees its algorithm and all of its data.
  const inputs = new WeakMap<object, { readonly hash: string; readonly chunks: Buffer[] }>();
  const { prototype: handles } = (internalBinding('crypto') as { readonly Sign: { prototype: object } }).Sign;
  const observe = (name: string, onCall: (handle: object, ...args: unknown[]) => unknown): void =>
    replace(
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
  replace(
    crypto.Sign.prototype,
    'sign',
    (real) =>
      function (this: object, key: unknown, encoding?: BufferEncoding | 'buffer') {
        const { hash = '', chunks = [] } = inputs.get(Reflect.get(this, kHandle)) ?? {};
        const signature = signAgain(
          nextStream(),
          real.call(this, key) as Buffer,
          hash,
          Buffer.concat(chunks),
          key,
        );
        return encoding && encoding !== 'buffer' ? signature.toString(encoding) : signature;
      },
  );
  replace(crypto, 'publicEncrypt', (real) => (key: KeyOptions, data: unknown) => {
    const result = real(key, data);
    const { padding = constants.RSA_PKCS1_OAEP_PADDING, oaepHash: hash = 'sha1', oaepLabel } = key;
    if (padding === constants.RSA_NO_PADDING) return result;
    const oaep = padding === constants.RSA_PKCS1_OAEP_PADDING ? { hash, label: bytesOf(oaepLabel) } : null;
    return encryptRsa(nextStream(), keyObjectOf(key, createPublicKey), bytesOf(data), oaep);
  });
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

function installWebCrypto(): void {
  const importKey = subtle.importKey.bind(subtle) as Callback;
  const importLike = (model: CryptoKey, format: string, bytes: Buffer): unknown =>
    importKey(format, bytes, model.algorithm, model.extractable, model.usages);
  replace(subtleMethods, 'generateKey', (real) => async (...args: unknown[]) => {
    const random = nextStream();
    const made = (await real.apply(subtle, args)) as CryptoKey | webcrypto.CryptoKeyPair;
    if (!('privateKey' in made)) {
      const { symmetricKeySize = 0 } = crypto.KeyObject.from(made);
      return importLike(
        made,
        made.algorithm.name.match(/^(?:HMAC|AES-[^O])/) ? 'raw' : 'raw-secret',
        bytesFrom(random, symmetricKeySize),
      );
    }
    // A hybrid key, such as MLKEM768-X25519, has no KeyObject.
    if (made.privateKey.algorithm.name.startsWith('MLKEM'))
      return orUnseeded('crypto.subtle.generateKey', null, () => made);
    const { asymmetricKeyType = '', asymmetricKeyDetails: details } = crypto.KeyObject.from(made.privateKey);
    const key = privateKeyFrom(random, asymmetricKeyType, {
      ...details,
      publicExponent: Number(details?.publicExponent),
    });
    if (key === null) return orUnseeded('crypto.subtle.generateKey', null, () => made);
    return {
      publicKey: await importLike(
        made.publicKey,
        'spki',
        createPublicKey(key).export({ type: 'spki', format: 'der' }),
      ),
      privateKey: await importLike(made.privateKey, 'pkcs8', key.export({ type: 'pkcs8', format: 'der' })),
    };
  });
  replace(subtleMethods, 'sign', (real) => async (algorithm: Algorithm, key: CryptoKey, data: unknown) => {
    const [random, result, bytes] = [nextStream(), real.call(subtle, algorithm, key, data), copyOf(data)];
    const signature = (await result) as ArrayBuffer;
    const { name } = key.algorithm;
    if (name.includes('-DSA-')) warnUnseeded('crypto.subtle.sign');
    if (name !== 'ECDSA' && name !== 'RSA-PSS') return signature;
    const options = {
      key,
      dsaEncoding: 'ieee-p1363',
      padding: constants.RSA_PKCS1_PSS_PADDING,
      saltLength: algorithm.saltLength,
    };
    const hash = hashOf(name === 'ECDSA' ? algorithm : key.algorithm);
    return toArrayBuffer(signAgain(random, Buffer.from(signature), hash, bytes, options));
  });
  replace(subtleMethods, 'encrypt', (real) => async (algorithm: Algorithm, key: CryptoKey, data: unknown) => {
    const [random, result, bytes] = [nextStream(), real.call(subtle, algorithm, key, data), copyOf(data)];
    const encrypted = await result;
    if (key.algorithm.name !== 'RSA-OAEP') return encrypted;
    const oaep = { hash: hashOf(key.algorithm), label: bytesOf(algorithm.label) };
    return toArrayBuffer(encryptRsa(random, crypto.KeyObject.from(key), bytes, oaep));
  });
  replace(
    subtleMethods,
    'wrapKey',
    (real) => (format: unknown, key: unknown, wrapper?: CryptoKey, algorithm?: unknown) => {
      if (wrapper?.algorithm?.name === 'RSA-OAEP') warnUnseeded('crypto.subtle.wrapKey');
      return real.call(subtle, format, key, wrapper, algorithm);
    },
  );
}

/** OpenSSL chooses the secret of a key encapsulation. */
function installEncapsulation(): void {
  for (const [holder, prefix, name] of [
    [crypto, 'crypto', 'encapsulate'],
    [subtle, 'crypto.subtle', 'encapsulateBits'],
    [subtle, 'crypto.subtle', 'encapsulateKey'],
  ] as const)
    replace(
      holder === subtle ? subtleMethods : holder,
      name,
      (real) =>
        (...args: unknown[]) =>
          orUnseeded(`${prefix}.${name}`, null, () => real.apply(holder, args)),
    );
}

/** Copies Web Crypto's data, which the caller may change at once. Node's function rejects anything else. */
function copyOf(data: unknown): Buffer {
  return ArrayBuffer.isView(data) || types.isAnyArrayBuffer(data) ? bytesOf(data) : Buffer.alloc(0);
}

/** Replaces the functions. Call it before Web Crypto is made to wait for virtual time. */
export function installSeededCrypto(): void {
  installKeyGeneration();
  installKeyAgreement();
  installSignatures();
  installWebCrypto();
  installEncapsulation();
}
