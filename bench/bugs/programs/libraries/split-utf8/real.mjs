// A minimal Redis server sends a value in two segments, which divide a character.
import { createServer } from 'node:net';
import { createClient } from 'redis-buggy';
import { conclude, listen } from '../../confirm.ts';

const reply = Buffer.from('$6\r\n€€\r\n');
const server = createServer({ noDelay: true }, (socket) =>
  socket.on('data', (request) => {
    if (!request.includes('\r\nGET\r\n'))
      return socket.write('+OK\r\n'.repeat(String(request).split('*').length - 1));
    socket.write(reply.subarray(0, 5));
    setTimeout(() => socket.write(reply.subarray(5)), 500);
  }),
);
const client = await createClient({ url: `redis://127.0.0.1:${await listen(server)}` }).connect();
conclude('€€', await client.get('k'));
