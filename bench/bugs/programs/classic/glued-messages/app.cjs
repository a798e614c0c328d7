// Bug: the server takes each 'data' event for one message.
// Fix: split the stream at newlines.
const net = require('node:net');

const isFixed = process.env.FIXED === '1';

function receive(socket) {
  let rest = '';
  socket.setEncoding('utf8').on('error', () => {});
  socket.on('data', (chunk) => {
    const messages = isFixed ? (rest + chunk).split('\n') : [chunk];
    if (isFixed) rest = messages.pop();
    for (const text of messages) {
      try {
        JSON.parse(text);
        console.log('ok');
      } catch {
        console.log('wrong: a reading could not be parsed');
      }
    }
  });
}

function connect() {
  let timer;
  const socket = net.connect(7000, 'server', () => {
    timer = setInterval(() => socket.write(`${JSON.stringify({ celsius: 21 })}\n`), 100);
  });
  socket.on('error', () => {}).resume();
  socket.on('close', () => {
    clearInterval(timer);
    setTimeout(connect, 300);
  });
}

if (process.argv[2] === 'server') net.createServer(receive).listen(7000);
else connect();
