// Bug: in socket.io-client 4.7.4, a call that is in flight at a disconnect never settles
// (socketio/socket.io#4964).
// Fix: upgrade to 4.7.5.
const { setTimeout: sleep } = require('node:timers/promises');
const { io } =
  process.env.FIXED === '1' ? require('socket.io-client-fixed') : require('socket.io-client-buggy');

async function call(socket) {
  for (; ; await sleep(200))
    await socket.emitWithAck('ask').then(
      () => console.log('ok'),
      () => console.log('failed'),
    );
}

void call(io('http://server:3000'));
