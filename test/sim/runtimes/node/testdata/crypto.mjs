// Prints each value that OpenSSL would randomize, after OpenSSL has checked it.
import assert from 'node:assert';
import crypto from 'node:crypto';
import { promisify } from 'node:util';

const { subtle, constants } = crypto;
const data = Buffer.from('data');
const print = (name, bytes) => console.log(name, crypto.hash('sha1', Buffer.from(bytes)));
const pss = { padding: constants.RSA_PKCS1_PSS_PADDING };
const rsa = await promisify(crypto.generateKeyPair)('rsa', { modulusLength: 1024 });

for (const [name, { publicKey, privateKey }, hash, options] of [
  ...['P-256', 'secp256k1', 'P-384', 'P-521'].flatMap((namedCurve) => [
    [namedCurve, crypto.generateKeyPairSync('ec', { namedCurve }), 'sha512', {}],
    [namedCurve, crypto.generateKeyPairSync('ec', { namedCurve }), 'sha256', { dsaEncoding: 'ieee-p1363' }],
  ]),
  ...['ed25519', 'ed448'].map((type) => [type, crypto.generateKeyPairSync(type), null, {}]),
  ['pkcs1', rsa, 'sha256', {}],
  ['pss', rsa, 'RSA-SHA256', pss],
  ['pss-digest', rsa, 'sha256', { ...pss, saltLength: constants.RSA_PSS_SALTLEN_DIGEST }],
]) {
  const key = { key: privateKey.export({ type: 'pkcs8', format: 'pem' }), ...options };
  const signatures = [await promisify(crypto.sign)(hash, data, key)];
  if (hash) signatures.push(crypto.createSign(hash).update('da').update('7461', 'hex').sign(key));
  for (const each of signatures) assert(crypto.verify(hash, data, { key: publicKey, ...options }, each), name);
  print(name, Buffer.concat(signatures));
}

const encrypted = crypto.publicEncrypt(rsa.publicKey, data);
assert.deepEqual(crypto.privateDecrypt(rsa.privateKey, encrypted), data);
print('oaep', encrypted);
print('secret', crypto.generateKeySync('aes', { length: 128 }).export());
print('prime', crypto.generatePrimeSync(64));
for (const type of ['x25519', 'x448'])
  print(type, crypto.generateKeyPairSync(type, { publicKeyEncoding: { type: 'spki', format: 'der' } }).publicKey);
for (const create of [() => crypto.createECDH('secp521r1'), () => crypto.getDiffieHellman('modp14')]) {
  const [a, b] = [create(), create()];
  const [forB, forA] = [a.generateKeys(), b.generateKeys()];
  assert.deepEqual(a.computeSecret(forA), b.computeSecret(forB));
  print('exchange', forA);
}

const webRsa = { modulusLength: 1024, publicExponent: new Uint8Array([1, 0, 1]), hash: 'SHA-256' };
for (const algorithm of [
  { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' },
  { name: 'RSA-PSS', ...webRsa, saltLength: 32 },
  { name: 'HMAC', hash: 'SHA-256' },
]) {
  const key = await subtle.generateKey(algorithm, false, ['sign', 'verify']);
  const signature = await subtle.sign(algorithm, key.privateKey ?? key, data);
  assert(await subtle.verify(algorithm, key.publicKey ?? key, signature, data));
  print(algorithm.name, signature);
}
const oaep = { name: 'RSA-OAEP', ...webRsa };
const pair = await subtle.generateKey(oaep, false, ['encrypt', 'decrypt']);
const sealed = await subtle.encrypt(oaep, pair.publicKey, data);
assert.deepEqual(Buffer.from(await subtle.decrypt(oaep, pair.privateKey, sealed)), data);
print(oaep.name, sealed);
