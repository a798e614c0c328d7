// Bug: the server finds a free seat, awaits an audit record and only then takes the seat.
// Fix: take the seat before the await.
const { randomUUID } = require('node:crypto');
const fs = require('node:fs/promises');
const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');

const isFixed = process.env.FIXED === '1';

function serve() {
  const taken = new Set();
  const show = randomUUID();
  http
    .createServer(async (request, response) => {
      let seat = 0;
      while (taken.has(seat)) seat++;
      if (isFixed) taken.add(seat);
      await fs.appendFile('/data/audit', `${seat}\n`).catch(() => {});
      taken.add(seat);
      console.log('ok', { id: `${show} seat ${seat}` });
      response.end();
    })
    .listen(7000);
}

async function book() {
  for (;;) {
    await sleep(Math.random() * 2000);
    await new Promise((resolve) =>
      http
        .get({ host: 'server', port: 7000 }, (response) => response.resume())
        .on('error', () => {})
        .on('close', resolve),
    );
  }
}

if (process.argv[2] === 'server') serve();
else void book();
