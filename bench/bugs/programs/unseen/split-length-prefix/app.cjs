// Bug: the parser buffers a partial body, but assumes that the four bytes of a length arrive together.
// Fix: wait for all four.
const net = require('node:net');

function receive(socket) {
  let buffered = Buffer.alloc(0);
  socket.on('error', () => {});
  socket.on('data', (chunk) => {
    buffered = Buffer.concat([buffered, chunk]);
    while (buffered.length >= (process.env.FIXED === '1' ? 4 : 1)) {
      const end = 4 + buffered.readUInt32BE(0);
      if (buffered.length < end) return;
      console.log('ok', { bytes: end });
      buffered = buffered.subarray(end);
    }
  });
}

function connect() {
  const socket = net.connect(7000, 'server');
  const timer = setInterval(() => {
    const frame = Buffer.alloc(4 + 100 + Math.floor(Math.random() * 400), 'x');
    frame.writeUInt32BE(frame.length - 4);
    socket.write(frame);
  }, 200);
  socket.on('error', () => {}).resume();
  socket.on('close', () => {
    clearInterval(timer);
    setTimeout(connect, 300);
  });
}

if (process.argv[2] === 'server') net.createServer(receive).listen(7000);
else connect();
