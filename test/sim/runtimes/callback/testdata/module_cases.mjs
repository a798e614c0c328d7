// Each case returns what it has seen. modules.test.ts compares that with the real Node's result.
import assert from 'node:assert';
import strict from 'node:assert/strict';
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { Blob } from 'node:buffer';
import crypto, { webcrypto } from 'node:crypto';
import channels from 'node:diagnostics_channel';
import EventEmitter, { addAbortListener, getEventListeners, getMaxListeners, on, once, setMaxListeners } from 'node:events';
import http from 'node:http';
import { createRequire } from 'node:module';
import net from 'node:net';
import path from 'node:path';
import readline from 'node:readline';
import { compose, Duplex, PassThrough, Readable, Transform, Writable } from 'node:stream';
import consumers from 'node:stream/consumers';
import { finished, pipeline } from 'node:stream/promises';
import web from 'node:stream/web';
import { scheduler, setImmediate as nextTurn, setInterval as every, setTimeout as sleep } from 'node:timers/promises';
import util from 'node:util';
import v8 from 'node:v8';
import zlib from 'node:zlib';

const require = createRequire(import.meta.url);
const hex = (bytes) => Buffer.from(bytes).toString('hex');
const bytes = Buffer.from('schema');
const failure = (work) => Promise.try(work).then(() => 'no error', ({ name, code, message }) => [name, code, message]);

/** Returns the result, and the number of microtasks that it took. */
async function counted(work) {
  await nextTurn();
  let [count, isDone] = [0, false];
  queueMicrotask(function next() {
    if (!isDone && ++count < 200) queueMicrotask(next);
  });
  const result = await work();
  isDone = true;
  return [result, count];
}

