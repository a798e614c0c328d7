// Bug: the client reconnects, but subscribes only on its first connection.
// Fix: subscribe on every connection.
const net = require('node:net');

function publish(socket) {
  let isSubscribed = false;
  const timer = setInterval(() => socket.write(isSubscribed ? 'N' : '.'), 500);
  socket
    .on('data', () => (isSubscribed = true))
    .on('error', () => {})
    .on('close', () => clearInterval(timer));
}

let hasSubscribed = false;

function connect() {
  const socket = net.connect(7000, 'server', () => {
    if (process.env.FIXED === '1' || !hasSubscribed) socket.write('S');
    hasSubscribed = true;
  });
  socket.setTimeout(3000, () => socket.destroy());
  socket.on('data', (chunk) => chunk.includes('N') && console.log('ok'));
  socket.on('error', () => {}).on('close', () => setTimeout(connect, 300));
}

if (process.argv[2] === 'server') net.createServer(publish).listen(7000);
else connect();
