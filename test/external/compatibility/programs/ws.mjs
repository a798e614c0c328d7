import { once } from 'node:events';
import { WebSocket, WebSocketServer } from 'ws';
import { serve } from './serve.cjs';

new WebSocketServer({ port: 4000, perMessageDeflate: { threshold: 0 } }).on('connection', (socket) =>
  socket.send('hello'),
);

serve(async () => (await once(new WebSocket('ws://app:4000'), 'message'))[0]);
