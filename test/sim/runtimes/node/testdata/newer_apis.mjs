// Prints what Node's newer APIs and fast paths do, or the name of their error.
import crypto from 'node:crypto';
import dgram from 'node:dgram';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import tls from 'node:tls';
import util, { promisify } from 'node:util';
import v8 from 'node:v8';
import zlib from 'node:zlib';

const root = fs.mkdtempSync(`${tmpdir()}/detcd-`);
process.chdir(root);
process.umask(0o022);
fs.mkdirSync('tree/b/d', { recursive: true });
fs.mkdirSync('tree/a/c', { recursive: true });
for (const name of ['z', 'a/y', 'a/c/x', 'b/d/w']) fs.writeFileSync(`tree/${name}`, name);
fs.symlinkSync('../b', 'tree/a/link');
fs.symlinkSync('none', 'tree/dangling');

async function show(name, work) {
  const result = await (async () => work())().catch((error) => (error.syscall ? [error.message, error.path] : [error.name, error.code]));
  console.log(name, JSON.stringify(result ?? null).replaceAll(root, ''));
}

const forms = {
  sync: (name, ...args) => fs[`${name}Sync`](...args),
  callback: (name, ...args) => promisify(fs[name])(...args),
  promise: (name, ...args) => fs.promises[name](...args),
};
for (const [form, call] of Object.entries(forms)) {
  for (const size of [0, 5, 512 * 1024, 512 * 1024 + 1])
    await show(`${form}: ${size} bytes`, async () => {
      const bytes = Buffer.alloc(size + 1, 'abc');
      await call('writeFile', 'file', new DataView(bytes.buffer, 1));
      return bytes.subarray(1).equals(await call('readFile', 'file'));
    });
  for (const args of [
    ['readFile', 'tree'],
    ['readFile', '/dev/null'],
    ['readFile', 'tree/z', { flag: 'a' }],
    ['readFile', 'tree/z', { buffer: Buffer.alloc(4) }],
    ['writeFile', 'tree/z', 'text', { flag: 'r' }],
    ['writeFile', 'tree/z', '', { flag: 'r' }],
    ['stat', 'none', { throwIfNoEntry: false }],
    ['lstat', 'none', { throwIfNoEntry: false }],
    ['readdir', 'tree', { recursive: true }],
    ['readdir', 'tree/', { recursive: true, withFileTypes: true }],
    ['readdir', 'none', { recursive: true }],
    ['cp', 'tree/b', form, { recursive: true }],
    ['readFile', `${form}/d/w`],
    ['rm', form, { recursive: true }],
  ])
    await show(`${form}: ${args[0]} ${args[1]}`, () => call(...args));
  await show(`${form}: mkstemp`, async () => {
    const { path, handle, fd = handle.fd } = await call('mkstemp', 'temp-');
    fs.writeSync(fd, 'text');
    await handle?.close();
    return [path.length, fs.statSync(path).mode, fs.readFileSync(path, 'utf8')];
  });
  for (const name of ['stat', 'readFile'])
    await show(`${form}: aborted ${name}`, async () => {
      const controller = new AbortController();
      const result = call(name, 'tree/z', { signal: controller.signal });
      controller.abort();
      await result;
    });
}

const others = {
  blobStream: () => new Response(new Blob(Array.from('several parts')).stream()).text(),
  debounce: () => util.debounce(String, 5)(1),
  glob: () => fs.globSync('tree/*/d/*'),
  openAsBlobSync: () => fs.openAsBlobSync('tree/z').text(),
  mtimeInstant: () => (fs.utimesSync('file', 1, 2.5), fs.statSync('file').mtimeInstant),
  mkdtempDisposable: async () => (await fs.promises.mkdtempDisposable('dir-')).remove(),
  zstd: async () => zlib.zstdDecompressSync(await promisify(zlib.zstdCompress)('text')),
  gunzip: () => promisify(zlib.gunzip)(zlib.gzipSync('text')),
  invalidGzip: () => promisify(zlib.gunzip)('text'),
  alignment: () => Buffer.allocUnsafe(1, 3).length,
  cppHeap: () => Object.keys(v8.getCppHeapStatistics()),
  setTraceSigInt: () => util.setTraceSigInt(false),
  callSites: () => util.getCallSites(1).map((site) => [site.functionName, site.lineNumber]),
  webStorage: () => [typeof localStorage, (sessionStorage.setItem('a', 1), sessionStorage.a)],
  certificates: () => (tls.setDefaultCACertificates(tls.rootCertificates.slice(0, 2)), tls.getCACertificates().length),
  certificateViews: () => (tls.setDefaultCACertificates([tls.rootCertificates[0], new DataView(new TextEncoder().encode(tls.rootCertificates[0]).buffer)]), tls.getCACertificates().length),
  invalidCertificate: () => tls.setDefaultCACertificates([1]),
  longSocketPath: () => once(net.createServer().listen('x'.repeat(109)), 'listening'),
  async reusePort() {
    const [first, second] = [1, 2].map(() => dgram.createSocket({ type: 'udp4', reusePort: true }).unref());
    const { port } = first.bindSync({ address: '127.0.0.1' });
    return second.bindSync({ address: '127.0.0.1', port }).port === port;
  },
  noProxy: () => http.setGlobalProxyFromEnv()(),
  webSocket: () => [http.WebSocket.OPEN, http.WebSocket.prototype === WebSocket.prototype],
  async boundSocket() {
    const bound = new net.BoundSocket({ host: '127.0.0.1', port: 0 });
    const { port } = bound.address();
    const server = net.createServer((socket) => (socket.end('text'), server.close())).listen(bound);
    return net.connect(port, '127.0.0.1').toArray();
  },
  async bindSync() {
    const socket = dgram.createSocket('udp4');
    socket.connectSync(socket.bindSync({ address: '127.0.0.1' }).port, '127.0.0.1');
    socket.send('text');
    return (await once(socket, 'message').finally(() => socket.close()))[0];
  },
  async capture() {
    const seen = [];
    for (const isHandled of [0, true, false]) process.addUncaughtExceptionCaptureCallback(() => (seen.push(isHandled), isHandled));
    setTimeout(() => JSON.parse(''));
    return sleep(5, seen);
  },
};
for (const [name, work] of Object.entries(others)) await show(name, work);
for (const [name, ...usages] of [
  ['AES-OCB', 'encrypt'],
  ['ChaCha20-Poly1305', 'encrypt'],
  ['KMAC128', 'sign'],
  ['Ed25519', 'sign'],
  ['ML-DSA-44', 'sign'],
  ['MLKEM768-X25519', 'decapsulateBits'],
])
  await show(name, async () => {
    const key = await crypto.subtle.generateKey({ name, length: 256 }, false, usages);
    return (key.privateKey ?? key).algorithm.name;
  });
await show('ML-DSA', () => crypto.sign(null, 'text', crypto.generateKeyPairSync('ml-dsa-44').privateKey).length);
await show('raw keys', () => crypto.generateKeyPairSync('ed25519', { publicKeyEncoding: { format: 'raw-public' } }).publicKey.length);
fs.rmSync(root, { recursive: true });
