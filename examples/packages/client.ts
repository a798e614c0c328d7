import { once } from 'node:events';
import axios from 'axios';
import Queue from 'p-queue';
import { request } from 'undici';
import winston from 'winston';
import WebSocket from 'ws';

const log = winston.createLogger({
  transports: [new winston.transports.File({ filename: 'logs/responses.log' })],
});
const ways = {
  axios: async () => (await axios.get('http://server')).data,
  undici: async () => (await request('http://server')).body.json(),
  async ws() {
    const socket = new WebSocket('ws://server')
      .on('open', () => socket.send('echo'))
      .on('error', console.error);
    return String(await once(socket, 'message').finally(() => socket.close()));
  },
};

const queue = new Queue({ interval: 500, intervalCap: 1 });
for (;;) {
  for (const [way, send] of Object.entries(ways))
    queue.add(send).then((response) => log.info(way, { response }), console.error);
  await queue.onEmpty();
}
