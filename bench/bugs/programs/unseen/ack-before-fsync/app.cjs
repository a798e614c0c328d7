// Bug: the server acknowledges a record once it is written, and syncs only every 200 ms.
// Fix: sync before the acknowledgement.
const { randomUUID } = require('node:crypto');
const fs = require('node:fs');
const http = require('node:http');

const isFixed = process.env.FIXED === '1';

function serve() {
  const fd = fs.openSync('/data/log', 'a');
  if (!isFixed) setInterval(() => fs.fsyncSync(fd), 200);
  http
    .createServer((request, response) => {
      fs.appendFileSync(fd, `${request.url.slice(1)}\n`);
      if (isFixed) fs.fsyncSync(fd);
      response.end();
    })
    .listen(7000);
}

function append() {
  const id = randomUUID();
  const options = { host: 'server', port: 7000, path: `/${id}`, method: 'POST', agent: false };
  http
    .request(options, (response) => {
      response.on('error', () => {}).resume();
      console.log('ok', { id });
    })
    .on('error', () => {})
    .end();
}

if (process.argv[2] === 'server') serve();
else setInterval(append, 700);
