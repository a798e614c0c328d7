// The connection closes while a call is in flight. The client reconnects, but the call never settles.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { Server } from 'socket.io';
import { io } from 'socket.io-client-buggy';
import { conclude, listen } from '../../confirm.ts';

const server = createServer();
new Server(server).on('connection', (socket) => socket.on('ask', () => socket.conn.close()));
const client = io(`http://127.0.0.1:${await listen(server)}`, { transports: ['websocket'] });

let state = 'pending';
await once(client, 'connect');
client.emitWithAck('ask').catch(() => (state = 'rejected'));
await once(client, 'connect');
await sleep(1000);
conclude('rejected', state);
