// Bug: a subscriber that never writes relies on 'close' to learn that the server is gone.
// Fix: an idle timeout.
const net = require('node:net');

const isFixed = process.env.FIXED === '1';

function publish(socket) {
  const timer = setInterval(() => socket.write('price\n'), 500);
  socket
    .on('error', () => {})
    .on('close', () => clearInterval(timer))
    .resume();
}

function subscribe() {
  const socket = net.connect(7000, 'server');
  if (isFixed) socket.setTimeout(2000, () => socket.destroy());
  socket
    .on('data', () => console.log('ok'))
    .on('error', () => {})
    .on('close', () => setTimeout(subscribe, 300));
}

if (process.argv[2] === 'server') net.createServer(publish).listen(7000);
else subscribe();