export const cases = {
  once: () =>
    counted(() => {
      const emitter = new EventEmitter();
      const all = Promise.all([EventEmitter.once(emitter, 'x'), failure(() => once(emitter, 'y'))]);
      emitter.emit('x', 1, 2);
      emitter.emit('error', new Error('broken'));
      return all;
    }),
  async on() {
    const [emitter, seen, stop] = [new EventEmitter(), [], new AbortController()];
    setTimeout(() => [1, 2, 3].forEach((each) => emitter.emit('x', each)), 1);
    const error = await failure(async () => {
      for await (const [each] of on(emitter, 'x', { signal: stop.signal })) if (seen.push(each) === 3) stop.abort();
    });
    return [seen, error, emitter.listenerCount('x')];
  },
  async targets() {
    const stop = new AbortController();
    setMaxListeners(3, stop.signal);
    const heard = new Promise((resolve) => addAbortListener(stop.signal, ({ type }) => resolve(type)));
    const [count, waits] = [getEventListeners(stop.signal, 'abort').length, [once(stop.signal, 'abort'), util.aborted(stop.signal, {})]];
    stop.abort();
    return [count, getMaxListeners(stop.signal), await heard, (await Promise.all(waits)).length];
  },
  async captureRejections() {
    const emitter = new EventEmitter({ captureRejections: true }).on('x', async () => Promise.reject(new Error('late')));
    emitter.emit('x');
    return (await once(emitter, 'error'))[0].message;
  },
  async timers() {
    const seen = [await sleep(2, 'slept'), await util.promisify(setTimeout)(1, 'too'), await scheduler.wait(1)];
    for await (const each of every(2, 'tick')) if (seen.push(each) === 6) break;
    seen.push(await failure(() => sleep(500, 0, { signal: AbortSignal.timeout(1) })), await failure(() => sleep('1')));
    seen.push(await util.promisify({ setTimeout: (_, done) => done(null, 'own') }.setTimeout)(1));
    return seen;
  },
  async timerThis() {
    const storage = new AsyncLocalStorage();
    const { promise, resolve } = Promise.withResolvers();
    const timer = storage.run(1, () => setTimeout(function () { resolve([this === timer, storage.getStore()]); }, 2));
    storage.run(2, () => timer.refresh());
    return promise;
  },
  from: () => counted(() => Array.fromAsync(Readable.from((async function* () { yield 1; yield* [2, 3]; })()))),
  operators: () => Readable.from([1, 2, 3, 4]).map(async (each) => each * 2, { concurrency: 2 }).filter((each) => each > 2).flatMap((each) => [each, each]).take(5).toArray(),
  async pipeline() {
    const written = [];
    const upper = new Transform({ transform: (chunk, _, done) => setTimeout(done, 1, null, String(chunk).toUpperCase()) });
    const sink = new Writable({ highWaterMark: 1, write: (chunk, _, done) => (written.push(String(chunk)), setImmediate(done)) });
    await pipeline(['a', 'b'], upper, async function* (source) { for await (const each of source) yield `${each}!`; }, sink);
    const broken = await failure(() => pipeline(async function* () { yield 'a'; throw new RangeError('source'); }, new PassThrough().resume()));
    return [written.join('').replaceAll('!', ''), broken, await failure(() => finished(new PassThrough().destroy())), sink instanceof EventEmitter];
  },
  async composed() {
    const twice = compose(async function* (source) { for await (const each of source) yield `${each}${each}`; }, new PassThrough());
    return [await consumers.text(twice.end('a')), await Duplex.from(Promise.resolve('b')).toArray()];
  },
  consumers: async () => [await consumers.json(Readable.from(['[1', ']'])), hex(await consumers.buffer(Readable.from([bytes])))],
  blob: async () => [await new Blob(['a', bytes]).text(), await consumers.text(new Blob(['b']).stream())],
  webStreams: () =>
    counted(async () => {
      const [left, right] = web.ReadableStream.from(['a', 'b']).pipeThrough(new web.TransformStream({ transform: (each, next) => next.enqueue(each + each) })).tee();
      const written = [];
      await left.pipeTo(new web.WritableStream({ write: (each) => void written.push(each) }));
      return [written, await Array.fromAsync(right)];
    }),
  async adapters() {
    const packed = Readable.toWeb(Readable.from([bytes])).pipeThrough(new web.CompressionStream('gzip'));
    const text = packed.pipeThrough(new web.DecompressionStream('gzip')).pipeThrough(new web.TextDecoderStream());
    return consumers.text(Readable.fromWeb(text));
  },
  lines: () => Array.fromAsync(readline.createInterface({ input: Readable.from(['a\nb', 'c\r\nd']) })),
  async zlib() {
    const large = Buffer.from(Array.from({ length: 20_000 }, (_, i) => i).join());
    const packed = await util.promisify(zlib.gzip)(large);
    const unpacked = await consumers.buffer(Readable.from([zlib.brotliCompressSync(bytes)]).pipe(zlib.createBrotliDecompress()));
    return [zlib.gunzipSync(packed).equals(large), String(unpacked), await failure(() => util.promisify(zlib.inflate)(bytes)), zlib.crc32('a')];
  },
  assertions: async () => [
    await failure(() => assert.rejects(Promise.reject(new Error('x')), /x/)),
    await failure(() => strict.rejects(async () => {}, TypeError)),
    await failure(() => assert.strict.doesNotReject(Promise.reject(new Error('x')))),
    await failure(() => assert.rejects(Promise.reject(new Error('x')), { message: 'y' })),
    await assert.rejects(async () => {}).catch((error) => error instanceof assert.AssertionError),
    await failure(() => strict.equal(1, '1')),
    await failure(() => assert(0, 'zero')),
  ],
  async digests() {
    const inputs = [['SHA-1', bytes], [{ name: 'SHA-256' }, bytes], ['sha-256', bytes], ['SHA-512', new Uint16Array([1]).buffer], ['SHA-384', bytes]];
    const digests = await Promise.all(inputs.map((each) => webcrypto.subtle.digest(...each)));
    return [digests.map(hex), await failure(() => crypto.subtle.digest('MD5', bytes)), await failure(() => crypto.subtle.digest('SHA-1', 'text'))];
  },
  async subtle() {
    const { subtle } = webcrypto;
    const secret = await subtle.importKey('raw', bytes, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign']);
    const curve = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
    const pair = await subtle.generateKey(curve, false, ['sign', 'verify']);
    const cipher = { name: 'AES-GCM', length: 128, iv: new Uint8Array(12) };
    const key = await subtle.generateKey(cipher, false, ['encrypt', 'decrypt']);
    return [
      hex(await subtle.sign('HMAC', secret, bytes)),
      await subtle.verify(curve, pair.publicKey, await subtle.sign(curve, pair.privateKey, bytes), bytes),
      hex(await subtle.decrypt(cipher, key, await subtle.encrypt(cipher, key, bytes))),
      await failure(() => subtle.exportKey('raw', key)),
    ];
  },
  async crypto() {
    const { publicKey, privateKey } = await util.promisify(crypto.generateKeyPair)('ec', { namedCurve: 'P-256' });
    const signature = crypto.createSign('sha256').update(bytes).sign(privateKey);
    const hash = crypto.createHash('sha1');
    await pipeline(Readable.from([bytes]), hash);
    return [
      await util.promisify(crypto.verify)('sha256', bytes, publicKey, signature),
      hex(await util.promisify(crypto.pbkdf2)('a', 'b', 1, 8, 'sha256')),
      hex(await util.promisify(crypto.scrypt)('a', 'b', 8, { N: 2 })),
      hex(hash.read()),
      hex(await consumers.buffer(Readable.from([bytes]).pipe(crypto.createCipheriv('aes-128-cbc', Buffer.alloc(16), Buffer.alloc(16))))),
      await failure(() => Array.fromAsync(crypto.createDecipheriv('aes-128-cbc', Buffer.alloc(16), Buffer.alloc(16)).end(bytes))),
    ];
  },
  async utilities() {
    const called = await new Promise((resolve) => util.callbackify(async (a) => a + 1)(1, (...all) => resolve(all)));
    const { values } = util.parseArgs({ args: ['-f'], options: { force: { type: 'boolean', short: 'f' } } });
    const debounced = await util.debounce(() => 'debounced', 2)();
    return [called, values, debounced, util.types.isPromise(sleep(1)), util.styleText('red', 'a'), util.debuglog('none').enabled, util.deprecate(() => 1, 'old').length];
  },
  disposal: () =>
    counted(async () => {
      const [seen, first] = [[], new AsyncDisposableStack()];
      first.use({ [Symbol.dispose]: () => seen.push('sync') });
      first.use({ [Symbol.asyncDispose]: async () => seen.push(await 'async') });
      first.adopt('adopted', (value) => seen.push(value));
      first.defer(() => Promise.reject(new Error('deferred')));
      return [await failure(() => first.move().disposeAsync()), seen, first.disposed, (await failure(() => first.use(null)))[0]];
    }),
  async bodies() {
    const request = new Request('http://a/', { method: 'POST', body: new URLSearchParams('a=b') });
    const copy = Response.json({ a: 1 }).clone();
    return [[...(await request.formData())], await copy.json(), await consumers.text(new Response('c').body), [...copy.headers]];
  },
  async globals() {
    const stream = new Blob(['a']).stream();
    return [stream instanceof ReadableStream, globalThis.crypto === webcrypto, process.getBuiltinModule('events') === EventEmitter];
  },
  async channels() {
    const [seen, traced] = [[], channels.tracingChannel('query')];
    traced.subscribe({ start: () => seen.push('start'), asyncEnd: ({ result }) => seen.push(result) });
    await traced.tracePromise(async () => 'rows', {});
    return seen;
  },
  async context() {
    const [storage, stream] = [new AsyncLocalStorage(), new PassThrough().resume()];
    const ended = storage.run('waiter', () => finished(stream).then(() => storage.getStore()));
    const bound = storage.run('bound', () => AsyncResource.bind(() => storage.getStore()));
    storage.run('writer', () => stream.end());
    return [await ended, bound()];
  },
  pure: () => [
    path.posix.join('a', '../b'), path.win32.basename('a\\b'), path.matchesGlob('a/b', 'a/*'), net.isIP('::1'),
    http.STATUS_CODES[404], v8.deserialize(v8.serialize(new Map([[1, 2]]))).get(1), require('node:sys') === util,
  ],
  unused() {
    class Agent extends http.Agent {}
    class Socket extends net.Socket {}
    return [new Agent({ keepAlive: true }) instanceof EventEmitter, {} instanceof Socket, typeof util.promisify(net.connect)];
  },
  async required() {
    const { syntax, events } = require('./required.cjs');
    return [await counted(syntax), events === EventEmitter, require('./package.json')];
  },
};
