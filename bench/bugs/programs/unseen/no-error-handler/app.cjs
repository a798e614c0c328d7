// Bug: the server's sockets have no 'error' listener, so a connection reset ends the process.
// Fix: add the listener.
const net = require('node:net');

function echo(socket) {
  if (process.env.FIXED === '1') socket.on('error', () => {});
  socket.on('data', (chunk) => socket.write(chunk));
}

function connect() {
  const socket = net.connect(7000, 'server');
  const timer = setInterval(() => socket.write('ping'), 500);
  socket.on('data', () => console.log('ok')).on('error', () => {});
  socket.on('close', () => {
    clearInterval(timer);
    setTimeout(connect, 300);
  });
}

if (process.argv[2] === 'server') net.createServer(echo).listen(7000);
else connect();
