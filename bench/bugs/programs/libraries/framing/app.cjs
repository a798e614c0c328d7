// Bug: the server takes each read for one whole message of 20 kB.
// Fix: end each message with a newline, and split the stream there.
const net = require('node:net');

const isFixed = process.env.FIXED === '1';
const handle = (message) => console.log('ok', { n: JSON.parse(message).n });

function receive(socket) {
  let rest = '';
  socket.on('error', () => {});
  socket.on('data', (chunk) => {
    if (!isFixed) return handle(chunk);
    const messages = (rest + chunk).split('\n');
    rest = messages.pop();
    messages.forEach(handle);
  });
}

function send() {
  const socket = net
    .connect(7001, 'server')
    .on('error', () => process.exit(1))
    .on('close', () => process.exit(1));
  let n = 0;
  setInterval(
    () => socket.write(JSON.stringify({ n: n++, pad: 'x'.repeat(20_000) }) + (isFixed ? '\n' : '')),
    500,
  );
}

if (process.argv[2] === 'server') net.createServer(receive).listen(7001);
else send();
