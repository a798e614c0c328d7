// Has several effects in one turn, every 100 ms. It swallows errors, so only its end can stop it.
const fs = require('node:fs');
const net = require('node:net');

if (process.argv[2] === 'peer') {
  net
    .createServer((socket) => {
      socket.on('error', () => {});
      socket.on('data', (bytes) => [...String(bytes)].forEach((letter) => console.log('got', letter)));
    })
    .listen(7000);
} else {
  const socket = net.connect(7000, 'peer').on('error', () => {});
  const steps = [
    () => fs.writeFileSync('/data/state', 'new'),
    () => socket.write('a'),
    () => socket.write('b'),
    () => console.log('done'),
  ];
  setInterval(() => {
    for (const step of steps)
      try {
        step();
      } catch {}
  }, 100);
}
