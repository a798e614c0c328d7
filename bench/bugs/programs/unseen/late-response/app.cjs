// Bug: after a timeout the client keeps its connection, and takes the late response for that of its next
// request.
// Fix: close the connection after a timeout.
const net = require('node:net');
const { setTimeout: sleep } = require('node:timers/promises');

const isFixed = process.env.FIXED === '1';

function onLines(socket, handle) {
  let rest = '';
  socket.setEncoding('utf8').on('error', () => {});
  socket.on('data', (chunk) => {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop();
    lines.forEach(handle);
  });
}

async function readProfiles() {
  let socket;
  let onResponse;
  for (let user = 1; ; user++, await sleep(20)) {
    if (socket === undefined || socket.destroyed) {
      socket = net.connect(7000, 'server');
      onLines(socket, (line) => onResponse?.(line));
    }
    socket.write(`${user}\n`);
    const response = await new Promise((resolve) => {
      onResponse = resolve;
      setTimeout(resolve, 1000, null);
    });
    if (response === null && isFixed) socket.destroy();
    if (response !== null)
      console.log(response === `profile ${user}` ? 'ok' : 'wrong: a user got the profile of another');
    if (response !== null) await sleep(200);
  }
}

if (process.argv[2] === 'server')
  net.createServer((socket) => onLines(socket, (user) => socket.write(`profile ${user}\n`))).listen(7000);
else void readProfiles();
