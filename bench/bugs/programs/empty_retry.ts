// Node's fetch retries a request after status 421. If that response's body has not ended, the retry is empty.
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { conclude, listen } from './confirm.ts';

const bodies: string[] = [];
const server = createServer((request, response) => {
  void text(request).then((body) => {
    bodies.push(JSON.stringify(body));
    if (bodies.length === 2) conclude('"value", "value"', bodies.join(', '));
    return response.writeHead(421).write('not the');
  });
});
// The call is rejected, but the second request is then still on its way.
await fetch(`http://127.0.0.1:${await listen(server)}`, { method: 'PUT', body: 'value' }).catch(() =>
  sleep(10_000),
);
conclude('no empty retry', 'no empty retry');
