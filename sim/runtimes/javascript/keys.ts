/**
 * Keys, signatures and paddings from a seeded stream. OpenSSL's random number generator cannot be seeded, so
 * these functions choose the random values themselves, and leave the rest to OpenSSL: curve arithmetic,
 * primality tests and raw RSA. The results are valid, and not secret. A function returns null for parameters
 * that it does not cover.
 */
import crypto, { type KeyObject } from 'node:crypto';
import type { RandomStream } from '../../world/random.ts';

const { checkPrimeSync, constants, createECDH, createHash, createPrivateKey, privateEncrypt, publicEncrypt } =
  crypto;

/** Returns random bytes. */
export function bytesFrom(random: RandomStream, count: number): Buffer {
  return Buffer.alloc(count).map(() => random.below(256)) as Buffer;
}

const toInteger = (bytes: Buffer): bigint => BigInt(`0x0${bytes.toString('hex')}`);
const bitLength = (value: bigint): number => value.toString(2).length;

/** Encodes an integer in big-endian order, by default in as few bytes as possible. */
export function toBytes(value: bigint, length = Math.ceil(bitLength(value) / 8)): Buffer {
  return Buffer.from(value.toString(16).padStart(2 * length, '0'), 'hex');
}

/** Returns the inverse of `value` by the extended Euclidean algorithm, or 0 if it has none. */
function invert(value: bigint, modulus: bigint): bigint {
  let [a, b, x, y] = [value % modulus, modulus, 1n, 0n];
  while (b !== 0n) [a, b, x, y] = [b, a % b, y, x - (a / b) * y];
  return a === 1n ? (x + modulus) % modulus : 0n;
}

/** Returns a prime whose two highest bits are set, so that the product of two has twice as many bits. */
export function primeFrom(random: RandomStream, bits: number): bigint {
  for (;;) {
    const drawn = BigInt.asUintN(bits, toInteger(bytesFrom(random, Math.ceil(bits / 8))));
    const candidate = drawn | (3n << BigInt(bits - 2)) | 1n;
    if (checkPrimeSync(candidate)) return candidate;
  }
}

// --- Elliptic curves

/** The curves that JWK can express, with their group orders (SEC 2, sections 2.4 to 2.6). */
const curves = [
  ['prime256v1', 'P-256', 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n],
  ['secp256k1', 'secp256k1', 0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141n],
  ['secp384r1', 'P-384', (1n << 384n) - (1n << 192n) + 0xc7634d81f4372ddf581a0db248b0a77aecec196accc52973n],
  [
    'secp521r1',
    'P-521',
    (1n << 521n) - (1n << 260n) + 0xa51868783bf2f966b7fcc0148f709a5d03bb5c9b8899c47aebb6fb71e91386409n,
  ],
] as const;

/** Draws a scalar, and returns it with the coordinates of its multiple of the base point. */
function pointFrom(random: RandomStream, curveName: unknown) {
  const [name, crv, order] = curves.find((each) => each[0] === curveName || each[1] === curveName) ?? [];
  if (name === undefined) return null;
  const length = toBytes(order).length;
  const scalar = (toInteger(bytesFrom(random, length + 8)) % (order - 1n)) + 1n;
  const ecdh = createECDH(name);
  ecdh.setPrivateKey(toBytes(scalar, length));
  const point = ecdh.getPublicKey();
  return { crv, order, length, scalar, x: point.subarray(1, 1 + length), y: point.subarray(1 + length) };
}

/** The PKCS #8 header and the length of keys that are just random bytes (RFC 8410). */
const rawKeys: Readonly<Record<string, readonly [header: string, length: number]>> = {
  x25519: ['302e020100300506032b656e04220420', 32],
  x448: ['3046020100300506032b656f043a0438', 56],
  ed25519: ['302e020100300506032b657004220420', 32],
  ed448: ['3047020100300506032b6571043b0439', 57],
};

/** The options of `generateKeyPair` that select a key. */
export interface KeyParameters {
  readonly namedCurve?: unknown;
  readonly paramEncoding?: unknown;
  readonly modulusLength?: number;
  readonly publicExponent?: number;
}

function fromJwk(fields: Readonly<Record<string, string | Buffer>>): KeyObject {
  const entries = Object.entries(fields).map(([name, value]) => [name, value.toString('base64url')]);
  return createPrivateKey({ format: 'jwk', key: Object.fromEntries(entries) });
}

/** Returns a private key of one of `generateKeyPair`'s types. */
export function privateKeyFrom(
  random: RandomStream,
  type: string,
  parameters: KeyParameters,
): KeyObject | null {
  if (Object.hasOwn(rawKeys, type)) {
    const [header, length] = rawKeys[type] as (typeof rawKeys)[string];
    const key = Buffer.concat([Buffer.from(header, 'hex'), bytesFrom(random, length)]);
    return createPrivateKey({ key, format: 'der', type: 'pkcs8' });
  }
  if (type === 'rsa') return rsaKeyFrom(random, parameters);
  const isNamedCurve = type === 'ec' && (parameters.paramEncoding ?? 'named') === 'named';
  const point = isNamedCurve ? pointFrom(random, parameters.namedCurve) : null;
  return (
    point &&
    fromJwk({ kty: 'EC', crv: point.crv, x: point.x, y: point.y, d: toBytes(point.scalar, point.length) })
  );
}

