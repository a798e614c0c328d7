// Bug: the lookup is outside the try block, so one failed lookup ends the reporter for good.
// Fix: catch that error too.
const dns = require('node:dns/promises');
const { once } = require('node:events');
const net = require('node:net');
const { setTimeout: sleep } = require('node:timers/promises');

const isFixed = process.env.FIXED === '1';

async function report() {
  for (; ; await sleep(500)) {
    const found = await (isFixed ? dns.lookup('server').catch(() => null) : dns.lookup('server'));
    try {
      const socket = net.connect({ port: 7000, host: found.address, signal: AbortSignal.timeout(500) });
      await once(socket.end('alive').resume(), 'close');
      console.log('ok');
    } catch {}
  }
}

if (process.argv[2] === 'server')
  net.createServer((socket) => socket.on('error', () => {}).resume()).listen(7000);
else report().catch((error) => console.log(`wrong: the reporter has stopped for good on ${error.code}`));
