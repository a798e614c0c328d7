import Fastify from 'fastify';
import { WebSocketServer } from 'ws';

const app = Fastify({ logger: true }).get('/', async () => ({ random: Math.random() }));
new WebSocketServer({ server: app.server, perMessageDeflate: { threshold: 0 } }).on('connection', (socket) =>
  socket.on('error', console.error).on('message', (text) => socket.send(text)),
);
await app.listen({ port: 80, host: '0.0.0.0' });
