// Calls replaced functions in the ways that depend on their shape, and logs the type of each result.
const nodeCrypto = require('node:crypto');
const http2 = require('node:http2');
const os = require('node:os');
const util = require('node:util');

const typeOf = (value) => (Object(value) === value ? Object.prototype.toString.call(value) : typeof value);

async function report(label, call) {
  try {
    console.log(label, typeOf(await call()));
  } catch (error) {
    console.log(label, 'throws', error.name);
  }
}

const calls = [
  [Buffer, 'allocUnsafe', 8],
  [Buffer, 'allocUnsafeSlow', 8],
  [Buffer, 'from', 'text'],
  [Buffer, 'concat', []],
  [Date, 'now'],
  [Date, 'parse', '2000'],
  [Math, 'random'],
  [AbortSignal, 'timeout', 1],
  [WebAssembly, 'compile', Buffer.from('0061736d01000000', 'hex')],
  [globalThis, 'setTimeout', () => {}],
  [globalThis, 'setImmediate', () => {}],
  [globalThis, 'fetch', 'data:,'],
  [globalThis, 'WeakRef', {}],
  [nodeCrypto, 'randomBytes', 8],
  [nodeCrypto, 'randomUUID'],
  [nodeCrypto, 'randomInt', 8],
  [nodeCrypto, 'getRandomValues', new Uint8Array(8)],
  [os, 'cpus'],
  [os, 'hostname'],
  [process, 'hrtime'],
  [process.hrtime, 'bigint'],
  [process, 'uptime'],
  [process, 'memoryUsage'],
  [process, 'cwd'],
  [util, 'debuglog', 'name'],
  [require('node:module'), 'createRequire', __filename],
  [require('node:v8'), 'getHeapStatistics'],
  [require('node:vm'), 'createContext'],
  [require('node:async_hooks'), 'createHook', {}],
  [{ require }, 'require', 'node:events'],
];

(async () => {
  for (const [holder, name, ...args] of calls) {
    const detached = holder[name];
    await report(name, () => detached(...args));
    await report(`new ${name}`, () => new detached(...args));
  }
  await report('generateKeyPair', async () => (await util.promisify(nodeCrypto.generateKeyPair)('ed25519')).publicKey);
  await report('setTimeout', () => util.promisify(setTimeout)(1, 'value'));
  const server = http2.createServer().listen(0, '127.0.0.1');
  await require('node:events').once(server, 'listening');
  const connect = () => util.promisify(http2.connect)(url);
  const url = `http://127.0.0.1:${server.address().port}`;
  await report('connect', async () => {
    const session = await connect();
    session.close();
    return session.alpnProtocol;
  });
  server.close();
  await report('connect', connect);
})();