function derInteger(value: bigint): Buffer {
  // The extra bit is the sign.
  const bytes = toBytes(value, Math.ceil((bitLength(value) + 1) / 8));
  return Buffer.concat([Buffer.of(2, bytes.length), bytes]);
}

/** Signs a digest with ECDSA (SEC 1, section 4.1.3). The encoding is DER, or else IEEE P1363. */
export function signEcdsa(
  random: RandomStream,
  key: KeyObject,
  digest: Buffer,
  isDer: boolean,
): Buffer | null {
  const point = pointFrom(random, key.asymmetricKeyDetails?.namedCurve);
  if (point === null) return null;
  const { order, length, scalar, x } = point;
  const secret = toInteger(Buffer.from(key.export({ format: 'jwk' }).d ?? '', 'base64url'));
  const message = toInteger(digest) >> BigInt(Math.max(0, 8 * digest.length - bitLength(order)));
  const r = toInteger(x) % order;
  const s = (invert(scalar, order) * (message + r * secret)) % order;
  if (!isDer) return Buffer.concat([toBytes(r, length), toBytes(s, length)]);
  const body = Buffer.concat([derInteger(r), derInteger(s)]);
  return Buffer.concat([Buffer.of(0x30, ...(body.length < 128 ? [] : [0x81]), body.length), body]);
}

// --- RSA (RFC 8017)

function rsaKeyFrom(
  random: RandomStream,
  { modulusLength: bits = 0, publicExponent = 65_537 }: KeyParameters,
) {
  if (!Number.isInteger(bits) || bits < 512 || publicExponent < 3 || publicExponent % 2 !== 1) return null;
  const e = BigInt(publicExponent);
  const factor = (length: number): bigint => {
    const prime = primeFrom(random, length);
    return invert(e, prime - 1n) === 0n ? factor(length) : prime;
  };
  const [p, q] = [factor(Math.ceil(bits / 2)), factor(Math.floor(bits / 2))];
  const d = invert(e, (p - 1n) * (q - 1n));
  const numbers = { n: p * q, e, d, p, q, dp: d % (p - 1n), dq: d % (q - 1n), qi: invert(q, p) };
  return fromJwk({
    kty: 'RSA',
    ...Object.fromEntries(Object.entries(numbers).map(([name, value]) => [name, toBytes(value)])),
  });
}

const digestOf = (hash: string, ...parts: Buffer[]): Buffer =>
  createHash(hash).update(Buffer.concat(parts)).digest();
const modulusBits = (key: KeyObject): number => key.asymmetricKeyDetails?.modulusLength ?? 0;

/** Returns `data` XOR MGF1(`seed`) (appendix B.2.1). */
function masked(hash: string, data: Buffer, seed: Buffer): Buffer {
  let mask: Buffer = Buffer.alloc(0);
  for (let counter = 0n; mask.length < data.length; counter++)
    mask = Buffer.concat([mask, digestOf(hash, seed, toBytes(counter, 4))]);
  return data.map((byte, at) => byte ^ mask.readUInt8(at)) as Buffer;
}

/** Signs a digest with RSASSA-PSS (section 9.1.1). `saltLength` may be one of Node's RSA_PSS constants. */
export function signPss(
  random: RandomStream,
  key: KeyObject,
  hash: string,
  digest: Buffer,
  saltLength = -2,
): Buffer {
  const bits = modulusBits(key) - 1;
  const room = Math.ceil(bits / 8) - digest.length - 2;
  const salt = bytesFrom(random, saltLength === -1 ? digest.length : saltLength < 0 ? room : saltLength);
  const seed = digestOf(hash, Buffer.alloc(8), digest, salt);
  const block = masked(hash, Buffer.concat([Buffer.alloc(room - salt.length), Buffer.of(1), salt]), seed);
  const encoded = BigInt.asUintN(bits, toInteger(Buffer.concat([block, seed, Buffer.of(0xbc)])));
  return privateEncrypt(
    { key, padding: constants.RSA_NO_PADDING },
    toBytes(encoded, Math.ceil((bits + 1) / 8)),
  );
}

/** Encrypts with RSAES-OAEP (section 7.1.1) or, without `oaep`, with RSAES-PKCS1-v1_5 (section 7.2.1). */
export function encryptRsa(
  random: RandomStream,
  key: KeyObject,
  data: Buffer,
  oaep: { readonly hash: string; readonly label: Buffer } | null,
): Buffer {
  const length = Math.ceil(modulusBits(key) / 8);
  const encrypt = (...parts: Uint8Array[]): Buffer =>
    publicEncrypt({ key, padding: constants.RSA_NO_PADDING }, Buffer.concat([Buffer.of(0), ...parts]));
  if (oaep === null)
    return encrypt(
      Buffer.of(2),
      bytesFrom(random, length - data.length - 3).map((byte) => byte || 1),
      Buffer.of(0),
      data,
    );
  const label = digestOf(oaep.hash, oaep.label);
  const seed = bytesFrom(random, label.length);
  const zeros = Buffer.alloc(length - data.length - 2 * label.length - 2);
  const block = masked(oaep.hash, Buffer.concat([label, zeros, Buffer.of(1), data]), seed);
  return encrypt(masked(oaep.hash, seed, block), block);
}
