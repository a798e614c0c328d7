// Bug: eventsource 1.0.7 can reconnect twice after one disconnect, and then delivers every event twice
// (EventSource/eventsource#89).
// Fix: upgrade to 1.1.0.
const { randomUUID } = require('node:crypto');
const http = require('node:http');
const EventSource = process.env.FIXED === '1' ? require('eventsource-fixed') : require('eventsource-buggy');

function serve() {
  const subscribers = new Set();
  const server = http.createServer((_, response) => {
    response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders();
    subscribers.add(response.on('close', () => subscribers.delete(response)));
  });
  server.listen(80);
  setInterval(() => {
    const event = `data: ${randomUUID()}\n\n`;
    for (const response of subscribers) response.write(event);
  }, 500);
}

function subscribe() {
  const seen = new Set();
  new EventSource('http://server/').addEventListener('message', ({ data }) => {
    console.log(seen.has(data) ? 'wrong: an event arrived twice' : 'ok');
    seen.add(data);
  });
}

if (process.argv[2] === 'server') serve();
else subscribe();
