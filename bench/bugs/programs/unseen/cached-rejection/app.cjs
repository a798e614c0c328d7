// Bug: the client caches the promise of its first lookup. If that lookup fails, or returns a stale
// address, every later request fails.
// Fix: forget the lookup after a failed request.
const dns = require('node:dns/promises');
const { once } = require('node:events');
const net = require('node:net');
const { setTimeout: sleep } = require('node:timers/promises');

let lookup;

function resolveServer() {
  lookup ??= dns.lookup('server');
  return lookup;
}

async function report() {
  for (; ; await sleep(1000)) {
    try {
      const { address } = await resolveServer();
      const socket = net.connect({ port: 7000, host: address, signal: AbortSignal.timeout(1000) });
      await once(socket.end('alive').resume(), 'close');
      console.log('ok');
    } catch (error) {
      if (process.env.FIXED === '1') lookup = undefined;
      console.log('failed', { code: error.code });
    }
  }
}

if (process.argv[2] === 'server')
  net.createServer((socket) => socket.on('error', () => {}).resume()).listen(7000);
else void report();
