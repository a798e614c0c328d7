// Bug: once a new connection has been stable for 8 s, the subscriber releases the one that it has replaced.
// It releases the current one instead, and so ends long after it seemed to have recovered.
// Fix: release the old socket.
const net = require('node:net');

const stableMs = 8000;
let current;
let stableTimer;

function subscribe() {
  const old = current;
  const socket = (current = net.connect(7000, 'server'));
  socket.setTimeout(1500, () => socket.destroy());
  socket.on('error', () => {}).on('data', () => console.log('ok'));
  socket.on('close', () => {
    clearTimeout(stableTimer);
    setTimeout(subscribe, 200);
  });
  if (old !== undefined)
    stableTimer = setTimeout(() => release(process.env.FIXED === '1' ? old : current), stableMs);
}

function release(socket) {
  socket.removeAllListeners('close').destroy();
}

function publish(socket) {
  const timer = setInterval(() => socket.write('tick\n'), 500);
  socket.on('error', () => {}).on('close', () => clearInterval(timer));
}

if (process.argv[2] === 'server') net.createServer(publish).listen(7000);
else subscribe();
