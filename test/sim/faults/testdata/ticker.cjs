// Every 100 ms it logs the time of day, sends a byte to each peer, and appends to a file that it syncs.
const fs = require('node:fs');
const net = require('node:net');

const ignore = () => undefined;
net.createServer((socket) => socket.on('error', ignore).resume()).listen(7000);
const peers = ['group-1', 'group-2', 'group-3'].filter((name) => name !== process.env.HOSTNAME);
const file = fs.openSync('data', 'a');

setInterval(() => {
  console.log('tick', { wallMs: Date.now() });
  for (const peer of peers) net.connect(7000, peer).on('error', ignore).resume().end('x');
  fs.write(file, 'x', () => fs.fsync(file, ignore));
}, 100);
