// Bug: a payment whose response is late or lost is retried, and booked again.
// Fix: remember its idempotency key.
const { randomUUID } = require('node:crypto');
const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');

const isFixed = process.env.FIXED === '1';

function serve() {
  const booked = new Set();
  const ledger = randomUUID();
  http
    .createServer(({ url }, response) => {
      if (!isFixed || !booked.has(url)) console.log('ok', { id: ledger + url });
      booked.add(url);
      response.end();
    })
    .listen(7000);
}

function pay(path) {
  const options = { host: 'server', port: 7000, path, method: 'POST', signal: AbortSignal.timeout(1000) };
  return new Promise((resolve) =>
    http
      .request(options, (response) => resolve(response.resume()))
      .on('error', () => resolve(null))
      .end(),
  );
}

async function payForever() {
  for (; ; await sleep(500)) {
    const path = `/${randomUUID()}`;
    while (!(await pay(path))) await sleep(200);
  }
}

if (process.argv[2] === 'server') serve();
else void payForever();
