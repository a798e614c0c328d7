// Bug: the client uses a pooled socket just as the server closes it for being idle.
// Fix: retry if the socket was a reused one.
const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');

const isFixed = process.env.FIXED === '1';

function respond({ socket }, response) {
  const port = socket.remotePort;
  clearTimeout(socket.idle);
  socket.idle = setTimeout(() => {
    if (socket.destroyed) return;
    console.log('idle', { port });
    socket.destroy();
  }, 1000);
  response.end();
}

function get(agent) {
  return new Promise((resolve) => {
    let port;
    const request = http.get({ host: 'server', port: 7000, agent }, (response) => {
      response.resume();
      console.log('ok');
      resolve();
    });
    request.on('socket', (socket) => {
      if (request.reusedSocket) port = socket.localPort;
    });
    request.on('error', () => {
      if (isFixed && request.reusedSocket) return resolve(get(agent));
      console.log('failed', { port });
      resolve();
    });
  });
}

async function poll() {
  const agent = new http.Agent({ keepAlive: true });
  for (; ; await sleep(Math.random() * 1500)) await get(agent);
}

if (process.argv[2] === 'server') http.createServer({ keepAliveTimeout: 0 }, respond).listen(7000);
else void poll();
